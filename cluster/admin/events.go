package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/proto/support/nonnull"
)

// events is a buffer of the most recent cluster events. Each event stream reads from the
// buffer at its own pace, by event number, so streams do not need their own queues. If a
// stream falls so far behind that its next event has been dropped, it receives a reset
// event and continues with the oldest retained event.
type events struct {
	// Immutable after newEvents.
	boot     string // identifies this run of the process, because event numbers are not valid across restarts
	capacity int
	now      func() time.Time

	mu     sync.Mutex // guards the fields below; never held while waiting
	buffer []api.Event
	next   uint64        // number of the next event to be added
	added  chan struct{} // closed and replaced whenever an event is added
}

func newEvents(keep int, deps Deps) *events {
	return &events{boot: strconv.FormatInt(deps.Now().UnixNano(), 36), capacity: keep, now: deps.Now, next: 1, added: make(chan struct{})}
}

// formatID returns the SSE event ID for event number n.
func (e *events) formatID(n uint64) string { return e.boot + "-" + strconv.FormatUint(n, 10) }

// add appends an event and drops the oldest event if the buffer is full. It never blocks.
func (e *events) add(kind string, data any) {
	body, err := json.Marshal(nonnull.Lists(data))
	if err != nil {
		panic(fmt.Sprintf("admin: cannot encode %s event of type %T: %v", kind, data, err)) // all event types must be encodable
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.buffer = append(e.buffer, api.Event{ID: e.formatID(e.next), Kind: kind, Time: e.now().UTC(), Data: body})
	if len(e.buffer) > e.capacity {
		e.buffer = append(e.buffer[:0:0], e.buffer[len(e.buffer)-e.capacity:]...)
	}
	e.next++
	close(e.added)
	e.added = make(chan struct{})
}

// listSince returns the events numbered n and higher. It also returns a channel that is closed
// when another event is added. If event n has been dropped, the list starts at the oldest
// retained event, and the "lost" result is true.
func (e *events) listSince(n uint64) (list []api.Event, next uint64, lost bool, added <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	oldest := e.next - uint64(len(e.buffer))
	if n < oldest {
		n, lost = oldest, true
	}
	return e.buffer[n-oldest : len(e.buffer) : len(e.buffer)], e.next, lost, e.added
}

// resumePosition returns n, the number of the first event to send to a client that supplied
// the given Last-Event-ID. Normally, this is the event after that ID. If this process did
// not issue the ID, the "known" result is false, and n is chosen so that at most "recent"
// past events are replayed.
func (e *events) resumePosition(last string, recent uint64) (n uint64, known bool) {
	boot, number, _ := strings.Cut(last, "-")
	e.mu.Lock()
	defer e.mu.Unlock()
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil || boot != e.boot || n >= e.next {
		return e.next - min(recent, uint64(len(e.buffer))), false
	}
	return n + 1, true
}

// LeaderChanged emits a leader event. An empty ID means that there is no leader. It never
// blocks.
func (s *Server) LeaderChanged(leader string) {
	s.events.add(api.EventLeader, api.LeaderEvent{Leader: leader})
}

// HealthChanged emits a health event when the failure detector reports a node as, for
// example, "suspect", "refuted" or "down". It never blocks.
func (s *Server) HealthChanged(node, what, reason string) {
	s.events.add(api.EventHealth, api.HealthEvent{Node: node, What: what, Reason: reason})
}

// watchLoop emits events for every ring change that follows the given view. It runs until
// Close is called.
func (s *Server) watchLoop(ctx context.Context, before *ring.View) {
	defer close(s.watchDone)
	for {
		changed := s.deps.Feed.Changed()
		if after := s.deps.Feed.View(); after != before {
			s.emitChanges(before, after)
			before = after
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// emitChanges emits events for the differences between two versions of the ring. The events
// for individual nodes come before the event for the ring as a whole.
func (s *Server) emitChanges(before, after *ring.View) {
	for _, id := range ring.NodeIDs(before, after) {
		s.emitNodeChange(id, before, after)
	}
	was, is := before.State, after.State
	if was.GetVersion() != is.GetVersion() {
		moved := ring.Moved(ring.Diff(before.Ring, after.Ring))
		s.events.add(api.EventRing, api.RingEvent{Version: is.GetVersion(), RingHash: hex16(is.GetRingHash()), MovedPercent: sharePercent(moved)})
	}
	if was.GetFrozen() != is.GetFrozen() {
		s.events.add(api.EventFrozen, api.FrozenEvent{Frozen: is.GetFrozen(), Reason: is.GetFrozenReason()})
	}
	if r := is.GetRebalance(); r != nil && !proto.Equal(r, was.GetRebalance()) {
		s.events.add(api.EventRebalance, rebalanceOf(r))
	}
}

func (s *Server) emitNodeChange(id string, before, after *ring.View) {
	was, is := before.Node(id), after.Node(id)
	switch {
	case is == nil:
		s.events.add(api.EventNodeRemoved, api.NodeRef{ID: id})
	case was == nil || was.GetModifyIndex() != is.GetModifyIndex():
		s.events.add(api.EventNode, s.toAPINode(after, is, s.leaderID()))
	}
}
