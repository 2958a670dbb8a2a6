package node

import (
	"slices"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

// TestTopology verifies that a real node and its client appear in the topology.
func TestTopology(t *testing.T) {
	n := startNode(t, func(*config.Config) {})
	connect(t, client.Config{URL: n.Addrs().WebSocket("demo")})
	var top *api.Topology
	await(t, func() (there bool) { // a link counts as failed until the node has finished starting
		var err error
		top, err = n.registry().Topology(t.Context())
		return err == nil && len(top.Unanswered) == 0 && len(top.Links) > 1 &&
			!slices.ContainsFunc(top.Links, func(l api.Link) bool { return l.State != api.StateOK })
	})
	for _, l := range top.Links {
		hasWrongCount := l.From == "clients" && l.Count != 1
		if l.State != api.StateOK || hasWrongCount {
			t.Errorf("got %+v, want a sound link of one client", l)
		}
	}
}
