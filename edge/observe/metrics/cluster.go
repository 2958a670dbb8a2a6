package metrics

import (
	"hawser/cluster/detector"
	"hawser/cluster/peer"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/zones"
	clusterv1 "hawser/proto/cluster/v1"
)

// Cluster is a snapshot of the node's membership, consensus and failure detection state.
type Cluster struct {
	View      *ring.View
	Self      *clusterv1.Node // nil if this node is not in the ring
	Voter     bool
	Raft      placement.Counters
	Leads     bool
	Tolerance int                      // number of voter failures that can be tolerated; set only on the leader
	Members   []placement.MemberHealth // health of the Raft members; set only on the leader
	Moves     zones.Stats
	Control   detector.Stats
	Peer      peer.Stats
	Blocked   bool   // whether the leader has suspended node evictions
	Jittery   int    // number of nodes whose release increases client jitter; set only on the leader
	Rejected  uint64 // number of ring updates rejected
}

// clusterStats holds the metrics for this node's role and state in the cluster.
type clusterStats struct {
	// Version of the placement ring that this node uses.
	RingVersion uint64 `metric:"hawser_cluster_ring_version"`
	// Number of cluster members in any state.
	Nodes int `metric:"hawser_cluster_nodes"`
	// Number of cluster members that accept new sessions.
	Placeable int `metric:"hawser_cluster_nodes_placeable"`
	// 1 if the placement ring is frozen, otherwise 0.
	Frozen bool `metric:"hawser_cluster_frozen"`
	// Weight of this node in the placement ring.
	Weight uint32 `metric:"hawser_cluster_weight"`
	// Health factor of this node, from 0 to 1. The node's weight is multiplied by this factor, which is 1 for a
	// healthy node.
	Health float64 `metric:"hawser_cluster_health_ratio"`
	// Fraction of the placement ring assigned to this node, from 0 to 1.
	Share float64 `metric:"hawser_cluster_share_ratio"`
	// 1 if this node is marked as active in the placement ring, otherwise 0.
	Active bool `metric:"hawser_cluster_active"`
	// 1 if this node is a core node, which runs one of the cluster's NATS servers, otherwise 0.
	Core bool `metric:"hawser_cluster_core_node"`
	// 1 if this node is a Raft voter, otherwise 0.
	Voter bool `metric:"hawser_cluster_voter"`
	// 1 if this node is the leader and has suspended evictions because its failure detection is unreliable, otherwise
	// 0.
	Blocked bool `metric:"hawser_cluster_evictions_blocked"`
	// Number of nodes that run a release with higher jitter in client round-trip times than other
	// releases. Nodes other than the leader report 0.
	Jittery int `metric:"hawser_cluster_release_jitter_nodes"`
	// Number of placement ring updates that this node rejected because they were corrupt, failed the hash check or
	// came from another cluster.
	RingsRefused uint64 `metric:"hawser_cluster_rings_refused_total"`
	// Number of incoming connections that this node rejected on its peer port.
	PeersRefused uint64 `metric:"hawser_cluster_peer_refused_total"`

	Raft    placement.Counters `metric:"*"`
	Moves   zones.Stats        `metric:"*"`
	Control detector.Stats     `metric:"*"`
	Peer    peer.Stats         `metric:"*"`
}

func summarizeCluster(c Cluster) clusterStats {
	s := clusterStats{
		RingVersion:  c.View.State.GetVersion(),
		Nodes:        len(c.View.State.GetNodes()),
		Placeable:    len(c.View.Ring.Nodes()),
		Frozen:       c.View.State.GetFrozen(),
		Weight:       c.Self.GetWeight(),
		Health:       float64(c.Self.GetHealthPermille()) / 1000,
		Share:        float64(ring.PPM(c.View.Ring.Share(c.Self.GetId()))) / 1e6,
		Active:       c.Self.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE,
		Core:         ring.IsCore(c.Self),
		Voter:        c.Voter,
		Blocked:      c.Blocked,
		Jittery:      c.Jittery,
		RingsRefused: c.Rejected,
		Raft:         c.Raft,
		Moves:        c.Moves,
		Control:      c.Control,
		Peer:         c.Peer,
	}
	for _, n := range c.Peer.Refused {
		s.PeersRefused += n
	}
	return s
}
