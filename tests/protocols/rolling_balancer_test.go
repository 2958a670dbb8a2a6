//go:build slow

package protocols

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"hawser/sim/testbed"
	"hawser/tests/harness"
)

// startBalancer makes a cluster's load balancer reachable for other processes, and returns its
// loopback address. It runs until the test ends.
func startBalancer(t *testing.T, c *harness.Cluster) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { forward(t.Context(), c.Front, client) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	return l.Addr().String()
}

// forward copies between a client and a node until either side closes or ctx is done.
func forward(ctx context.Context, front *testbed.Balancer, client net.Conn) {
	defer client.Close()
	node, err := front.Dial(ctx, "tcp", harness.FrontAddress)
	if err != nil {
		return
	}
	defer node.Close()
	defer context.AfterFunc(ctx, func() { node.Close() })()
	var upstream sync.WaitGroup
	upstream.Go(func() {
		_, _ = io.Copy(node, client) // an error ends the connection like a close
		_ = node.(*net.TCPConn).CloseWrite()
	})
	_, _ = io.Copy(client, node)
	client.Close()
	upstream.Wait()
}
