package presence

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/cluster/ring"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// handOver replaces the process of a node. The "during" function runs in the pause. The new
// process enters and watches everything that the model still lists for the node.
func (w *world) handOver(id string, during func()) {
	n := w.nodes[id]
	if err := n.service.Suspend(context.Background()); err != nil {
		w.t.Fatal(err)
	}
	old := w.kill(id).service
	during()
	w.mu.Lock()
	w.nodes[id] = n
	w.mu.Unlock()
	deps := old.deps
	deps.Inherited = old.Export()
	service, err := Open(old.config, deps)
	if err != nil {
		w.t.Fatal(err)
	}
	n.service = service
	pass(time.Second) // the node imports its connections
	for e, nodes := range w.held {
		if generation, held := nodes[id]; held {
			service.Enter(e.tenant, e.channel, e.session, "u-"+e.session, nil, nil, generation)
		}
	}
	for k := range n.told {
		service.Watch(k.tenant, k.channel)
	}
	service.Resume()
}

// TestHandover verifies that clients on all nodes are told of exactly the joins and leaves that
// happen during a handover, whichever node owns the channel and even without a grace period.
func TestHandover(t *testing.T) {
	for _, grace := range []time.Duration{0, DefaultGrace} {
		bubble(t, func(w *world) { w.grace = grace }, func(w *world) {
			var channels []key
			for i := range 12 {
				k := key{tenant: "t", channel: fmt.Sprint("room", i)}
				channels = append(channels, k)
				for _, id := range w.live() {
					w.watch(id, k)
					w.enter(id, entry{k, "stays-" + id})
					w.enter(id, entry{k, "goes-" + id})
				}
			}
			w.nodes["n1"].service.Enter("t", "room0", "stays-n1", "u-stays-n1", nil, []byte(`"away"`),
				w.held[entry{channels[0], "stays-n1"}]["n1"])
			pass(time.Second)
			updates := len(w.nodes["n2"].updates)
			w.handOver("n1", func() {
				for _, k := range channels {
					w.enter("n2", entry{k, "comes"})
					w.leave("n3", entry{k, "goes-n3"}, true, false)
					w.leave("n1", entry{k, "goes-n1"}, false, false) // a connection that is not imported
				}
				pass(ring.MaxPause - 2*time.Second)
			})
			pass(grace + time.Second)
			w.check(channels)
			w.handOver("n1", func() {})
			w.handOver("n2", func() {})
			pass(time.Minute)
			w.check(channels)
			if got := w.nodes["n2"].updates[updates:]; len(got) > 0 {
				t.Errorf("got updates %q, want the member data to be kept", got)
			}
		})
	}
}

// TestOverlappingHandovers verifies that no member appears to leave if a node resumes long before
// another node that paused at the same time.
func TestOverlappingHandovers(t *testing.T) {
	bubble(t, func(w *world) { w.grace = 0 }, func(w *world) {
		var channels []key
		for i := range 12 {
			k := key{tenant: "t", channel: fmt.Sprint("room", i)}
			channels = append(channels, k)
			for _, id := range w.live() {
				w.watch(id, k)
				w.enter(id, entry{k, "stays-" + id})
			}
		}
		pass(time.Second)
		w.change(func(n *clusterv1.Node) {
			if n.Id == "n2" {
				n.PausedAtMs = time.Now().UnixMilli()
			}
		})
		w.handOver("n2", func() {
			w.handOver("n1", func() {})
			pass(3 * DefaultSettle)
		})
		w.change(func(*clusterv1.Node) {})
		pass(time.Minute)
		w.check(channels)
	})
}

// TestSuspendWithholdsEvents verifies that the changes during a canceled handover are reported
// only afterward.
func TestSuspendWithholdsEvents(t *testing.T) {
	bubble(t, nil, func(w *world) {
		n := w.nodes["n1"]
		w.watch("n1", room)
		pass(time.Second)
		if err := n.service.Suspend(context.Background()); err != nil {
			t.Fatal(err)
		}
		w.enter("n2", entry{room, "a"})
		pass(time.Minute)
		n.mu.Lock()
		if len(n.told[room]) > 0 {
			t.Errorf("got %v while suspended", n.told[room])
		}
		n.mu.Unlock()
		n.service.Resume()
		pass(200 * time.Millisecond)
		w.check([]key{room})
	})
}

// userSink records the users who join and leave.
type userSink struct {
	*testNode
	changes chan string
}

func (s userSink) UsersChanged(_, _ string, joined, left []*clientv1.Member) {
	for _, m := range joined {
		s.changes <- "+" + m.GetUser()
	}
	for _, m := range left {
		s.changes <- "-" + m.GetUser()
	}
}

// TestHandoverKeepsUsersAndOrder verifies that a list of users is maintained without a new
// request, and that the session limit still evicts the oldest session.
func TestHandoverKeepsUsersAndOrder(t *testing.T) {
	bubble(t, func(w *world) { w.limit = 2 }, func(w *world) {
		n := w.nodes["n1"]
		w.watch("n1", room)
		w.enter("n2", entry{room, "a"})
		n.service.Users("t", "room", func([]*clientv1.Member, int, int, error) {})
		n.service.Enter("t", "", "oldest", "ann", nil, nil, 1)
		pass(time.Second)
		w.nodes["n2"].service.Enter("t", "", "newer", "ann", nil, nil, 1)
		pass(time.Second)
		old := n.service
		if err := old.Suspend(context.Background()); err != nil {
			t.Fatal(err)
		}
		n.close()
		w.enter("n2", entry{room, "b"})
		deps, sink := old.deps, userSink{n, make(chan string, 10)}
		deps.Inherited, deps.Sink = old.Export(), sink
		var err error
		if n.service, err = Open(old.config, deps); err != nil {
			t.Fatal(err)
		}
		n.service.Enter("t", "", "oldest", "ann", nil, nil, 1)
		n.service.Watch("t", "room")
		n.service.Resume()
		pass(time.Second)
		w.nodes["n3"].service.Enter("t", "", "newest", "ann", nil, nil, 1)
		pass(time.Second)
		if len(sink.changes) != 1 || <-sink.changes != "+u-b" {
			t.Error("want exactly one change of users, the join of u-b")
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if !slices.Contains(n.evicted, "oldest") {
			t.Errorf("got evictions %q on n1, want the oldest session", n.evicted)
		}
	})
}
