package home

import (
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Counted returns a node's session count from the leader's last load report.
func (l *Loads) Counted(node string) int { return l.sessions[node] }

// drainCounts holds what a draining node knows better than the load reports. A report can be two seconds
// older than the moves, and can count a moving session twice. The counts start again when the ring changes.
type drainCounts struct {
	version  uint64         // of the ring
	expected map[string]int // the least number of sessions that a node has once the moved sessions have arrived
	total    map[string]int // by pool, the lowest number of sessions that has been reported
	idle     int            // reports since the last move
}

// catchUpReports is the number of load reports after which all earlier moves have been counted.
const catchUpReports = 5

// recordReport discards the counts once the reports have caught up.
func (d *drainCounts) recordReport() {
	if d.idle++; d.idle > catchUpReports {
		*d = drainCounts{}
	}
}

// Destination chooses a new node for a session during a drain. It adds the session to that
// node's count. It returns "" if no node is accepting sessions.
//
// The session goes to the node that the ring selects, provided that the node has fewer
// sessions than its share after the drain. Otherwise, the session goes to the node with the
// fewest sessions relative to its weight. In a rolling restart, that is the most recently
// restarted node, so the session does not have to move again.
func (l *Loads) Destination(v *ring.View, tenant, session string) string {
	if version := v.State.GetVersion(); l.drain.expected == nil || l.drain.version != version {
		l.drain = drainCounts{version: version, expected: make(map[string]int), total: make(map[string]int)}
	}
	place := v.Place(tenant, session, l.expect)
	to := place.Node
	if to != "" && place.Reason != ring.ReasonPin && l.hasShare(v, to) {
		for _, node := range v.Ring.Nodes() {
			sessions, _ := l.expect(node)
			most := int(v.Node(node).GetMaxSessions())
			if (most == 0 || sessions < most) && l.perWeight(v, node) < l.perWeight(v, to) {
				to = node
			}
		}
	}
	sessions, _ := l.expect(to)
	l.drain.expected[to], l.drain.idle = sessions+1, 0
	l.RecordSent(to)
	return to
}

// expect is like Of, but includes the sessions of this drain that no report has counted yet.
func (l *Loads) expect(node string) (sessions, most int) {
	sessions, most = l.Of(node)
	return max(sessions, l.drain.expected[node]), most
}

// hasShare reports whether the given node already has its share of all sessions in the
// cluster, including the sessions on draining nodes. It returns false if no sessions have
// been counted.
func (l *Loads) hasShare(v *ring.View, node string) bool {
	total := 0
	for _, n := range v.State.GetNodes() {
		if ring.Placeable(n) || n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING {
			total += l.sessions[n.GetId()]
		}
	}
	pool := v.Node(node).GetPool()
	if lowest := l.drain.total[pool]; lowest > 0 {
		total = min(total, lowest)
	}
	l.drain.total[pool] = total
	_, all := v.Weight(node)
	return total > 0 && l.perWeight(v, node) >= float64(total)/float64(all)
}

func (l *Loads) perWeight(v *ring.View, node string) float64 {
	sessions, _ := l.expect(node)
	weight, _ := v.Weight(node)
	return float64(sessions) / float64(max(weight, 1))
}
