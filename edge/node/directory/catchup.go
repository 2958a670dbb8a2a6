package directory

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/edge/node/drain"
	"hawser/edge/node/messaging"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
)

// catchUpLoop checks whether the node is in contact with its cluster, and applies the changes that the node missed
// while it was paused, partitioned or evicted. Client connections stay open in the meantime. The loop runs until ctx
// is done.
func (dr *Directory) catchUpLoop(ctx context.Context) {
	var (
		rules      home.CatchUp
		tasks      errgroup.Group // a task may wait for failed nodes, which must not delay a confirmation
		pending    home.CatchUpTasks
		pauseUntil time.Time
	)
	tasks.SetLimit(1)
	defer func() { _ = tasks.Wait() }() // no task returns an error
	for range ticks.Each(ctx, messaging.CheckInterval) {
		if time.Now().After(pauseUntil) {
			pauseUntil = dr.confirmExternal(ctx)
		}
		works, member := dr.deps.Broker.Err() == nil, dr.deps.Member
		due := rules.Step(time.Now(), works, member.IsEvicted(), member.Incarnation(), dr.env.Config().Auth.ResumeWindow)
		afterUpgrade := works && dr.access.Gate.TakeReopened()
		due.FetchAccessLists = afterUpgrade || due.FetchAccessLists && dr.deps.System.Conns() > 0
		pending = pending.With(due)
		if pending == (home.CatchUpTasks{}) {
			continue
		}
		selected := pending
		if tasks.TryGo(func() error { dr.catchUp(ctx, selected); return nil }) {
			pending = home.CatchUpTasks{}
		}
	}
}

// catchUp performs the tasks that are due.
func (dr *Directory) catchUp(ctx context.Context, due home.CatchUpTasks) {
	if due.FetchAccessLists {
		dr.SyncAccess(ctx)
	}
	if due.RestoreConnections {
		dr.deps.System.RestoreJournal()
	}
	if due.Reauthorize {
		dr.reauthorize(ctx, dr.env.Config().Cluster.MoveWithin)
	}
}

// reauthorize asks all clients to reconnect so that they are authorized again. The SDKs
// reconnect without interrupting the session.
func (dr *Directory) reauthorize(ctx context.Context, within time.Duration) {
	const spread = 5 // number of seconds over which the reconnects are spread
	conns := dr.deps.System.Snapshot()
	dr.env.Log.Info("this node was out of contact with the cluster for longer than auth.resume_window; "+
		"asking its clients to reconnect so that they can be authorized again",
		"node", dr.env.Node, "connections", len(conns))
	move := &clientv1.Move{WithinMs: uint32(within.Milliseconds()), Reason: home.MoveDegraded}
	drain.ForEachPaced(ctx, conns, max(drain.MinRate, float64(len(conns))/spread), func(c *actors.Conn) { c.Move(move) })
}
