package node

import (
	"context"

	"hawser/cluster/zones"
)

// subjectReplicasMoved is the subject that notifies all nodes when the replicas of a
// JetStream stream have moved.
const subjectReplicasMoved = "replicas.moved"

func (n *Node) newSpreader() *zones.Spreader {
	return &zones.Spreader{Replicas: n.fabric, Leads: n.leader.IsLocal, View: n.member.View, NATS: n.natsGroup.State, Log: n.log,
		// A node that misses the notification refreshes its stream state within 30 seconds
		// anyway.
		OnChange: func() { _ = n.fabric.Tell(subjectReplicasMoved, nil) }}
}

// spreadReplicas spreads the replicas of JetStream streams across zones while this node is
// the leader. On every node, it also refreshes the cached state of the JetStream streams
// after replicas have moved.
func (n *Node) spreadReplicas(ctx context.Context) {
	stop, err := n.fabric.Listen(subjectReplicasMoved, "", func(string, []byte, func([]byte)) { n.refreshStreams() })
	if err != nil {
		return // the NATS connection has been closed
	}
	defer stop()
	n.spreader.Run(ctx)
}

func (n *Node) refreshStreams() {
	n.fabric.RefreshStreams()
	if j := n.journal(); j != nil {
		j.Refresh()
	}
	if n.marks != nil {
		n.marks.Refresh()
	}
}
