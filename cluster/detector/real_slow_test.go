//go:build slow

package detector

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/peer"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

var (
	_ Gossip = (*fabric.Fabric)(nil)
	_ Prober = (*peer.Port)(nil)
)

// node is a voter built from real components: NATS, Raft and a peer port on the loopback
// interface.
type node struct {
	t      *testing.T
	id     string
	fabric *fabric.Fabric
	port   *peer.Port
	group  *placement.Group
	*Monitor
	evicted chan string
}

// groupPlacement adapts a placement.Group to the Placement interface.
type groupPlacement struct{ *placement.Group }

func (g groupPlacement) Term() uint64 {
	_, info, _ := g.Read(context.Background(), placement.Stale)
	return info.Term
}

func (g groupPlacement) Voters() (ids []string) {
	servers, _, _ := g.Servers()
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// deaf is a stub fabric.Receiver for a node without clients.
type deaf struct{ fabric.Receiver }

func (n *node) try(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("%s: %v", n.id, err)
	}
}

func (n *node) close(what string, part interface{ Close(context.Context) error }) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	if err := part.Close(ctx); err != nil && !errors.Is(err, context.Canceled) {
		n.t.Errorf("%s: close %s: %v", n.id, what, err)
	}
}

func (n *node) control() {
	cfg := DefaultConfig()
	cfg.NodeID = n.id
	var err error
	n.Monitor, err = Open(cfg, Deps{
		Gossip: n.fabric, Prober: n.port, View: n.group.View,
		Placement: func() Placement { return groupPlacement{n.group} },
		Self: func() *clusterv1.Heartbeat {
			return &clusterv1.Heartbeat{
				ClusterId:   n.group.ClusterID(),
				Node:        n.id,
				Incarnation: n.port.Incarnation(),
				Ready:       true,
				Sessions:    3,
			}
		},
		OnEvicted: func(reason string) { n.evicted <- reason },
	})
	n.try(err)
}

func isDown(v *ring.View, id string) bool {
	return v.Node(id).GetState() == clusterv1.NodeState_NODE_STATE_DOWN
}

// startNode starts all components of a node except the Monitor. The nats parameter is the
// URL of another node's NATS server. If it is empty, the node starts an embedded server.
func startNode(t *testing.T, id, nats string) *node {
	t.Helper()
	n := &node{t: t, id: id, evicted: make(chan string, 8)}
	cfg := fabric.DefaultConfig()
	cfg.NodeID, cfg.URL = id, nats
	cfg.Embedded.Listen, cfg.Embedded.JetStream = "127.0.0.1:0", false
	var err error
	n.fabric, err = fabric.Open(t.Context(), cfg, deaf{})
	n.try(err)
	ports := peer.DefaultConfig()
	ports.NodeID, ports.ClusterID, ports.Listen, ports.Incarnation = id, "test", "127.0.0.1:0", 1
	n.port, err = peer.Open(ports, peer.Deps{Logger: slog.New(slog.DiscardHandler)})
	n.try(err)
	group := placement.DefaultConfig()
	group.NodeID, group.DataDir = id, t.TempDir()
	n.group, err = placement.Open(t.Context(), group, placement.Deps{Layer: n.port.Layer(peer.Raft)})
	n.try(err)
	t.Cleanup(func() {
		n.close("control", n.Monitor)
		n.close("group", n.group)
		n.close("port", n.port)
		n.close("fabric", n.fabric)
	})
	return n
}

// startCluster starts three voters that share one NATS server. It waits until a leader is
// elected and heartbeats have arrived from every voter.
func startCluster(t *testing.T) []*node {
	t.Helper()
	var nodes []*node
	var voters []placement.Voter
	for _, id := range []string{"n1", "n2", "n3"} {
		nats := ""
		if len(nodes) > 0 {
			nats = nodes[0].fabric.URL()
		}
		n := startNode(t, id, nats)
		nodes = append(nodes, n)
		voters = append(voters, placement.Voter{ID: id, Addr: n.port.Addr()})
	}
	born := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() { born <- n.group.Bootstrap(t.Context(), voters) }() // the receive below waits for this goroutine
	}
	for range nodes {
		if err := <-born; err != nil {
			t.Fatal(err)
		}
	}
	for i, n := range nodes {
		n.control()
		propose(t, nodes, &clusterv1.Command{
			Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: &clusterv1.Node{
				Id: n.id, Incarnation: 1, PeerAddr: voters[i].Addr, Weight: 100, CommandSet: ring.CommandSet, VoterEligible: true,
			}}},
		})
	}
	for _, n := range nodes {
		testkit.Eventually(t, n.id+" hears all", func() bool {
			heard := 0
			for _, s := range n.Fleet() {
				if s.Heartbeat != nil && s.Observers > 0 {
					heard++
				}
			}
			return heard == len(nodes)
		})
	}
	return nodes
}

