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

// Cluster is one reading of the parts that keep the cluster together.
type Cluster struct {
	View      *ring.View
	Self      *clusterv1.Node // nil while it is not in the ring
	Voter     bool
	Raft      placement.Counters
	Leads     bool
	Tolerance int                      // voters that may fail, as the leader knows
	Members   []placement.MemberHealth // of the Raft group, as the leader knows
	Moves     zones.Stats
	Control   detector.Stats
	Peer      peer.Stats
	Blocked   bool   // the leader evicts no node
	Jittery   int    // nodes whose release makes clients jitter, as the leader sees
	Rejected  uint64 // rings that were not taken
}

func yes(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// cluster registers what says where this node stands in its cluster.
func (w *watcher) cluster() {
	gauge := func(name, help string, value func(Cluster) float64) {
		w.gauge("cluster", name, help, func(s *scrape) float64 { return value(s.cluster) })
	}
	counter := func(name, help string, value func(Cluster) uint64) {
		w.add(prometheus.CounterValue, "cluster", name, help, func(s *scrape) float64 { return float64(value(s.cluster)) })
	}
	gauge("ring_version", "Ring version that this node goes by; the same on all nodes within a second.", func(c Cluster) float64 { return float64(c.View.State.GetVersion()) })
	gauge("nodes", "Members of the cluster, whatever their state.", func(c Cluster) float64 { return float64(len(c.View.State.GetNodes())) })
	gauge("nodes_placeable", "Members that take new sessions.", func(c Cluster) float64 { return float64(len(c.View.Ring.Nodes())) })
	gauge("frozen", "1 while nothing changes the ring by itself.", func(c Cluster) float64 { return yes(c.View.State.GetFrozen()) })
	gauge("weight", "Weight of this node; 100 is nominal.", func(c Cluster) float64 { return float64(c.Self.GetWeight()) })
	gauge("health_ratio", "Part of its weight that counts, 0 to 1.", func(c Cluster) float64 { return float64(c.Self.GetHealthPermille()) / 1000 })
	gauge("share_ratio", "Part of the ring that is this node's, 0 to 1.", func(c Cluster) float64 {
		return float64(ring.PPM(c.View.Ring.Share(c.Self.GetId()))) / 1e6
	})
	gauge("active", "1 while the ring has this node as active.", func(c Cluster) float64 {
		return yes(c.Self.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE)
	})
	gauge("voter", "1 on a node that takes part in the consensus group.", func(c Cluster) float64 { return yes(c.Voter) })
	gauge("leader", "1 on the node that leads the consensus group.", func(c Cluster) float64 { return yes(c.Raft.Leading) })
	gauge("voters", "Voters of the consensus group, as this member knows.", func(c Cluster) float64 { return float64(c.Raft.Voters) })
	gauge("raft_term", "Raft term; each election adds one.", func(c Cluster) float64 { return float64(c.Raft.Term) })
	gauge("evictions_blocked", "1 while the leader evicts nobody, since it cannot trust what it sees.", func(c Cluster) float64 { return yes(c.Blocked) })
	gauge("release_jitter_nodes", "Nodes whose release makes round trips of clients jitter, as this leader sees; 0 on other nodes.", func(c Cluster) float64 { return float64(c.Jittery) })
	counter("leader_changes_total", "Changes of the leader that this member saw.", func(c Cluster) uint64 { return c.Raft.LeaderChanges })
	counter("commands_total", "Commands that this leader had agreed on.", func(c Cluster) uint64 { return c.Raft.Decided })
	counter("commands_unknown_total", "Commands of which this node cannot say whether they were carried out.", func(c Cluster) uint64 { return c.Raft.Unknown })
	counter("heartbeats_total", "Heartbeats that this node sent.", func(c Cluster) uint64 { return c.Control.HeartbeatsSent })
	counter("heartbeats_acked_total", "Heartbeats of this node that a leader answered.", func(c Cluster) uint64 { return c.Control.HeartbeatsAcked })
	counter("evictions_total", "Nodes that this leader declared down.", func(c Cluster) uint64 { return c.Control.Evictions })
	counter("rings_refused_total", "Rings that this node did not take: of another cluster, damaged or with another hash.", func(c Cluster) uint64 { return c.Rejected })
	counter("peer_dial_errors_total", "Connections to other nodes that failed.", func(c Cluster) uint64 { return c.Peer.DialFails })
	counter("peer_refused_total", "Connections of strangers to the peer port.", func(c Cluster) uint64 {
		sum := uint64(0)
		for _, n := range c.Peer.Refused {
			sum += n
		}
		return sum
	})
	w.gauge("cluster", "moves_pending_sessions", "Sessions that this node still has to move.", func(*scrape) float64 { return float64(w.sources.Pending()) })
	w.add(prometheus.CounterValue, "cluster", "moves_total", "Sessions that this node has asked to move.", func(*scrape) float64 { return float64(w.sources.Moved()) })
	w.evacuation()
}
