package admintest

import (
	"context"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Traffic implements admin.Overview. Each session receives one message per second, and 1%
// of the connections are replaced in each sample.
func (m *Member) Traffic(_ context.Context, step time.Duration, after int64) (*api.Traffic, error) {
	sessions := uint64(0)
	for _, status := range m.Fleet() {
		sessions += uint64(status.Heartbeat.GetSessions())
	}
	t := &api.Traffic{StepSeconds: int(step / time.Second), Steps: []api.TrafficStep{}}
	last := m.cluster.now().Truncate(step)
	for i := range 120 {
		began, wave := last.Add(time.Duration(i-120)*step).UTC(), uint64(i%20)
		if began.Unix() <= after {
			continue
		}
		t.Steps = append(t.Steps, api.TrafficStep{Time: began, Connections: sessions + wave, Opened: sessions / 100, Closed: map[string]uint64{"client_gone": sessions/100 - wave, "moved": wave / 2, "peer_lost": wave / 3},
			Received: sessions + 10*wave, ReceivedBytes: 100 * sessions, Delivered: sessions * uint64(step/time.Second), WrittenBytes: 300*sessions + 1000*wave, LatencyMS: 0.4 + float64(wave)/20,
			APICalls: 200 + wave, APIErrors: wave, APIPublications: 200, NATSMessages: 600 + 3*wave, HookCalls: sessions / 100})
	}
	return t, nil
}

// Busiest implements admin.Overview.
func (m *Member) Busiest(context.Context, string, int) (*api.Channels, error) {
	return &api.Channels{Channels: []api.BusyChannel{{Tenant: "acme", Channel: "news.sport", Subscribers: 2, PerSecond: 1.5}, {Tenant: "acme", Channel: "chat", Subscribers: 1200}}}, nil
}

// Topology implements admin.Overview. Each node serves its own sessions. It also relays
// additional clients, equal to 10% of its session count, to the next node.
func (m *Member) Topology(context.Context) (*api.Topology, error) {
	t := &api.Topology{Parts: []api.Part{{ID: "clients", Kind: "clients", Name: "Clients", State: api.StateOK}}, Links: []api.Link{}}
	statuses := m.Fleet()
	for i, status := range statuses {
		n := m.View().Node(status.Node)
		id, sessions := "node/"+status.Node, uint64(status.Heartbeat.GetSessions())
		part := api.Part{ID: id, Kind: "node", Name: status.Node, State: api.StateOK, Count: sessions}
		if n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
			part.State, part.Text = api.StateWarning, ring.StateName(n.GetState())
		}
		next := statuses[(i+1)%len(statuses)].Node
		t.Parts[0].Count += sessions
		t.Parts = append(t.Parts, part)
		t.Links = append(t.Links,
			api.Link{From: "clients", To: id, Kind: "clients", State: part.State, Count: sessions},
			api.Link{From: id, To: "node/" + next, Kind: "clients", State: api.StateOK, Count: sessions / 10},
			api.Link{From: id, To: "nats", Kind: "messages", State: api.StateOK, Text: "2 of 2 connections"})
	}
	t.Parts = append(t.Parts, api.Part{ID: "nats", Kind: "nats", Name: "NATS", State: api.StateOK, Text: "3 of 3 embedded servers"})
	return t, nil
}
