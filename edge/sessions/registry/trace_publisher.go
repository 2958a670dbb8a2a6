package registry

import (
	"context"
	"fmt"
	"sync"
	"time"

	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

const (
	// traceRenewInterval is how often the requesting node renews a trace.
	traceRenewInterval = 5 * time.Second

	traceLease        = 3 * traceRenewInterval
	batchInterval     = 200 * time.Millisecond
	maxTraces         = 16
	maxBufferedEvents = 500

	mergeWindow = 64 // maximum number of recent events to search for a matching publication
)

// TracePublisher sends live events about a user, session or channel on this node to the
// node that is serving the "hawser trace" command. While no traces are active, it does not
// buffer events or run a timer. Create a TracePublisher with NewTracePublisher.
//
// The requesting node renews each trace every few seconds. If that node fails or becomes
// unreachable, the trace expires.
//
// Events arrive on the actors' goroutines, which only append them to a buffer. Run sends
// the buffered events and does not start any goroutines.
//
// At most 16 traces can be active, and further requests are rejected. Each trace buffers up
// to 500 events. Further events are dropped, and the number of dropped events is reported
// to the operator.
type TracePublisher struct {
	// Immutable.
	node string
	// Set to actors.System.SetLiveTraces, which selects the users, sessions and channels to trace.
	follow func([]ports.LiveTrace)
	send   func(id string, news *clusterv1.FollowNews) // sends a batch of trace events; must not block
	wake   chan struct{}                               // capacity 1; never closed

	mu     sync.Mutex
	traces map[string]*activeTrace // guarded by mu; keyed by trace ID
}

// activeTrace is a trace of one user, session or channel.
type activeTrace struct {
	target  ports.TraceTarget
	until   time.Time
	events  []*clusterv1.Happening // trace events waiting to be sent; at most maxBufferedEvents
	omitted uint64
}

// NewTracePublisher returns a publisher for the given node. The "follow" callback tells the
// actors which users, sessions and channels are being traced. The "send" callback delivers
// a batch of events for one trace.
func NewTracePublisher(
	node string,
	follow func([]ports.LiveTrace),
	send func(id string, news *clusterv1.FollowNews),
) *TracePublisher {
	return &TracePublisher{
		node:   node,
		follow: follow,
		send:   send,
		wake:   make(chan struct{}, 1),
		traces: map[string]*activeTrace{},
	}
}

// Handle starts, renews or stops a trace.
func (t *TracePublisher) Handle(ask *clusterv1.FollowAsk, now time.Time) *clusterv1.FollowAnswer {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.traces[ask.GetId()]
	switch {
	case ask.GetStop():
		if f != nil {
			delete(t.traces, ask.GetId())
			t.updateTargets()
		}
	case f != nil:
		f.until = now.Add(traceLease)
	case len(t.traces) >= maxTraces:
		return &clusterv1.FollowAnswer{
			Refused: fmt.Sprintf("the limit of %d concurrent traces has been reached", maxTraces),
		}
	default:
		t.traces[ask.GetId()] = &activeTrace{
			until: now.Add(traceLease),
			target: ports.TraceTarget{
				Tenant:  ask.GetTenant(),
				User:    ask.GetUser(),
				Session: ask.GetSession(),
				Channel: ask.GetChannel(),
			},
		}
		t.updateTargets()
		wakeup.Send(t.wake)
	}
	return &clusterv1.FollowAnswer{TracesTenants: true}
}

// updateTargets passes the current trace targets to the actors. The caller holds mu.
func (t *TracePublisher) updateTargets() {
	var all []ports.LiveTrace
	for _, f := range t.traces {
		all = append(all, ports.LiveTrace{
			TraceTarget: f.target,
			Emit:        func(h ports.TraceEvent) { t.recordEvent(f, h) },
		})
	}
	t.follow(all)
}

// recordEvent buffers an event for the next batch.
func (t *TracePublisher) recordEvent(f *activeTrace, h ports.TraceEvent) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.merge(h) {
		return
	}
	if len(f.events) == maxBufferedEvents {
		f.omitted++
		return
	}
	f.events = append(f.events, &clusterv1.Happening{
		TimeUs:  time.Now().UnixMicro(),
		Session: h.Session,
		User:    h.User,
		Channel: h.Channel,
		What:    h.Kind,
		Detail:  h.Detail,
		Seq:     h.Seq,
		Reached: uint32(h.Reached),
		Missed:  uint32(h.Missed),
	})
}

// merge looks for a recent event that records another shard's delivery of the same
// publication. If there is one, it combines h with that event and returns true. Events are
// matched by offset, so they are never combined for channels without history.
func (f *activeTrace) merge(h ports.TraceEvent) bool {
	if h.Seq == 0 || h.Session != "" {
		return false
	}
	for i := len(f.events) - 1; i >= max(0, len(f.events)-mergeWindow); i-- {
		last := f.events[i]
		if last.Seq == h.Seq && last.Channel == h.Channel && last.What == h.Kind && last.Session == "" {
			last.Reached += uint32(h.Reached)
			last.Missed += uint32(h.Missed)
			return true
		}
	}
	return false
}

// Run sends buffered events until ctx is done. It sleeps while there are no traces.
func (t *TracePublisher) Run(ctx context.Context) {
	defer t.follow(nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
			t.sendBatches(ctx)
		}
	}
}

// sendBatches sends events periodically until no traces remain or ctx is done.
func (t *TracePublisher) sendBatches(ctx context.Context) {
	ticker := time.NewTicker(batchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			news, left := t.nextBatches(now)
			for id, one := range news {
				t.send(id, one)
			}
			if left == 0 {
				return
			}
		}
	}
}

// nextBatches removes the buffered events and returns them, keyed by trace ID. It also
// drops expired traces and returns the number of traces that remain.
func (t *TracePublisher) nextBatches(now time.Time) (news map[string]*clusterv1.FollowNews, left int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	news = map[string]*clusterv1.FollowNews{}
	ended := false
	for id, f := range t.traces {
		if len(f.events) > 0 {
			news[id] = &clusterv1.FollowNews{Node: t.node, Happenings: f.events, Omitted: f.omitted}
			f.events, f.omitted = nil, 0
		}
		if now.After(f.until) {
			delete(t.traces, id)
			ended = true
		}
	}
	if ended {
		t.updateTargets()
	}
	return news, len(t.traces)
}
