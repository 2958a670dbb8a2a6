package presence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/ring"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// setState changes the state of one node in the ring.
func (w *world) setState(id string, state clusterv1.NodeState) {
	w.change(func(n *clusterv1.Node) {
		if n.Id == id {
			n.State = state
		}
	})
}

// lists verifies the sessions that a node returns for a channel.
func (w *world) lists(id string, k key, want string) {
	w.t.Helper()
	answer := make(chan string, 1)
	w.nodes[id].service.Members(k.tenant, k.channel, func(members []*clientv1.Member, _, _ int, err error) {
		var got []string
		for _, m := range members {
			got = append(got, m.Session+string(m.Data))
		}
		if err != nil {
			got = []string{err.Error()}
		}
		answer <- strings.Join(got, " ")
	})
	if got := <-answer; got != want {
		w.t.Errorf("%v %s lists %q, want %q", stamp(), id, got, want)
	}
}

// TestGraceSurvivesNewOwner verifies that a client that subscribes after the owner has changed
// sees the members in their grace period, and that the period is neither shortened nor extended.
func TestGraceSurvivesNewOwner(t *testing.T) {
	for name, replace := range map[string]func(*world){
		"drain": func(w *world) { w.setState("n1", clusterv1.NodeState_NODE_STATE_DRAINING) },
		"exit": func(w *world) {
			w.setState("n1", clusterv1.NodeState_NODE_STATE_LEFT)
			w.nodes["n1"].close()
		},
		"two moves": func(w *world) {
			k := w.ownedBy("n1")
			w.setState("n1", clusterv1.NodeState_NODE_STATE_DRAINING)
			pass(time.Second / 2)
			w.setState(newOwnership("n1", w.view).owner(k), clusterv1.NodeState_NODE_STATE_DRAINING)
		},
		"handover": func(w *world) { w.handOver("n1", func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, nil, func(w *world) {
				k := w.ownedBy("n1")
				w.enter("n2", entry{k, "stays"})
				w.enter("n2", entry{k, "back"})
				w.nodes["n2"].service.Enter(k.tenant, k.channel, "lost", "ann", nil, []byte("1"), 1)
				pass(time.Second)
				w.leave("n2", entry{k, "back"}, false, true)
				w.nodes["n2"].service.Leave(k.tenant, k.channel, "lost", "ann", 1, false)
				expiry := time.Now().Add(DefaultGrace)
				pass(2 * time.Second)

				replace(w)
				pass(time.Second)
				w.watch("n3", k)
				w.lists("n3", k, "back lost1 stays")
				w.enter("n3", entry{k, "back"})
				pass(time.Until(expiry) - time.Second/2)
				w.has("n3", k, "back lost stays")
				pass(time.Second)
				w.has("n3", k, "back stays")
			})
		})
	}
}

// TestChangesDuringTransfer covers members that the previous owner still considers connected, and a
// transfer that is repeated after a member has left.
func TestChangesDuringTransfer(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k := w.ownedBy("n1")
		for _, session := range []string{"left", "lost", "stays"} {
			w.enter("n2", entry{k, session})
		}
		pass(time.Second)
		w.leave("n2", entry{k, "lost"}, false, false) // the ring changes before this is sent
		w.setState("n1", clusterv1.NodeState_NODE_STATE_DRAINING)
		pass(time.Second)
		w.lists("n3", k, "left lost stays")

		w.leave("n2", entry{k, "left"}, true, false)
		pass(time.Second / 2)
		old := w.nodes["n1"].service
		old.updateLocal(func() { old.local.scheduleResend(newOwnership("n1", w.view).owner(k)) })
		pass(time.Second / 2)
		w.lists("n3", k, "lost stays")

		pass(2 * DefaultGrace)
		w.lists("n3", k, "stays")
		for id, n := range w.nodes {
			n.close()
			r := n.service.registry
			if len(r.transfers)+len(r.departed)+len(r.losses) > 0 {
				t.Errorf("%s still holds %v, %v and %v", id, r.transfers, r.departed, r.losses)
			}
		}
	})
}

// TestLeaveDuringRingChange verifies that once one node has reported a leave, no other node lists
// the member. A client that moved between the two would see the member join and leave again.
func TestLeaveDuringRingChange(t *testing.T) {
	for _, owner := range []string{"n1", "n2", "n3"} { // only the channel of n1 moves
		for _, early := range []string{"n1", "n2", "n3"} { // the node that learns of the new ring first
			for _, home := range []string{"n1", "n2", "n3"} {
				t.Run(fmt.Sprintf("owner %s, %s is early, member on %s", owner, early, home), func(t *testing.T) {
					checkLeaveDuringRingChange(t, owner, early, home)
				})
			}
		}
	}
}

func checkLeaveDuringRingChange(t *testing.T, owner, early, home string) {
	var oldView atomic.Pointer[ring.View]
	delayRing := func(c *Config, d *Deps) {
		if view := d.View; c.NodeID != early {
			d.View = func() *ring.View { return cmp.Or(oldView.Load(), view()) }
		}
	}
	bubble(t, func(w *world) { w.configure = delayRing }, func(w *world) {
		k := w.ownedBy(owner)
		w.enter("n2", entry{k, "stays"})
		w.enter(home, entry{k, "leaves"})
		for _, id := range w.live() {
			w.watch(id, k)
		}
		pass(2 * DefaultGrace)
		oldView.Store(w.view)
		w.setState("n1", clusterv1.NodeState_NODE_STATE_DRAINING)
		pass(2 * tickEvery)
		w.leave(home, entry{k, "leaves"}, true, false)
		pass(tickEvery)
		time.AfterFunc(tickEvery, func() { oldView.Store(nil) })
		for range 2 * DefaultGrace / tickEvery {
			if slices.ContainsFunc(w.live(), func(id string) bool { return !w.nodes[id].hasTold(k, "leaves") }) {
				for _, id := range w.live() {
					w.lists(id, k, "stays")
				}
				return
			}
			pass(tickEvery)
		}
		t.Error("no node reported the leave")
	})
}

func (n *testNode) hasTold(k key, session string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.told[k][session]
}

// TestLeaveBeforeChannelReturns verifies that a member that has left stays absent when its channel
// moves back to the previous owner.
func TestLeaveBeforeChannelReturns(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k := w.ownedBy("n1")
		w.enter("n2", entry{k, "stays"})
		w.enter("n2", entry{k, "leaves"})
		w.watch("n3", k)
		pass(2 * DefaultGrace)
		w.setState("n1", clusterv1.NodeState_NODE_STATE_DRAINING)
		pass(time.Second)
		w.leave("n2", entry{k, "leaves"}, true, false)
		pass(time.Second)
		w.setState("n1", clusterv1.NodeState_NODE_STATE_ACTIVE)
		pass(time.Second)
		w.wantTold("n3", k, "stays")
	})
}
