package host

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/checkup"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestPortProbe verifies that n2 can probe a real listener of n1.
func TestPortProbe(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	nodes := []*clusterv1.Node{{Id: "n1", PeerAddr: "127.0.0.1:1", State: clusterv1.NodeState_NODE_STATE_ACTIVE}, {Id: "n2", State: clusterv1.NodeState_NODE_STATE_ACTIVE}}
	prober := &Ports{Self: "n2", Nodes: func() []*clusterv1.Node { return nodes }}
	port := &Port{Key: "edge.listen", Name: "client port", Address: l.Addr().(*net.TCPAddr).AddrPort(), Arrivals: func() uint64 { return 0 }}
	p := &Ports{Self: "n1", Ports: []*Port{port}, Nodes: prober.Nodes, Request: func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		ask := new(clusterv1.ProbeAsk)
		if err := proto.Unmarshal(data, ask); err != nil {
			return nil, err
		}
		return proto.Marshal(prober.probe(ctx, ask))
	}}
	if p.check(t.Context(), port, time.Now()); !port.reachable.Load() || len(p.Troubles()) > 0 {
		t.Fatalf("open port: got %v", p.Troubles())
	}
	l.Close()
	if p.check(t.Context(), port, time.Now()); len(p.Troubles()) > 0 {
		t.Errorf("after one failure: got %v", p.Troubles())
	}
	p.check(t.Context(), port, time.Now())
	if got := p.Troubles(); len(got) != 1 || !strings.Contains(got[0].GetWhat(), "client port (edge.listen) is unreachable from n2") {
		t.Errorf("closed port: got %v", got)
	}
	nodes = nodes[:1]
	if p.check(t.Context(), port, time.Now()); len(p.Troubles()) > 0 {
		t.Errorf("lone node: got %v", p.Troubles())
	}
}

func TestPortBehindFirewall(t *testing.T) {
	var arrivals uint64
	now := time.Now()
	judge := func(port *Port, othersReachable bool) (anchor string) {
		for range failedRounds {
			anchor = port.evaluateRound([]probeResult{{"n2", &clusterv1.ProbeAnswer{Error: "timeout", OwnReachable: othersReachable}}}, now).GetRunbook()
		}
		return anchor
	}
	port := &Port{Arrivals: func() uint64 { return arrivals }}
	if got := judge(port, false); got != checkup.UnsureRunbook {
		t.Errorf("blocked on all nodes: got %q", got)
	}
	if got := judge(port, true); got != "a-port-is-unreachable" {
		t.Errorf("blocked on this node only: got %q", got)
	}
	arrivals++
	if got := judge(port, true); got != "" {
		t.Errorf("clients arrive: got %q", got)
	}
	now = now.Add(arrivalsValid)
	if got := judge(port, true); got != checkup.UnsureRunbook {
		t.Errorf("clients no longer arrive: got %q", got)
	}
}

func TestOnlyAdvertisedHostsAreProbed(t *testing.T) {
	n := &clusterv1.Node{PeerAddr: "192.0.2.1:8070", PublicUrl: "wss://198.51.100.1:8080", AdminUrl: "http://127.0.0.1:8090"}
	for listener, want := range map[string]string{"::": "192.0.2.1", "0.0.0.0": "192.0.2.1", "192.0.2.1": "192.0.2.1",
		"198.51.100.1": "198.51.100.1", "127.0.0.1": "", "203.0.113.9": ""} {
		if got := advertisedHost(t.Context(), n, netip.MustParseAddr(listener)); got != want {
			t.Errorf("%s: got %q, want %q", listener, got, want)
		}
	}
}