// propose proposes a command on the current leader.
func propose(t *testing.T, nodes []*node, c *clusterv1.Command) {
	t.Helper()
	testkit.Eventually(t, "a command passes", func() bool {
		leader := leaderOf(nodes)
		if leader == nil {
			return false
		}
		r, err := leader.group.Propose(t.Context(), c)
		// CODE_UNCHANGED means that an earlier attempt succeeded but its response was lost.
		if err == nil && r.GetCode() != clusterv1.Code_CODE_OK && r.GetCode() != clusterv1.Code_CODE_UNCHANGED {
			t.Fatalf("%v: %v", c, r)
		}
		return err == nil
	})
}

func leaderOf(nodes []*node) *node {
	if i := slices.IndexFunc(nodes, func(n *node) bool { return n.group.IsLeader() }); i >= 0 {
		return nodes[i]
	}
	return nil
}

// TestRealParts runs the detector with real NATS, sockets and Raft. It verifies that the
// default echo interval gives the jitter detector enough samples, that only a failed node
// is evicted, and that a running node detects its own eviction.
func TestRealParts(t *testing.T) {
	nodes := startCluster(t)
	testkit.Eventually(t, "each heartbeat has its round trips", func() bool {
		for _, s := range nodes[0].Fleet() {
			if len(s.Heartbeat.GetRttUs()) < 25 {
				return false
			}
		}
		return true
	})
	leader := leaderOf(nodes)
	for _, s := range leader.Fleet() {
		t.Logf("%s: round trips %v us", s.Node, s.Heartbeat.GetRttUs())
		if s.Reached == 0 || s.Suspect != "" || s.Heartbeat.GetSessions() != 3 {
			t.Errorf("%s knows %+v", leader.id, s)
		}
	}
	dead := nodes[slices.IndexFunc(nodes, func(n *node) bool { return n != leader && n != nodes[0] })]
	testkit.Eventually(t, "nothing is in the way", func() bool { return leader.Blocked() == "" })
	begin := time.Now()
	dead.close("control", dead.Monitor)
	dead.close("port", dead.port)
	testkit.Eventually(t, dead.id+" is down", func() bool { return isDown(leader.group.View(), dead.id) })
	t.Logf("down after %v", time.Since(begin).Round(10*time.Millisecond))
	for _, n := range nodes {
		if n != dead && isDown(leader.group.View(), n.id) {
			t.Errorf("%s is down too", n.id)
		}
	}
	other := nodes[slices.IndexFunc(nodes, func(n *node) bool { return n != leader && n != dead })]
	propose(t, nodes, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: other.id, Incarnation: 1, State: clusterv1.NodeState_NODE_STATE_DOWN, Reason: "by hand",
	}}})
	select {
	case reason := <-other.evicted:
		if reason != "by hand" {
			t.Errorf("evicted for %q, want by hand", reason)
		}
	case <-time.After(testkit.Patience):
		t.Error("an evicted node does not learn it")
	}
}

// BenchmarkEcho measures the total cost of one echo through an embedded NATS server,
// including the server's work.
func BenchmarkEcho(b *testing.B) {
	cfg := fabric.DefaultConfig()
	cfg.NodeID = "n1"
	cfg.Embedded.Listen, cfg.Embedded.JetStream = "127.0.0.1:0", false
	f, err := fabric.Open(b.Context(), cfg, deaf{})
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close(context.Background())
	back := make(chan struct{}, 1)
	if _, err := f.Listen("echo.n1", "", func(string, []byte, func([]byte)) { back <- struct{}{} }); err != nil {
		b.Fatal(err)
	}
	var data [16]byte
	for b.Loop() {
		if err := f.Tell("echo.n1", data[:]); err != nil {
			b.Fatal(err)
		}
		<-back
	}
}
