package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/ticks"
)

const (
	// restartWait is the default time limit for a node to restart and for its stream
	// replicas to catch up.
	restartWait = 10 * time.Minute
	// replicaSettleTime is slightly longer than the 30 seconds between a node's checks of
	// its stream replicas. Until the next check, a replica that fell behind during a
	// restart may still appear to be up to date.
	replicaSettleTime = 35 * time.Second
	// catchUpWait is how long the restart of a node waits for replicas that are behind, such as those of a new stream.
	catchUpWait = 15 * time.Second
	// settleGrace is how long findings count as the ordinary effects of a restart, such as a replica
	// or a voter that is behind. It covers two checks of the stream replicas.
	settleGrace = time.Minute
	apiRunbook  = "api-calls-fail"
	restartNote = "hawser cluster restart"
)

func newClusterRestart(p command.Process) *cobra.Command {
	x := &restart{announced: map[string]bool{}}
	cmd := &cobra.Command{
		Use:   "restart [ID...]",
		Short: "Perform a rolling restart or upgrade",
		Long: "Restart the nodes in turn, with the leader last. If you specify IDs, only those nodes are\n" +
			"restarted. The nodes must run under systemd or have node.supervised enabled. To upgrade, first\n" +
			"install the new binary on all nodes.\n\n" +
			"Client nodes that are not Raft voters restart in batches. --batch sets their size, up to a third\n" +
			"of the cluster.\n\n" +
			"The restart begins only if the cluster can survive the loss of any one node. It stops at the\n" +
			"first problem or on Ctrl-C, and prints how to resume.\n\n" +
			"With --upgrade, a node that cannot be upgraded in place is drained and restarted.\n\n" +
			"See deploy/manual/operate/upgrade.md.",
		Example: "  hawser cluster restart --dry-run\n  hawser cluster restart --upgrade\n" +
			"  hawser cluster restart node-2 node-3",
	}
	cmd.Flags().BoolVar(&x.dryRun, "dry-run", false,
		"run the checks and print the restart order without restarting any nodes")
	cmd.Flags().BoolVar(&x.force, "force", false,
		"continue even if another node is down or the cluster cannot survive the loss of a node; "+
			"this may disconnect clients")
	cmd.Flags().BoolVar(&x.upgrade, "upgrade", false,
		"replace each node's binary in place, without draining the node or closing its connections")
	cmd.Flags().IntVar(&x.limits.size, "batch", 0,
		"maximum `number` of client nodes to restart at the same time (0 means a fifth of the total weight)")
	cmd.Flags().DurationVar(&x.wait, "wait", restartWait, "time limit for each node to restart")
	x.remote = remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if x.remote.Out.Format != command.Formats[0] {
			return command.Usage(errors.New("-o: this command supports only text output; " +
				"to list the node versions as JSON, run hawser node ls -o json"))
		}
		if x.limits.size < 0 {
			return command.Usagef("--batch %d: must not be negative", x.limits.size)
		}
		ctx, stop := p.Interruptible(cmd.Context())
		defer stop()
		x.w = &sharedWriter{w: command.Lines(cmd.OutOrStdout())}
		x.stderr = cmd.ErrOrStderr()
		x.container = findContainerNode(firstProcess, p.Environ)
		return x.run(ctx, args)
	}
	return cmd
}

// restart holds the state of one rolling restart.
type restart struct {
	remote        *remote.Access
	w, stderr     io.Writer
	dryRun, force bool
	upgrade       bool
	wait          time.Duration
	limits        batchLimits
	container     containerNode

	announced   map[string]bool // the messages of canUpgrade that have been printed
	drained     bool            // whether any node has been drained, so that the sessions must be rebalanced
	batch       []string        // the nodes being handled, which is usually a single node
	inPlace     bool            // whether the batch is upgraded in place
	streams     bool            // whether the batch may store stream replicas, which must catch up
	restarted   bool            // whether all processes of the batch have been restarted
	rollingBack bool            // whether the batch is rolling back from a release that causes jitter
	// Whether API calls were failing before the first restart, for example because of a revoked key.
	apiFailed bool
	lastLine  string // last progress line printed
}

