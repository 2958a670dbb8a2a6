package homes

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/regions"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	streamService = "homes.v1"
	tickInterval  = ticks.Step
)

// Fabric has the methods of fabric.Fabric that store and read channels with history.
type Fabric interface {
	Subscribe(tenant, channel string, ready func(*clientv1.Position, error))
	Unsubscribe(tenant, channel string)
	Fetch(tenant, channel string, since *clientv1.Position, done func([]*clientv1.Publication, bool, error))
	History(tenant string, q *clientv1.GetHistory, done func(*clientv1.History, error))
	PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error))
	Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error))
	StoreRaw(tenant, channel string, p entry.RawPublication, done func(ack []byte, err error))
	Purge(ctx context.Context, tenant, channel string) error
	PurgeCopies(ctx context.Context, tenant, channel string) error
	Checkpoint(ctx context.Context, tenant, channel string, since *clientv1.Position) (*clusterv1.Checkpoint, error)
	PublishAfter(
		tenant, key, stamp string,
		after *clientv1.Position,
		p *clientv1.Publication,
		done func(*clientv1.Position, error),
	)
}

// States has the methods of state.Store that store and read state channels.
type States interface {
	Watch(tenant, channel string, ready func(error))
	Unwatch(tenant, channel string)
	ChangesSince(tenant, channel string, since *clientv1.Position) *clientv1.State
	Sync(tenant, channel string, done func(error))
	Update(
		tenant string,
		u *clientv1.Update,
		session, user string,
		cancelOnly bool,
		done func(*clientv1.Position, error),
	)
	Enter(tenant, channel, session string)
	Leave(tenant, channel, session string, forGood bool)
	Read(ctx context.Context, tenant, channel string, keys []string) ([]*clientv1.Operation, *clientv1.Position, error)
	WaitEnded(ctx context.Context, tenant, channel, key string) error
}

// Receiver handles the events of subscribed channels, under the rules of fabric.Receiver.
type Receiver interface {
	Deliver(tenant string, p *clientv1.Publication)
	Lost(tenant, channel string, p *clientv1.Position)
	Purged(tenant, channel string, seq uint64, final bool)
	StateChanged(tenant string, change *clientv1.State)
}

// Deps holds the dependencies and limits of a Service. Its functions must not block.
type Deps struct {
	Node    string
	Links   regions.Links
	Classes history.Classes // as passed to the fabric; see SetClasses
	File    string          // path at which the node saves its clusterv1.HomeRecord
	Log     *conditions.Log
	// Receiver gets the events of the channels whose home is another region.
	Receiver Receiver
	// Admit returns an error if a tenant must not use the link to a region. See also RecheckTenants.
	Admit func(region, tenant string) error
	// Ready returns an error if other regions should use another node of this region.
	Ready func() error
	// Outage returns an error while some of this region's streams are unavailable.
	Outage func() error
	// CheckRoute, if set, returns an error if this node must not write to a channel. See fabric.Fabric.CheckRoute.
	CheckRoute func(channel string) error
	// Changed is called when the result of IsCutOff may have changed.
	Changed func()
	// MaxChannels limits the number of followers, and MaxStateBytes limits the memory for their copies
	// of state channels. Both limits apply to each home separately.
	MaxChannels, MaxStateBytes int
}

// Service routes each call to the local fabric or to the channel's home, and serves the channels
// of this region to the others. It implements Fabric and States, except for StoreRaw. Its methods
// are safe for concurrent use.
type Service struct {
	// Immutable after Attach.
	deps   Deps
	self   string
	kick   chan struct{} // tells Run that the rules have changed; capacity 1, never closed
	fabric Fabric
	states States

	table  atomic.Pointer[ruleTable] // written while claims.mu is held
	claims claims
	served subscriptions

	sessions, workers  atomic.Int64
	refused, overflows atomic.Uint64
	recheck            atomic.Bool // see RecheckTenants
}

// New returns a Service. Only Divert and the methods of Receiver may be called before Attach.
func New(deps Deps) *Service {
	s := &Service{deps: deps, self: deps.Links.Self(), kick: make(chan struct{}, 1)}
	s.table.Store(new(ruleTable))
	s.loadClaims()
	s.installClasses(deps.Classes)
	return s
}

