package webhook

import (
	"context"
	"fmt"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// BenchmarkTakeover measures the time per record that a new sender needs to reread the
// journal. It does not use NATS.
func BenchmarkTakeover(b *testing.B) {
	w := newWorld()
	for i := range uint64(b.N/256 + 1) {
		records := make([]*clusterv1.JournalRecord, 256)
		for j := range records {
			records[j] = opened(fmt.Sprintf("session-%d-%d", i, j), i*256+uint64(j)+1, 1, "")
		}
		w.write("node-1", records...)
	}
	events := newEventReader(Receiver{})
	b.ReportAllocs()
	b.ResetTimer()
	_ = w.Follow(context.Background(), 1, func(batch uint64, m *clusterv1.JournalBatch) error {
		for range events.read(batch, m) {
		}
		return nil
	})
}

// BenchmarkSend measures the end-to-end delivery of an event to a receiver that responds
// immediately.
func BenchmarkSend(b *testing.B) {
	for _, batch := range []int{1, 100} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			w, x := newWorld(), newTarget(b)
			x.Batch, x.Concurrency = batch, 8
			w.begin(b, x.Receiver)
			b.ResetTimer()
			for i := range uint64(b.N) {
				w.write("node-1", opened(fmt.Sprint("s", i), i+1, 1, ""))
			}
			await(b, "the events", func() bool { x.mu.Lock(); defer x.mu.Unlock(); return len(x.got) >= b.N })
		})
	}
}
