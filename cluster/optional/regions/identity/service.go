package identity

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"hawser/cluster/regions"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

// The subjects on a link.
const (
	listSubject    = "tenants.list"    // Ask with a RegistrationsAsk
	changedSubject = "tenants.changed" // Tell or Ask without data; the response follows the recipient's fetch
)

// Deps holds the dependencies of a Service. All fields are required.
type Deps struct {
	Links   regions.Links
	Tenants *tenants.Registry
	Log     *conditions.Log
	// Position returns the node's copy of the tenant records, for its position in the Raft log.
	Position func() *clusterv1.TenantsCopy
	// Changed is called when the result of Check may have changed. It may be called concurrently.
	Changed func()
}

// Service compares this region's tenants with those of the linked regions. Its methods are safe for
// concurrent use.
type Service struct {
	// Immutable after New.
	deps         Deps
	gate         *gate
	ownChanged   chan struct{} // capacity 1; signals Run
	peersChanged chan struct{} // capacity 1; signals Run

	peers atomic.Pointer[map[string]*peer] // by region; replaced only by Run
	own   atomic.Pointer[ownList]
}

// New returns a Service that responds to other regions. It must be called before the links start,
// because a node that does not respond is taken for an outdated release. Call stop after they end.
func New(d Deps) (s *Service, stop func()) {
	s = &Service{deps: d, ownChanged: make(chan struct{}, 1), peersChanged: make(chan struct{}, 1)}
	s.gate = &gate{Links: d.Links, service: s, watchers: map[*func(regions.Peer)]bool{}}
	s.peers.Store(new(map[string]*peer))
	d.Tenants.Watch(func(_, _ *tenants.Set) { wakeup.Send(s.ownChanged) })
	return s, d.Links.Listen(listSubject, s.handleList)
}

// Links returns the links for the components that exchange tenants' data.
func (s *Service) Links() regions.Links { return s.gate }

// Run keeps the copies of the other regions' registrations current until ctx is done.
func (s *Service) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	defer s.deps.Links.Listen(changedSubject, s.handleChanged)()
	defer s.deps.Links.Watch(func(p regions.Peer) {
		if !p.Linked { // a region that is linked under the same name later may be another cluster
			if old := s.peer(p.Region); old != nil {
				old.unlinked.Store(true)
			}
		}
		wakeup.Send(s.peersChanged)
	})()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.peersChanged:
			s.followPeers(ctx, &loops)
		case <-s.ownChanged:
			for _, p := range s.sortedPeers() {
				// The region also polls.
				_ = s.deps.Links.Tell(regions.Address{Region: p.region, Node: regions.EveryNode}, changedSubject, nil)
				p.request("", nil)
			}
			s.deps.Changed()
		}
	}
}

// followPeers keeps one fetchLoop for each linked region, and makes each of them fetch.
func (s *Service) followPeers(ctx context.Context, loops *sync.WaitGroup) {
	before, after := *s.peers.Load(), map[string]*peer{}
	for _, link := range s.deps.Links.Peers() {
		p := before[link.Region]
		if p == nil || p.unlinked.Load() {
			p = newPeer(s, link.Region)
			var lifetime context.Context
			lifetime, p.stop = context.WithCancel(ctx)
			loops.Go(func() { p.fetchLoop(lifetime) })
		}
		after[link.Region] = p
	}
	s.peers.Store(&after)
	for _, p := range s.sortedPeers() {
		p.request("", nil)
	}
	for region, p := range before {
		if after[region] != p {
			p.stop()
		}
	}
}

func (s *Service) peer(region string) *peer { return (*s.peers.Load())[region] }

func (s *Service) sortedPeers() (all []*peer) {
	peers := *s.peers.Load()
	for _, region := range slices.Sorted(maps.Keys(peers)) {
		all = append(all, peers[region])
	}
	return all
}

// Check returns nil if a tenant's data may cross the link to a region. Otherwise, it returns
// regions.ErrTenantDiffers, or regions.ErrDown if it cannot tell yet. It does not block.
func (s *Service) Check(region, tenant string) error {
	set, remote := s.deps.Tenants.Current(), s.peer(region).lookUp(region, tenant)
	switch {
	case !set.Known() || remote.Knowledge == tenants.Unheard:
		return regions.ErrDown
	case !remote.Agrees(set.Registration(tenant)):
		return regions.ErrTenantDiffers
	}
	return nil
}

// Remotes returns the registration of a name in each linked region, from memory.
func (s *Service) Remotes(name string) (all []tenants.Remote) {
	for _, link := range s.deps.Links.Peers() {
		all = append(all, s.peer(link.Region).lookUp(link.Region, name))
	}
	return all
}
