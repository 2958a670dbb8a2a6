package detector

import "sync/atomic"

// counters holds the values that Stats reports.
type counters struct {
	beats, acks, received, ignored  atomic.Uint64
	echoesDropped, votes, votesFull atomic.Uint64
	evictions, proposalsFailed      atomic.Uint64
}

// Stats contains the counters of a Monitor, accumulated since Open.
type Stats struct {
	// Number of heartbeats sent by this node.
	HeartbeatsSent uint64 `metric:"hawser_cluster_heartbeats_total"`
	// Number of this node's heartbeats that the leader acknowledged.
	HeartbeatsAcked    uint64 `metric:"hawser_cluster_heartbeats_acked_total"`
	HeartbeatsReceived uint64 // heartbeats that this voter accepted from any node
	HeartbeatsIgnored  uint64 // heartbeats that were malformed or came from another cluster, a non-member or a duplicate process
	EchoesDropped      uint64 // round-trip time samples dropped because they did not fit in a heartbeat
	Votes              uint64 // votes cast by this voter
	VotesRefused       uint64 // vote requests dropped because maxVotes votes were already in progress
	// Number of nodes that this node evicted (marked as down) while it was the leader.
	Evictions       uint64 `metric:"hawser_cluster_evictions_total"`
	ProposalsFailed uint64 // commands that failed while this node was the leader
}

// Stats returns the current counters. It may be called from any goroutine.
func (c *Monitor) Stats() Stats {
	n := &c.count
	return Stats{
		HeartbeatsSent:     n.beats.Load(),
		HeartbeatsAcked:    n.acks.Load(),
		HeartbeatsReceived: n.received.Load(),
		HeartbeatsIgnored:  n.ignored.Load(),
		EchoesDropped:      n.echoesDropped.Load(),
		Votes:              n.votes.Load(),
		VotesRefused:       n.votesFull.Load(),
		Evictions:          n.evictions.Load(),
		ProposalsFailed:    n.proposalsFailed.Load(),
	}
}
