package fabric

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// onTracker calls fn on the dispatch goroutine of the first lane, and waits for it.
func onTracker(f *Fabric, fn func(*tracker)) {
	done := make(chan struct{})
	f.lanes[0].Post(func() { defer close(done); fn(f.historyClient.trackers[0]) })
	<-done
}

// isSettled reports whether the first lane has only its periodic work left.
func isSettled(f *Fabric) (settled bool) {
	onTracker(f, func(l *tracker) {
		settled = len(l.firstChecks) == 0 && l.recheckAt.IsZero()
		for _, feed := range l.feeds {
			settled = settled && !feed.isBusy && feed.due.After(l.now)
		}
		for _, c := range l.channels {
			settled = settled && c.state == stateLive && !c.checking && !c.isDeferred && !c.awaiting
		}
	})
	return settled
}

// subscribeMany subscribes to the channels h.idle.<i>, for i from "from" up to but excluding "to".
func subscribeMany(t testing.TB, f *Fabric, from, to int) {
	ready := make(chan error, to-from)
	for i := from; i < to; i++ {
		f.Subscribe("acme", fmt.Sprintf("h.idle.%d", i), func(_ *clientv1.Position, err error) { ready <- err })
	}
	for range to - from {
		if err := <-ready; err != nil {
			t.Fatal(err)
		}
	}
}

const idleChannels = 2 * defaultDigestThreshold

// A digestRig has a leader node, and another node that subscribes to h.room and to many idle channels.
type digestRig struct {
	*indexRig
	story *story
	gate  *gate // carries the connections of the other node
	loser loser // drops the other node's live messages
}

func newDigestRig(t *testing.T) *digestRig {
	testkit.SkipIfShort(t)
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

// TestSmallBurstOnALargeLaneNeedsNoDigest verifies that the cost of a subscription does not grow with the
// number of channels, all of which a digest visits.
func TestSmallBurstOnALargeLaneNeedsNoDigest(t *testing.T) {
	const channels = 100_000
	l := &tracker{channels: make(map[string]*channel, channels), digestThreshold: defaultDigestThreshold}
	for i := range channels {
		l.channels[strconv.Itoa(i)] = nil
	}
	if l.isWorthADigest(4*defaultDigestThreshold) || !l.isWorthADigest(channels/2) {
		t.Errorf("with %d channels, want a digest only for a large part of them", channels)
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

// BenchmarkIdleChannels measures one verification of a node's 40,000 channels, including the work of NATS
// and of the leader node. The stream has stored 210,000 messages since the previous verification, one for each of
// these channels and the others elsewhere. Run it with -cpu 1, so that the time is CPU time.
func BenchmarkIdleChannels(b *testing.B) {
	const channels, messages = 40_000, 210_000
	cfg := testConfig()
	cfg.Embedded.JetStream, cfg.Embedded.StoreDir = true, b.TempDir()
	cfg.Classes = history.Classes{historyClass("h.>")}
	cfg.Classes[0].HistoryBytes = 256 << 20
	cfg.DataConns, cfg.CanaryInterval, cfg.PendingMessages = 1, time.Second, DefaultPendingMessages
	f, err := Open(b.Context(), cfg, sink{})
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close(b.Context())
	if !natstest.Poll(func() bool { return f.Ready() == nil && f.history.Ready() == nil }) {
		b.Fatal("the node is not ready")
	}
	s := f.history.All()[0]
	readDigest := func(from history.Cursor) *history.Digest {
		result := make(chan *history.Digest)
		f.history.Reader.Do(func() {
			f.history.Reader.ReadDigest(s, from, func(d *history.Digest, _ *status.Error) { result <- d })
		})
		return <-result
	}
	from := readDigest(history.Cursor{}).To
	storeIdle(b, f, messages)
	subscribeMany(b, f, 0, channels)
	natstest.Poll(func() bool { return isSettled(f) })

	b.Run("digest", func(b *testing.B) {
		for b.Loop() {
			d := readDigest(from)
			if !d.IsComplete {
				b.Fatal("the digest is incomplete")
			}
			onTracker(f, func(l *tracker) { l.applyDigest(s, d, l.now, 0) })
		}
	})
	b.Run("checks", func(b *testing.B) {
		for b.Loop() {
			onTracker(f, func(l *tracker) {
				for _, c := range l.channels {
					l.checkChannel(c)
				}
			})
			last := make(chan struct{}) // lookups complete in order
			f.history.Reader.Do(func() {
				f.history.Reader.Last(s, "hw.pub.acme.h.idle.0", func(history.End, *status.Error) { close(last) })
			})
			<-last
			onTracker(f, func(*tracker) {})
		}
	})
}

// storeIdle stores one message of 128 bytes for each of the first n channels of subscribeMany.
func storeIdle(b *testing.B, f *Fabric, n int) {
	nc, err := nats.Connect(f.URL())
	if err != nil {
		b.Fatal(err)
	}
	defer nc.Close()
	js, _ := jetstream.New(nc) // fails only for invalid options
	data := make([]byte, 128)
	for i := range n {
		if _, err := js.PublishAsync(fmt.Sprintf("hw.pub.acme.h.idle.%d", i), data); err != nil {
			b.Fatal(err)
		}
		if i%1000 == 999 || i == n-1 {
			<-js.PublishAsyncComplete()
		}
	}
}
