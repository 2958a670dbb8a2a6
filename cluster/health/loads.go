package health

import clusterv1 "hawser/proto/cluster/v1"

// Loads returns the load report that the leader sends to all nodes. Each entry contains the
// session count from a node's last heartbeat and indicates whether the node's next
// heartbeat is overdue.
func (p Policy) Loads(fleet []Status) (all []*clusterv1.NodeLoad) {
	for _, s := range fleet {
		if s.Heartbeat != nil {
			all = append(all, &clusterv1.NodeLoad{Node: s.Node, Sessions: s.Heartbeat.GetSessions(), Late: s.Silence > p.Heartbeat*3/2})
		}
	}
	return all
}
