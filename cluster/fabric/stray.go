package fabric

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
	"hawser/proto/support/ticks"
)

const (
	// strayQueue is the queue group of the nodes that forward strays (misdirected
	// publications). The group has a single member, except briefly while another node takes
	// over the forwarding.
	strayQueue = "hawser-forward"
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
	// headerForwarded marks forwarded publications, so that nodes with different channel
	// rules do not forward them back and forth.
	headerForwarded = "Hw-Forwarded"
)

// strays holds the state for forwarding stray publications. A stray is a publication sent
// to hw.fire for a channel with history, or to hw.pub for a channel without history.
// Because strays are forwarded, publishers do not need to know which channels have history.
// A single node forwards all strays, which preserves the order of each publisher's
// messages. The same node passes backends' publications on to indirect streams (see package
// history), unless a subject mapping or an entry node does so. In a cluster with tenants, all
// streams are indirect.
type strays struct {
	// Immutable after newFabric.
	refusals *rate.Limiter  // see maxRefusalRate
	kick     chan struct{}  // wakes strayLoop; capacity 1, never closed
	in       chan *nats.Msg // publications to forward; separate from the lanes, so that it cannot delay delivery

	unforwarded unforwarded

	// Owned by strayLoop.
	subjects            []string
	subs                []*nats.Subscription
	since               time.Time // last time that this node was the designated forwarder
	announcedAt         time.Time // last time that this node announced that it is forwarding
	queued, queuedBytes int       // publications queued since the last wait for the control link
	exporting           exporterState

	mapping  sync.Mutex // serializes mapStrays
	mappings []mapping  // as installed; guarded by mapping

	replaced   atomic.Bool            // true if another node has started forwarding
	heardAt    atomic.Int64           // when another node last announced that it is forwarding, in Unix nanoseconds
	obsolete   atomic.Bool            // true if the subjects of earlier classes can be dropped
	rounds     atomic.Uint64          // number of calls to updateForwarding that strayLoop has completed
	outdated   atomic.Bool            // true if subjects must be computed again
	warnFrom   atomic.Int64           // when refuse may log again, in nanoseconds since Fabric.start
	droppedFor atomic.Pointer[string] // the tenant that refuse last logged
}

// strayLoop forwards misdirected publications. It starts and stops the forwarding according
// to Config.Forward.
func (f *Fabric) strayLoop(ctx context.Context) {
	ticker := ticks.New(strayCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-f.strays.in:
			f.forwardStray(m)
			for range min(len(f.strays.in), strayBatch) { // cheaper than the select statement
				f.forwardStray(<-f.strays.in)
			}
			continue
		case m := <-f.strays.unforwarded.in:
			f.reportUnforwarded(m)
			continue
		case <-ticker.C:
			f.sampleUnforwarded()
		case <-f.strays.kick:
		}
		if err := f.updateForwarding(time.Now()); err != nil {
			f.limitedLog.Warn("cannot subscribe to misdirected publications; any that are sent to the wrong NATS subject for their channel will be lost", "err", err)
		}
		f.strays.rounds.Add(1)
		f.held.resumeDue(time.Now())
		f.checkExport(time.Now())
		f.followLeader()
	}
}

// updateForwarding subscribes to misdirected publications when this node gains the
// forwarding role, and unsubscribes after it loses the role.
func (f *Fabric) updateForwarding(now time.Time) error {
	s := &f.strays
	mine := (f.cfg.Forward == nil || f.cfg.Forward()) && !f.isCatchingUp()
	if mine {
		s.since = now
		s.replaced.Store(false)
	}
	if f.held.tables.Load() == nil && !f.rulesDiffer() && s.obsolete.Swap(false) {
		s.subjects = f.straySubjects()
		s.subs = slices.DeleteFunc(s.subs, func(sub *nats.Subscription) bool {
			return !slices.Contains(s.subjects, sub.Subject) && sub.Drain() == nil
		})
	}
	if s.outdated.Swap(false) {
		s.subjects = slices.Compact(slices.Sorted(slices.Values(append(f.straySubjects(), s.subjects...))))
	}
	switch {
	case mine && len(s.subs) < len(s.subjects):
		for _, subject := range s.subjects {
			if slices.ContainsFunc(s.subs, func(sub *nats.Subscription) bool { return sub.Subject == subject }) {
				continue
			}
			sub, err := f.lanes[0].Link.Connection.ChanQueueSubscribe(subject, strayQueue, s.in)
			if err != nil {
				return err
			}
			s.subs = append(s.subs, sub)
		}
	case !mine && len(s.subs) > 0 && (s.replaced.Load() || now.Sub(s.since) >= strayLinger):
		for _, sub := range s.subs {
			// Unsubscribe would discard the messages that the server has already sent to
			// this node. Drain fails only if the link is closed.
			_ = sub.Drain()
		}
		s.subs = nil
	}
	if mine && f.cfg.Forward != nil && len(s.subs) > 0 && now.Sub(s.announcedAt) >= strayAnnounceInterval {
		s.announcedAt = now
		if f.lanes[0].Link.Flush(f.ctx) == nil { // announce only after NATS has registered the subscriptions
			_ = f.Tell(subjectStrayStarted, []byte(f.cfg.NodeID))
		}
	}
	return nil
}