func (x *restart) run(ctx context.Context, ids []string) error {
	state, err := x.fetchSettledReport(ctx)
	if err != nil {
		return err
	}
	left, err := selectNodes(state.Nodes.Nodes, ids)
	if err != nil {
		return err
	}
	if left = x.skipDeparted(state, left); len(left) == 0 {
		return errors.New("none of these nodes is running")
	}
	if err := x.fetchBatchLimits(ctx, state); err != nil {
		return err
	}
	x.limits.sort(state, left)
	x.inPlace = x.upgrade
	x.apiFailed = slices.ContainsFunc(state.listFindings(), func(f api.Finding) bool { return f.Runbook == apiRunbook })
	if err := x.check(state, x.limits.nextBatch(state, left)...); err != nil {
		return err // report that the node is down instead of sending it a request
	}
	for _, id := range left { // check all nodes before restarting any
		if err := x.checkNode(ctx, state, *state.node(id)); err != nil {
			return err
		}
	}
	fmt.Fprintf(x.w, "restart order: %s\n", x.limits.formatOrder(state, left))
	if x.dryRun {
		fmt.Fprintln(x.w, "dry run: nothing was restarted")
		return nil
	}
	for ; len(left) > 0; left = without(left, x.batch) {
		x.batch, x.restarted, x.rollingBack = left[:1], false, false
		now, err := x.fetchSettledReport(ctx)
		if err != nil {
			return x.withResumeAdvice(err, left)
		}
		if left = x.skipDeparted(now, left); len(left) == 0 { // an autoscaling group can shrink at any time
			break
		}
		if err := x.restartNext(ctx, now, left); err != nil {
			return x.withResumeAdvice(err, left)
		}
	}
	if x.drained && len(state.Nodes.Nodes) > 1 {
		if err := x.rebalance(ctx); err != nil {
			return fmt.Errorf("all nodes were restarted, but the sessions may be unbalanced: %w\n"+
				"check hawser rebalance status, then run hawser rebalance apply", err)
		}
	}
	x.printOutcome(ctx)
	return nil
}

// skipDeparted returns the given nodes without the client nodes that have been shut down.
func (x *restart) skipDeparted(state *clusterReport, ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		n := state.node(id)
		if n == nil || !state.HasDeparted(*n) {
			return false
		}
		fmt.Fprintf(x.w, "%s is skipped, because it is a client node that was shut down\n", id)
		return true
	})
}

