package registry

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
)

const (
	// maxRelayLinks limits the number of node-to-node relay links in one response. A
	// cluster of 100 nodes can have about 10,000 such links.
	maxRelayLinks = 100
	// balancerSilence is how long a load balancer can go without sending a health check
	// before the topology view shows a warning. Checks normally arrive every few seconds.
	balancerSilence = time.Minute
)

// IDs of the components that appear only once in the topology view.
const (
	clientsPart = "clients"
	natsPart    = "nats"
	hooksPart   = "application/hooks"
	callersPart = "application/api"
)

// Topology implements admin.Overview.
func (r *Registry) Topology(ctx context.Context) (*api.Topology, error) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), linksCall, new(clusterv1.LinksAsk))
	t := &topology{nodes: r.View().State.GetNodes(), answers: answers, silent: unanswered, nats: r.NATS()}
	// Errors are ignored, because the topology view already shows unavailable JetStream streams under NATS.
	if all, err := r.Webhooks(ctx); err == nil {
		t.webhooks = all.Webhooks
	}
	return t.build(), nil
}

// topology builds an api.Topology from a snapshot of the cluster's state.
type topology struct {
	nodes    []*clusterv1.Node
	answers  map[string]*clusterv1.LinksAnswer // keyed by node ID
	silent   []string                          // nodes that did not respond
	nats     *api.NATS                         // nil if unknown
	webhooks []api.Webhook

	out api.Topology
}

func (t *topology) build() *api.Topology {
	t.out = api.Topology{Parts: []api.Part{}, Links: []api.Link{}, Unanswered: t.silent}
	clients := api.Part{
		ID:    clientsPart,
		Kind:  "clients",
		Name:  "Clients",
		State: api.StateOK,
		Text:  t.describeProtocols(),
	}
	for _, a := range t.answers {
		clients.Count += a.GetSockets()
	}
	t.out.Parts = append(t.out.Parts, clients)
	t.addBalancers()
	for _, n := range t.nodes {
		if n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
			t.addNode(n)
		}
	}
	t.addRelays()
	t.out.Parts = append(t.out.Parts, t.natsServers())
	t.addApplications()
	return &t.out
}

// describeProtocols lists the number of connections for each protocol. It returns "" if no client
// speaks the protocol of another product.
func (t *topology) describeProtocols() string {
	var parts []string
	hasDialect := false
	for p := range codec.Protocols() {
		total := uint64(0)
		for _, a := range t.answers {
			total += a.GetProtocols()[p.Name()]
		}
		if total > 0 {
			parts, hasDialect = append(parts, fmt.Sprintf("%d %s", total, p.Name())), hasDialect || p.IsDialect()
		}
	}
	if !hasDialect {
		return ""
	}
	return strings.Join(parts, ", ")
}

func (t *topology) addNode(n *clusterv1.Node) {
	id, a := n.GetId(), t.answers[n.GetId()]
	part := api.Part{ID: api.NodePart(id), Kind: "node", Name: id, State: api.StateOK, Count: a.GetConnections()}
	part.Core = ring.IsCore(n) && slices.ContainsFunc(t.nodes, (*clusterv1.Node).GetNatsClient)
	switch {
	case n.GetState() == clusterv1.NodeState_NODE_STATE_DOWN:
		part.State, part.Text = api.StateFailed, "down: "+cmp.Or(n.GetReason(), "no reason given")
	case slices.Contains(t.silent, id):
		part.State, part.Text = api.StateWarning, "not responding"
	case n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE:
		part.State, part.Text = api.StateWarning, ring.StateName(n.GetState())
	case a.GetTrouble() != "":
		part.State, part.Text = api.StateFailed, a.GetTrouble()
	}
	t.out.Parts = append(t.out.Parts, part)
	if a == nil {
		return
	}
	t.addLink(api.Link{From: clientsPart, To: part.ID, Kind: "clients", State: part.State, Count: a.GetSockets()})
	nats := api.Link{
		From:  part.ID,
		To:    natsPart,
		Kind:  "messages",
		State: api.StateOK,
		Text:  fmt.Sprintf("%d of %d connections are up", a.GetNatsUp(), a.GetNats()),
	}
	switch {
	case a.GetNatsUp() == 0:
		nats.State = api.StateFailed
	case a.GetNatsUp() < a.GetNats():
		nats.State = api.StateWarning
	}
	t.addLink(nats)
}

func (t *topology) addLink(l api.Link) { t.out.Links = append(t.out.Links, l) }

