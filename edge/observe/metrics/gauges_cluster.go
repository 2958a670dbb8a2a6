package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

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

// addCluster adds the metrics for this node's role and state in the cluster.
func (w *gaugeCollector) addCluster() {
	gauge := func(name, help string, value func(Cluster) float64) {
		w.addGauge("cluster", name, help, func(s *scrape) float64 { return value(s.cluster) })
	}
	counter := func(name, help string, value func(Cluster) uint64) {
		w.add(prometheus.CounterValue, "cluster", name, help, func(s *scrape) float64 { return float64(value(s.cluster)) })
	}
	gauge("ring_version", "Version of the placement ring that this node uses. All nodes normally converge on the same version within a second.", func(c Cluster) float64 { return float64(c.View.State.GetVersion()) })
	gauge("nodes", "Number of cluster members in any state.", func(c Cluster) float64 { return float64(len(c.View.State.GetNodes())) })
	gauge("nodes_placeable", "Number of cluster members that accept new sessions.", func(c Cluster) float64 { return float64(len(c.View.Ring.Nodes())) })
	gauge("frozen", "1 if the placement ring is frozen, otherwise 0. Automatic evictions and health adjustments are suspended while the ring is frozen.", func(c Cluster) float64 { return boolToFloat(c.View.State.GetFrozen()) })
	gauge("weight", "Weight of this node in the placement ring. The nominal weight is 100.", func(c Cluster) float64 { return float64(c.Self.GetWeight()) })
	gauge("health_ratio", "Health factor of this node, from 0 to 1. The node's weight is multiplied by this factor, which is 1 for a healthy node.", func(c Cluster) float64 { return float64(c.Self.GetHealthPermille()) / 1000 })
	gauge("share_ratio", "Fraction of the placement ring assigned to this node, from 0 to 1.", func(c Cluster) float64 {
		return float64(ring.PPM(c.View.Ring.Share(c.Self.GetId()))) / 1e6
	})
	gauge("active", "1 if this node is marked as active in the placement ring, otherwise 0.", func(c Cluster) float64 {
		return boolToFloat(c.Self.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE)
	})
	gauge("voter", "1 if this node is a Raft voter, otherwise 0.", func(c Cluster) float64 { return boolToFloat(c.Voter) })
	gauge("leader", "1 if this node is the Raft leader, otherwise 0.", func(c Cluster) float64 { return boolToFloat(c.Raft.Leading) })
	gauge("voters", "Number of voters in this node's copy of the Raft configuration.", func(c Cluster) float64 { return float64(c.Raft.Voters) })
	gauge("raft_term", "Current Raft term. The Raft term increases by one with each election.", func(c Cluster) float64 { return float64(c.Raft.Term) })
	gauge("evictions_blocked", "1 if this node is the leader and has suspended evictions because its failure detection is unreliable, otherwise 0.", func(c Cluster) float64 { return boolToFloat(c.Blocked) })
	gauge("release_jitter_nodes", "Number of nodes that run a release with higher jitter in client round-trip times than other releases. Only the leader reports this metric; other nodes report 0.", func(c Cluster) float64 { return float64(c.Jittery) })
	counter("leader_changes_total", "Number of Raft leader changes that this node has observed.", func(c Cluster) uint64 { return c.Raft.LeaderChanges })
	counter("commands_total", "Number of Raft commands that this node committed as the leader.", func(c Cluster) uint64 { return c.Raft.Decided })
	counter("commands_unknown_total", "Number of Raft commands that this node proposed without learning the outcome. These commands may or may not have been applied.", func(c Cluster) uint64 { return c.Raft.Unknown })
	counter("heartbeats_total", "Number of heartbeats sent by this node.", func(c Cluster) uint64 { return c.Control.HeartbeatsSent })
	counter("heartbeats_acked_total", "Number of this node's heartbeats that the leader acknowledged.", func(c Cluster) uint64 { return c.Control.HeartbeatsAcked })
	counter("evictions_total", "Number of nodes that this node evicted (marked as down) while it was the leader.", func(c Cluster) uint64 { return c.Control.Evictions })
	counter("rings_refused_total", "Number of placement ring updates that this node rejected because they were corrupt, failed the hash check or came from another cluster.", func(c Cluster) uint64 { return c.Rejected })
	counter("peer_dial_errors_total", "Number of failed attempts to connect to another node's peer port.", func(c Cluster) uint64 { return c.Peer.DialFails })
	counter("peer_refused_total", "Number of incoming connections that this node rejected on its peer port.", func(c Cluster) uint64 {
		sum := uint64(0)
		for _, n := range c.Peer.Refused {
			sum += n
		}
		return sum
	})
	w.addGauge("cluster", "moves_pending_sessions", "Number of sessions that this node still has to move to other nodes.", func(*scrape) float64 { return float64(w.sources.Pending()) })
	w.add(prometheus.CounterValue, "cluster", "moves_total", "Number of sessions whose clients this node has asked to reconnect to another node.", func(*scrape) float64 { return float64(w.sources.Moved()) })
	w.addEvacuation()
}
