package entry

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/steady"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	// ForwarderQueue is the queue group of the nodes that forward unmapped
	// messages. The group has a single member, except briefly while another node takes
	// over the forwarding.
	ForwarderQueue = "hawser-forward"
	// strayCheck is how often a node checks whether it should forward misdirected
	// publications.
	strayCheck = 200 * time.Millisecond
	strayBatch = 1024 // publications between two looks at the timer
	// strayLinger is the longest time that a node keeps forwarding after it has lost the
	// forwarding role. Normally the node stops sooner, as soon as its successor announces
	// itself.
	strayLinger = 5 * time.Second
	// subjectStrayStarted is the internal subject on which a node announces that it is
	// forwarding misdirected publications. The announcement is repeated every
	// strayAnnounceInterval.
	subjectStrayStarted   = "stray.begun"
	strayAnnounceInterval = time.Second
	// announcementAge is how long a node is assumed to be forwarding after its latest announcement.
	announcementAge = 2 * strayAnnounceInterval
	// subjectSubstitute is the internal subject on which the forwarding node requests a substitute before an upgrade.
	subjectSubstitute = "stray.wanted"
	// substituteWait is the timeout of HandOver.
	substituteWait = time.Second
	// routesWait limits AwaitRoutes.
	routesWait = 2 * time.Second
)

// A forwarder holds the state for the messages that no server has mapped. A single node handles all of
// them, which preserves each publisher's order. It routes the strays and the publications for indirect
// streams, and passes messages on to other regions.
type forwarder struct {
	// Immutable after New.
	kick    chan struct{}  // wakes ForwardLoop; capacity 1, never closed
	in      chan *nats.Msg // separate from the lanes, so that it cannot delay delivery; never closed
	flushed chan struct{}  // signaled when ForwardLoop reaches bus.FlushMessage; capacity 1, never closed

	unforwarded unforwarded

	stopOffer func() // stops listening on subjectSubstitute; set by Open unless Config.Forward is nil

	// Owned by ForwardLoop.
	subjects     []string
	subs         []*nats.Subscription
	hasObsolete  bool      // subjects may include those of earlier classes or streams
	isCurrent    bool      // subs matches subjects
	isForwarding bool      // the node has the role or lingers, even if no subject needs it
	since        time.Time // last time that this node was the designated forwarder
	announcedAt  time.Time // last time that this node announced that it is forwarding
	yieldsUntil  time.Time // see awaitsSubstitute
	exporting    exporterState

	isActive     atomic.Bool // a copy of isForwarding
	isPausing    atomic.Bool // see HandOver
	isSubstitute atomic.Bool // true from the request of a pausing node until another node announces itself

	replaced atomic.Bool   // true if another node has started forwarding
	heardAt  atomic.Int64  // when another node last announced that it is forwarding, from steady.Nanos
	outdated atomic.Bool   // true if subjects must be computed again
	rounds   atomic.Uint64 // number of calls to updateForwarding that ForwardLoop has completed
}

// Open makes the node's subscriptions. It must be called when the NATS connections have been opened.
func (r *Router) Open(ctx context.Context) error {
	if r.cfg.HasSubstitute {
		r.forwarder.yieldsUntil = time.Now().Add(announcementAge)
	}
	return errors.Join(r.listenForAcks(), r.listenForForwarder(), r.updateForwarding(ctx, time.Now()))
}

// ForwardLoop handles the unmapped messages until ctx is done. It starts and stops the forwarding according
// to Config.Forward.
func (r *Router) ForwardLoop(ctx context.Context) {
	s, ticker := &r.forwarder, ticks.New(strayCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-s.in:
			r.forward(m)
			for range min(len(s.in), strayBatch) { // cheaper than the select statement
				r.forward(<-s.in)
			}
			continue
		case m := <-s.unforwarded.in:
			r.reportUnforwarded(m)
			continue
		case <-ticker.C:
			r.sampleUnforwarded()
		case <-s.kick:
		}
		if err := r.updateForwarding(ctx, time.Now()); err != nil {
			r.endpoint.Log.Warn("cannot subscribe to misdirected publications; any that are sent to the wrong NATS subject for their channel will be lost",
				"err", err)
		}
		s.isActive.Store(s.isForwarding)
		s.rounds.Add(1)
		r.checkExport(time.Now())
	}
}

