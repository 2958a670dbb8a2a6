package host

import (
	"context"
	"fmt"
	"io/fs"
	"runtime/metrics"
	"sync"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/ticks"
)

const (
	memoryInterval = 5 * time.Second
	// A node is near its limit if it has needed more than nearLimit of it in memorySamples consecutive
	// samples. The HawserMemory alert uses the same threshold.
	nearLimit, memorySamples = 0.85, 6
)

// MemoryStats describes the limit to which the node is closest.
type MemoryStats struct {
	// Memory that counts toward hawser_node_memory_limit_bytes, without garbage and reclaimable caches, in bytes.
	Needed uint64 `metric:"hawser_node_memory_needed_bytes"`
	// Memory limit to which the node is closest, in bytes: that of the Go runtime, a cgroup or the machine.
	// It is 0 if no limit is known.
	Limit uint64 `metric:"hawser_node_memory_limit_bytes"`

	isCgroup bool
}

func (s MemoryStats) share() float64 {
	if s.Limit == 0 {
		return 0
	}
	return float64(s.Needed) / float64(s.Limit)
}

// MemoryLimit reports a node that is near its memory limit. It ignores garbage and the kernel's caches,
// because they grow up to the limit on a healthy node. That is safe only if the Go runtime's limit is
// within the memory that other processes leave, so each sample also calls memlimit.Adjust.
type MemoryLimit struct {
	// Immutable after NewMemoryLimit.
	root fs.FS
	low  *conditions.Condition

	mu    sync.Mutex
	stats MemoryStats // guarded by mu
	near  int         // guarded by mu; number of consecutive samples above nearLimit
}

// NewMemoryLimit returns a monitor that reads the limits from the given root of the file system.
func NewMemoryLimit(root fs.FS, log *conditions.Log) *MemoryLimit {
	kind := conditions.Kind{Began: "memory is low; see RUNBOOK.md#memory-is-low", Over: "memory is no longer low"}
	return &MemoryLimit{root: root, low: log.New(kind)}
}

// Run samples the memory until ctx is done.
func (m *MemoryLimit) Run(ctx context.Context) {
	m.takeSample(readRuntimeMemory())
	for range ticks.Each(ctx, memoryInterval) {
		m.takeSample(readRuntimeMemory())
		m.low.Report(m.problem())
	}
}

// Stats returns the latest sample.
func (m *MemoryLimit) Stats() MemoryStats {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stats
}

// Troubles returns a problem if the node is near its limit.
func (m *MemoryLimit) Troubles() []*clusterv1.Trouble {
	if err := m.problem(); err != nil {
		return []*clusterv1.Trouble{{What: err.Error(), Runbook: "memory-is-low"}}
	}
	return nil
}

func (m *MemoryLimit) problem() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.near < memorySamples {
		return nil
	}
	subject := "the node"
	if m.stats.isCgroup {
		subject = "the node's cgroup"
	}
	return fmt.Errorf("%s needs %d MiB of memory, and its limit is %d MiB; raise the limit, free memory on the machine or add nodes",
		subject, m.stats.Needed>>20, m.stats.Limit>>20)
}

func (m *MemoryLimit) takeSample(needed, reusable uint64) {
	room := min(needed+reusable+memlimit.Available(m.root), memlimit.None)
	memlimit.Adjust(room)
	closest := MemoryStats{Needed: needed}
	if size := min(memlimit.Size(m.root), room); size != memlimit.None {
		closest.Limit = size
	}
	for _, c := range memlimit.Cgroups(m.root) { // these also count other processes
		group := MemoryStats{Needed: c.Used - min(c.Used, reusable), Limit: c.Limit, isCgroup: true}
		if group.share() > closest.share() {
			closest = group
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stats = closest
	if closest.share() > nearLimit {
		m.near++
	} else {
		m.near = 0
	}
}

// readRuntimeMemory divides the memory of the Go runtime into the part that a garbage collection would keep,
// and the part that would be available for new objects afterward.
func readRuntimeMemory() (needed, reusable uint64) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
	}
	metrics.Read(samples)
	h, held := readHeap(), samples[0].Value.Uint64()-samples[1].Value.Uint64()
	reusable = min(held, h.garbage()+h.unused+samples[2].Value.Uint64())
	return held - reusable, reusable
}
