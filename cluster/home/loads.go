package home

import (
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Loads tracks the session count of each node. It combines the leader's last load report
// with the clients that this node has served or passed on since that report. The zero value
// does not contain any load information. A Loads is not safe for concurrent use.
type Loads struct {
	known bool
	term  uint64
	// overloaded is true if the leader has reported that much of the cluster is late.
	overloaded bool
	sessions   map[string]int
	recent     map[string]bool // nodes whose session count in the load report was up to date
	// sent counts the clients passed on to each node since the last report. Without this
	// count, a whole burst of connections would go to whichever node had capacity when the
	// burst began.
	sent map[string]int
	// served counts the clients that this node has served itself since the last report.
	// servedBefore is the same count for the previous reporting interval.
	served, servedBefore int

	drain drainCounts
}

// Update stores a load report from the leader. It ignores reports from an earlier term, which
// come from a deposed leader.
func (l *Loads) Update(m *clusterv1.Loads) {
	if l.known && l.term > m.GetTerm() {
		return
	}
	l.known, l.term, l.overloaded = true, m.GetTerm(), m.GetOverloaded()
	l.sessions, l.sent, l.recent = make(map[string]int, len(m.GetNodes())), make(map[string]int), make(map[string]bool)
	for _, n := range m.GetNodes() {
		l.sessions[n.GetNode()] = int(n.GetSessions())
		l.recent[n.GetNode()] = !n.GetLate()
	}
	l.served, l.servedBefore = 0, l.served
	l.drain.recordReport()
}

// Of returns the estimated session count of a node. It can be used as a ring.Load.
func (l *Loads) Of(node string) (sessions, most int) { return l.sessions[node] + l.sent[node], 0 }

// IsOverloaded reports whether much of the cluster was late at the time of the last report.
func (l *Loads) IsOverloaded() bool { return l.overloaded }

// RecordSent records that a session was sent to another node.
func (l *Loads) RecordSent(node string) {
	if l.sent == nil {
		l.sent = make(map[string]int)
	}
	l.sent[node]++
}

// isCurrent reports whether the session counts of all other nodes in the ring are up to
// date. With an outdated count, a node that has just lost its clients would appear full,
// and a node that has just received clients would appear empty.
func (l *Loads) isCurrent(v *ring.View, self string) bool {
	for _, node := range v.Ring.Nodes() {
		if node != self && !l.recent[node] {
			return false
		}
	}
	return l.known
}

// Choose chooses the node for a client by calling Entry.Place with the current loads.
// Unlike Place, it does not add the client to that node's count.
func (l *Loads) Choose(v *ring.View, e Entry, s Session) string {
	// During an overload, only the weights count. Relays that even out the session counts would add to the load.
	e.Known = l.isCurrent(v, e.Self) && !l.overloaded && !e.IsLate
	e.Loads, e.Growth = l.Of, l.served+l.servedBefore // the session counts can be up to a second older than the load report that contains them
	e.Sent = func(node string) int { return l.sent[node] }
	return e.Place(v, s)
}

// Place chooses the node for a client and adds the client to that node's count.
func (l *Loads) Place(v *ring.View, e Entry, s Session) string {
	node := l.Choose(v, e, s)
	if node == e.Self {
		l.served++
	} else {
		l.RecordSent(node)
	}
	return node
}