// addRelays adds a link for each pair of nodes where one node relays clients to the other.
func (t *topology) addRelays() {
	var all []api.Link
	for home, a := range t.answers {
		for entry, n := range a.GetRelayed() {
			if t.answers[entry] != nil { // skip relaying nodes that are gone or not responding
				all = append(all, api.Link{
					From:  api.NodePart(entry),
					To:    api.NodePart(home),
					Kind:  "clients",
					State: api.StateOK,
					Count: n,
				})
			}
		}
	}
	slices.SortFunc(all, func(a, b api.Link) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	most := min(len(all), maxRelayLinks)
	t.out.Links, t.out.Omitted = append(t.out.Links, all[:most]...), len(all)-most
}

// addBalancers adds the load balancers that have sent health checks.
func (t *topology) addBalancers() {
	asks := map[string]time.Duration{} // time since each load balancer's latest health check, keyed by address
	for _, id := range slices.Sorted(maps.Keys(t.answers)) {
		for _, b := range t.answers[id].GetBalancers() {
			silence := time.Duration(b.GetSilentMs()) * time.Millisecond
			if least, known := asks[b.GetAddress()]; !known || silence < least {
				asks[b.GetAddress()] = silence
			}
			link := api.Link{From: "balancer/" + b.GetAddress(), To: api.NodePart(id), Kind: "questions"}
			link.State, link.Text = balancerState(silence)
			t.addLink(link)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(asks)) {
		part := api.Part{ID: "balancer/" + address, Kind: "balancer", Name: address}
		part.State, part.Text = balancerState(asks[address])
		t.out.Parts = append(t.out.Parts, part)
	}
}

// balancerState returns the state of a load balancer, given the time since its last health
// check.
func balancerState(silence time.Duration) (state, text string) {
	if silence > balancerSilence {
		return api.StateWarning, "no health check received for " + silence.Round(time.Second).String()
	}
	return api.StateOK, "sends health checks"
}

// natsServers returns the component that represents NATS in the topology view. Its state
// reflects the most severe known problem.
func (t *topology) natsServers() api.Part {
	part := api.Part{ID: natsPart, Kind: "nats", Name: "NATS", State: api.StateOK}
	if t.nats == nil {
		return part
	}
	up := 0
	for _, s := range t.nats.Servers {
		if s.Up {
			up++
		}
	}
	if len(t.nats.Servers) > 0 {
		part.Text = fmt.Sprintf("%d of %d embedded servers are up", up, len(t.nats.Servers))
	}
	if up < len(t.nats.Servers) {
		part.State = api.StateWarning
	}
	for _, s := range t.nats.Streams {
		if s.Reason != "" {
			part.State = api.StateFailed
			part.Text = fmt.Sprintf("JetStream stream %s is unavailable: %s", s.Name, s.Reason)
			return part
		}
		if s.Missing > 0 {
			part.State = api.StateWarning
			part.Text = fmt.Sprintf("JetStream stream %s is missing %d of %d replicas", s.Name, s.Missing, s.Replicas)
		}
	}
	return part
}

// addApplications adds the backends that hawser calls and the backends that can call
// hawser.
func (t *topology) addApplications() {
	hooks := api.Part{ID: hooksPart, Kind: "application", State: api.StateOK, Text: "responds to hook requests"}
	callers := api.Part{
		ID:    callersPart,
		Kind:  "application",
		Name:  "Applications",
		State: api.StateOK,
		Text:  "call the HTTP and gRPC API",
	}
	calls := false
	for _, id := range slices.Sorted(maps.Keys(t.answers)) {
		a := t.answers[id]
		if a.GetHooks() != "" {
			link := api.Link{From: api.NodePart(id), To: hooksPart, Kind: "questions", State: api.StateOK}
			if a.GetHooksTrouble() != "" {
				link.State, link.Text = api.StateFailed, a.GetHooksTrouble()
				hooks.State, hooks.Text = api.StateFailed, "hook requests are failing: "+a.GetHooksTrouble()
			}
			hooks.Name = a.GetHooks()
			t.addLink(link)
		}
		if trouble := a.GetApplicationsTrouble(); a.GetApplications() != "" || trouble != "" {
			// Backends can also call the API over NATS, without a listener.
			calls = true
			link := api.Link{
				From:  callersPart,
				To:    api.NodePart(id),
				Kind:  "messages",
				State: api.StateOK,
				Text:  a.GetApplications(),
			}
			if trouble != "" {
				link.State, link.Text = api.StateWarning, trouble
				callers.State, callers.Text = api.StateWarning, "API calls are failing"
			}
			t.addLink(link)
		}
	}
	if hooks.Name != "" {
		t.out.Parts = append(t.out.Parts, hooks)
	}
	if calls {
		t.out.Parts = append(t.out.Parts, callers)
	}
	for _, w := range t.webhooks {
		part := api.Part{
			ID:    "application/webhook/" + w.Name,
			Kind:  "application",
			Name:  w.Name,
			State: api.StateOK,
			Text:  "webhook",
		}
		switch {
		case w.Down != "":
			part.State, part.Text = api.StateFailed, "webhook: "+w.Down
		case w.Failing != "":
			part.State, part.Text = api.StateWarning, "webhook: "+w.Failing
		}
		t.out.Parts = append(t.out.Parts, part)
		if t.answers[w.Node] != nil {
			t.addLink(api.Link{
				From:  api.NodePart(w.Node),
				To:    part.ID,
				Kind:  "messages",
				State: part.State,
				Text:  fmt.Sprintf("%d events pending", w.Waiting),
			})
		}
	}
}
