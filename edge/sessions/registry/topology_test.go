package registry

import (
	"testing"
	"time"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestTopology verifies the state that is shown for each part and link.
func TestTopology(t *testing.T) {
	active, draining := clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_DRAINING
	top := (&topology{
		nodes: []*clusterv1.Node{{Id: "n1", State: active}, {Id: "n2", State: draining}, {Id: "n3", State: active},
			{Id: "n4", State: clusterv1.NodeState_NODE_STATE_DOWN, Reason: "silent"}, {Id: "n5", State: clusterv1.NodeState_NODE_STATE_LEFT}},
		silent: []string{"n3"},
		answers: map[string]*clusterv1.LinksAnswer{
			"n1": {Sockets: 10, Connections: 7, Relayed: map[string]uint64{"n2": 2, "n9": 1}, Nats: 2, NatsUp: 2, Hooks: "https://app.example.org",
				Balancers: []*clusterv1.BalancerLink{{Address: "192.0.2.1"}}},
			"n2": {Sockets: 5, Connections: 5, Nats: 2, NatsUp: 1, Hooks: "https://app.example.org", HooksTrouble: "connection refused",
				Balancers: []*clusterv1.BalancerLink{{Address: "192.0.2.1", SilentMs: uint64(2 * time.Minute / time.Millisecond)}}},
		},
		nats:     &api.NATS{Servers: []api.NATSServer{{Node: "n1", Up: true}, {Node: "n2"}}},
		webhooks: []api.Webhook{{Name: "crm", Node: "n1", Down: "500"}, {Name: "mail", Node: "n1", Failing: "rejects the events of ann"}},
	}).build()
	parts := map[string]string{}
	for _, p := range top.Parts {
		parts[p.ID] = p.State
	}
	for id, want := range map[string]string{"clients": "ok", "balancer/192.0.2.1": "ok", "node/n1": "ok", "node/n2": "warning", "node/n3": "warning", "node/n4": "failed",
		"node/n5": "", "nats": "warning", "application/hooks": "failed", "application/webhook/crm": "failed", "application/webhook/mail": "warning", "application/api": ""} {
		if parts[id] != want {
			t.Errorf("%s: got state %q, want %q", id, parts[id], want)
		}
	}
	links := map[string]api.Link{}
	for _, l := range top.Links {
		links[l.From+" "+l.To] = l
		if parts[l.From] == "" || parts[l.To] == "" {
			t.Errorf("%s leads to %s: want parts that are there", l.From, l.To)
		}
	}
	for id, want := range map[string]string{"clients node/n1": "ok", "clients node/n2": "warning", "node/n1 nats": "ok", "node/n2 nats": "warning", "node/n2 node/n1": "ok",
		"balancer/192.0.2.1 node/n2": "warning", "node/n2 application/hooks": "failed", "node/n1 application/webhook/crm": "failed"} {
		if links[id].State != want {
			t.Errorf("%s: got state %q, want %q", id, links[id].State, want)
		}
	}
	if top.Parts[0].Count != 15 || links["node/n2 node/n1"].Count != 2 {
		t.Errorf("got %d clients and %d relayed, want 15 and 2", top.Parts[0].Count, links["node/n2 node/n1"].Count)
	}
}

// TestTopology_FailingCalls verifies the topology when API calls fail on one node and the
// other node runs an older release that does not report such failures.
func TestTopology_FailingCalls(t *testing.T) {
	for trouble, want := range map[string]string{"": api.StateOK, "API calls fail with 401": api.StateWarning} {
		top := (&topology{nodes: []*clusterv1.Node{{Id: "n1"}, {Id: "n2"}}, answers: map[string]*clusterv1.LinksAnswer{
			"n1": {Applications: "192.0.2.1:8060", ApplicationsTrouble: trouble}, "n2": {Applications: "192.0.2.2:8060"}}}).build()
		states := map[string]string{}
		for _, p := range top.Parts {
			states[p.ID] = p.State
		}
		for _, l := range top.Links {
			states[l.From+" "+l.To] = l.State
		}
		if states[callersPart] != want || states[callersPart+" node/n1"] != want || states[callersPart+" node/n2"] != api.StateOK {
			t.Errorf("trouble %q: got %v, want %s for the applications and their link to n1 only", trouble, states, want)
		}
	}
}
