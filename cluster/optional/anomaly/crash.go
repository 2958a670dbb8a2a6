package anomaly

import (
	"maps"

	"hawser/proto/cause"
)

// A ledger counts the connections that were lost with a crashed node. Only the session journal
// records them, and it may be off, so the ledger infers them: the number of open connections falls by
// more than the reported opens and closes explain.
type ledger struct {
	connections uint64 // open at the end of the previous step
	// missing holds the connections that vanished in each step of the last two minutes, which
	// covers the time until an eviction. An entry is negative if a node resumed reporting in that
	// step.
	missing [settlingSteps]int64
	next    int // index in missing
}

// closes returns the closes of a step. If a node has just been evicted, the result includes the
// vanished connections, with the cause node_lost. They are not counted earlier, because a node that
// has stopped reporting may only be slow and still have its connections.
func (l *ledger) closes(s Step) map[string]uint64 {
	s.Closed = maps.Clone(s.Closed)
	delete(s.Closed, cause.NodeLost.String()) // would be counted twice
	missing := int64(l.connections) + int64(s.Opened) - int64(s.Connections)
	for _, n := range s.Closed {
		missing -= int64(n)
	}
	l.connections, l.missing[l.next], l.next = s.Connections, missing, (l.next+1)%len(l.missing)
	if !s.Evicted {
		return s.Closed
	}
	var lost int64
	for _, n := range l.missing {
		lost += n
	}
	if lost <= 0 {
		return s.Closed
	}
	clear(l.missing[:])
	closed := map[string]uint64{}
	maps.Copy(closed, s.Closed)
	closed[cause.NodeLost.String()] += uint64(lost)
	return closed
}
