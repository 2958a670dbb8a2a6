package placement

import (
	"context"
	"slices"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// raiseCommandSet enables the command set of the oldest release that can share the cluster, so it never prevents
// a rollback. A new log starts with command set 1, and a stored one may have any set.
//
// The leader calls it before it takes office, and after each command. The second call matters if all nodes were
// stopped to skip a release, because their old records prevent the change until they are replaced or marked as down.
func (g *Group) raiseCommandSet(ctx context.Context) error {
	const set = ring.OldestCommandSet
	state := g.View().State
	isObstacle := func(n *clusterv1.Node) bool { return ring.IsUp(n) && n.GetCommandSet() < set }
	if state.GetCommandSet() >= set || slices.ContainsFunc(state.GetNodes(), isObstacle) {
		return nil
	}
	// A rejection means that an obstacle has just appeared. The command that removes it leads to another attempt.
	_, err := g.propose(ctx, &clusterv1.Command{
		Body: &clusterv1.Command_SetCommandSet{SetCommandSet: &clusterv1.SetCommandSet{CommandSet: set}},
	})
	return err
}
