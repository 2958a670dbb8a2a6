//go:build slow

package browser

import (
	"context"
	"log/slog"
	"os"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// Node is an in-process hawser node with the configuration of `hawser dev`.
type Node struct {
	t    *testing.T
	cfg  config.Config
	stop func() // stops Run and waits for it to return

	addrs node.Addrs
}

// startNode starts a node on free ports with the given options applied. The node is stopped
// when the test ends.
func startNode(t *testing.T, options ...func(*config.Config)) *Node {
	t.Helper()
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.Node.DataDir = t.TempDir()
	for _, change := range options {
		change(&cfg)
	}
	n := &Node{t: t, cfg: cfg}
	n.start()
	n.cfg.Edge.Listen = n.addrs.Edge // a restarted node must keep the same address
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *Node) start() {
	n.t.Helper()
	running, err := node.New(n.cfg,
		slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- running.Run(ctx) }()
	select {
	case <-running.Started():
	case err := <-done:
		cancel()
		n.t.Fatal(err)
	}
	n.addrs = running.Addrs()
	n.stop = func() {
		cancel()
		if err := <-done; err != nil {
			n.t.Errorf("node: %v", err)
		}
		n.stop = func() {}
	}
}

// Page returns the URL of the demo page.
func (n *Node) Page() string { return "http://" + n.addrs.Edge + "/" }

// NATS opens a backend's NATS connection, which is closed when the test ends.
func (n *Node) NATS() *nats.Conn {
	n.t.Helper()
	c, err := nats.Connect(n.addrs.NATS, nats.Timeout(testkit.Patience))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(c.Close)
	return c
}
