package embedded

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"hawser/cluster/fabric/streams"
)

// This file reports the verdicts to metrics, to "hawser doctor" and to the tables of ends.

const (
	// unprovenGrace is how long a review may take before operators are told. It covers an election.
	unprovenGrace = 15 * time.Second
	// maxListedReplicas keeps the streams of many tenants from hiding the other findings.
	maxListedReplicas = 3
)

// TrustStats describes the replicas of this node's server.
type TrustStats struct {
	// Number of this node's stream replicas that serve no reads, because they are damaged or have yet to show that they are complete.
	Untrusted int `metric:"hawser_fabric_replicas_untrusted"`
	// Number of times that this node has replaced or rebuilt a damaged stream replica.
	Repairs uint64 `metric:"hawser_fabric_replica_repairs_total"`
	// Number of times that this node dropped reads or syncs of its stream replicas because too many were waiting.
	Dropped uint64 `metric:"hawser_fabric_replica_read_overflows_total"`
}

// TrustStats returns zeros if e is nil.
func (e *Server) TrustStats() TrustStats {
	if e == nil {
		return TrustStats{}
	}
	return TrustStats{len(e.untrustedReplicas(0)), e.disk.repairs.total.Load(), e.witness.dropped.Load()}
}

// Replicas returns the server's replicas of the history streams that republish on the given subject. The keys
// are the names of the streams. It accepts a nil receiver.
func (e *Server) Replicas(live string) map[string]JudgedReplica {
	if e == nil {
		return nil
	}
	all := map[string]JudgedReplica{}
	for name, v := range e.witness.all() {
		if v.replica.isHistory(live) {
			all[name] = JudgedReplica{v.replica, v}
		}
	}
	return all
}

// ReplicaProblems describes for operators the replicas that are damaged, or whose review takes unusually long.
func (e *Server) ReplicaProblems() []error {
	all := e.untrustedReplicas(unprovenGrace)
	if more := len(all) - maxListedReplicas; more > 1 {
		all = append(all[:maxListedReplicas], fmt.Errorf("%d more stream replicas serve no reads", more))
	}
	return all
}

// untrustedReplicas describes the replicas that are damaged, or have not been trusted for the given time. It accepts
// a nil receiver.
func (e *Server) untrustedReplicas(grace time.Duration) (problems []error) {
	if e == nil {
		return nil
	}
	all := e.witness.all()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		v := all[name]
		v.mu.Lock()
		state, age, damage := v.state, time.Since(v.since), v.damage
		v.mu.Unlock()
		switch {
		case state == streams.Damaged:
			problems = append(problems, fmt.Errorf("the replica of stream %s is damaged and serves no reads: %w", name, damage))
		case state != streams.Trusted && age >= grace:
			problems = append(problems, fmt.Errorf("the replica of stream %s serves no reads until it has shown that it is complete", name))
		}
	}
	return problems
}
