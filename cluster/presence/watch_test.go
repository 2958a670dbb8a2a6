package presence

import (
	"fmt"
	"maps"
	"testing"
	"time"
)

// subscribe starts a watch as the actors do, and returns how long the subscriber waited. The
// subscriber does not request the list, so it learns only of later joins.
func (w *world) subscribe(id string, k key) time.Duration {
	n, began, ready := w.nodes[id], time.Now(), make(chan struct{})
	if n.service.PrepareWatch(k.tenant, k.channel, func() { close(ready) }) {
		<-ready
	}
	n.mu.Lock()
	n.told[k] = map[string]bool{}
	n.mu.Unlock()
	n.service.Watch(k.tenant, k.channel)
	return time.Since(began)
}

// wantTold verifies the members that have been reported to a node's clients.
func (w *world) wantTold(id string, k key, sessions ...string) {
	w.t.Helper()
	n, want := w.nodes[id], map[string]bool{}
	for _, session := range sessions {
		want[session] = true
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !maps.Equal(n.told[k], want) {
		w.t.Errorf("%v %s: %s", stamp(), id, difference(n.told[k], want))
	}
}

// setBroken drops or restores the messages from one node to another.
func (w *world) setBroken(from, to string, broken bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken[[2]string{from, to}] = broken
}

// TestJoinAfterWatch verifies that a watch takes effect without a batching delay, and that exactly
// the later joins are reported.
func TestJoinAfterWatch(t *testing.T) {
	for _, watcher := range []string{"n1", "n2"} {
		bubble(t, nil, func(w *world) {
			k := w.ownedBy("n1")
			w.enter("n3", entry{k, "earlier"})
			pass(time.Second)
			if waited := w.subscribe(watcher, k); waited != 0 {
				t.Errorf("the subscriber on %s waited for %v on a network without latency", watcher, waited)
			}
			w.enter("n3", entry{k, "later"})
			pass(time.Second)
			w.wantTold(watcher, k, "later")
		})
	}
}

// TestWatchWithUnreachableOwner verifies that the wait is bounded and that no join is missed after it.
func TestWatchWithUnreachableOwner(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k := w.ownedBy("n1")
		w.setBroken("n2", "n1", true)
		if waited := w.subscribe("n2", k); waited < watchTimeout || waited > watchTimeout+tickEvery {
			t.Errorf("the subscriber waited for %v, want %v", waited, watchTimeout)
		}
		if waited := w.subscribe("n2", k); waited != 0 {
			t.Errorf("the next subscriber waited for %v, want no wait", waited)
		}
		w.enter("n3", entry{k, "later"})
		pass(3 * time.Second)
		w.setBroken("n2", "n1", false)
		pass(3 * time.Second)
		w.wantTold("n2", k, "later")
		if got := w.nodes["n2"].service.Stats().WatchTimeouts; got != 1 {
			t.Errorf("got %d timeouts, want 1", got)
		}
	})
}

// TestPreparedWatchEnds verifies that PrepareWatch leaves nothing behind, whether or not Watch follows.
func TestPreparedWatchEnds(t *testing.T) {
	bubble(t, nil, func(w *world) {
		s := w.nodes["n2"].service
		w.subscribe("n2", room)
		s.Unwatch(room.tenant, room.channel)
		if got := s.Stats().Watched; got != 0 {
			t.Errorf("%d channels are watched after Unwatch, want 0", got)
		}
		s.PrepareWatch(room.tenant, room.channel, nil)
		pass(watchHold + time.Second)
		if got := s.Stats().Watched; got != 0 {
			t.Errorf("%d channels are watched after an abandoned subscription, want 0", got)
		}
	})
}

// TestSubscriberIsInItsFirstList verifies that a client that requests the list directly after it
// has subscribed finds itself in the list.
func TestSubscriberIsInItsFirstList(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k := w.ownedBy("n1")
		w.subscribe("n2", k)
		w.enter("n2", entry{k, "self"})
		w.lists("n2", k, "self")
	})
}

// TestRepairAfterBrokenLink verifies that all lists become correct without a further change after
// the messages between two nodes were lost, in one direction or in both.
func TestRepairAfterBrokenLink(t *testing.T) {
	for name, links := range map[string][][2]string{
		"from the owner": {{"n1", "n2"}},
		"to the owner":   {{"n2", "n1"}},
		"both ways":      {{"n1", "n2"}, {"n2", "n1"}},
	} {
		for _, outage := range []time.Duration{2 * time.Second, 17 * time.Second, 29 * time.Second, 33 * time.Second, 2 * time.Minute} {
			t.Run(fmt.Sprint(name, " for ", outage), func(t *testing.T) {
				bubble(t, nil, func(w *world) {
					w.strict = false
					k := w.ownedBy("n1")
					for _, id := range w.live() {
						w.watch(id, k)
						w.enter(id, entry{k, "leaves-" + id})
					}
					pass(time.Second)
					for _, l := range links {
						w.setBroken(l[0], l[1], true)
					}
					for _, id := range w.live() {
						w.enter(id, entry{k, "joins-" + id})
						w.leave(id, entry{k, "leaves-" + id}, true, false)
					}
					pass(outage)
					for _, l := range links {
						w.setBroken(l[0], l[1], false)
					}
					pass(2 * DefaultRefresh)
					w.check([]key{k})
				})
			})
		}
	}
}
