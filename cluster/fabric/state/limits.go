package state

import (
	"fmt"
	"sync/atomic"

	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
)

const (
	channelBytes    = 4 << 10 // estimated memory of a channel without keys
	requestBytes    = 512     // estimated memory of a request or a live message without data
	operationBytes  = 160     // estimated memory of an operation without data
	maxSessionBytes = 4 << 20 // waiting updates of one session
)

// backendShare and clientShare are the parts of a limit up to which backends and clients can use
// storage and memory. Clients therefore cannot use up what backends need.
const backendShare, clientShare = 1, 0.75

// nearlyFull is the Stream.StateUsage above which a stream is reported and surveyed. The alert
// HawserStateStorage uses the same threshold.
const nearlyFull = 0.7

// Limits bounds the memory of a Store. One tenant can use half of each limit.
type Limits struct {
	// MemoryBytes limits the estimated memory of all copies. The default is memlimit.StateCopies. Copies
	// that are already loaded still grow if other nodes write to them.
	MemoryBytes int
	// WaitingBytes limits the requests that wait for NATS. The default is memlimit.StateRequests.
	WaitingBytes int
}

// DefaultLimits returns the default Limits.
func DefaultLimits() Limits {
	return Limits{MemoryBytes: memlimit.StateCopies.Bytes(), WaitingBytes: memlimit.StateRequests.Bytes()}
}

// A quota counts the bytes of the node and of each tenant.
type quota struct{ fair.Counter[string] }

func newQuota(limit int) quota { return quota{fair.Counter[string]{Capacity: limit}} }

// hasRoom reports whether n more bytes fit into the given share of the limits.
func (q *quota) hasRoom(tenant string, n int, share float64) bool {
	limit := int(float64(q.Capacity) * share)
	return q.Used()+n <= limit && q.Held(tenant)+n <= limit/2
}

type counters struct {
	repeated, forgotten                                                 atomic.Uint64
	updates, writes, conflicts, compactions, loads, reclaimed, failures atomic.Uint64
	refusedMemory, refusedWaiting, refusedStorage, dropped              atomic.Uint64
}

// Stats contains the gauges and counters of a Store.
type Stats struct {
	// Number of state channels of which this node has a copy in memory.
	Channels int `metric:"hawser_fabric_state_channels"`
	// Estimated memory of this node's copies of state channels, in bytes.
	MemoryBytes int `metric:"hawser_fabric_state_memory_bytes"`
	// Estimated memory of the requests for state channels that are waiting for NATS, in bytes.
	WaitingBytes int `metric:"hawser_fabric_state_waiting_bytes"`
	Workers      int // running goroutines, apart from a fixed number
	// Used share of the storage or the channel count of the fullest state rule. Updates that add data or channels are
	// rejected at 0.75 for clients, and at 1 for backends.
	StorageUsed float64 `metric:"hawser_fabric_state_storage_used_ratio"`

	// Number of successful updates of state channels.
	Updates uint64 `metric:"hawser_fabric_state_updates_total"`
	// Number of updates that a client sent again and that were not applied again. The outcome is "stored" if the first
	// transmission had been stored, or "unknown" if the channel no longer remembered the writer.
	Repeated  uint64 `metric:"hawser_fabric_state_repeats_total" label:"outcome=stored"`
	Forgotten uint64 `metric:"hawser_fabric_state_repeats_total" label:"outcome=unknown"`
	// Number of messages with changes to state channels that this node stored.
	Writes uint64 `metric:"hawser_fabric_state_writes_total"`
	// Number of writes to state channels that were repeated because another node had written first.
	Conflicts uint64 `metric:"hawser_fabric_state_conflicts_total"`
	// Number of times that this node replaced the stored changes of a state channel with a snapshot.
	Compactions uint64 `metric:"hawser_fabric_state_compactions_total"`
	// Number of times that this node read a whole state channel from its stream.
	Loads uint64 `metric:"hawser_fabric_state_loads_total"`
	// Number of state channels that this node deleted because they had been unused for state_age.
	Reclaimed uint64 `metric:"hawser_fabric_state_reclaimed_total"`
	// Number of reads and writes of state streams that failed.
	Failures uint64 `metric:"hawser_fabric_state_failures_total"`
	// Number of times that this node dropped live changes of a state channel because it was behind. The node then
	// reads them from the stream.
	Dropped uint64 `metric:"hawser_fabric_state_dropped_total"`

	// Number of requests for state channels that were rejected because a limit was reached. The reason is "storage"
	// (state_bytes), "memory" (the node's copies) or "waiting" (the requests that wait for NATS).
	RefusedMemory  uint64 `metric:"hawser_fabric_state_refused_total" label:"reason=memory"`
	RefusedWaiting uint64 `metric:"hawser_fabric_state_refused_total" label:"reason=waiting"`
	RefusedStorage uint64 `metric:"hawser_fabric_state_refused_total" label:"reason=storage"`
}

// Stats returns the current gauges and counters.
func (s *Store) Stats() Stats {
	if s == nil {
		return Stats{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n, workers, used := &s.count, 0, 0.0
	for _, g := range s.groups {
		workers += g.workers
	}
	for _, stream := range s.cfg.History.StateStreams() { // a tenant at its limit is not a fault of the cluster
		used = max(used, stream.StateUsage())
	}
	return Stats{Workers: workers, StorageUsed: used, Channels: len(s.channels), MemoryBytes: s.memory.Used(), WaitingBytes: s.waiting.Used(),
		Updates: n.updates.Load(), Writes: n.writes.Load(), Conflicts: n.conflicts.Load(), Compactions: n.compactions.Load(),
		Repeated: n.repeated.Load(), Forgotten: n.forgotten.Load(),
		Loads: n.loads.Load(), Reclaimed: n.reclaimed.Load(), Failures: n.failures.Load(), Dropped: n.dropped.Load(),
		RefusedMemory: n.refusedMemory.Load(), RefusedWaiting: n.refusedWaiting.Load(), RefusedStorage: n.refusedStorage.Load()}
}

// StorageProblems describes the rules whose storage is nearly full. It ignores the streams of tenants.
// Only the leader node reports the rules, because all nodes share their storage.
func (s *Store) StorageProblems() (all []string) {
	if s == nil || !s.cfg.IsLeader() {
		return nil
	}
	for _, stream := range s.cfg.History.StateStreams() {
		if used := stream.StateUsage(); used > nearlyFull {
			all = append(all, fmt.Sprintf("state rule %q has used %d%% of its storage, and clients cannot add data above %d%%; "+
				"raise state_bytes or purge channels", stream.Class().Pattern, int(100*used), int(100*clientShare)))
		}
	}
	return all
}
