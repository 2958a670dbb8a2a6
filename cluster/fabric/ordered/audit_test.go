package ordered

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
)

// TestSmallBurstOnALargeLaneNeedsNoDigest verifies that the cost of a subscription does not grow with the
// number of channels, all of which a digest visits.
func TestSmallBurstOnALargeLaneNeedsNoDigest(t *testing.T) {
	const channels = 100_000
	a := &audit{tracker: &tracker{digestThreshold: defaultDigestThreshold}, channels: make([]*channel, channels)}
	if a.isWorthAnAudit(4*defaultDigestThreshold) || !a.isWorthAnAudit(channels/2) {
		t.Errorf("with %d channels, want a digest only for a large part of them", channels)
	}
}

func TestSlowAuditPostponesTheNextOne(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{
		slowVisit - 1: 0,
		slowVisit:     restFactor * slowVisit,
		time.Minute:   digestInterval,
	} {
		r := newTableRig(t, func(*history.Config) {})
		r.subscribeMany(0, 1)
		natstest.Poll(func() bool { return r.isSettled() })
		r.onTracker(func(l *tracker) {
			a, began := &audit{tracker: l, stream: r.stream()}, l.now
			defer func() { l.now = began }()
			a.rest(took)
			for a.makeUrgent(); ; l.now = l.now.Add(trackerTick) {
				if a.runIfDue(); a.isBusy {
					break
				}
			}
			if got := l.now.Sub(began); got != want {
				t.Errorf("after a visit of %v, the next audit began after %v, want %v", took, got, want)
			}
		})
	}
}

// BenchmarkIdleChannels measures one verification of a node's 40,000 channels, including the work of NATS
// and of the core node. The stream has stored 210,000 messages since the previous verification, one for each of
// these channels and the others elsewhere. Run it with -cpu 1, so that the time is CPU time.
func BenchmarkIdleChannels(b *testing.B) {
	const channels, messages = 40_000, 210_000
	r := newTableRig(b, func(cfg *history.Config) { cfg.Classes[0].HistoryBytes = 256 << 20 })
	s := r.stream()
	from := r.readDigest(history.Cursor{}).To
	storeIdle(b, r.js, messages)
	r.subscribeMany(0, channels)
	natstest.Poll(func() bool { return r.isSettled() })

	b.Run("digest", func(b *testing.B) {
		for b.Loop() {
			d := r.readDigest(from)
			if !d.IsComplete {
				b.Fatal("the digest is incomplete")
			}
			r.onTracker(func(l *tracker) { l.auditOf[s].apply(auditRun{startedAt: l.now}, d) })
		}
	})
	b.Run("checks", func(b *testing.B) {
		for b.Loop() {
			r.onTracker(func(l *tracker) {
				for _, c := range l.channels {
					l.checkChannel(c)
				}
			})
			last := make(chan struct{}) // lookups complete in order
			r.history.Reader.Do(func() {
				r.history.Reader.LastInBackground(s, "hw.pub.acme.h.idle.0", func(history.End, *status.Error) { close(last) })
			})
			<-last
			r.onTracker(func(*tracker) {})
		}
	})
}

// storeIdle stores one message of 128 bytes for each of the first n channels of subscribeMany.
func storeIdle(b testing.TB, js jetstream.JetStream, n int) {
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
