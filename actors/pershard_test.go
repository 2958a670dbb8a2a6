package actors

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
)

// Goroutines that request values concurrently must agree on one value for each shard.
func TestPerShardUnderContention(t *testing.T) {
	const shards, callers = 3, 2
	for range 500 {
		p := perShard[atomic.Int32]{count: shards}
		var wg sync.WaitGroup
		for i := range shards * callers {
			wg.Go(func() { p.at(i % shards).Add(1) })
		}
		wg.Wait()
		seen := 0
		for shard, v := range p.all() {
			if seen++; v != p.find(shard) || v.Load() != callers {
				t.Fatalf("shard %d: got count %d at %p, want %d at %p", shard, v.Load(), v, callers, p.find(shard))
			}
		}
		if seen != shards {
			t.Fatalf("all yielded %d values, want %d", seen, shards)
		}
	}
}

// The memory of a channel with one subscriber must not depend on the number of shards.
func TestChannelMemory(t *testing.T) {
	const (
		conns = 2000
		limit = 450 // bytes per channel, including its entry in the fake broker
	)
	measure := func(channel func(int) string) int64 {
		s := newBench(t, 32)
		before := heap()
		s.dial(conns, channel)
		return int64(heap() - before)
	}
	shared := measure(func(int) string { return "news" })
	own := measure(func(i int) string { return fmt.Sprint("user.", i) })
	got := (own - shared) / conns
	t.Logf("%d bytes per channel", got)
	if got > limit {
		t.Errorf("a channel with one subscriber uses %d bytes, want at most %d", got, limit)
	}
}
