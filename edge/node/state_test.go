//go:build slow

package node

import (
	"testing"

	"hawser/edge/node/config"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// TestStateSurvivesARestart also verifies what the admin API reports about a state channel.
func TestStateSurvivesARestart(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Applications.Listen, cfg.Node.ID, cfg.Node.DataDir = "", "one", t.TempDir()
	n, stop := start(t, cfg)
	var stored *clientv1.Position
	done := make(chan error, 1)
	n.fabric().States().Update("demo",
		&clientv1.Update{Channel: "state:board", Ops: []*clientv1.Operation{{Op: "set", Key: "a", Data: []byte("12")}}},
		"", "", false,
		func(p *clientv1.Position, err error) { stored = p; done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	stop()

	n, stop = start(t, cfg)
	defer stop()
	testkit.Eventually(t, "the streams are usable", func() bool { return n.fabric().HistoryReady() == nil })
	c, err := n.registry().Channel(t.Context(), "demo", "state:board")
	if err != nil || c.State == nil || c.Subject != "" || c.Rule.Class != "state" {
		t.Fatalf("got %+v, %v", c, err)
	}
	s := c.State
	if s.Keys != 1 || s.Bytes != 19 || s.MaxBytes != 960<<10 || s.Seq != stored.Seq ||
		s.Incarnation != stored.Incarnation {
		t.Errorf("got %+v, want one key of 19 bytes at %v", s, stored)
	}
}
