package admin_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// brokenLink reports that n3 cannot reach n1, and uses the core node n2.
func brokenLink(context.Context) []api.NodeReport {
	return []api.NodeReport{
		{ID: "n2", Reached: []string{"n1", "n3"}, NATSConnected: true},
		{
			ID:            "n3",
			Reached:       []string{"n2"},
			Unreachable:   []api.FailedProbe{{Node: "n1"}},
			NATSConnected: true,
			CoreNode:      "n2",
		},
	}
}

// cutTransport cannot reach one URL.
type cutTransport struct {
	http.RoundTripper
	isCut func(url string) bool
}

func (t cutTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.isCut(r.URL.String()) {
		return nil, errors.New("the link is broken")
	}
	return t.RoundTripper.RoundTrip(r)
}

func TestBrokenLinkToLeader(t *testing.T) {
	var g *rig
	g = newRig(t, func(cfg *admin.Config, deps *admin.Deps) {
		deps.Reachability = brokenLink
		if cfg.NodeID == "n3" {
			deps.Forward = cutTransport{
				deps.Forward,
				func(url string) bool { return strings.HasPrefix(url, g.url("n1")+"/") },
			}
			deps.Intermediary = func(context.Context, string) string { return "n2" }
		}
	}, "n1", "n2", "n3")
	into[api.Outcome](t, g.ask("n3", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(200)}))
	if got := g.cluster.View().Node("n2").GetWeight(); got != 200 {
		t.Errorf("got the weight %d, want the change to reach the leader through n2", got)
	}
	all := into[api.Checkup](t, g.ask("n3", "GET", "/v1/checkup", nil)).Findings
	if len(all) != 1 || !slices.Equal(all[0].Nodes(), []string{"n1", "n3"}) {
		t.Errorf("got %+v, want one finding that names both ends", all)
	}
	links := into[api.Topology](t, g.ask("n3", "GET", "/v1/topology", nil)).Links
	for _, want := range []api.Link{
		{From: "node/n1", To: "node/n3", Kind: "messages", State: api.StateFailed, Text: "the link is broken"},
		{From: "node/n3", To: "node/n2", Kind: "messages", State: api.StateOK, Text: "uses this core node"},
	} {
		if !slices.Contains(links, want) {
			t.Errorf("got %+v, want %+v", links, want)
		}
	}
}
