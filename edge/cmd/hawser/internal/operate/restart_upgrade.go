package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// canUpgrade reports whether the node should be upgraded in place. If --upgrade is set and the
// node does not support it, canUpgrade prints the reason. A new binary that fails its checks
// causes an error instead, because the node would not survive a restart either.
func (x *restart) canUpgrade(ctx context.Context, id string) (yes bool, err error) {
	if !x.upgrade {
		return false, nil
	}
	err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		u, err := c.UpgradeNode(ctx, id, api.UpgradeNode{Reason: restartNote}, adminclient.DryRun())
		if err == nil && x.dryRun { // shows a machine that lacks the new binary
			fmt.Fprintf(x.w, "%s can be upgraded in place: %s → %s\n", id, u.From, u.To)
		}
		if yes = err == nil; !adminclient.CannotUpgrade(err) {
			return err
		}
		if line := fmt.Sprintf("%s will be drained and restarted, because it cannot be upgraded in place: %s", id, whyNotUpgrade(err)); !x.announced[line] {
			x.announced[line] = true
			fmt.Fprintln(x.w, line)
		}
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("%s cannot be upgraded: %w", id, err)
	}
	return yes, nil
}

// whyNotUpgrade explains an error for which adminclient.CannotUpgrade is true.
func whyNotUpgrade(err error) string {
	if refused, _ := errors.AsType[*api.Error](err); refused.Reason == api.ReasonUnsupported {
		return refused.Message
	}
	return "either that node or the node that received the request runs an older release"
}

// upgradeBatch replaces the binaries of a batch in place and waits until the cluster is healthy
// again. A node hands over its leader roles itself.
func (x *restart) upgradeBatch(ctx context.Context, batch []api.Node) error {
	began, results := time.Now(), make([]*api.Upgrade, len(batch))
	err := runForEach(batch, func(i int, n api.Node) (err error) {
		if results[i], err = x.runUpgrade(ctx, n.ID); err == nil && results[i].State != api.UpgradeDone {
			return fmt.Errorf("the upgrade failed, and the old binary is still serving: %s", results[i].Error)
		}
		return err
	})
	if err != nil {
		return err
	}
	x.restarted = true
	if _, err := x.awaitRestart(ctx, batch); err != nil {
		return err
	}
	for i, u := range results {
		fmt.Fprintf(x.w, "%s upgraded in %v: %s; paused for %d ms; connections: %d kept open, %d moved, %d closed\n",
			batch[i].ID, time.Since(began).Round(time.Second), versionChange(u.From, u.To), u.PauseMs, u.Carried, u.Moved, u.Closed)
	}
	return nil
}

// runUpgrade starts an upgrade and returns its result.
func (x *restart) runUpgrade(ctx context.Context, id string) (u *api.Upgrade, err error) {
	err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		u, err = c.UpgradeNode(ctx, id, api.UpgradeNode{Reason: restartNote})
		return err
	})
	if err != nil {
		return nil, err
	}
	c, done, err := x.remote.Client()
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, x.wait, fmt.Errorf("the upgrade did not end within %v; check the node's log with journalctl -u hawser", x.wait))
	defer cancel()
	u, err = c.AwaitUpgrade(ctx, id, u.ID)
	return u, x.remote.Explain(err)
}

// versionChange formats the versions before and after a restart.
func versionChange(from, to string) string {
	if from == to {
		return to
	}
	return from + " → " + to
}
