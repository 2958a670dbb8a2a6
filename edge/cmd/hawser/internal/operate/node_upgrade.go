package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/ticks"
)

// upgradeCheckTimeout is the default timeout of the request that starts an upgrade. A node allows
// its new binary 30 seconds for the check.
const upgradeCheckTimeout = 40 * time.Second

// readinessWait limits awaitReadiness.
const readinessWait = 10 * time.Second

func newNodeUpgrade(p command.Process) *cobra.Command {
	var how api.UpgradeNode
	var dryRun bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "upgrade [ID]",
		Short: "Replace a node's running binary without closing its connections",
		Long: "Make a node run the binary that is now at the path from which it was started, and read its\n" +
			"configuration again. Install the new binary first. The process ID stays the same, and WebSocket\n" +
			"connections stay open. With an unchanged binary, the command applies settings that otherwise\n" +
			"require a restart.\n\n" +
			"If the new binary fails its check or cannot start, the old one keeps the connections.\n\n" +
			"Connections that use HTTP/2, HTTP/3 or a CBC cipher suite cannot stay open. Their clients move to\n" +
			"another node or reconnect. The ID is optional if the cluster has only one node. The node must run on\n" +
			"Linux, and the caller needs the admin role.",
		Example: "  install -m 755 hawser-new /usr/local/bin/hawser   # or install the new package\n" +
			"  hawser node upgrade node-2 --dry-run\n" +
			"  hawser node upgrade node-2",
		Args: cobra.MaximumNArgs(1),
	}
	f := cmd.Flags()
	f.BoolVar(&dryRun, "dry-run", false, "check the new binary and the configuration without making changes")
	f.StringVar(&how.Reason, "reason", "", "reason for the change, shown in the audit log")
	f.DurationVar(&wait, "wait-limit", 5*time.Minute,
		"how long to wait for the result; the upgrade continues if the limit expires")
	r := remote.New(p, cmd)
	r.Timeout, f.Lookup("timeout").DefValue = upgradeCheckTimeout, upgradeCheckTimeout.String()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		u, err := startNodeUpgrade(cmd.Context(), r, args, how, dryRun)
		if err == nil && !dryRun {
			u, err = awaitNodeUpgrade(cmd.Context(), r, u, wait)
		}
		if err != nil {
			return err
		}
		if err := r.Out.Write(cmd.OutOrStdout(), u, func(w io.Writer) { upgradeTable(w, u) }); err != nil {
			return err
		}
		if u.State != api.UpgradeDone && u.State != api.UpgradeChecked {
			return fmt.Errorf("%s was not upgraded and still runs %s: %s", u.Node, u.From, u.Error)
		}
		return nil
	}
	return cmd
}

// startNodeUpgrade requests an upgrade. If the node cannot be upgraded in place, the error explains
// how to upgrade it with a drain.
func startNodeUpgrade(
	ctx context.Context,
	r *remote.Access,
	args []string,
	how api.UpgradeNode,
	dryRun bool,
) (u *api.Upgrade, err error) {
	var id string
	var impossible error
	err = r.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		if id, err = nodeOrOnlyNode(ctx, c, args); err != nil {
			return err
		}
		if u, err = c.UpgradeNode(ctx, id, how, remote.DryRun(dryRun)...); adminclient.CannotUpgrade(err) {
			impossible = err
		}
		return err
	})
	refusal, ok := errors.AsType[*api.Error](impossible)
	if !ok {
		return u, err
	}
	why := refusal.Message
	if refusal.Reason != api.ReasonUnsupported {
		why = id + " was not upgraded: it or the node at --admin runs an older release that cannot upgrade in place"
	}
	return nil, fmt.Errorf("%s\nto upgrade with a drain instead, run hawser node drain %s --wait and restart the "+
		"node, or run hawser cluster restart", why, id)
}

// nodeOrOnlyNode returns the node ID in args, or the ID of the cluster's only node.
func nodeOrOnlyNode(ctx context.Context, c *adminclient.Client, args []string) (string, error) {
	if len(args) == 1 {
		return args[0], nil
	}
	all, err := c.Nodes(ctx)
	if err != nil {
		return "", err
	}
	if len(all.Nodes) != 1 {
		return "", command.Usagef("the cluster has %d nodes; specify a node ID from hawser node ls", len(all.Nodes))
	}
	return all.Nodes[0].ID, nil
}

// awaitNodeUpgrade waits for the result of a running upgrade.
func awaitNodeUpgrade(
	ctx context.Context,
	r *remote.Access,
	running *api.Upgrade,
	limit time.Duration,
) (*api.Upgrade, error) {
	c, done, err := r.Client()
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no result within --wait-limit %v", limit))
	defer cancel()
	u, err := c.AwaitUpgrade(ctx, running.Node, running.ID)
	switch {
	case errors.Is(err, adminclient.ErrUpgradeLost):
		return nil, fmt.Errorf("%s has no record of the upgrade; its process has probably exited and was started "+
			"again, which closed its connections; check its log", running.Node)
	case errors.Is(err, adminclient.ErrNodeExited):
		return nil, fmt.Errorf("%w\ncheck the node's log", err)
	case err != nil:
		return nil, fmt.Errorf("the upgrade of %s has started, but its result is unknown: %w\n"+
			"if the admin tokens have changed, this is expected; check the node's log", running.Node, r.Explain(err))
	case u.State == api.UpgradeDone:
		awaitReadiness(ctx, c, u.Node)
	}
	return u, nil
}

// awaitReadiness gives an upgraded node a moment to find its leader, so that the next command of a script does not
// see a failure. The upgrade has succeeded even if the node stays unready, for example because it is drained.
func awaitReadiness(ctx context.Context, c *adminclient.Client, id string) {
	ctx, cancel := context.WithTimeout(ctx, readinessWait)
	defer cancel()
	_ = ticks.Await(ctx, readinessWait/50, func() bool {
		n, err := c.Node(ctx, id)
		return err == nil && (n.State != "active" || n.PausedSince == nil && n.Status != nil && n.Status.Ready)
	})
}

func upgradeTable(w io.Writer, u *api.Upgrade) {
	outcome, carried, closed := u.State, "carried", "closed"
	if u.State == api.UpgradeChecked {
		outcome = "dry run: the new binary can take over; nothing was changed"
		carried, closed = "can be carried", "cannot be carried"
	}
	command.Row(w, "outcome", outcome)
	command.Row(w, "node", u.Node)
	command.Row(w, "binary", u.Program)
	command.Row(w, "from", u.From)
	command.Row(w, "to", u.To)
	command.Row(w, carried, strconv.Itoa(u.Carried))
	if u.State != api.UpgradeChecked {
		command.Row(w, "moved", strconv.Itoa(u.Moved))
	}
	command.Row(w, closed, strconv.Itoa(u.Closed))
	if u.Closed > 0 {
		command.Row(w, "usual causes", "HTTP/2, HTTP/3, a CBC cipher suite")
	}
	if u.State != api.UpgradeChecked {
		command.Row(w, "pause", (time.Duration(u.PauseMs) * time.Millisecond).String())
	}
}
