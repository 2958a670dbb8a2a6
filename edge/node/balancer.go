package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"hawser/edge/balancer"
	"hawser/edge/node/config"
	"hawser/edge/sessions/place"
	"hawser/proto/support/conditions"
)

// balancerStatus is this node's status for balancers.
func (n *Node) balancerStatus() balancer.Status {
	view := n.member.View()
	return balancer.Status{
		Unready:        cmp.Or(n.delivers(), n.clientPortErr()),
		Drains:         n.drains() != nil,
		Saturated:      n.divertsClients(),
		Undrain:        n.balancing.undrains.Load(),
		Percent:        view.Ring.Percent(n.member.Self),
		Connections:    n.edge.Sockets(),
		MaxConnections: n.current().Edge.MaxConnections,
		Ring:           view.State.GetVersion(),
	}
}

var errNoLeader = errors.New("node: no voter leads: the ring stays as it is")

// balancerPart is the status of a part for balancers: nats, raft, disk, or a shard
// of the connections, such as shard/0.
func (n *Node) balancerPart(name string) (known bool, err error) {
	switch name {
	case "nats":
		return true, n.fabric.Ready()
	case "raft":
		if _, ok := n.leader.ID(); !ok {
			return true, errNoLeader
		}
		return true, nil
	case "disk":
		return true, n.disks.Ready()
	}
	text, _ := strings.CutPrefix(name, "shard/")
	number, err := strconv.Atoi(text)
	if err != nil || name != "shard/"+strconv.Itoa(number) {
		return false, nil
	}
	waiting, most := n.system.ShardBacklog(number)
	if most > 0 && waiting == most {
		err = fmt.Errorf("node: shard %d is %d publications behind", number, waiting)
	}
	return most > 0, err
}

// tellRing has the xDS clients of asked follow the ring until ctx ends.
func (n *Node) tellRing(ctx context.Context, cfg config.Config, clients, applications net.Listener, asked *balancer.Server) {
	t := &place.Teller{Ports: place.Listeners{Clients: portOf(clients)}, Beside: n.beside, Proxy: len(cfg.Edge.ProxyProtocolFrom) > 0, View: n.member.View, Changed: n.member.Changed,
		Unknown: n.lasting.New(conditions.Kind{Began: "xDS clients do not learn of a node, as its name has no address", Over: "xDS clients learn of all nodes again"}, "node", n.member.Self)}
	if applications != nil && (!config.IsLocal(cfg.Applications.Listen) || config.IsLocal(n.addrs.Peer)) {
		t.Ports.Applications = portOf(applications)
	}
	if t.Beside == nil && config.IsLocal(n.addrs.Peer) { // no address is translated on loopback
		t.Beside = map[string]place.Listeners{n.member.Self: {Clients: n.addrs.Edge, Applications: n.addrs.App}}
	}
	t.Run(ctx, asked.SetRing)
}

// Beside names all nodes of this process, and where they listen for clients and for
// applications: balancers are told else that they have the ports of this one. It is called
// before Run.
func (n *Node) Beside(all map[string]Addrs) {
	n.beside = make(map[string]place.Listeners, len(all))
	for id, at := range all {
		n.beside[id] = place.Listeners{Clients: at.Edge, Applications: at.App}
	}
}

// portOf returns the address of l without its host, such as ":8080".
func portOf(l net.Listener) string {
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return ":" + port
}

// ringRefused returns the function that reports what xDS clients refuse of the
// ring.
func (n *Node) ringRefused() func(error) {
	c := n.lasting.New(conditions.Kind{Began: "an xDS client refuses news of the ring, and goes by what it had", Over: "xDS clients take news of the ring again"})
	return func(err error) { c.Report(err) }
}