// forward handles a message that the forwarding node has received.
func (r *Router) forward(m *nats.Msg) {
	if m == bus.FlushMessage {
		wakeup.Send(r.forwarder.flushed)
		return
	}
	r.Examined.Add(1)
	if r.cfg.Live.RemoveForeignStamp(m) {
		delete(m.Header, headerForwarded)
	}
	isCopy := m.Header.Get(headerForwarded) == forwardedCopy && strings.HasPrefix(m.Subject, r.subjects.Pub)
	if isCopy || r.cfg.Live.PassToRegions(m) {
		return
	}
	if isRepublished := m.Reply == "" && m.Header.Get(streams.HeaderStream) != ""; isRepublished {
		// The backend's stream has met these conditions. The channel's stream would reject them without a response.
		maps.DeleteFunc(m.Header, func(name string, _ []string) bool { return isExpectation(name) })
	}
	kind, tenant, channel := r.subjects.Parse(m.Subject)
	if kind != bus.KindFire && kind != bus.KindPub {
		r.endpoint.DropBadSubject(m.Subject, r.subjects.Explain(m.Subject))
		return
	}
	r.accept(publication{Msg: m, tenant: tenant, channel: channel, isPub: kind == bus.KindPub})
}

// updateForwarding subscribes to misdirected publications when this node gains the
// forwarding role, and unsubscribes after it loses the role.
func (r *Router) updateForwarding(ctx context.Context, now time.Time) error {
	s := &r.forwarder
	isChosen := r.cfg.Forward == nil || r.cfg.Forward() || s.isSubstitute.Load()
	mine := isChosen && !s.isPausing.Load() && !s.awaitsSubstitute(now) && !r.cfg.Rules.IsCatchingUp()
	if mine {
		s.since = now
		s.replaced.Store(false)
	}
	r.refreshSubjects()
	mayUnsubscribe := s.replaced.Load() || now.Sub(s.since) >= strayLinger
	switch {
	case mine && !s.isCurrent:
		s.isForwarding = true
		if err := r.subscribeToSubjects(); err != nil {
			return err
		}
	case !mine && s.isForwarding && mayUnsubscribe:
		for _, sub := range s.subs {
			// Unsubscribe would discard the messages that the server has already sent to
			// this node. Drain fails only if the NATS connection is closed.
			_ = sub.Drain()
		}
		s.subs, s.isCurrent, s.isForwarding = nil, false, false
	}
	if mine && r.cfg.Forward != nil && now.Sub(s.announcedAt) >= strayAnnounceInterval {
		s.announcedAt = now
		if r.endpoint.Lanes[0].Link.Flush(ctx) == nil { // announce only after NATS has registered the subscriptions
			_ = r.endpoint.Nodes.Tell(subjectStrayStarted, []byte(r.endpoint.Node))
		}
	}
	return nil
}

// refreshSubjects adds new subjects at once, and removes obsolete ones when all nodes use the same rules.
func (r *Router) refreshSubjects() {
	s, book := &r.forwarder, r.cfg.Rules
	isOutdated := s.outdated.Swap(false)
	isSettled := !book.IsChanging() && !book.IsHolding() && !book.Differ()
	switch {
	case isSettled && (isOutdated || s.hasObsolete):
		s.subjects = r.straySubjects()
	case isOutdated:
		s.subjects = slices.Compact(slices.Sorted(slices.Values(append(r.straySubjects(), s.subjects...))))
	default:
		return
	}
	s.hasObsolete, s.isCurrent = !isSettled, false
}

// subscribeToSubjects makes the missing subscriptions before it ends the obsolete ones, because they may overlap.
// NATS delivers a message once to the queue group, however many of its subscriptions match.
func (r *Router) subscribeToSubjects() error {
	s := &r.forwarder
	for _, subject := range s.subjects {
		if slices.ContainsFunc(s.subs, func(sub *nats.Subscription) bool { return sub.Subject == subject }) {
			continue
		}
		sub, err := r.endpoint.Lanes[0].Link.Connection.ChanQueueSubscribe(subject, ForwarderQueue, s.in)
		if err != nil {
			return err
		}
		s.subs = append(s.subs, sub)
	}
	s.subs = slices.DeleteFunc(s.subs, func(sub *nats.Subscription) bool {
		if slices.Contains(s.subjects, sub.Subject) {
			return false
		}
		return sub.Drain() == nil
	})
	s.isCurrent = true
	return nil
}

// awaitsSubstitute reports whether an upgraded node has yet to hear from its substitute. If the node took over
// before that, it could not rule out that the substitute had failed, and would have to report a loss.
func (s *forwarder) awaitsSubstitute(now time.Time) bool {
	return s.heardAt.Load() == 0 && now.Before(s.yieldsUntil)
}

