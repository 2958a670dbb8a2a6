package detector

import (
	"context"
	"errors"
	"testing"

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
			return &clusterv1.Heartbeat{ClusterId: n.group.ClusterID(), Node: n.id, Incarnation: n.port.Incarnation(), Ready: true, Sessions: 3}
		},
		OnEvicted: func(reason string) { n.evicted <- reason },
	})
	n.try(err)
}

func isDown(v *ring.View, id string) bool {
	return v.Node(id).GetState() == clusterv1.NodeState_NODE_STATE_DOWN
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
