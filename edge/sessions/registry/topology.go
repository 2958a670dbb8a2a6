package registry

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// linksTopic is a LinksAsk, answered with a LinksAnswer.
const linksTopic = ".links"

const (
	// maxRelayLinks is how many links between two nodes with relayed clients an answer
	// has: a hundred nodes have ten thousand.
	maxRelayLinks = 100
	// balancerSilence is when a balancer that asks no more is worth a look: checks come
	// every few seconds.
	balancerSilence = time.Minute
)

// Ids of parts that there is one of.
const (
	clientsPart = "clients"
	natsPart    = "nats"
	hooksPart   = "application/hooks"
	callersPart = "application/api"
)

func nodePart(id string) string { return "node/" + id }

// Topology implements admin.Overview.
func (r *Registry) Topology(ctx context.Context) (*api.Topology, error) {
	answers, unanswered := askAll(ctx, r, r.nodes(), linksTopic, new(clusterv1.LinksAsk), decode[*clusterv1.LinksAnswer])
	t := &topology{nodes: r.View().State.GetNodes(), answers: answers, silent: unanswered, nats: r.NATS()}
	if all, err := r.Webhooks(ctx); err == nil { // else the streams do not answer, and NATS shows it
		t.webhooks = all.Webhooks
	}
	return t.draw(), nil
}

// topology is what is known of the cluster at a moment, and becomes an api.Topology.
type topology struct {
	nodes    []*clusterv1.Node
	answers  map[string]*clusterv1.LinksAnswer // by node
	silent   []string                          // nodes without one
	nats     *api.NATS                         // nil while it is not known
	webhooks []api.Webhook

	out api.Topology
}

