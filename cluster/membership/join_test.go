package membership

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// TestEnterTwice verifies that two attempts to enter the cluster do not race. A second
// attempt begins if the process is declared dead during the first. The test relies on the
// race detector.
func TestEnterTwice(t *testing.T) {
	cfg := Config{DataDir: t.TempDir(), Record: &clusterv1.Node{Id: "n1"}}
	log := conditions.NewLog(slog.New(slog.NewTextHandler(io.Discard, nil)))
	defer log.Close()
	follower, err := openFollower(cfg, log)
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Close()
	m := &Member{Self: "n1", cfg: cfg, log: log, Follower: follower, record: cfg.Record, rejoins: true} // no seeds are configured
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	var both sync.WaitGroup
	for range 2 {
		both.Go(func() { m.Enter(ctx) })
	}
	both.Wait()
	if m.JoinError() == nil {
		t.Error("want why the node is outside")
	}
}
