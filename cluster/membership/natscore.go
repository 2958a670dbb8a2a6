package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// adjustCore takes one step toward the wanted set of core nodes. Only the leader may call it. The steps
// follow from the ring and the members of JetStream alone, so a new leader continues where its predecessor
// stopped:
//
//  1. A promoted node starts its server, which joins JetStream.
//  2. The replicas on a surplus core node move to other servers, and the node is then demoted.
//  3. The demoted node stops its server, which is then removed from JetStream.
//     A server that is still running would disable JetStream when it is removed.
func (g *NATSGroup) adjustCore(ctx context.Context, now time.Time) error {
	view := g.member.View()
	if view.State.GetCore() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, expelTimeout)
	defer cancel()
	next := nextRoleChange(view.State, now)
	if g.member.cfg.HasJetStream {
		group := g.fabric.Role().Group(ring.NodeIDs(view))
		if group.Count() == 0 {
			return nil // the lack of a leader is reported elsewhere
		}
		i := slices.IndexFunc(group.Servers, func(s embedded.GroupServer) bool {
			return view.Node(s.Node).GetNatsClient()
		})
		if i >= 0 {
			return g.removeDemoted(ctx, group.Servers[i])
		}
		if next == nil {
			return nil
		}
		if err := checkCoresJoined(view, group); err != nil {
			return err
		}
	}
	if next == nil {
		return nil
	}
	if ring.IsCore(next) {
		if err := g.fabric.Role().RemoveServer(ctx, next.GetId(), embedded.RemovalOptions{Prepare: true}); err != nil {
			return err
		}
	}
	return g.changeRole(ctx, next)
}

// checkCoresJoined returns an error unless the server of every running core node is a working member of JetStream.
func checkCoresJoined(view *ring.View, group *embedded.Group) error {
	for _, n := range ring.CoreNodes(view.State) {
		isRunningServer := func(s embedded.GroupServer) bool { return s.Node == n.GetId() && s.Up }
		if ring.IsUp(n) && !slices.ContainsFunc(group.Servers, isRunningServer) {
			return fmt.Errorf("the NATS server of core node %s has not joined JetStream", n.GetId())
		}
	}
	return nil
}

// removeDemoted removes the server of a client node from JetStream once it has stopped. Until then, it moves away any
// replica that was placed there at the last moment.
func (g *NATSGroup) removeDemoted(ctx context.Context, s embedded.GroupServer) error {
	view, _, err := g.member.Group.Read(ctx, placement.Linearizable) // see isGone
	if err != nil || !view.Node(s.Node).GetNatsClient() {
		return err
	}
	if err := g.fabric.Role().RemoveServer(ctx, s.Node, embedded.RemovalOptions{Prepare: s.Up}); err != nil || !s.Up {
		return err
	}
	return fmt.Errorf("%s has not stopped its NATS server yet", s.Node)
}

func (g *NATSGroup) changeRole(ctx context.Context, n *clusterv1.Node) error {
	result, err := g.member.Group.Propose(ctx, &clusterv1.Command{
		CommandSet:    ring.CoreSet,
		Actor:         "node:" + g.member.Self,
		Automatic:     true,
		IfModifyIndex: n.GetModifyIndex(),
		Body: &clusterv1.Command_SetNatsClient{
			SetNatsClient: &clusterv1.SetNatsClient{Id: n.GetId(), NatsClient: !n.GetNatsClient()},
		},
	})
	switch {
	case err != nil:
		return err
	case !ring.IsDone(result):
		return errors.New(result.GetMessage())
	case n.GetNatsClient():
		g.member.log.Info("promoted a node to a core node", "node", n.GetId())
	default:
		g.member.log.Info("demoted a core node to a client", "node", n.GetId())
	}
	return nil
}