func (t *topology) draw() *api.Topology {
	t.out = api.Topology{Parts: []api.Part{}, Links: []api.Link{}, Unanswered: t.silent}
	clients := api.Part{ID: clientsPart, Kind: "clients", Name: "Clients", State: api.StateOK}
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

func (t *topology) addNode(n *clusterv1.Node) {
	id, a := n.GetId(), t.answers[n.GetId()]
	part := api.Part{ID: nodePart(id), Kind: "node", Name: id, State: api.StateOK, Count: a.GetConnections()}
	switch {
	case n.GetState() == clusterv1.NodeState_NODE_STATE_DOWN:
		part.State, part.Text = api.StateFailed, "down: "+cmp.Or(n.GetReason(), "without a reason")
	case slices.Contains(t.silent, id):
		part.State, part.Text = api.StateWarning, "does not answer, or is of an older version"
	case n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE:
		part.State, part.Text = api.StateWarning, ring.StateName(n.GetState())
	case a.GetTrouble() != "":
		part.State, part.Text = api.StateFailed, a.GetTrouble()
	}
	t.out.Parts = append(t.out.Parts, part)
	if a == nil {
		return
	}
	t.link(api.Link{From: clientsPart, To: part.ID, Kind: "clients", State: part.State, Count: a.GetSockets()})
	nats := api.Link{From: part.ID, To: natsPart, Kind: "messages", State: api.StateOK, Text: fmt.Sprintf("%d of %d connections", a.GetNatsUp(), a.GetNats())}
	switch {
	case a.GetNatsUp() == 0:
		nats.State = api.StateFailed
	case a.GetNatsUp() < a.GetNats():
		nats.State = api.StateWarning
	}
	t.link(nats)
}

func (t *topology) link(l api.Link) { t.out.Links = append(t.out.Links, l) }

// addRelays adds the links of clients that reached another node than their home.
func (t *topology) addRelays() {
	var all []api.Link
	for home, a := range t.answers {
		for entry, n := range a.GetRelayed() {
			if t.answers[entry] != nil { // else it has gone, or its part of this is about to end
				all = append(all, api.Link{From: nodePart(entry), To: nodePart(home), Kind: "clients", State: api.StateOK, Count: n})
			}
		}
	}
	slices.SortFunc(all, func(a, b api.Link) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	most := min(len(all), maxRelayLinks)
	t.out.Links, t.out.Omitted = append(t.out.Links, all[:most]...), len(all)-most
}

// addBalancers adds those that ask about nodes.
func (t *topology) addBalancers() {
	asks := map[string]time.Duration{} // by address: the shortest silence
	for _, id := range slices.Sorted(maps.Keys(t.answers)) {
		for _, b := range t.answers[id].GetBalancers() {
			silence := time.Duration(b.GetSilentMs()) * time.Millisecond
			if least, known := asks[b.GetAddress()]; !known || silence < least {
				asks[b.GetAddress()] = silence
			}
			link := api.Link{From: "balancer/" + b.GetAddress(), To: nodePart(id), Kind: "questions"}
			link.State, link.Text = askedOf(silence)
			t.link(link)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(asks)) {
		part := api.Part{ID: "balancer/" + address, Kind: "balancer", Name: address}
		part.State, part.Text = askedOf(asks[address])
		t.out.Parts = append(t.out.Parts, part)
	}
}

// askedOf is the state of a balancer that has asked nothing for a while.
func askedOf(silence time.Duration) (state, text string) {
	if silence > balancerSilence {
		return api.StateWarning, "no health check for " + silence.Round(time.Second).String()
	}
	return api.StateOK, "checks the health of nodes"
}

// natsServers is the part of NATS, with the worst that is known of it.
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
		part.Text = fmt.Sprintf("%d of %d servers, inside the nodes", up, len(t.nats.Servers))
	}
	if up < len(t.nats.Servers) {
		part.State = api.StateWarning
	}
	for _, s := range t.nats.Streams {
		if s.Reason != "" {
			part.State, part.Text = api.StateFailed, fmt.Sprintf("stream %s cannot be used: %s", s.Name, s.Reason)
			return part
		}
		if s.Missing > 0 {
			part.State, part.Text = api.StateWarning, fmt.Sprintf("stream %s lacks %d of %d copies", s.Name, s.Missing, s.Replicas)
		}
	}
	return part
}

// addApplications adds those that hawser calls, and that may call it.
func (t *topology) addApplications() {
	hooks := api.Part{ID: hooksPart, Kind: "application", State: api.StateOK, Text: "responds to hook requests"}
	callers := api.Part{ID: callersPart, Kind: "application", Name: "Applications", State: api.StateOK, Text: "call the HTTP and gRPC API"}
	calls := false
	for _, id := range slices.Sorted(maps.Keys(t.answers)) {
		a := t.answers[id]
		if a.GetHooks() != "" {
			link := api.Link{From: nodePart(id), To: hooksPart, Kind: "questions", State: api.StateOK}
			if a.GetHooksTrouble() != "" {
				link.State, link.Text = api.StateFailed, a.GetHooksTrouble()
				hooks.State, hooks.Text = api.StateFailed, "hook requests fail: "+a.GetHooksTrouble()
			}
			hooks.Name = a.GetHooks()
			t.link(link)
		}
		if trouble := a.GetApplicationsTrouble(); a.GetApplications() != "" || trouble != "" { // calls by NATS need no listener
			calls = true
			link := api.Link{From: callersPart, To: nodePart(id), Kind: "messages", State: api.StateOK, Text: a.GetApplications()}
			if trouble != "" {
				link.State, link.Text = api.StateWarning, trouble
				callers.State, callers.Text = api.StateWarning, "API calls fail"
			}
			t.link(link)
		}
	}
	if hooks.Name != "" {
		t.out.Parts = append(t.out.Parts, hooks)
	}
	if calls {
		t.out.Parts = append(t.out.Parts, callers)
	}
	for _, w := range t.webhooks {
		part := api.Part{ID: "application/webhook/" + w.Name, Kind: "application", Name: w.Name, State: api.StateOK, Text: "webhook"}
		switch {
		case w.Down != "":
			part.State, part.Text = api.StateFailed, "webhook: "+w.Down
		case w.Failing != "":
			part.State, part.Text = api.StateWarning, "webhook: "+w.Failing
		}
		t.out.Parts = append(t.out.Parts, part)
		if t.answers[w.Node] != nil {
			t.link(api.Link{From: nodePart(w.Node), To: part.ID, Kind: "messages", State: part.State, Text: fmt.Sprintf("%d events pending", w.Waiting)})
		}
	}
}
