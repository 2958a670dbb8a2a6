package ordered

import (
	"testing"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

// TestPositionAheadOfTheNodeIsRecovered verifies that a client that is ahead of this node
// is recovered, even if the stream can no longer prove that there is no gap. The later
// publications are still in transit to the node. A position past the end of the stream is
// not recovered.
func TestPositionAheadOfTheNodeIsRecovered(t *testing.T) {
	r := newRig(t, func(cfg *history.Config) { cfg.Classes[0].HistoryMessages = 2 })
	p := r.follow("h.room")
	r.say("h.room", numbers(1, 9)...)
	r.wait("h.room", numbers(1, 9)...)
	var past chain
	r.onChannel("h.room", func(_ *tracker, c *channel) {
		past, c.chain = c.chain, chain{last: 3, through: 3}
	})
	for seq, want := range map[uint64]bool{2: false, 3: true, 5: true, 10: false} {
		got := r.catchUp("h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: seq})
		if got.err != nil || got.recovered != want {
			t.Errorf("since %d: got %+v, want recovered %v", seq, got, want)
		}
	}
	r.onChannel("h.room", func(_ *tracker, c *channel) { c.chain = past })
}

// TestPositionFromBeforeAnEmptiedStream covers a node that subscribes to an emptied
// channel. Positions from before the subscription are not recovered, because the node has
// no record of the removed messages. Later positions are recovered, even when the stream
// can no longer prove that there is no gap.
func TestPositionFromBeforeAnEmptiedStream(t *testing.T) {
	r := newRig(t, emptyable)
	stream := natstest.StreamOf(t, r.js.Conn(), r.stream().Name)
	purge := func() {
		t.Helper()
		if err := stream.Purge(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.say("h.room", numbers(1, 3)...)
	purge()
	p := r.follow("h.room")
	r.say("h.other", "x")
	r.follow("h.other") // its message reveals the stream's last sequence number
	natstest.Eventually(t, "the node knows that nothing came up to 4", func() (known bool) {
		r.onChannel("h.room", func(l *tracker, c *channel) {
			l.checkChannel(c)
			known = c.chain.through == 4
		})
		return known
	})
	purge()
	for seq, want := range map[uint64]bool{1: false, 2: false, 3: true, 4: true} {
		got := r.catchUp("h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: seq})
		if got.err != nil || got.recovered != want {
			t.Errorf("since %d: got %+v, want recovered %v", seq, got, want)
		}
	}
}

// emptyable lets a test purge the stream.
func emptyable(cfg *history.Config) { cfg.Removable = true }
