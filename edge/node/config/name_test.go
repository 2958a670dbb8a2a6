package config

import (
	"strings"
	"testing"

	"hawser/cluster/membership"
)

// TestNameOutlivesHostName verifies that a node without node.id keeps the name stored in
// its data directory, even if the host name changes.
func TestNameOutlivesHostName(t *testing.T) {
	cfg := Default()
	cfg.Node.DataDir = t.TempDir()
	host := cfg.Resolve().Node.ID
	if host == "" || host == "web-1" {
		t.Fatalf("a new directory: got %q, want the host's name", host)
	}
	if _, err := membership.NextIncarnation(cfg.Node.DataDir, "web-1"); err != nil {
		t.Fatal(err)
	}
	again := cfg.Resolve()
	if again.Node.ID != "web-1" {
		t.Errorf("its second start: got %q, want web-1", again.Node.ID)
	}
	if id, err := membership.NextIncarnation(again.Node.DataDir, again.Node.ID); err != nil || id.Incarnation != 2 {
		t.Errorf("got %+v, %v, want incarnation 2", id, err)
	}
	cfg.Node.ID = "web-2"
	if _, err := membership.NextIncarnation(cfg.Node.DataDir, cfg.Resolve().Node.ID); err == nil || !strings.Contains(err.Error(), "leave node.id empty or set it to web-1") {
		t.Errorf("another name by configuration: got %v, want an error that says what to do", err)
	}
}
