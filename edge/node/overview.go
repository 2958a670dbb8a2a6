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

// overview holds state that is used only by the web console and the "hawser trace" command.
type overview struct {
	traffic  traffic.History
	tracer   *registry.TracePublisher
	balancer *balancer.Server // nil if edge.balancer_listen is not set
}

// openOverview returns the data sources that the registry needs for the console and the
// "hawser trace" command.
func (n *Node) openOverview() registry.Overview {
	n.overview.tracer = registry.NewTracePublisher(n.member.Self, n.system.SetLiveTraces, registry.NewTraceSender(n.fabric))
	return registry.Overview{Steps: n.overview.traffic.Steps, Links: n.describeLinks, NATS: func() *api.NATS { return n.natsGroup.State() },
		Webhooks: n.webhookStates, Tracer: n.overview.tracer, IsSilent: n.isSilent}
}

// describeLinks returns this node's connections to clients, NATS, load balancers and backends, for
// the console's topology view.
func (n *Node) describeLinks() *clusterv1.LinksAnswer {
	select {
	case <-n.started:
	default:
		return &clusterv1.LinksAnswer{Trouble: "the node is starting"}
	}
	relayed := n.edge.GuestsFrom()
	sockets := n.edge.Sockets()
	for _, guests := range relayed {
		sockets -= guests
	}
	fabric := n.fabric.Stats()
	a := &clusterv1.LinksAnswer{Sockets: uint64(max(0, sockets)), Connections: uint64(n.system.Conns()), Relayed: map[string]uint64{},
		Nats: uint32(fabric.Links), NatsUp: uint32(fabric.LinksUp), Applications: n.addrs.App}
	a.Protocols = map[string]uint64{}
	for name, conns := range n.system.Stats().Protocols.All {
		if conns > 0 {
			a.Protocols[name] = uint64(conns)
		}
	}
	for node, guests := range relayed {
		a.Relayed[node] = uint64(guests)
	}
	if err := n.deliveryErr(); err != nil {
		a.Trouble = err.Error()
	}
	if n.overview.balancer != nil {
		for _, c := range n.overview.balancer.Callers() {
			a.Balancers = append(a.Balancers, &clusterv1.BalancerLink{Address: c.Addr.String(), SilentMs: uint64(c.Silent.Milliseconds())})
		}
	}
	if troubles := n.appTroubles(); len(troubles) > 0 {
		a.ApplicationsTrouble = troubles[0].GetWhat() // the console shows the other problems in its banner
	}
	if n.hooks != nil {
		a.Hooks = names.RedactURLs(n.currentConfig().Hooks.URL)
		if err := n.hookTrouble(time.Now()); err != nil {
			a.HooksTrouble = err.Error()
		}
	}
	return a
}

// totalsReader returns a function that reads this node's counters for the console's charts.
func (n *Node) totalsReader(counted func() traffic.Totals) func() traffic.Totals {
	return func() traffic.Totals {
		t := counted()
		t.Connections, t.NATSMessages = uint64(n.system.Conns()), n.fabric.Stats().MessagesIn
		return t
	}
}
