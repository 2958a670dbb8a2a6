package actors

import "hawser/actors/ports"

// takeoverRank orders the connections of a session across nodes: the latest has it.
// A client that lost the answer to its connect comes back with the token of
// before, so that both connections have one generation, and the node that the
// first one went to may not know that it is over. Times are those of the nodes,
// but never before that of the token: clocks count only between two that came
// with one.
type takeoverRank struct {
	Generation uint64
	Since      int64 // Unix milliseconds
	Node       string
}

// takeoverRankOf is that of the connection that a takeover is about.
func takeoverRankOf(t ports.Takeover) takeoverRank {
	return takeoverRank{t.Generation, t.Since, t.Node}
}

// Below reports whether the other connection has the session.
func (r takeoverRank) Below(other takeoverRank) bool {
	return r.Since < other.Since || r.Since == other.Since && r.Node < other.Node
}
