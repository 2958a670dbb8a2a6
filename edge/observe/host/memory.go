package host

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"hawser/proto/support/ticks"
)

// TrimMemory returns unused memory to the operating system after a burst of activity. It
// runs until ctx is done.
//
// A connection storm leaves garbage behind. The garbage collector lets the heap stay at
// twice its live size until the program allocates again, and idle connections allocate
// almost nothing. TrimMemory therefore forces a collection when the node is quiet and holds
// a lot of unused memory. In "hawser bench idle", this halves the node's RSS.
func TrimMemory(ctx context.Context) {
	last := readHeap()
	calm := 0  // number of intervals since the last burst of allocations
	pools := 0 // number of garbage collections still needed to empty the sync.Pools
	var resumeAt time.Time
	for range ticks.Each(ctx, trimInterval) {
		now := readHeap()
		if calm++; !now.quietSince(last) {
			calm, pools = 0, poolCollections
		}
		empty := pools > 0 && calm >= buffersIdle
		if began := time.Now(); began.After(resumeAt) && (empty || calm > 0 && now.isWasteful()) {
			debug.FreeOSMemory()
			now, resumeAt = readHeap(), began.Add(trimShare*time.Since(began))
			if empty {
				pools--
			}
		}
		last = now
	}
}

const (
	// trimInterval is how often the heap is checked. It is also the minimum time between
	// forced garbage collections. A collection takes about 1 ms per 1,000 connections.
	trimInterval = 2 * time.Second
	// Forced collections take at most 1/trimShare of the time, because each takes seconds on a large core node.
	trimShare = 50
	// trimSlack is the amount of unused memory that is tolerated, in addition to a quarter
	// of the live heap.
	trimSlack = 4 << 20 // bytes
	// trimQuiet is the maximum amount of memory that a node can allocate in one
	// trimInterval and still be considered quiet. It corresponds to 4 MiB/s, which is more
	// than a node allocates for pings and light traffic.
	trimQuiet = 8 << 20 // bytes
	// The embedded NATS server allocates 4 MiB buffers for each JetStream stream that it
	// writes to. It retains the buffers for 10 seconds and then puts them in a sync.Pool,
	// where they survive two more garbage collections. The buffers count as live memory,
	// and an idle Go program collects garbage only every two minutes. TrimMemory therefore
	// waits for buffersIdle intervals after a burst and then forces several collections
	// (poolCollections).
	buffersIdle     = 8
	poolCollections = 4
)

// heap holds the runtime's heap statistics, in bytes.
type heap struct {
	objects   uint64 // live objects plus uncollected garbage
	live      uint64 // size of the live objects as of the last garbage collection
	unused    uint64 // free memory that has not been returned to the operating system
	allocated uint64 // total bytes allocated since the process started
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

// LiveHeap returns the size of the objects that survived the last garbage collection, in bytes.
func LiveHeap() uint64 { return readHeap().live }

// isWasteful reports whether a forced collection would free enough memory to be worthwhile.
func (m heap) isWasteful() bool {
	return m.garbage()+m.unused > trimSlack+m.live/4
}

func (m heap) garbage() uint64 { return m.objects - min(m.objects, m.live) }

func (m heap) quietSince(last heap) bool { return m.allocated-last.allocated < trimQuiet }
