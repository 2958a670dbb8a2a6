package host

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"hawser/proto/support/ticks"
)

// This file gives what a burst left behind back to the system. The caller has its one
// goroutine.

// TrimMemory gives memory back to the system after a burst. A connect storm
// leaves garbage behind, and the collector lets the heap stand at twice what is
// live until something allocates again; with idle connections nothing does. So
// when much is held and not used, and it has been quiet, forced collections
// return it: half of the RSS of a node with idle connections, measured with
// `hawser bench idle`.
func TrimMemory(ctx context.Context) {
	last := readHeap()
	calm, pools := 0, 0 // intervals since a burst, and collections that the pools need after it
	for range ticks.Each(ctx, trimInterval) {
		now := readHeap()
		if calm++; !now.quietSince(last) {
			calm, pools = 0, poolCollections
		}
		empty := pools > 0 && calm >= buffersIdle
		if empty || calm > 0 && now.wasteful() {
			debug.FreeOSMemory()
			now = readHeap()
		}
		if empty {
			pools--
		}
		last = now
	}
}

const (
	// trimInterval is how often the heap is looked at, and the least time
	// between two forced collections. One costs about 1 ms per 1000 connections.
	trimInterval = 2 * time.Second
	// trimSlack is how much held and unused memory is left alone, beside a
	// quarter of what is live.
	trimSlack = 4 << 20 // bytes
	// trimQuiet is the most that may be allocated in an interval for the node to
	// count as quiet: less than 4 MiB/s is pings and a little talk.
	trimQuiet = 8 << 20 // bytes
	// The embedded NATS server keeps buffers of 4 MiB for each stream that was written to: for
	// 10 s, and then in a sync.Pool, which holds what it has for two more collections. All
	// this counts as live, and Go by itself collects every two minutes when nothing
	// allocates. So after a burst, buffersIdle intervals later, there are poolCollections
	// of them.
	buffersIdle     = 8
	poolCollections = 4
)

// heap is what the runtime says of the heap, in bytes.
type heap struct {
	objects   uint64 // live, and garbage not yet found
	live      uint64 // as of the last collection
	unused    uint64 // held from the system without an object in it
	allocated uint64 // since the start
}

func readHeap() heap {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	return heap{objects: samples[0].Value.Uint64(), live: samples[1].Value.Uint64(),
		unused: samples[2].Value.Uint64(), allocated: samples[3].Value.Uint64()}
}

// wasteful reports whether a collection would give back enough to be worth it.
func (m heap) wasteful() bool {
	garbage := m.objects - min(m.objects, m.live)
	return garbage+m.unused > trimSlack+m.live/4
}

func (m heap) quietSince(last heap) bool { return m.allocated-last.allocated < trimQuiet }
