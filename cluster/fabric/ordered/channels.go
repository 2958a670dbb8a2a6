package ordered

import (
	"cmp"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// A Receiver handles the publications. See fabric.Receiver.
type Receiver interface {
	Deliver(tenant string, p *clientv1.Publication)
	Lost(tenant, channel string, p *clientv1.Position)
	Purged(tenant, channel string, seq uint64, final bool)
}

// Config configures Channels.
type Config struct {
	Endpoint *bus.Endpoint
	History  *history.History
	Receiver Receiver
	// DigestThreshold, unless it is 0, replaces defaultDigestThreshold in tests and simulations.
	DigestThreshold int
	// Drops, if set, selects the live messages that a test wants to lose.
	Drops func(*nats.Msg) bool
}

// Counters holds the metrics of all lanes. See fabric.Stats.
type Counters struct {
	Repairs, Repaired, Lost, HeldDropped, Duplicates, Checks atomic.Uint64
	CheckAlls                                                atomic.Uint64 // calls of Channels.CheckAll
	Fetches, Unproven                                        atomic.Uint64
}

// Channels tracks the channels with history that a node subscribes to. It is safe for concurrent use.
type Channels struct {
	// Immutable after New.
	endpoint *bus.Endpoint
	history  *history.History
	trackers []*tracker // one per lane, in lane order

	Counters Counters
}

// New gives each lane a tracker. It must be called before the NATS connections are opened.
func New(cfg Config) *Channels {
	cs := &Channels{endpoint: cfg.Endpoint, history: cfg.History}
	for _, n := range cfg.Endpoint.Lanes {
		l := newTracker(n, cfg.History.Reader, cfg.Receiver, &cs.Counters)
		l.history = cfg.History
		l.drops = cfg.Drops
		l.digestThreshold = cmp.Or(cfg.DigestThreshold, defaultDigestThreshold)
		n.History, cs.trackers = l, append(cs.trackers, l)
	}
	return cs
}

// Start begins the periodic checks, which last until the History stops.
func (cs *Channels) Start() { cs.history.Reader.Do(cs.tick) }

// CheckAll audits the channels of every stream. Call it when live messages may have been lost.
func (cs *Channels) CheckAll() {
	cs.Counters.CheckAlls.Add(1)
	cs.history.Reader.ReportLoss()
	for _, l := range cs.trackers {
		l.lane.Post(l.CheckAll)
	}
}

// CheckStream audits the channels of a stream that has a new leader.
func (cs *Channels) CheckStream(s *history.Stream) {
	for _, l := range cs.trackers {
		l.lane.Post(func() {
			if a := l.auditOf[s]; a != nil {
				a.handleElection()
			}
		})
	}
}

// SuspendChecks ends all comparisons with the streams, so that a test can show what the live messages alone reveal.
func (cs *Channels) SuspendChecks() {
	for _, l := range cs.trackers {
		l.lane.Call(func() { l.isUnchecked = true })
	}
}

// MoveChannels must be called when a tenant has been registered or removed, because its channels then use
// other streams.
func (cs *Channels) MoveChannels() {
	for _, l := range cs.trackers {
		if !l.moving.Swap(true) { // one pass serves any number of changes
			l.lane.Post(l.moveChannels)
		}
	}
}

// Simulate handles a message as if the stream had republished it. Only a fabric.Manual may call it.
func (cs *Channels) Simulate(tenant, name string, p streams.Message) {
	l := cs.trackers[0]
	if c := l.channels[cs.endpoint.Subjects.Live+tenant+"."+names.Subject(name)]; c != nil {
		l.handleMessage(c, &p)
	}
}

// tick runs every tracker's pending channel checks and then reschedules itself. It is
// called by readLoop.
func (cs *Channels) tick() {
	now := cs.history.Reader.Now()
	for _, l := range cs.trackers {
		l.lane.Post(func() { l.tick(now) })
	}
	cs.history.Reader.After(trackerTick, cs.tick)
}

// HandleEpochChange notifies every tracker that the stream s has a new epoch.
func (cs *Channels) HandleEpochChange(s *history.Stream) {
	for _, l := range cs.trackers {
		l.lane.Post(func() { l.handleEpochChange(s) })
	}
}

// newChannel returns the initial state for a channel stored in s.
func (cs *Channels) newChannel(s *history.Stream, tenant, name string) *channel {
	subject := cs.endpoint.Subjects.Live + tenant + "." + names.Subject(name)
	return &channel{
		subject: subject, storedSubject: cs.endpoint.Subjects.Pub + tenant + "." + names.Subject(name),
		tenant: tenant, name: name, stream: s, tracker: cs.trackers[cs.endpoint.Lanes.IndexOf(subject)],
	}
}

// Subscribe implements fabric.Fabric.Subscribe for a channel stored in s.
func (cs *Channels) Subscribe(s *history.Stream, tenant, name string, ready func(*clientv1.Position, error)) {
	c := cs.newChannel(s, tenant, name)
	n := c.tracker.lane
	n.Subscribe(c.subject, c, func(err error) {
		if err != nil {
			ready(nil, err)
			return
		}
		joined := n.Post(func() {
			c.tracker.awaitPosition(c.subject, func(p *clientv1.Position, why *status.Error) {
				ready(p, status.OrNil(why))
			})
		})
		if !joined {
			ready(nil, status.ErrStopping)
		}
	})
}

// Fetch implements fabric.Fabric.Fetch for a channel stored in s. The request goes through the
// channel's tracker, which may be able to respond without reading the stream.
func (cs *Channels) Fetch(
	s *history.Stream,
	tenant, name string,
	since *clientv1.Position,
	done func([]*clientv1.Publication, bool, error),
) {
	if !cs.history.AcquireSlot() {
		done(nil, false, status.ErrFetchesFull)
		return
	}
	c := cs.newChannel(s, tenant, name)
	cs.Counters.Fetches.Add(1)
	epoch := history.StreamEpoch(since.GetIncarnation())
	finish := func(a history.FetchResult) {
		defer cs.history.ReleaseSlot()
		switch {
		case a.Err != nil:
			done(nil, false, a.Err)
		case !a.Recovered || a.CrossesPurge() || s.ChannelEpoch(epoch, name) != since.GetIncarnation():
			cs.Counters.Unproven.Add(1)
			done(nil, false, nil)
		case a.Short:
			done(nil, false, status.ErrReadBroken)
		default:
			done(a.Pubs, true, nil)
		}
	}
	fail, began := func(err *status.Error) { finish(history.FetchResult{Err: err}) }, cs.history.Reader.Now()
	var attempt func()
	attempt = func() {
		q := &history.FetchRequest{
			Stream:  s,
			Subject: c.storedSubject,
			Channel: name,
			Epoch:   epoch,
			Since:   since.GetSeq(),
		}
		q.Done = func(a history.FetchResult) {
			if !cs.history.Reader.Repeat(s, began, a.Err, attempt, fail) {
				finish(a)
			}
		}
		if !c.tracker.lane.Post(func() { c.tracker.fetch(c.subject, q) }) {
			fail(status.ErrStopping)
		}
	}
	attempt()
}
