package fabric

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// onChannel runs fn on the goroutine that owns a channel, and waits for it.
func onChannel(t *testing.T, f *Fabric, name string, fn func(*tracker, *channel)) {
	t.Helper()
	found := make(chan bool, len(f.lanes))
	for _, n := range f.lanes {
		n.Post(func() {
			l := n.History.(*tracker)
			c := l.channels[liveSubjectOf(l, name)]
			if c != nil {
				fn(l, c)
			}
			found <- c != nil
		})
	}
	seen := false
	for range f.lanes {
		seen = natstest.Take(t, "a lane", found) || seen
	}
	if !seen {
		t.Fatalf("nobody follows %s", name)
	}
}

// liveSubjectOf is the subject under which a lane follows a channel.
func liveSubjectOf(l *tracker, name string) string {
	for subject, c := range l.channels {
		if c.name == name {
			return subject
		}
	}
	return ""
}

// An answer of a replica that lags behind what was delivered moves nothing: no
// loss is told, whoever joins gets the position that was reached, and it goes
// on without a gap.
func TestPositionOfALaggingReplicaIsRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, stale := range map[string]history.End{
		"older message": {Seq: 1, UpTo: 2},
		"none yet":      {UpTo: 2},
		"knows nothing": {},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			f := openFabric(t, storedConfig(t), s)
			eventuallyStored(t, f)
			follow(t, f, s, "h.room")
			say(t, f, "h.room", numbers(1, 3)...)
			s.wait("h.room", numbers(1, 3)...)
			joined := make(chan *clientv1.Position, 1)
			onChannel(t, f, "h.room", func(l *tracker, c *channel) {
				c.state = stateSkipping
				l.awaitPosition(c.subject, func(p *clientv1.Position, _ *status.Error) { joined <- p })
				a := stale
				a.Epoch = c.epoch
				l.handlePosition(c, a, nil)
			})
			if p := natstest.Take(t, "the position", joined); p.GetSeq() != 3 {
				t.Errorf("joined at %v, want 3", p)
			}
			say(t, f, "h.room", numbers(4, 5)...)
			s.wait("h.room", numbers(1, 5)...)
			if n := s.snapshot("h.room").lost; n != 0 {
				t.Errorf("got %d losses, want none", n)
			}
		})
	}
}

// A check of a busy channel sees an end that the node has passed when the answer is
// there, or one that it reaches a moment later. Neither is a reason to read the
// stream, which may not have what is on its way any more.
func TestCheckOfABusyChannel(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 9)...)
	s.wait("h.room", numbers(1, 9)...)
	onChannel(t, f, "h.room", func(l *tracker, c *channel) {
		l.handleCheck(c, 5, 0, history.End{Epoch: c.epoch, Seq: 6, UpTo: 6}, nil)
		if c.state != stateLive {
			t.Error("an answer from before the last messages: the channel is doubted")
		}
		c.target = 10
		l.repairIfOverdue(c, 8)
		if c.state != stateLive {
			t.Error("messages come: the channel is read from the stream")
		}
		l.repairIfOverdue(c, 9)
		if c.state != stateRepairing {
			t.Error("no message came: the channel is not read from the stream")
		}
	})
}

// A channel of which nothing is left is told lost where its stream goes on, or
// else where it was, and never at the stream's start.
func TestEmptyChannelIsToldLostWhereItGoesOn(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, emptyable(t), s)
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 3)...)
	s.wait("h.room", numbers(1, 3)...)
	lostAt := func(losses int, seq uint64) {
		t.Helper()
		natstest.Eventually(t, "the loss is told", func() bool { return s.snapshot("h.room").lost == losses })
		if p := s.snapshot("h.room").at; p.Seq != seq {
			t.Errorf("told lost up to %d, want %d", p.Seq, seq)
		}
	}
	onChannel(t, f, "h.room", func(l *tracker, c *channel) {
		c.state, c.stalePositions = stateSkipping, maxEmptyResponses
		l.handlePosition(c, history.End{Epoch: c.epoch}, nil)
	})
	lostAt(1, 3)
	say(t, f, "h.other", "x")
	if err := natstest.StreamOf(t, natstest.Connect(t, f.URL()), "HW_hw_h_all").Purge(t.Context(), jetstream.WithPurgeSequence(5)); err != nil {
		t.Fatal(err)
	}
	onChannel(t, f, "h.room", func(l *tracker, c *channel) { l.continueRepair(c) })
	lostAt(2, 4)
	say(t, f, "h.room", "4")
	natstest.Eventually(t, "it goes on", func() bool { return slices.Equal(s.snapshot("h.room").texts, []string{"4"}) })
}

