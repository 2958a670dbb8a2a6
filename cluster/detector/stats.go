package detector

import "sync/atomic"

// counters count since Open.
type counters struct {
	beats, acks, heard, ignored     atomic.Uint64
	echoesDropped, votes, votesFull atomic.Uint64
	evictions, proposalsFailed      atomic.Uint64
}

// Stats is a snapshot of a Control. Counters count since Open.
type Stats struct {
	HeartbeatsSent    uint64 // by this node
	HeartbeatsAcked   uint64 // of them by a leader
	HeartbeatsHeard   uint64 // by this voter, of all nodes
	HeartbeatsIgnored uint64 // by this voter: malformed, of another cluster, of a node that is not in, or of a double
	EchoesDropped     uint64 // round trips over maxRoundTrips of one heartbeat
	Votes             uint64 // answers to a Confirm
	VotesRefused      uint64 // over maxVotes
	Evictions         uint64 // nodes that this leader took down
	ProposalsFailed   uint64 // commands of this leader that did not pass
}

// Stats may be called from any goroutine.
func (c *Control) Stats() Stats {
	n := &c.count
	return Stats{
		HeartbeatsSent:    n.beats.Load(),
		HeartbeatsAcked:   n.acks.Load(),
		HeartbeatsHeard:   n.heard.Load(),
		HeartbeatsIgnored: n.ignored.Load(),
		EchoesDropped:     n.echoesDropped.Load(),
		Votes:             n.votes.Load(),
		VotesRefused:      n.votesFull.Load(),
		Evictions:         n.evictions.Load(),
		ProposalsFailed:   n.proposalsFailed.Load(),
	}
}
