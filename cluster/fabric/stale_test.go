package fabric

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

// onChannel runs fn on the goroutine that owns the named channel, and waits for fn to
// return.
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

// liveSubjectOf returns the live subject of a tracked channel.
func liveSubjectOf(l *tracker, name string) string {
	for subject, c := range l.channels {
		if c.name == name {
			return subject
		}
	}
	return ""
}

// TestCheckOfABusyChannel verifies that checking a busy channel does not trigger a repair.
// The check finds a last message that the node has already passed or is about to receive. A
// repair could fail, because the stream may have removed messages that are still in
// transit.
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

// TestEmptyChannelIsToldLostWhereItGoesOn verifies the position of a loss on a channel with
// no remaining messages. The position is the point at which the stream continues or, if
// that is unknown, the channel's previous position. It is never the start of the stream.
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
	var before chain
	onChannel(t, f, "h.room", func(_ *tracker, c *channel) { before = c.chain })
	say(t, f, "h.room", "x")
	s.wait("h.room", "x")
	if err := natstest.StreamOf(t, natstest.Connect(t, f.URL()), "HW_hw_h_all").Purge(t.Context(), jetstream.WithPurgeSequence(5)); err != nil {
		t.Fatal(err)
	}
	onChannel(t, f, "h.room", func(l *tracker, c *channel) {
		c.chain = before // as if the node had missed the publication
		l.continueRepair(c)
	})
	lostAt(2, 4)
	say(t, f, "h.room", "4")
	natstest.Eventually(t, "it goes on", func() bool { return slices.Equal(s.snapshot("h.room").texts, []string{"4"}) })
}

// TestPositionAheadOfTheNodeIsRecovered verifies that a client that is ahead of this node
// is recovered, even if the stream can no longer prove that there is no gap. The later
// publications are still in transit to the node. A position past the end of the stream is
// not recovered.
func TestPositionAheadOfTheNodeIsRecovered(t *testing.T) {
	s := newStory(t)
	cfg := storedConfig(t)
	cfg.Classes[0].HistoryMessages = 2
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

// TestLossEndsBeforeAClientThatIsAhead covers a node that has missed more publications than
// the stream retains. If a client has read further on another node, the reported loss ends
// before the client's position, so the client sees no gap. Without such a client, delivery
// resumes at the end of the stream.
func TestLossEndsBeforeAClientThatIsAhead(t *testing.T) {
	for name, c := range map[string]struct {
		client   uint64 // the client's position
		reads    int    // number of publications in the stream when the client resumes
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
			cfg.Classes[0].HistoryMessages, cfg.dropLive = 3, drops.drop
			s := newStory(t)
			f := openFabric(t, cfg, s)
			eventuallyStored(t, f)
			p := follow(t, f, s, "h.room")
			say(t, f, "h.room", "1")
			s.wait("h.room", "1")
			compareNever(t, f)
			drops.left.Store(4) // messages 2 to 5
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

// TestOneOutdatedCheckIsNoRewind covers a node that returns from a partition. Its own replica lags,
// and its server may respond once more as the leader.
func TestOneOutdatedCheckIsNoRewind(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 3)...)
	s.wait("h.room", numbers(1, 3)...)
	onChannel(t, f, "h.room", func(l *tracker, c *channel) {
		c.state, c.shortReads = stateVerifying, 1
		l.handleVerification(c, history.CheckResult{State: jetstream.StreamState{LastSeq: 1}}, nil)
	})
	say(t, f, "h.room", "4")
	natstest.Eventually(t, "delivery continues", func() bool {
		got := s.snapshot("h.room")
		return got.lost > 0 || len(got.texts) == 4
	})
	if n := s.snapshot("h.room").lost; n != 0 {
		t.Errorf("got %d losses, want none", n)
	}
}
