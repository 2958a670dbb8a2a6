package fabric

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/nodecall"
	"hawser/proto/support/ticks"
)

// holdCallTimeout limits the wait for the other nodes, both before and after a change of leaders.
const holdCallTimeout = time.Second

// holdCall makes a node hold its writes to streams if the request is true, and resume them otherwise.
var holdCall = nodecall.JSON[bool, struct{}]("/writes/hold")

// HandOverLeaders is like core.Manager.StepDown, but this node and the others hold their writes to streams
// meanwhile. They would otherwise fail, and retrying them would change their order. The limit applies to
// the change of leaders itself.
func (f *Fabric) HandOverLeaders(ctx context.Context, others []string, limit time.Duration, avoided ...string) error {
	subjects := core.ServerOf(f.role).LedSubjects(avoided...)
	if len(subjects) > 0 {
		f.holdEverywhere(others, true)
		defer f.holdEverywhere(others, false)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := f.role.StepDown(ctx, avoided...); err != nil {
		return err
	}
	return ticks.Await(ctx, bus.FlushPoll, func() bool { // a leader subscribes a moment after its election
		subjects = slices.DeleteFunc(subjects, func(s string) bool {
			return f.role.OwnServer().HasSubscribers(s, entry.ForwarderQueue)
		})
		return len(subjects) == 0
	})
}

// holdEverywhere calls holdForLeaders on all nodes. The writes of a node that is slow or runs an
// older release may fail with a temporary error, which is no reason to keep the leaders.
func (f *Fabric) holdEverywhere(others []string, on bool) {
	ctx, cancel := context.WithTimeout(f.ctx, holdCallTimeout)
	defer cancel()
	var local sync.WaitGroup
	defer local.Wait()
	local.Go(func() { _ = f.holdForLeaders(ctx, on) })
	if cluster := f.role.Cluster(); cluster != nil {
		nodecall.All(others, len(others), func(node string) (struct{}, error) {
			return holdCall.Call(ctx, cluster.CallPeer, node, on)
		})
	}
}

// serveHolds lets other nodes hold this node's writes.
func (f *Fabric) serveHolds(cluster core.Cluster) {
	cluster.HandleCallsFrom(holdCall.Name, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return holdCall.Serve(data, func(on bool) (struct{}, error) { return struct{}{}, f.holdForLeaders(ctx, on) })
	})
}

// holdForLeaders starts a hold and waits for the earlier writes, or ends the hold.
func (f *Fabric) holdForLeaders(ctx context.Context, on bool) error {
	if f.writer == nil {
		return nil
	}
	if on {
		f.rules.HoldForLeaders(true)
		err := f.writer.AwaitPending(ctx)
		return errors.Join(err, ticks.Await(ctx, bus.FlushPoll, func() bool {
			return f.states.Stats().WaitingBytes == 0
		}))
	}
	// This node's server must know the subscriptions of the new leaders.
	err := f.endpoint.Sync(ctx, f.endpoint.Lanes[0].Link)
	f.history.ReportNewLeaders()
	f.rules.HoldForLeaders(false)
	return err
}
