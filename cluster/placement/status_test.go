package placement

import (
	"net"
	"testing"

	"hawser/tests/testkit"
)

func TestStatusRequestsShareAConnection(t *testing.T) {
	c := newTestCluster(t, nil)
	a, b := c.start("n1"), c.start("n2")
	a.AddHint("n2", c.net.addr("n2"))
	request := func() any {
		t.Helper()
		if got, err := a.streams.requestStatus(testContext(t), "n2", testkit.Patience); err != nil || got.Node != "n2" {
			t.Fatalf("got %+v and %v, want the status of n2", got, err)
		}
		conn, _ := a.streams.statusConns.Load("n2")
		return conn
	}
	first := request()
	if first == nil || request() != first {
		t.Error("the second request has opened another connection")
	}
	b.streams.mu.Lock()
	var accepted []net.Conn
	for conn := range b.streams.open {
		accepted = append(accepted, conn)
	}
	b.streams.mu.Unlock()
	for _, conn := range accepted {
		conn.Close() // as the node does if the connection is idle
	}
	if request() == first {
		t.Error("the closed connection is still in use")
	}
}