// listenForForwarder subscribes to the announcements that other nodes send when they start
// forwarding misdirected publications.
func (f *Fabric) listenForForwarder() error {
	if f.cfg.Forward == nil {
		return nil
	}
	_, err := f.Listen(subjectStrayStarted, "", func(_ string, node []byte, _ func([]byte)) {
		if string(node) == f.cfg.NodeID {
			return
		}
		f.strays.replaced.Store(true)
		f.strays.heardAt.Store(time.Now().UnixNano())
		signal(f.strays.kick)
	})
	return err
}

// noStream is the response sent when a publisher expects a specific stream but history is
// not enabled for the channel.
const noStream = `{"error":{"code":400,"err_code":10060,"description":"the channel has no history and therefore no stream"}}`

// noRule is the response to a publication on a channel that no class matches.
const noRule = `{"error":{"code":404,"err_code":10059,"description":"no channel rule matches the channel"}}`

// noPublications is the response to a publication on a state channel.
const noPublications = `{"error":{"code":400,"err_code":10003,"description":"a state channel has no publications; use the API method update"}}`

// forwardStray republishes a misdirected publication on the correct subject for its
// channel. It also passes publications on to indirect streams. If the channel has history,
// the stream sends the acknowledgement directly to the publisher.
func (f *Fabric) forwardStray(m *nats.Msg) {
	if m == flushMessage {
		signal(f.entry.flushed)
		return
	}
	hasEntered := f.restoreSubject(m)
	if !hasEntered && f.isCopy(m) || f.exportFromBackend(m) || f.relayFromBackend(m) || f.shed(m) {
		return
	}
	subject := m.Subject
	rest, mapped := strings.CutPrefix(subject, f.subjects.Stray)
	if mapped {
		subject = f.cfg.Prefix + "." + rest
	}
	k, tenant, channel := f.subjects.Parse(subject)
	if k != bus.KindFire && k != bus.KindPub {
		if hasEntered && f.hasListeners(subject) {
			f.passOn(m)
			return
		}
		f.foreign.Add(1)
		return
	}
	p := stray{
		Msg:        m,
		tenant:     tenant,
		channel:    channel,
		isPub:      k == bus.KindPub,
		isMapped:   mapped || hasEntered,
		hasEntered: hasEntered,
	}
	if !f.mustHold(channel) {
		f.routeStray(p)
	} else if class := f.classOf(channel); p.isMapped || class.IsState() || class.IsDiverted() || !p.isRegular(f.findStream(tenant, channel)) {
		f.holdStray(p)
	}
}

// A stray is a publication that the forwarding node or an entry node has received.
type stray struct {
	*nats.Msg
	tenant, channel string
	isPub           bool // it was sent to hw.pub instead of hw.fire
	isMapped        bool // a subject mapping has diverted it
	hasEntered      bool // that mapping leads to this node's entry
	wasHeld         bool // it has waited for the new rule of its channel
}

// isRegular reports whether the publication has reached its subscribers or its stream without help.
func (p stray) isRegular(s *history.Stream) bool {
	return !p.wasHeld && !p.hasEntered && (s != nil) == p.isPub && (s == nil || !s.IsIndirect())
}

func (f *Fabric) holdStray(p stray) {
	p.wasHeld = true
	f.held.add(p.tenant, p.Size(), func(err *status.Error) {
		if err != nil {
			f.refuse(p.tenant, p.Reply, err)
			return
		}
		f.routeStray(p) // held writes are resumed on strayLoop
	})
}

