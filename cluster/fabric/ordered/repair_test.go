package ordered

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

func TestTrimmedLiveMessagesAreToldLost(t *testing.T) {
	r := newRig(t, func(cfg *history.Config) { cfg.Classes[0].HistoryMessages = 3 })
	r.follow("h.room")
	r.say("h.room", "1")
	r.wait("h.room", "1")
	r.stopChecks("h.room") // on a busy machine, a check could read messages 2 to 9 before they are removed
	r.toDrop.Store(8)
	r.say("h.room", numbers(2, 9)...)
	r.say("h.room", "10")
	natstest.Eventually(t, "the loss is told", func() bool { return r.snapshot("h.room").lost == 1 })
	r.say("h.room", "11")
	natstest.Eventually(t, "it goes on", func() bool {
		texts := r.snapshot("h.room").texts
		return len(texts) > 0 && texts[len(texts)-1] == "11"
	})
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
			r := newRig(t, func(cfg *history.Config) { cfg.Classes[0].HistoryMessages = 3 })
			p := r.follow("h.room")
			r.say("h.room", "1")
			r.wait("h.room", "1")
			r.stopChecks("h.room")
			r.toDrop.Store(4) // messages 2 to 5
			r.say("h.room", numbers(2, c.reads)...)
			got := r.catchUp("h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: c.client})
			if want := c.client <= uint64(c.reads); got.err != nil || got.recovered != want {
				t.Fatalf("since %d: got %+v, want recovered %v", c.client, got, want)
			}
			r.say("h.room", numbers(c.reads+1, 6)...)
			natstest.Eventually(t, "the loss is reported", func() bool { return r.snapshot("h.room").lost > 0 })
			if at := r.snapshot("h.room").at.Seq; at != c.lostUpTo {
				t.Fatalf("the loss goes up to %d, want %d", at, c.lostUpTo)
			}
			r.say("h.room", "7")
			r.wait("h.room", c.then...)
			if n := r.snapshot("h.room").lost; n != 1 {
				t.Errorf("got %d losses, want 1", n)
			}
		})
	}
}

// TestEmptyChannelIsToldLostWhereItGoesOn verifies the position of a loss on a channel with
// no remaining messages. The position is the point at which the stream continues or, if
// that is unknown, the channel's previous position. It is never the start of the stream.
func TestEmptyChannelIsToldLostWhereItGoesOn(t *testing.T) {
	r := newRig(t, emptyable)
	r.follow("h.room")
	r.say("h.room", numbers(1, 3)...)
	r.wait("h.room", numbers(1, 3)...)
	lostAt := func(losses int, seq uint64) {
		t.Helper()
		natstest.Eventually(t, "the loss is told", func() bool { return r.snapshot("h.room").lost == losses })
		if p := r.snapshot("h.room").at; p.Seq != seq {
			t.Errorf("told lost up to %d, want %d", p.Seq, seq)
		}
	}
	r.onChannel("h.room", func(l *tracker, c *channel) {
		c.state, c.stalePositions = stateSkipping, maxEmptyResponses
		l.handlePosition(c, history.End{Epoch: c.epoch}, nil)
	})
	lostAt(1, 3)
	var before chain
	r.onChannel("h.room", func(_ *tracker, c *channel) { before = c.chain })
	r.say("h.room", "x")
	r.wait("h.room", "x")
	err := natstest.StreamOf(t, r.js.Conn(), r.stream().Name).Purge(t.Context(), jetstream.WithPurgeSequence(5))
	if err != nil {
		t.Fatal(err)
	}
	r.onChannel("h.room", func(l *tracker, c *channel) {
		c.chain = before // as if the node had missed the publication
		l.continueRepair(c)
	})
	lostAt(2, 4)
	r.say("h.room", "4")
	natstest.Eventually(t, "it goes on", func() bool { return slices.Equal(r.snapshot("h.room").texts, []string{"4"}) })
}

// TestOutdatedChecksAreNoLoss covers a leader that lags, and a former leader that still responds.
func TestOutdatedChecksAreNoLoss(t *testing.T) {
	r := newRig(t, nil)
	r.follow("h.room")
	r.say("h.room", numbers(1, 3)...)
	r.wait("h.room", numbers(1, 3)...)
	r.onChannel("h.room", func(l *tracker, c *channel) {
		c.state, c.shortReads = stateVerifying, 1
		for range 3 {
			l.handleVerification(c, replicatedCheck(1), nil)
		}
	})
	r.say("h.room", "4")
	r.wait("h.room", numbers(1, 4)...)
	if n := r.snapshot("h.room").lost; n != 0 {
		t.Errorf("got %d losses, want none", n)
	}
}

// replicatedCheck returns the response of a leader that does not report its election.
func replicatedCheck(end uint64) history.CheckResult {
	return history.CheckResult{State: jetstream.StreamState{LastSeq: end}, Replicas: streams.ReplicaSet{Want: 3}}
}

