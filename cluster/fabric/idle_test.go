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
