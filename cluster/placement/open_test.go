package placement

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestConfig makes each field invalid in turn and verifies that the error names the field.
func TestConfig(t *testing.T) {
	good := testConfig("n1", "dir")
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for field, change := range map[string]func(*Config){
		"NodeID":               func(c *Config) { c.NodeID = "a b" },
		"DataDir":              func(c *Config) { c.DataDir = "" },
		"ClusterID":            func(c *Config) { c.ClusterID = strings.Repeat("x", 65) },
		"BootstrapExpect":      func(c *Config) { c.BootstrapExpect = 6 },
		"voter":                func(c *Config) { c.Peers = []Voter{{"", "a:1"}} },
		"address":              func(c *Config) { c.Peers = []Voter{{"n2", "nowhere"}} },
		"HeartbeatTimeout":     func(c *Config) { c.HeartbeatTimeout = 0 },
		"ElectionTimeout":      func(c *Config) { c.ElectionTimeout = c.HeartbeatTimeout - 1 },
		"LeaseTimeout":         func(c *Config) { c.LeaseTimeout = c.HeartbeatTimeout + 1 },
		"CommitTimeout":        func(c *Config) { c.CommitTimeout = 0 },
		"TransportTimeout":     func(c *Config) { c.TransportTimeout = time.Hour },
		"RequestTimeout":       func(c *Config) { c.RequestTimeout = 0 },
		"SnapshotInterval":     func(c *Config) { c.SnapshotInterval = 0 },
		"SnapshotThreshold":    func(c *Config) { c.SnapshotThreshold = 0 },
		"TrailingLogs":         func(c *Config) { c.TrailingLogs = 1 << 40 },
		"Autopilot.Voters":     func(c *Config) { c.Autopilot.Voters = 2 },
		"Autopilot.Standbys":   func(c *Config) { c.Autopilot.Standbys = -1 },
		"Autopilot.Interval":   func(c *Config) { c.Autopilot.Interval = 0 },
		"Autopilot.StableFor":  func(c *Config) { c.Autopilot.StableFor = -1 },
		"Autopilot.DeadAfter":  func(c *Config) { c.Autopilot.DeadAfter = 48 * time.Hour },
		"Autopilot.MaxSilence": func(c *Config) { c.Autopilot.MaxSilence = 0 },
	} {
		bad := good
		change(&bad)
		err := bad.Validate()
		if err == nil || !strings.Contains(err.Error(), field) || !strings.Contains(err.Error(), "must ") {
			t.Errorf("%s: got %v, want an error that names it and its range", field, err)
		}
	}
	if _, err := Open(context.Background(), good, Deps{}); err == nil || !strings.Contains(err.Error(), "Layer") {
		t.Errorf("no layer: got %v", err)
	}
}

func TestBootstrapRefuses(t *testing.T) {
	c := newTestCluster(t, func(cfg *Config, _ *Deps) { cfg.BootstrapExpect = 2 })
	g := c.start("n1")
	c.start("n2")
	for name, list := range map[string][]Voter{
		"none":         nil,
		"too few":      c.voters("n1"),
		"too many":     append(c.voters("n1", "n2"), Voter{"n3", "127.0.0.1:3"}),
		"without self": {{"n2", "127.0.0.1:2"}, {"n3", "127.0.0.1:3"}},
		"twice":        append(c.voters("n1"), Voter{"n1", "127.0.0.1:9"}),
		"one address":  append(c.voters("n1"), Voter{"n2", c.net.addr("n1")}),
		"bad address":  append(c.voters("n1"), Voter{"n2", "n2"}),
	} {
		if err := g.Bootstrap(testContext(t), list); err == nil {
			t.Errorf("%s: bootstrapped", name)
		}
	}
	if err := g.Bootstrap(shortContext(t), c.voters("n1", "n2")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("alone: got %v, want to wait for the other", err)
	}
	if _, err := g.Propose(testContext(t), setWeight("n1", 1)); !errors.Is(err, ErrNoLeader) {
		t.Errorf("before bootstrap: got %v, want ErrNoLeader", err)
	}
}

// TestBootstrapDiffers verifies that mismatched voter lists are detected before anything is
// written.
func TestBootstrapDiffers(t *testing.T) {
	c := newTestCluster(t, nil)
	a, b := c.start("n1"), c.start("n2")
	c.start("n3")
	errs := make(chan error, 2)
	go func() { errs <- a.Bootstrap(testContext(t), c.voters("n1", "n2")) }()
	go func() { errs <- b.Bootstrap(testContext(t), c.voters("n1", "n2", "n3")) }()
	if err := <-errs; err == nil || !strings.Contains(err.Error(), "different list") {
		t.Fatalf("got %v, want which voter has another list", err)
	}
	if has, err := raft.HasExistingState(a.store, a.store, a.snaps); err != nil || has {
		t.Fatalf("state was written: %v, %v", has, err)
	}
	c.stop(a)
	c.stop(b)
	<-errs
}

// TestWrongNode verifies that a member detects a node that responds at another node's
// address.
func TestWrongNode(t *testing.T) {
	c := newTestCluster(t, nil)
	a := c.start("n1")
	c.start("n2")
	a.AddHint("n3", c.net.addr("n2"))
	_, err := a.streams.requestStatus(testContext(t), "n3", time.Second)
	if err == nil || !strings.Contains(err.Error(), "two nodes have the same address") {
		t.Fatalf("got %v", err)
	}
	if _, err := a.streams.requestStatus(testContext(t), "n4", time.Second); err == nil ||
		!strings.Contains(err.Error(), "address of voter n4 is unknown") {
		t.Fatalf("got %v", err)
	}
}
