package node

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/detector"
	"hawser/edge/node/clustering"
	"hawser/edge/node/config"
)

// TestEventOfAnotherNode verifies that failure detector events are visible on every node,
// although only the leader runs the detector.
func TestEventOfAnotherNode(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.Cluster.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Node.ID, cfg.Node.DataDir, cfg.Auth.ResumeSecret = "first", t.TempDir(), "a secret that both nodes of this know"
	first, stop := start(t, cfg)
	defer stop()
	cfg.Node.ID, cfg.Node.DataDir, cfg.Cluster.Join, cfg.Cluster.Voter = "second", t.TempDir(), []string{"http://" + first.Addrs().Admin}, false
	cfg.NATS.URL = first.Addrs().NATS
	second, leave := start(t, cfg)
	defer leave()

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	told := make(chan struct{})
	go func() { // the test waits for this goroutine below
		defer close(told)
		again := time.NewTicker(50 * time.Millisecond) // repeat until the second node has joined and is listening
		defer again.Stop()
		for ctx.Err() == nil {
			find[*clustering.Member](first).Announce(detector.Event{Kind: detector.Suspect, Node: "third", Reason: "3 heartbeats missed"})
			select {
			case <-again.C:
			case <-ctx.Done():
			}
		}
	}()
	c, err := adminclient.New(adminclient.Config{URLs: []string{"http://" + second.Addrs().Admin}})
	if err != nil {
		t.Fatal(err)
	}
	seen := errors.New("seen")
	err = c.Events(ctx, "", func(e api.Event) error {
		var h api.HealthEvent
		if e.Kind == api.EventHealth && json.Unmarshal(e.Data, &h) == nil && h == (api.HealthEvent{Node: "third", What: "suspect", Reason: "3 heartbeats missed"}) {
			return seen
		}
		return nil
	})
	if !errors.Is(err, seen) {
		t.Errorf("the stream of second has no suspicion: %v", err)
	}
	cancel()
	<-told
}
