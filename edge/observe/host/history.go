package host

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/proto/support/ticks"
)

const (
	historyInterval = 2 * ticks.Step
	// electionTime is how long a JetStream stream may be unavailable before clients are
	// notified. NATS elects a new leader 4 to 9 seconds after the previous leader's last
	// heartbeat.
	electionTime = 10 * time.Second
	// isolationTime is how long this node waits before it rejects clients because it cannot
	// use a JetStream stream that another node can use. The delay is needed because one
	// node can recover from an outage up to 4 seconds later than another.
	isolationTime = 5 * time.Second
	probeTimeout  = time.Second
	maxProbes     = 3 // maximum number of other nodes to query in one check
)

// History distinguishes between two kinds of outage of the JetStream streams that store
// channel history. If a stream is unavailable on all nodes, this node keeps serving the
// channels that do not need it, because moving clients would not help. If the stream is
// available on another node, the clients must be sent there. Set the exported fields before
// calling Run.
type History struct {
	// Faults returns the JetStream streams that this node cannot use.
	Faults func() []history.Fault
	// Connected reports whether core NATS is working, regardless of JetStream.
	Connected func() bool
	// Others returns the other nodes that may accept clients.
	Others func() []string
	// Serves reports whether the given node accepts clients and can use at least one of the
	// JetStream streams listed in "keys". It must not depend on NATS, because the NATS
	// cluster may be partitioned.
	Serves func(ctx context.Context, node string, keys []string) bool

	// Owned by Run.
	failingSince map[string]time.Time // keyed by history.Fault.Key
	next         int                  // index of the node to check first, in the list that Others returns
	servedSince  time.Time            // when a failed stream was first found to be available on another node, or zero

	mu               sync.Mutex
	outage, isolated error // guarded by mu
}

// Outage returns an error if history is unavailable for some channels on this node.
func (h *History) Outage() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.outage
}

// Isolated returns an error if this node cannot read channel history that is available to
// another node.
func (h *History) Isolated() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.isolated
}

// Run checks the streams periodically until ctx is done.
func (h *History) Run(ctx context.Context) {
	for now := range ticks.Each(ctx, historyInterval) {
		h.check(ctx, now)
	}
}

func (h *History) check(ctx context.Context, now time.Time) {
	keys, outage := h.persistentFaults(now)
	h.mu.Lock()
	h.outage = outage
	h.mu.Unlock()

	var isolated error
	switch node := h.findServer(ctx, keys); {
	case node == "":
		h.servedSince = time.Time{}
	case h.servedSince.IsZero():
		h.servedSince = now
	case now.Sub(h.servedSince) >= isolationTime:
		isolated = fmt.Errorf("history is unavailable on this node but works on %s: %w", node, outage)
	}
	h.mu.Lock()
	h.isolated = isolated
	h.mu.Unlock()
}

// persistentFaults returns the JetStream streams whose failure cannot be explained by a
// leader election. It also returns the error for the first such stream.
func (h *History) persistentFaults(now time.Time) (keys []string, first error) {
	faults, before := h.Faults(), h.failingSince
	h.failingSince = nil
	if len(faults) == 0 || !h.Connected() { // after a NATS outage, the streams need time for an election
		return nil, nil
	}
	h.failingSince = make(map[string]time.Time, len(faults))
	for _, f := range faults {
		since, known := before[f.Key]
		switch {
		case f.NoQuorum:
			since = now.Add(-electionTime) // do not wait for an election during an ongoing outage, which lasts until the stream is usable, even if its replicas are back
		case !known:
			since = now
		}
		h.failingSince[f.Key] = since
		if now.Sub(since) < electionTime {
			continue
		}
		if keys = append(keys, f.Key); first == nil {
			first = f.Err
		}
	}
	return keys, first
}

// findServer returns another node that can use at least one of the given JetStream streams,
// or "" if it does not find one. The search starts with the node that the previous call
// found. If that call found none, the search continues where it left off.
func (h *History) findServer(ctx context.Context, keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	others := slices.Sorted(slices.Values(h.Others()))
	for range min(maxProbes, len(others)) {
		h.next %= len(others)
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		serves := h.Serves(probe, others[h.next], keys)
		cancel()
		if serves {
			return others[h.next]
		}
		h.next++
	}
	return ""
}
