//go:build slow

package fabric

import (
	"testing"
	"time"

	"hawser/cluster/fabric/natstest"
)

const idleChannels = 2 * defaultDigestThreshold

// A digestRig has a leader node, and another node that subscribes to h.room and to many idle channels.
type digestRig struct {
	*indexRig
	story *story
	gate  *gate // carries the connections of the other node
	loser loser // drops the other node's live messages
}

func newDigestRig(t *testing.T) *digestRig {
	r := &digestRig{indexRig: newIndexRig(t, nil), story: newStory(t), gate: newGate()}
	closeFabric(t, r.other)
	cfg := r.cfg
	cfg.NodeID, cfg.Reconcile = "n3", func() bool { return false }
	cfg.DataConns, cfg.Dialer, cfg.dropLive = 1, r.gate, r.loser.drop
	r.other = openFabric(t, cfg, r.story)
	eventuallyStored(t, r.other)
	r.store("h.room", "before")
	follow(t, r.other, r.story, "h.room")
	subscribeMany(t, r.other, 0, idleChannels)
	r.settle()
	r.pass(idleCheckInterval + digestInterval) // each channel is checked once after the first digest
	return r
}

// settle waits until the other node has finished its checks, and returns their total number.
func (r *digestRig) settle() uint64 {
	r.t.Helper()
	natstest.Eventually(r.t, "the checks have finished", func() bool { return isSettled(r.other) })
	return r.other.Stats().HistoryChecks
}

// pass simulates the passing of time for the other node's periodic checks. It returns the number of
// checks that the node has made meanwhile.
func (r *digestRig) pass(d time.Duration) uint64 {
	r.t.Helper()
	before := r.other.Stats().HistoryChecks
	for ; d > 0; d -= digestInterval {
		onTracker(r.other, func(l *tracker) {
			for _, c := range l.channels {
				c.verifiedAt = c.verifiedAt.Add(-digestInterval)
			}
			for i := range l.idleChecks {
				l.idleChecks[i].due = l.idleChecks[i].due.Add(-digestInterval)
			}
			for _, feed := range l.feeds {
				feed.due = l.now
			}
			l.readDigests()
		})
		r.settle()
		onTracker(r.other, func(l *tracker) { l.tick(l.now) })
		r.settle()
	}
	return r.other.Stats().HistoryChecks - before
}

// miss publishes to h.room, and makes the other node lose the live message.
func (r *digestRig) miss(text string) {
	r.loser.left.Store(1)
	r.store("h.room", text)
	natstest.Eventually(r.t, "the live message is dropped", func() bool { return r.loser.left.Load() == 0 })
}

func TestIdleChannelsNeedNoChecks(t *testing.T) {
	r := newDigestRig(t)
	r.store("h.room", "1")
	r.story.wait("h.room", "1")
	end := r.store("h.elsewhere", "x")
	if checks := r.pass(3 * idleCheckInterval); checks != 0 {
		t.Errorf("got %d checks of idle channels, want none", checks)
	}
	onTracker(r.other, func(l *tracker) {
		for _, c := range l.channels {
			if c.chain.through != end.Seq {
				t.Errorf("%s: got through %d, want %d", c.name, c.chain.through, end.Seq)
				return
			}
		}
	})
}

func TestDigestRevealsAMissedLastPublication(t *testing.T) {
	r := newDigestRig(t)
	r.miss("1")
	r.store("h.elsewhere", "x")
	if checks := r.pass(digestInterval); checks != 1 {
		t.Errorf("got %d checks, want only that of h.room", checks)
	}
	r.story.wait("h.room", "1")
}

func TestReconnectChecksOnlyTheChangedChannels(t *testing.T) {
	r := newDigestRig(t)
	before, reconnects := r.settle(), r.other.Stats().Reconnects
	r.gate.hold()
	r.store("h.room", "1")
	r.gate.cut()
	natstest.Eventually(t, "the node reconnects", func() bool { return r.other.Stats().Reconnects > reconnects })
	r.story.wait("h.room", "1")
	if checks := r.settle() - before; checks > idleChannels/10 {
		t.Errorf("got %d checks for %d channels, want only those of h.room", checks, idleChannels)
	}
}

func TestBurstOfSubscriptionsSharesItsFirstCheck(t *testing.T) {
	r := newDigestRig(t)
	const burst = 16 * defaultDigestThreshold
	before := r.settle()
	// A busy machine spreads the subscriptions over many ticks. An entry that is not yet due holds back
	// the first checks behind it, so that they become due together.
	onTracker(r.other, func(l *tracker) {
		l.firstChecks = append(l.firstChecks, dueCheck{l.channels["hw.live.acme.h.room"], l.now.Add(time.Hour)})
	})
	subscribeMany(t, r.other, idleChannels, idleChannels+burst)
	onTracker(r.other, func(l *tracker) {
		l.firstChecks = l.firstChecks[1:]
		for i := range l.firstChecks {
			l.firstChecks[i].due = l.now
		}
	})
	if checks := r.settle() - before; checks > burst/10 {
		t.Errorf("got %d checks for %d new channels, want few", checks, burst)
	}
}

// TestIdleChecksResumeWithoutADigest covers the cases in which the leader node cannot list the missed
// publication. A leader node that runs an older release does not respond, like one that has stopped.
func TestIdleChecksResumeWithoutADigest(t *testing.T) {
	for name, afterLoss := range map[string]func(*digestRig){
		"no leader":                 func(*digestRig) {},
		"leader has seen nothing":   func(r *digestRig) { r.startLeader() },
		"leader has seen the later": func(r *digestRig) { r.startLeader(); r.store("h.elsewhere", "x") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newDigestRig(t)
			closeFabric(t, r.leader)
			r.settle()
			r.miss("1")
			afterLoss(r)
			r.pass(idleCheckInterval + digestInterval)
			r.story.wait("h.room", "1")
			if checks := r.pass(2 * idleCheckInterval); checks > 1 {
				t.Errorf("got %d further checks, want at most that of the repaired channel", checks)
			}
		})
	}
}

func TestCheckAllWithoutADigest(t *testing.T) {
	r := newDigestRig(t)
	closeFabric(t, r.leader)
	r.miss("1")
	r.other.checkChannels()
	r.settle()
	r.story.wait("h.room", "1")
}

// TestFullLaneDoesNotRepeatCheckAll verifies that a lane does not visit all of its channels for each
// channel that drops a message.
func TestFullLaneDoesNotRepeatCheckAll(t *testing.T) {
	r := newDigestRig(t)
	onTracker(r.other, func(l *tracker) {
		l.CheckAll()
		l.CheckAll()
		if l.channels["hw.live.acme.h.room"].isDeferred || l.recheckAt.IsZero() {
			t.Error("the second call did not leave the channels to the repetition")
		}
	})
}
