package node

import (
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/balancer"
	"hawser/edge/observe/traffic"
	"hawser/edge/sessions/registry"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// overview is what only the console and hawser trace use.
type overview struct {
	traffic  traffic.History
	teller   *registry.FeedPublisher
	balancer *balancer.Server // nil without edge.balancer_listen
}

// openOverview returns what the registry has of this node for them.
func (n *Node) openOverview() registry.Overview {
	n.overview.teller = registry.NewFeedPublisher(n.member.Self, n.system.Follow, registry.TellNews(n.fabric))
	return registry.Overview{Steps: n.overview.traffic.Steps, Links: n.links, NATS: func() *api.NATS { return n.natsGroup.State() },
		Webhooks: n.webhookStates, Teller: n.overview.teller, IsSilent: n.isSilent}
}

// links returns how this node is linked, for the console.
func (n *Node) links() *clusterv1.LinksAnswer {
	select {
	case <-n.started:
	default:
		return &clusterv1.LinksAnswer{Trouble: "it is starting"}
	}
	relayed := n.edge.GuestsFrom()
	sockets := n.edge.Sockets()
	for _, guests := range relayed {
		sockets -= guests
	}
	fabric := n.fabric.Stats()
	a := &clusterv1.LinksAnswer{Sockets: uint64(max(0, sockets)), Connections: uint64(n.system.Conns()), Relayed: map[string]uint64{},
		Nats: uint32(fabric.Links), NatsUp: uint32(fabric.LinksUp), Applications: n.addrs.App}
	for node, guests := range relayed {
		a.Relayed[node] = uint64(guests)
	}
	if err := n.delivers(); err != nil {
		a.Trouble = err.Error()
	}
	if n.overview.balancer != nil {
		for _, c := range n.overview.balancer.Callers() {
			a.Balancers = append(a.Balancers, &clusterv1.BalancerLink{Address: c.Addr.String(), SilentMs: uint64(c.Silent.Milliseconds())})
		}
	}
	if troubles := n.appTroubles(); len(troubles) > 0 {
		a.ApplicationsTrouble = troubles[0].GetWhat() // the banner lists all of them
	}
	if n.hooks != nil {
		a.Hooks = names.RedactURLs(n.current().Hooks.URL)
		if err := n.hookTrouble(time.Now()); err != nil {
			a.HooksTrouble = err.Error()
		}
	}
	return a
}

// totals returns what this node has counted, for the console's curves.
func (n *Node) totals(counted func() traffic.Totals) func() traffic.Totals {
	return func() traffic.Totals {
		t := counted()
		t.Connections, t.NATSMessages = uint64(n.system.Conns()), n.fabric.Stats().MessagesIn
		return t
	}
}