// Attach sets the local fabric. The caller must also pass that fabric's events to the Service.
func (s *Service) Attach(f Fabric, states States) { s.fabric, s.states = f, states }

// Run serves until ctx is done. Calls for the channels of other regions fail afterward.
func (s *Service) Run(ctx context.Context) {
	links := s.deps.Links
	var loops sync.WaitGroup
	defer loops.Wait()
	defer links.Listen(rulesSubject, s.receiveRules)()
	defer links.Accept(streamService, func(from regions.Address, conn net.Conn) { s.serve(ctx, from.Region, conn) })()
	loops.Go(func() { s.runUplinks(ctx) })
	defer links.Watch(func(p regions.Peer) {
		if u := s.table.Load().uplinks[p.Region]; u != nil {
			wakeup.Send(u.kick)
		}
		s.handlePeer(p)
	})()
	troubled := s.deps.Log.New(conditions.Kind{
		Began: "some shared channels do not work",
		Over:  "shared channels work again",
		Grace: conditions.DefaultGrace,
	})
	for now := range ticks.Each(ctx, tickInterval) {
		changed := s.tickClaims(now)
		if s.recheck.Swap(false) {
			s.endRefusedTenants()
		}
		for _, u := range s.table.Load().uplinks {
			changed = u.tick(now) || changed
		}
		if changed {
			s.deps.Changed()
		}
		troubled.Report(s.problem(now, 0))
	}
}

// RecheckTenants ends the subscriptions of the tenants that Deps.Admit no longer accepts, in both
// directions. It does not block.
func (s *Service) RecheckTenants() { s.recheck.Store(true) }

func (s *Service) endRefusedTenants() {
	s.endSubscriptions(func(sub *subscription) error { return s.deps.Admit(sub.session.region, sub.key.tenant) })
	for _, u := range s.table.Load().uplinks {
		u.mu.Lock()
		for _, f := range u.followers {
			u.interruptIfRefused(f)
		}
		u.unlock()
	}
}

// find returns the rule of a channel, or nil if the channel has no home.
func (s *Service) find(channel string) *rule {
	t := s.table.Load()
	if !t.hasHomes {
		return nil
	}
	if i := t.classes.Index(channel); i >= 0 {
		return t.rules[i]
	}
	return nil
}

// route returns the rule of a channel that must be used through an uplink. It returns nil and no
// error if this region stores the channel.
func (s *Service) route(channel string) (*rule, error) {
	r := s.find(channel)
	switch {
	case r == nil:
		return nil, nil
	case r.isDisputed(channel):
		return nil, errDisputed
	case r.uplink == nil:
		return nil, nil
	}
	return r, nil
}

// routeWrite is like route, but for a call that changes the channel. The fabric makes the same check
// for the channels that this region stores.
func (s *Service) routeWrite(channel string) (*rule, error) {
	r, err := s.route(channel)
	if r != nil && s.deps.CheckRoute != nil {
		if err := s.deps.CheckRoute(channel); err != nil {
			return nil, err
		}
	}
	return r, err
}

// uplinkOf returns the uplink to a channel's home, or nil if this region stores the channel. Unlike
// route, it ignores disputes.
func (s *Service) uplinkOf(channel string) *uplink {
	if r := s.find(channel); r != nil {
		return r.uplink
	}
	return nil
}

var errDisputed = status.Unavailable("the channel is unavailable because the regions disagree about its home")

// IsCutOff reports whether this node's subscribers of a channel are missing updates because the
// channel's home is unavailable or in dispute. A nil Service returns false.
func (s *Service) IsCutOff(tenant, channel string) bool {
	if s == nil {
		return false
	}
	r := s.find(channel)
	if r == nil {
		return false
	}
	if r.isDisputed(channel) {
		return true
	}
	return r.uplink != nil && r.uplink.isCutOff(r, tenant, channel)
}

// HomeOf returns the region that stores a channel, or "" if it is this region. A nil Service
// returns "".
func (s *Service) HomeOf(channel string) string {
	if s != nil {
		if u := s.uplinkOf(channel); u != nil {
			return u.region
		}
	}
	return ""
}
