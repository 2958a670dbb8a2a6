package admintest

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// EmbedNATS gives every node a clustered NATS server, so that the cluster is a full mesh.
func (c *Cluster) EmbedNATS() {
	for _, n := range c.View().State.GetNodes() {
		n = proto.CloneOf(n)
		n.NatsRoute = n.GetId() + ".invalid:6222"
		c.mustApply(&clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: n}}})
	}
}

// advanceRoles changes the role of at most one node. The named nodes and then the first nodes are to be
// core nodes, and promotions come before demotions.
func (c *Cluster) advanceRoles() {
	core, nodes := c.view.State.GetCore(), c.view.State.GetNodes()
	if core == nil || c.view.State.GetFrozen() {
		return
	}
	wanted := slices.Clone(core.GetPreferred())
	for _, n := range nodes {
		if len(wanted) < int(core.GetSize()) && !slices.Contains(wanted, n.GetId()) {
			wanted = append(wanted, n.GetId())
		}
	}
	for _, toClient := range []bool{false, true} {
		for _, n := range nodes {
			if n.GetNatsClient() != toClient && slices.Contains(wanted, n.GetId()) != toClient {
				change := &clusterv1.SetNatsClient{Id: n.GetId(), NatsClient: toClient}
				c.apply(&clusterv1.Command{CommandSet: ring.CoreSet, Body: &clusterv1.Command_SetNatsClient{SetNatsClient: change}})
				return
			}
		}
	}
}

// natsServers implements admin.Servers for a cluster without streams, in which each core node's server is up.
type natsServers struct{ cluster *Cluster }

func (s natsServers) State() *api.NATS {
	cores := ring.CoreNodes(s.cluster.View().State)
	if len(cores) == 0 {
		return nil
	}
	nats := &api.NATS{Leader: cores[0].GetId(), Quorum: len(cores)/2 + 1, Streams: []api.NATSStream{}}
	for _, n := range cores {
		nats.Servers = append(nats.Servers, api.NATSServer{Node: n.GetId(), Up: true, Member: true})
	}
	return nats
}

func (s natsServers) Counts(node string) bool { return ring.IsCore(s.cluster.View().Node(node)) }

func (natsServers) Free(context.Context, string, bool, bool) error { return nil }

func (natsServers) Expel(context.Context, string, bool) string { return "" }
