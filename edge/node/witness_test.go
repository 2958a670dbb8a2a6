package node

import (
	"testing"
	"time"

	"hawser/edge/node/config"
)

// until waits for a condition to become true.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.After(30 * time.Second); !ok(); {
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("in 30s not: %s", what)
		}
	}
}

// memberConfig returns the configuration of a node that runs its own NATS server and
// listens on free ports.
func memberConfig(t *testing.T, id string, join ...string) config.Config {
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Node.ID, cfg.Node.DataDir, cfg.Auth.ResumeSecret = id, t.TempDir(), "a secret that all nodes of this know"
	cfg.Cluster.Join, cfg.Cluster.Voter = join, len(join) == 0
	return cfg
}