// fetchSettledReport returns the state of the cluster, after waiting up to catchUpWait for replicas that are behind.
func (x *restart) fetchSettledReport(ctx context.Context) (*clusterReport, error) {
	for deadline := time.Now().Add(min(catchUpWait, x.wait)); ; {
		state, err := fetchClusterReport(ctx, x.remote)
		if err != nil || x.force || !checkup.IsCatchingUp(state.Cluster.NATS) || time.Now().After(deadline) {
			return state, err
		}
		if line := "waiting for stream replicas to catch up"; line != x.lastLine {
			x.lastLine = line
			fmt.Fprintln(x.w, line)
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

// checkNode returns an error if a node can be neither upgraded in place nor restarted.
func (x *restart) checkNode(ctx context.Context, state *clusterReport, n api.Node) (err error) {
	if x.inPlace, err = x.canUpgrade(ctx, n.ID); err != nil || x.inPlace {
		return err
	}
	if err := cmp.Or(x.container.checkRestart(state.Cluster.ClusterID, n.ID), x.checkSize(state, n.ID)); err != nil {
		return err
	}
	return x.requestRestart(ctx, n, adminclient.DryRun())
}

// withResumeAdvice extends err with instructions for resuming the rolling restart. The
// "left" argument lists the nodes that still have to be restarted, including the
// current batch.
func (x *restart) withResumeAdvice(err error, left []string) error {
	again := "hawser cluster restart"
	if x.upgrade {
		again += " --upgrade"
	}
	if x.limits.size > 0 {
		again += fmt.Sprintf(" --batch %d", x.limits.size)
	}
	current, undrain, running := left[:1], "hawser node undrain "+left[0], "the node is running again"
	if len(x.batch) > 1 {
		current = x.batch
		undrain = "hawser node undrain ID for each of " + strings.Join(x.batch, ", ")
		running = "the nodes are running again"
	}
	if x.restarted {
		left = without(left, current)
	}
	stoppedAt, rest := strings.Join(current, ", "), strings.Join(left, " ")
	mayBeDraining := !x.restarted && !x.inPlace
	err = fmt.Errorf("stopped at %s: %w", stoppedAt, err)
	if errors.Is(err, errJitters) {
		err = fmt.Errorf(
			"%w\nto roll back: install the previous binary on the nodes listed above, then run %s with their IDs",
			err, again)
		if len(left) > 0 {
			err = fmt.Errorf("%w\nto continue anyway: %s --force %s", err, again, rest)
		}
		if mayBeDraining {
			err = fmt.Errorf("%w\nif hawser node ls shows %s as draining, run: %s", err, stoppedAt, undrain)
		}
		return err
	}
	switch {
	case mayBeDraining:
		return fmt.Errorf("%w\nto continue: %s %s\nto abort: %s (if hawser node ls shows it as draining)",
			err, again, rest, undrain)
	case !x.restarted:
		return fmt.Errorf("%w\nto continue: %s %s", err, again, rest)
	case len(left) > 0:
		return fmt.Errorf("%w\n%s; once hawser doctor finds no problem other than different versions, continue with: %s %s",
			err, running, again, rest)
	}
	return fmt.Errorf("%w\n%s, and no other nodes remain to be restarted", err, running)
}

// selectNodes returns the given IDs in the order of nodes, or all IDs if ids is empty.
func selectNodes(nodes []api.Node, ids []string) (selected []string, err error) {
	for _, id := range ids {
		if !slices.ContainsFunc(nodes, func(n api.Node) bool { return n.ID == id }) {
			return nil, command.Usagef("unknown node %q; see hawser node ls", id)
		}
	}
	for _, n := range nodes {
		if len(ids) == 0 || slices.Contains(ids, n.ID) {
			selected = append(selected, n.ID)
		}
	}
	if len(selected) == 0 {
		return nil, errors.New("the cluster has no nodes")
	}
	return selected, nil
}

// requestRestart asks a node to restart itself. With the dry-run option, it only checks
// that the node is able to restart.
func (x *restart) requestRestart(ctx context.Context, n api.Node, opts ...adminclient.Option) error {
	var refused *api.Error
	err := x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		request := api.RestartNode{Incarnation: n.Incarnation, Force: x.force, Reason: restartNote}
		_, err := c.RestartNode(ctx, n.ID, request, opts...)
		if errors.As(err, &refused) && refused.Unknown == api.UnknownOption { // the previous release needs no force
			request.Force = false
			_, err = c.RestartNode(ctx, n.ID, request, opts...)
		}
		switch {
		case !errors.As(err, &refused):
		case refused.Reason == api.ReasonConflict:
			return nil // an earlier attempt succeeded, but its response was lost
		case refused.Unknown == api.UnknownOperation:
			return errors.New("either the node being restarted or the node that received the request runs an older " +
				"version that does not support restarts")
		}
		return err
	})
	isNeeded := refused != nil && (refused.Reason == api.ReasonUnsafe || refused.Reason == api.ReasonUnavailable)
	if err == nil || isNeeded { // a manual restart would not be safe either
		return err
	}
	if !strings.Contains(err.Error(), "cannot restart") { // avoid repeating the node's own message
		err = fmt.Errorf("%s cannot restart itself: %w", n.ID, err)
	}
	return fmt.Errorf(
		"%w\nfor a manual restart, run hawser node drain %s --wait, then stop the node's process and start it again",
		err, n.ID)
}

// harmless lists the cluster problems that do not block a restart. Each problem is
// identified by the anchor of its runbook section.
var harmless = []string{
	"certificates", "a-clock-is-wrong", "nodes-run-different-versions", "clients-are-turned-away",
	"clients-are-lost", "slow-clients", "messages-were-lost", "a-tenant-is-at-its-limit", "tenant-storage",
	"memory-is-low", "state-channels-are-full",
	checkup.LinkRunbook, checkup.TenantsRunbook, checkup.SettingsRunbook, checkup.CredentialsRunbook,
}

// isMisreading reports whether a node of release 0.7.0 runs with a placeholder or an unknown YAML tag.
func isMisreading(f api.Finding) bool {
	isPlaceholder := strings.Contains(f.What, "a placeholder that anyone could guess is used as the secret")
	return isPlaceholder || strings.Contains(f.What, "because YAML reads it as a tag")
}

// errJitters stops a rolling restart if the new release degrades client latency, so that
// the release is not deployed to more nodes.
var errJitters = errors.New("the new release degrades client latency")

// check returns an error if it is unsafe to restart the nodes with the given IDs. For a safe
// restart, the cluster must be able to tolerate a failure, and the other nodes must have no
// problems.
func (x *restart) check(state *clusterReport, next ...string) error {
	if x.force {
		return nil
	}
	if err := x.checkSize(state, strings.Join(next, ", ")); err != nil {
		return err
	}
	all := state.listFindings()
	rollingBack := x.rollingBack
	if !rollingBack && len(next) > 0 {
		// Restarting a node whose release causes jitter is treated as a rollback.
		rollingBack = state.hasReleaseJitter(next[0])
	}
	i := slices.IndexFunc(all, func(f api.Finding) bool { return f.Runbook == checkup.ReleaseRunbook })
	if i >= 0 && !rollingBack {
		return fmt.Errorf("%w: %s: see %s", errJitters, all[i].What, runbookLink(all[i].Runbook))
	}
	for _, f := range all {
		switch {
		case isMisreading(f) && !rollingBack:
			return fmt.Errorf("%s: %s; a node of this release would not serve with it, so correct it first: see %s",
				f.Where, f.What, runbookLink(f.Runbook))
		case slices.Contains(next, f.Where) || f.Runbook == checkup.ReleaseRunbook ||
			slices.Contains(harmless, f.Runbook):
		case x.apiFailed && f.Runbook == apiRunbook: // the restart is not the cause, and an outage has its own findings
		case rollingBack && f.Runbook == "a-node-is-unhealthy" && state.hasReleaseJitter(f.Where):
		default:
			return fmt.Errorf("%s: %s: see %s", f.Where, f.What, runbookLink(f.Runbook))
		}
	}
	return nil
}

// checkSize returns an error if the cluster is too small to serve its clients while the given
// node restarts. A node that is upgraded in place keeps its clients.
func (x *restart) checkSize(state *clusterReport, next string) error {
	if x.force || x.inPlace {
		return nil
	}
	needsEveryNode := state.Cluster.Survives != nil && *state.Cluster.Survives == 0
	if needsEveryNode && len(state.Nodes.Nodes) < 3 {
		return fmt.Errorf(
			"the cluster would be unavailable without %s, because it has only %d nodes; use --force to restart anyway",
			next, len(state.Nodes.Nodes))
	}
	return nil
}

// hasReleaseJitter reports whether the given node runs a release that makes client round-trip times
// more erratic.
func (s *clusterReport) hasReleaseJitter(id string) bool {
	n := s.node(id)
	return n != nil && n.Status != nil && n.Status.ReleaseJitter != ""
}

func (s *clusterReport) node(id string) *api.Node {
	for i, n := range s.Nodes.Nodes {
		if n.ID == id {
			return &s.Nodes.Nodes[i]
		}
	}
	return nil
}
