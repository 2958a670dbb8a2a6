package node

import (
	"testing"

	"hawser/edge/node/balancing"
	"hawser/edge/node/config"
)

// TestBalancerParts verifies that each component listed in the runbook can be checked, and
// that other names are unknown.
func TestBalancerParts(t *testing.T) {
	n := startNode(t, func(c *config.Config) { c.Edge.Shards = 2 })
	for name, want := range map[string]bool{"nats": true, "raft": true, "disk": true, "shard/0": true, "shard/1": true,
		"shard/2": false, "shard/-1": false, "shard/01": false, "shard/": false, "0": false, "redis": false} {
		await(t, func() bool { _, err := find[*balancing.Balancers](n).CheckPart(name); return err == nil })
		if known, _ := find[*balancing.Balancers](n).CheckPart(name); known != want {
			t.Errorf("%s: got %t, want %t", name, known, want)
		}
	}
}