// A client that has seen more than this node is recovered, though the stream
// cannot prove its position any more: what followed is on its way here. Beyond
// the stream's end it is not.
func TestPositionAheadOfTheNodeIsRecovered(t *testing.T) {
	s := newStory(t)
	cfg := storedConfig(t)
	cfg.Classes[0].MaxMessages = 2
	f := openFabric(t, cfg, s)
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 9)...)
	s.wait("h.room", numbers(1, 9)...)
	var past chain
	onChannel(t, f, "h.room", func(_ *tracker, c *channel) {
		past, c.chain = c.chain, chain{last: 3, through: 3}
	})
	for seq, want := range map[uint64]bool{2: false, 3: true, 5: true, 10: false} {
		got := catchUp(t, f, "h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: seq})
		if got.err != nil || got.recovered != want {
			t.Errorf("since %d: got %+v, want recovered %v", seq, got, want)
		}
	}
	onChannel(t, f, "h.room", func(_ *tracker, c *channel) { c.chain = past })
}

// A node has missed more than the stream keeps. Its loss ends before the position of a
// client that has read further elsewhere, so that client has no gap. Without such a
// client the channel goes on at the present.
func TestLossEndsBeforeAClientThatIsAhead(t *testing.T) {
	for name, c := range map[string]struct {
		client   uint64 // its position
		reads    int    // how many publications the stream has when it comes
		lostUpTo uint64
		then     []string
	}{
		"at the oldest that is kept":    {4, 4, 4, []string{"5", "6", "7"}},
		"in the middle of what is kept": {5, 5, 4, []string{"5", "6", "7"}},
		"brought there by its fetch":    {2, 4, 4, []string{"5", "6", "7"}},
		"before what is kept":           {3, 3, 6, []string{"7"}},
		"beyond the stream's end":       {9, 4, 6, []string{"7"}},
	} {
		t.Run(name, func(t *testing.T) {
			drops := new(loser)
			cfg := storedConfig(t)
			cfg.Classes[0].MaxMessages, cfg.dropLive = 3, drops.drop
			s := newStory(t)
			f := openFabric(t, cfg, s)
			eventuallyStored(t, f)
			p := follow(t, f, s, "h.room")
			say(t, f, "h.room", "1")
			s.wait("h.room", "1")
			compareNever(t, f)
			drops.left.Store(4) // 2 to 5
			say(t, f, "h.room", numbers(2, c.reads)...)
			got := catchUp(t, f, "h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: c.client})
			if want := c.client <= uint64(c.reads); got.err != nil || got.recovered != want {
				t.Fatalf("since %d: got %+v, want recovered %v", c.client, got, want)
			}
			say(t, f, "h.room", numbers(c.reads+1, 6)...)
			natstest.Eventually(t, "the loss is reported", func() bool { return s.snapshot("h.room").lost > 0 })
			if at := s.snapshot("h.room").at.Seq; at != c.lostUpTo {
				t.Fatalf("the loss goes up to %d, want %d", at, c.lostUpTo)
			}
			say(t, f, "h.room", "7")
			s.wait("h.room", c.then...)
			if n := s.snapshot("h.room").lost; n != 1 {
				t.Errorf("got %d losses, want 1", n)
			}
		})
	}
}
