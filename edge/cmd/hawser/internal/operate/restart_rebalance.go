package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/proto/support/ticks"
)

const (
	// restartRebalances is the maximum number of rebalances to run after a rolling restart.
	// More than one may be needed if relayed connections closed or clients reconnected
	// during the previous rebalance.
	restartRebalances = 3
	// countsAge is how long it takes for the session counts in heartbeats to reflect
	// recently moved sessions.
	countsAge = 2 * time.Second
	// rebalanceSeconds is the target duration of a large rebalance. It equals the duration
	// of a drain at the default rate.
	rebalanceSeconds = 50
)

// rebalance moves sessions to the node that was restarted last, because its drain left it
// without any. Clients that cannot be moved are reported, but they do not cause an error.
func (x *restart) rebalance(ctx context.Context) error {
	for pass := 0; ; pass++ {
		if !ticks.Sleep(ctx, countsAge) {
			return context.Cause(ctx)
		}
		var plan *api.RebalancePlan
		var last *api.RebalanceStatus
		err := x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
			if plan, err = c.PlanRebalance(ctx, 0); err == nil {
				last, err = c.Rebalance(ctx)
			}
			return err
		})
		switch {
		case err != nil:
			return err
		case plan.Sessions == 0:
			fmt.Fprintln(x.w, "sessions are balanced")
			return nil
		case pass > 0 && last.Rebalance != nil && last.Rebalance.Shortfall != "":
			fmt.Fprintf(x.w, "the target shares were not reached: %s\n", last.Rebalance.Shortfall)
			return nil
		case pass == restartRebalances:
			fmt.Fprintf(x.w, "the target shares were not reached; hawser rebalance apply would move %d more sessions\n",
				plan.Sessions)
			return nil
		}
		rate := min(max(uint64(plan.Rate), plan.Sessions/rebalanceSeconds), ring.MaxRate)
		err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
			_, err := c.StartRebalance(ctx, api.StartRebalance{Rate: uint32(rate), Reason: restartNote})
			return err
		})
		if err != nil {
			return err
		}
		if err := x.awaitRebalance(ctx); err != nil {
			return err
		}
	}
}

// awaitRebalance prints the progress of the current rebalance until it is done.
func (x *restart) awaitRebalance(ctx context.Context) error {
	for {
		var status *api.RebalanceStatus
		err := x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
			status, err = c.Rebalance(ctx)
			return err
		})
		if err != nil || status.Rebalance == nil {
			return err
		}
		r := status.Rebalance
		if line := fmt.Sprintf("rebalancing: %d of %d sessions moved", r.Moved, r.Sessions); line != x.lastLine {
			x.lastLine = line
			fmt.Fprintln(x.w, line)
		}
		switch r.State {
		case "done":
			return nil
		case "paused", "cancelled":
			return errors.New("the rebalance was " + r.State)
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
}
