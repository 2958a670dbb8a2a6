//go:build slow

package clients

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/edge/node"
	"hawser/edge/node/config"
)

// limit is a timeout for detecting hangs.
const limit = 30 * time.Second

// serve runs a node with short timeouts.
func serve(t *testing.T) *node.Node {
	t.Helper()
	cfg := config.Default()
	cfg.Node.DataDir, cfg.Node.DrainTimeout = t.TempDir(), time.Second
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Edge.PingInterval, cfg.Edge.PongTimeout = 500*time.Millisecond, 200*time.Millisecond
	cfg.Edge.HeaderTimeout, cfg.Edge.CloseTimeout = 500*time.Millisecond, 200*time.Millisecond
	cfg.NATS.RPCTimeout, cfg.Auth.AllowAnonymous = 200*time.Millisecond, true
	n, err := node.New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("the node ended with %v", err)
		}
	})
	select {
	case <-n.Started():
	case err := <-done:
		t.Fatal(err)
	}
	return n
}

// counted reports whether the named counter on the node is greater than 0.
func counted(n *node.Node, name string) bool {
	answer, err := http.Get("http://" + n.Addrs().Admin + "/metrics")
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, name+" "); found && err == nil && value != "0\n" {
			return true
		}
	}
	return false
}

// TestHostile verifies that the node increments the right counter for each kind of hostile
// client, and that the clients stop when ctx is done.
func TestHostile(t *testing.T) {
	n := serve(t)
	for kind, counter := range map[string]string{
		"never-pong":     `hawser_actors_closed_total{cause="pong_timeout"}`,
		"ping-flood":     `hawser_actors_closed_total{cause="rate_limited"}`,
		"forged-token":   `hawser_actors_opened_total`,
		"twin-session":   `hawser_actors_closed_total{cause="replaced"}`,
		"half-handshake": `hawser_edge_refused_total{reason="header_timeout"}`,
		"fragment-flood": `hawser_actors_closed_total{cause="too_big"}`,
		"bad-frames":     `hawser_actors_closed_total{cause="protocol_error"}`,
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(context.Background(), limit)
			defer cancel()
			h := &hostile{ctx: ctx, kind: kind, tenant: "acme", channel: "news", random: rand.New(rand.NewPCG(1, 2)),
				connect: func(ctx context.Context) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, "tcp", n.Addrs().Edge)
				}}
			var running sync.WaitGroup
			running.Go(h.run)
			ticker := time.NewTicker(20 * time.Millisecond)
			defer ticker.Stop()
			for !counted(n, counter) {
				select {
				case <-ctx.Done():
					t.Fatalf("%s does not count", counter)
				case <-ticker.C:
				}
			}
			cancel()
			running.Wait()
		})
	}
}
