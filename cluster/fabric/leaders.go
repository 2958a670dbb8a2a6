package fabric

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"hawser/cluster/nodecall"
	"hawser/proto/support/ticks"
)

// holdCallTimeout limits the wait for the other nodes, both before and after a change of leaders.
const holdCallTimeout = time.Second

// holdCall makes a node hold its writes to streams if the request is true, and resume them otherwise.
var holdCall = nodecall.JSON[bool, struct{}]("/writes/hold")

// HandOverLeaders is like StepDown, but this node and the others hold their writes to streams meanwhile. They would
// otherwise fail, and retrying them would change their order. The limit applies to the change of leaders itself.
func (f *Fabric) HandOverLeaders(ctx context.Context, others []string, limit time.Duration) error {
	subjects := serverOf(f).LedSubjects()
	if len(subjects) > 0 {
		f.holdEverywhere(others, true)
		defer f.holdEverywhere(others, false)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := f.StepDown(ctx); err != nil {
		return err
	}
	return ticks.Await(ctx, flushPoll, func() bool { // a leader subscribes a moment after its election
		subjects = slices.DeleteFunc(subjects, f.hasListeners)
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
	if cluster := f.cores.cluster.Load(); cluster != nil {
		nodecall.All(others, len(others), func(node string) (struct{}, error) { return holdCall.Call(ctx, (*cluster).CallPeer, node, on) })
	}
}

// serveHolds lets other nodes hold this node's writes.
func (f *Fabric) serveHolds(cluster Cluster) {
	cluster.HandleCallsFrom(holdCall.Name, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return holdCall.Serve(data, func(on bool) (struct{}, error) { return struct{}{}, f.holdForLeaders(ctx, on) })
	})
}

// holdForLeaders starts a hold and waits for the earlier writes, or ends the hold.
func (f *Fabric) holdForLeaders(ctx context.Context, on bool) error {
	if f.historyClient == nil {
		return nil
	}
	if on {
		f.held.awaitLeadersUntil(time.Now().Add(maxHoldTime))
		err := f.historyClient.awaitWrites(ctx)
		return errors.Join(err, ticks.Await(ctx, flushPoll, func() bool { return f.states.Stats().WaitingBytes == 0 }))
	}
	err := f.syncLink(ctx, f.lanes[0].Link) // this node's server must know the subscriptions of the new leaders
	f.history.ReportNewLeaders()
	f.held.awaitLeadersUntil(time.Time{})
	signal(f.strays.kick)
	return err
}