func TestReusedNumberShowsThatAShortLeaderHasLostMessages(t *testing.T) {
	r := newRig(t, nil)
	before := r.follow("h.room")
	r.say("h.room", numbers(1, 3)...)
	r.wait("h.room", numbers(1, 3)...)
	r.onChannel("h.room", func(l *tracker, c *channel) {
		l.bufferMessage(c, streams.Message{Seq: 2, Prev: 1, Time: time.Now().Format(time.RFC3339Nano)})
		l.handleVerification(c, replicatedCheck(2), nil)
	})
	natstest.Eventually(t, "the loss is told", func() bool { return r.snapshot("h.room").lost > 0 })
	if at := r.snapshot("h.room").at; at.Incarnation == before.Incarnation {
		t.Errorf("got %v, want a position in a new epoch", at)
	}
}

// The short reads come from a replica that lags, while another one has the message.
func TestShortReadsOfARetainedMessageAreNoLoss(t *testing.T) {
	for name, read := range map[string]history.FetchResult{
		"proven":   {Short: true, Recovered: true},
		"unproven": {Short: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := unchecked(t)
			r.say("h.room", "1")
			r.wait("h.room", "1")
			r.miss("2")
			r.onChannel("h.room", func(l *tracker, c *channel) {
				c.state, c.target, c.shortReads = stateRepairing, 2, maxShortReads
				l.handleMissing(c, read)
			})
			r.wait("h.room", "1", "2")
		})
	}
}

// A power loss ends the epoch but keeps the stream, so its creation time does not identify the lost messages.
func TestBufferedMessageThatTheStreamLacksIsOneLoss(t *testing.T) {
	for name, giveUp := range map[string]func(*tracker, *channel){
		"the epoch ends": func(_ *tracker, c *channel) { c.stream.ReportLoss(c.epoch) },
		"a lookup finds another epoch": func(l *tracker, c *channel) {
			c.epoch = "earlier"
			l.skipGap(c)
		},
		"the reads stay short": func(l *tracker, c *channel) {
			c.shortReads = maxShortReads
			l.handleMissing(c, history.FetchResult{Recovered: true, Short: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, nil)
			r.follow("h.room")
			r.say("h.room", "1")
			r.wait("h.room", "1")
			r.onChannel("h.room", func(l *tracker, c *channel) {
				c.state = stateRepairing
				c.nextRequest()
				l.bufferMessage(c, streams.Message{Seq: 2000, Prev: 1999, Time: time.Now().Format(time.RFC3339Nano)})
				giveUp(l, c)
			})
			natstest.Eventually(t, "the loss is told", func() bool { return r.snapshot("h.room").lost > 0 })
			r.say("h.room", "2")
			natstest.Eventually(t, "the channel is live", func() (isLive bool) {
				r.onChannel("h.room", func(_ *tracker, c *channel) { isLive = c.state == stateLive && c.chain.last == 2 })
				return isLive
			})
			if n := r.snapshot("h.room").lost; n != 1 {
				t.Errorf("got %d losses, want 1", n)
			}
		})
	}
}

// TestHeldMessagesOverflow verifies that the buffer used during a gap repair is bounded,
// and that the dropped messages are read from the stream.
func TestHeldMessagesOverflow(t *testing.T) {
	const dropped = 500
	r := healLate(t, 1000, 10_000, maxHeldMessages+dropped)
	r.wait("h.room", numbers(1, maxHeldMessages+dropped+2)...)
	if n := r.Counters.HeldDropped.Load(); n != dropped {
		t.Errorf("%d were dropped, want %d", n, dropped)
	}
}

// TestOneLostMessageOfABusyChannelIsHealed verifies that messages received during a gap
// repair do not count as missed. Otherwise a single missing message on a busy channel would
// be reported as a loss.
func TestOneLostMessageOfABusyChannelIsHealed(t *testing.T) {
	r := healLate(t, 300, 10_000, 800)
	r.wait("h.room", numbers(1, 802)...)
}

// TestOneRemovedMessageOfABusyChannelIsToldLost verifies that a loss is reported if the
// stream has already removed the missing message. The remaining messages do not prove that
// nothing is missing before them.
func TestOneRemovedMessageOfABusyChannelIsToldLost(t *testing.T) {
	r := healLate(t, 300, 700, 800)
	natstest.Eventually(t, "the loss is told", func() bool { return r.snapshot("h.room").lost == 1 })
}

// healLate drops the second message of h.room and publishes additional messages before it
// lets the repair read the stream. Its numeric arguments are the recovery limit, the number
// of messages retained per channel, and the number of additional messages.
func healLate(t *testing.T, limit, keeps, more int) *rig {
	t.Helper()
	r := newRig(t, func(cfg *history.Config) { cfg.RecoveryMessages, cfg.Classes[0].HistoryMessages = limit, keeps })
	r.say("h.other", "x") // stays at the start of the stream when messages of h.room are removed
	r.follow("h.room")
	r.say("h.room", "1")
	r.wait("h.room", "1")
	r.onChannel("h.room", func(_ *tracker, c *channel) {
		c.state = stateRepairing // simulates a read that gets no response
		c.nextRequest()
	})
	r.toDrop.Store(1)
	for _, text := range numbers(2, more+2) {
		must(t, r.js.Conn().Publish("hw.pub.acme.h.room", []byte(text)))
	}
	natstest.Eventually(t, "all but one came", func() (all bool) {
		r.onChannel("h.room", func(_ *tracker, c *channel) {
			all = len(c.held.list)+int(r.Counters.HeldDropped.Load()) == more
		})
		return all
	})
	r.onChannel("h.room", func(l *tracker, c *channel) { l.continueRepair(c) })
	return r
}