// routeStray implements forwardStray for the current class of the channel.
func (f *Fabric) routeStray(p stray) {
	m, tenant, channel := p.Msg, p.tenant, p.channel
	class := f.classOf(channel)
	if p.hasEntered && (class.IsDiverted() || class == &noClass && f.hasListeners(m.Subject)) {
		f.passOn(m)
		return
	}
	if class.IsState() {
		f.limitedLog.Warn("publication dropped because its channel is a state channel; use the API method update", "tenant", tenant, "channel", channel)
		f.respondToStray(m, noPublications)
		return
	}
	if f.divert(m, tenant, channel) {
		return
	}
	stream := f.findStream(tenant, channel)
	misdirected := (stream != nil) != p.isPub
	if p.isRegular(stream) {
		return // regular traffic, which the subscription could not exclude
	}
	if bus.IsInbox(m.Reply) || f.isOutdated() { // without a response, delivery to some subscribers is better than none
		if err := f.checkRoute(channel); err != nil {
			f.refuse(tenant, m.Reply, err)
			return
		}
	}
	o := bus.Outgoing{Subject: f.subjects.Fire + tenant + "." + names.Subject(channel), Data: m.Data, Header: nats.Header{}}
	maps.Copy(o.Header, m.Header)
	if misdirected {
		if _, again := m.Header[headerForwarded]; again {
			f.limitedLog.Error("publication lost because nodes disagree on whether history is enabled for its channel; use the same channel rules on all nodes", "tenant", tenant, "channel", channel)
			return
		}
		o.Header[headerForwarded] = []string{"1"}
	}
	if p.hasEntered {
		o = f.withCopy(m, o, stream != nil)
	}
	answer := ackNotStored
	switch {
	case stream != nil && f.history.HasTenants():
		o.Subject = f.subjects.Pub + tenant + "." + names.Subject(channel)
		f.historyClient.relay(stream, o, m.Reply)
		if misdirected {
			f.forwarded.Add(1)
		}
		return
	case stream != nil:
		o.Subject = f.subjects.Pub + tenant + "." + names.Subject(channel)
		if err := f.checkWrite(stream, o); err != nil {
			f.refuse(tenant, m.Reply, err)
			return
		}
		o.Subject, answer = stream.PublishSubject(o.Subject), ""
		if bus.IsInbox(m.Reply) {
			o.Reply = m.Reply
		}
	case f.classes().Index(channel) < 0:
		f.respondToStray(m, noRule)
		return
	case expectsStream(m.Header):
		f.respondToStray(m, noStream)
		return
	case !p.isMapped && !p.wasHeld && f.history.HasDirectStream(channel): // the stream of a later channel class has already acknowledged the publication
		answer = ""
	}
	if stream == nil && f.history.HasTenants() {
		f.historyClient.forwardInTurn(o, m.Reply, answer)
		f.forwarded.Add(1)
		return
	}
	if err := f.pushForwarded(o); err != nil {
		f.limitedLog.Warn("publication lost while forwarding it to the correct subject", "tenant", tenant, "channel", channel, "err", err)
		return // do not respond, so that the publisher retries
	}
	if misdirected {
		f.forwarded.Add(1)
	}
	f.respondToStray(m, answer)
}

// pushForwarded queues a forwarded publication. Each time such publications have taken an
// eighth of the publish queue, it waits until they have been written. A burst from a backend
// therefore waits in strays.in and leaves room for the publications of this node's clients.
func (f *Fabric) pushForwarded(o bus.Outgoing) *status.Error {
	s := &f.strays
	s.queued, s.queuedBytes = s.queued+1, s.queuedBytes+len(o.Data)
	if s.queued < f.cfg.PendingPublishes/8 && s.queuedBytes < f.cfg.PendingPublishBytes/8 {
		return f.publisher.Push(o)
	}
	written := make(chan struct{}, 1)
	o.Sent = func(error) { written <- struct{}{} } // the publisher counts a failure
	if err := f.publisher.Push(o); err != nil {
		return err
	}
	s.queued, s.queuedBytes = 0, 0
	select {
	case <-written:
	case <-f.ctx.Done():
	}
	return nil
}

func (f *Fabric) respondToStray(m *nats.Msg, answer string) {
	if answer != "" && bus.IsInbox(m.Reply) && (!f.history.HasTenants() || f.strays.refusals.Allow()) {
		f.respond(m.Reply, answer)
	}
}

// expectsStream reports whether the headers require a specific JetStream stream or stream
// state.
func expectsStream(h nats.Header) bool {
	for name := range h {
		if strings.HasPrefix(name, "Nats-Expected-") {
			return true
		}
	}
	return false
}