// listenForForwarder subscribes to the announcements that other nodes send when they start
// forwarding misdirected publications, and to their requests for a substitute.
func (r *Router) listenForForwarder() error {
	s := &r.forwarder
	if r.cfg.Forward == nil {
		return nil
	}
	_, err := r.endpoint.Nodes.Listen(subjectStrayStarted, "", func(_ string, node []byte, _ func([]byte)) {
		if string(node) == r.endpoint.Node {
			return
		}
		s.isSubstitute.Store(false)
		s.replaced.Store(true)
		s.heardAt.Store(steady.Nanos(time.Now()))
		wakeup.Send(s.kick)
	})
	if err != nil {
		return err
	}
	s.stopOffer, err = r.endpoint.Nodes.Listen(subjectSubstitute, ForwarderQueue,
		func(_ string, _ []byte, reply func([]byte)) {
			s.isSubstitute.Store(true)
			wakeup.Send(s.kick)
			reply(nil)
		})
	return err
}

// HandOver asks another node to take over message forwarding, and waits until that node is forwarding. Call
// it before an in-place upgrade, because an upgrade does not change which node the ring selects. The
// substitute stops forwarding when the upgraded node announces that it has resumed. If this node is not
// forwarding, no substitute is requested.
func (r *Router) HandOver(ctx context.Context) (hasSubstitute bool, err error) {
	s := &r.forwarder
	if s.stopOffer == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, substituteWait)
	defer cancel()
	s.stopOffer()
	s.isPausing.Store(true)
	// A later announcement of this node would stop the substitute.
	if err := r.awaitUpdate(ctx); err != nil || !s.isActive.Load() {
		return false, err
	}
	_, err = r.endpoint.Nodes.Ask(ctx, subjectSubstitute, nil)
	if why, ok := errors.AsType[*status.Error](err); ok && why.NoResponders {
		return false, nil // the node is alone
	}
	if err == nil {
		err = ticks.Await(ctx, bus.FlushPoll, func() bool { return !s.isActive.Load() })
	}
	if err == nil { // until NATS has read the end of the subscriptions, it sends this node a share of the messages
		_ = r.endpoint.Lanes[0].Link.Flush(ctx)
	}
	return err == nil, err
}

// awaitUpdate waits until ForwardLoop has applied the current state.
func (r *Router) awaitUpdate(ctx context.Context) error {
	s := &r.forwarder
	goal := s.rounds.Load() + 2 // the current round may have begun too early
	return ticks.Await(ctx, bus.FlushPoll, func() bool {
		wakeup.Send(s.kick)
		return s.rounds.Load() >= goal
	})
}

// AwaitRoutes waits until this node's forwarding subscriptions have propagated to all NATS servers.
func (r *Router) AwaitRoutes(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, routesWait)
	defer cancel()
	r.forwarder.outdated.Store(true)
	if err := r.awaitUpdate(limited); err != nil && ctx.Err() == nil {
		r.endpoint.Log.Warn("misdirected publications may be lost, because this node was too busy to subscribe to them in time",
			"err", err)
	}
	_ = r.endpoint.Sync(limited, r.endpoint.Lanes[0].Link) // a node that does not answer is reported as a broken link
}

// exporterState changes whenever the forwarding node may have missed publications. It is the zero
// value on the other nodes.
type exporterState struct {
	active     bool
	reconnects uint64
	dropped    int
	streams    uint64 // the first messages of a new republishing stream may precede the subscription
}

// checkExport tells the other regions if this node may have missed publications of backends since the last
// check. Taking over from a node that has recently announced itself is not a loss, because that node
// keeps forwarding until the takeover is complete.
func (r *Router) checkExport(now time.Time) {
	s := &r.forwarder
	before := s.exporting
	s.exporting = exporterState{}
	if !s.isForwarding {
		return
	}
	s.exporting = exporterState{active: true, reconnects: r.endpoint.Lanes[0].Link.Connection.Stats().Reconnects}
	if r.cfg.Server != nil {
		s.exporting.streams = r.cfg.Live.CountNewStreams()
	}
	for _, sub := range s.subs {
		if n, err := sub.Dropped(); err == nil {
			s.exporting.dropped += n
		}
	}
	hasPredecessor := time.Duration(steady.Nanos(now)-s.heardAt.Load()) < announcementAge
	isTakeover := !before.active && hasPredecessor
	if s.exporting != before && !isTakeover {
		r.cfg.Live.ReportMissedExports()
	}
}
