package operate

import (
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
	apiRunbook  = "api-calls-fail"
	restartNote = "hawser cluster restart"
)

func newClusterRestart(p command.Process) *cobra.Command {
	x := &restart{announced: map[string]bool{}}
	cmd := &cobra.Command{
		Use:   "restart [ID...]",
		Short: "Perform a rolling restart or upgrade",
		Long: "Restart the nodes one at a time, with the leader last. If you specify IDs, only those nodes are\n" +
			"restarted. The command drains and stops each node, and the node's supervisor starts it again. The\n" +
			"command moves on to the next node once the restarted node is ready and all JetStream replicas are\n" +
			"up to date. After the last node has restarted, the command rebalances the sessions. Clients that\n" +
			"use a hawser SDK switch nodes without interruption. To upgrade, first install the new binary on\n" +
			"all nodes.\n\n" +
			"The nodes must run under systemd or have node.supervised enabled. The restart begins only if the\n" +
			"cluster can survive the loss of any one node. The restart stops at the first problem, for example\n" +
			"if the new release makes client round-trip times erratic. You can also stop the restart with\n" +
			"Ctrl-C. If the restart stops early, the command prints instructions for resuming it.\n" +
			"Nodes with different settings do not stop the restart, but any remaining differences are listed at\n" +
			"the end.\n\n" +
			"With --upgrade, each node replaces its binary in place instead, so that its WebSocket connections\n" +
			"stay open. \"hawser node upgrade --help\" lists the exceptions. A node that cannot be upgraded in\n" +
			"place is drained and restarted, and the command says why.\n\n" +
			"See deploy/manual/operate/upgrade.md.",
		Example: "  hawser cluster restart --dry-run\n  hawser cluster restart --upgrade\n  hawser cluster restart node-2 node-3",
	}
	cmd.Flags().BoolVar(&x.dryRun, "dry-run", false, "run the checks and print the restart order without restarting any nodes")
	cmd.Flags().BoolVar(&x.force, "force", false, "continue even if another node is down or the cluster cannot survive the loss of a node; this may disconnect clients")
	cmd.Flags().BoolVar(&x.upgrade, "upgrade", false, "replace each node's binary in place, without draining the node or closing its connections")
	cmd.Flags().DurationVar(&x.wait, "wait", restartWait, "time limit for each node to restart")
	x.remote = remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if x.remote.Out.Format != command.Formats[0] {
			return command.Usage(errors.New("-o: this command supports only text output; to list the node versions as JSON, run hawser node ls -o json"))
		}
		ctx, stop := p.Interruptible(cmd.Context())
		defer stop()
		x.w = command.Lines(cmd.OutOrStdout())
		return x.run(ctx, args)
	}
	return cmd
}

// restart holds the state of one rolling restart.
type restart struct {
	remote        *remote.Access
	w             io.Writer
	dryRun, force bool
	upgrade       bool
	wait          time.Duration

	announced   map[string]bool // the messages of canUpgrade that have been printed
	drained     bool            // whether any node has been drained, so that the sessions must be rebalanced
	inPlace     bool            // whether the node being handled is upgraded in place
	streams     bool            // whether any JetStream streams are replicated, so that replicas must catch up
	restarted   bool            // whether the process of the node being handled has been restarted
	rollingBack bool            // whether the node being handled is rolling back from a release that causes jitter
	apiFailed   bool            // whether API calls were failing before the first restart, for example because of a revoked key
	lastLine    string          // last progress line printed
}

func (x *restart) run(ctx context.Context, ids []string) error {
	state, err := x.fetchSettledReport(ctx)
	if err != nil {
		return err
	}
	order, err := restartOrder(state.Nodes.Nodes, ids)
	if err != nil {
		return err
	}
	x.inPlace = x.upgrade
	x.apiFailed = slices.ContainsFunc(state.diagnose(), func(f api.Finding) bool { return f.Runbook == apiRunbook })
	if err := x.check(state, order[0].ID); err != nil {
		return err // report that the node is down instead of sending it a request
	}
	for _, n := range order { // check all nodes before restarting any
		if err := x.checkNode(ctx, state, n); err != nil {
			return err
		}
	}
	left := make([]string, len(order))
	for i, n := range order {
		left[i] = n.ID
	}
	fmt.Fprintf(x.w, "restart order: %s\n", strings.Join(left, ", "))
	if x.dryRun {
		fmt.Fprintln(x.w, "dry run: nothing was restarted")
		return nil
	}
	for i, n := range order {
		if err := x.restartNode(ctx, n.ID); err != nil {
			return x.withResumeAdvice(err, left[i:])
		}
	}
	if x.drained && len(state.Nodes.Nodes) > 1 {
		if err := x.rebalance(ctx); err != nil {
			return fmt.Errorf("all nodes were restarted, but the sessions may be unbalanced: %w\ncheck hawser rebalance status, then run hawser rebalance apply", err)
		}
	}
	x.printOutcome(ctx)
	return nil
}

// fetchSettledReport returns the state of the cluster, after waiting up to catchUpWait for replicas that are behind.
func (x *restart) fetchSettledReport(ctx context.Context) (*clusterReport, error) {
	for deadline := time.Now().Add(min(catchUpWait, x.wait)); ; {
		state, err := fetchClusterReport(ctx, x.remote)
		if err != nil || x.force || !isCatchingUp(state.Cluster.NATS) || time.Now().After(deadline) {
			return state, err
		}
		if line := "waiting for stream replicas to catch up"; line != x.lastLine {
			x.lastLine = line
			fmt.Fprintln(x.w, line)
		}
		if err := pause(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

// isCatchingUp reports whether a stream lacks replicas or a leader although no server is known to be down.
func isCatchingUp(nats *api.NATS) bool {
	return nats != nil && !slices.ContainsFunc(nats.Servers, func(s api.NATSServer) bool { return !s.Up }) &&
		slices.ContainsFunc(nats.Streams, func(s api.NATSStream) bool { return s.Missing > 0 || s.Reason != "" })
}

// checkNode returns an error if a node can be neither upgraded in place nor restarted.
func (x *restart) checkNode(ctx context.Context, state *clusterReport, n api.Node) (err error) {
	if x.inPlace, err = x.canUpgrade(ctx, n.ID); err != nil || x.inPlace {
		return err
	}
	if err := x.checkSize(state, n.ID); err != nil {
		return err
	}
	return x.requestRestart(ctx, n, adminclient.DryRun())
}

// withResumeAdvice extends err with instructions for resuming the rolling restart. The
// "left" argument lists the nodes that still have to be restarted, starting with the
// current node.
func (x *restart) withResumeAdvice(err error, left []string) error {
	again := "hawser cluster restart"
	if x.upgrade {
		again += " --upgrade"
	}
	mayBeDraining := !x.restarted && !x.inPlace
	err = fmt.Errorf("stopped at %s: %w", left[0], err)
	if errors.Is(err, errJitters) {
		if x.restarted {
			left = left[1:]
		}
		err = fmt.Errorf("%w\nto roll back: install the previous binary on the nodes listed above, then run %s with their IDs", err, again)
		if len(left) > 0 {
			err = fmt.Errorf("%w\nto continue anyway: %s --force %s", err, again, strings.Join(left, " "))
		}
		if mayBeDraining {
			err = fmt.Errorf("%w\nif hawser node ls shows %s as draining, run: hawser node undrain %[2]s", err, left[0])
		}
		return err
	}
	switch {
	case mayBeDraining:
		return fmt.Errorf("%w\nto continue: %s %s\nto abort: hawser node undrain %s (if hawser node ls shows it as draining)",
			err, again, strings.Join(left, " "), left[0])
	case !x.restarted:
		return fmt.Errorf("%w\nto continue: %s %s", err, again, strings.Join(left, " "))
	case len(left) > 1:
		return fmt.Errorf("%w\nthe node is running again; once hawser doctor finds no problems, continue with: %s %s", err, again, strings.Join(left[1:], " "))
	}
	return fmt.Errorf("%w\nthe node is running again, and no other nodes remain to be restarted", err)
}

// restartOrder returns the nodes with the given IDs, or all nodes if ids is empty. The
// leader comes last.
func restartOrder(nodes []api.Node, ids []string) (order []api.Node, err error) {
	for _, id := range ids {
		if !slices.ContainsFunc(nodes, func(n api.Node) bool { return n.ID == id }) {
			return nil, command.Usagef("unknown node %q; see hawser node ls", id)
		}
	}
	for _, n := range nodes {
		if len(ids) == 0 || slices.Contains(ids, n.ID) {
			order = append(order, n)
		}
	}
	if len(order) == 0 {
		return nil, errors.New("the cluster has no nodes")
	}
	slices.SortStableFunc(order, func(a, b api.Node) int {
		switch {
		case a.Leader:
			return 1
		case b.Leader:
			return -1
		}
		return 0
	})
	return order, nil
}

// requestRestart asks a node to restart itself. With the dry-run option, it only checks
// that the node is able to restart.
func (x *restart) requestRestart(ctx context.Context, n api.Node, opts ...adminclient.Option) error {
	err := x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		_, err := c.RestartNode(ctx, n.ID, api.RestartNode{Incarnation: n.Incarnation, Reason: restartNote}, opts...)
		var refused *api.Error
		switch {
		case !errors.As(err, &refused):
		case refused.Reason == api.ReasonConflict:
			return nil // an earlier attempt succeeded, but its response was lost
		case refused.Unknown == api.UnknownOperation:
			return errors.New("either the node being restarted or the node that received the request runs an older version that does not support restarts")
		}
		return err
	})
	if err == nil {
		return nil
	}
	if !strings.Contains(err.Error(), "cannot restart") { // avoid repeating the node's own message
		err = fmt.Errorf("%s cannot restart itself: %w", n.ID, err)
	}
	return fmt.Errorf("%w\nfor a manual restart, run hawser node drain %s --wait, then stop the node's process and start it again", err, n.ID)
}

// harmless lists the cluster problems that do not block a restart. Each problem is
// identified by the anchor of its runbook section.
var harmless = []string{"certificates", "a-clock-is-wrong", "rolling-upgrade", "clients-are-turned-away",
	"clients-are-lost", "slow-clients", "messages-were-lost", "a-tenant-is-at-its-limit", checkup.LinkRunbook, checkup.TenantsRunbook, checkup.SettingsRunbook, checkup.CredentialsRunbook}

// errJitters stops a rolling restart if the new release degrades client latency, so that
// the release is not deployed to more nodes.
var errJitters = errors.New("the new release degrades client latency")

// check returns an error if it is unsafe to restart the node with the given ID. For a safe
// restart, the cluster must be able to tolerate a failure, and the other nodes must have no
// problems.
func (x *restart) check(state *clusterReport, next string) error {
	if x.force {
		return nil
	}
	if err := x.checkSize(state, next); err != nil {
		return err
	}
	all := state.diagnose()
	rollingBack := x.rollingBack || state.hasReleaseJitter(next) // restarting a node whose release causes jitter is treated as a rollback
	if i := slices.IndexFunc(all, func(f api.Finding) bool { return f.Runbook == checkup.ReleaseRunbook }); i >= 0 && !rollingBack {
		return fmt.Errorf("%w: %s: see %s", errJitters, all[i].What, runbookLink(all[i].Runbook))
	}
	for _, f := range all {
		switch {
		case f.Where == next || f.Runbook == checkup.ReleaseRunbook || slices.Contains(harmless, f.Runbook):
		case x.apiFailed && f.Runbook == apiRunbook: // the restart is not the cause, and an outage has its own findings
		case rollingBack && f.Runbook == "a-node-is-unwell" && state.hasReleaseJitter(f.Where):
		default:
			return fmt.Errorf("%s: %s: see %s", f.Where, f.What, runbookLink(f.Runbook))
		}
	}
	return nil
}

// checkSize returns an error if the cluster is too small to serve its clients while the given
// node restarts. A node that is upgraded in place keeps its clients.
func (x *restart) checkSize(state *clusterReport, next string) error {
	if survives := state.Cluster.Survives; !x.force && !x.inPlace && survives != nil && *survives == 0 && len(state.Nodes.Nodes) < 3 {
		return fmt.Errorf("the cluster would be unavailable without %s, because it has only %d nodes; use --force to restart anyway", next, len(state.Nodes.Nodes))
	}
	return nil
}

// hasReleaseJitter reports whether the given node runs a release that makes client round-trip times
// more erratic.
func (s *clusterReport) hasReleaseJitter(id string) bool {
	n := s.node(id)
	return n != nil && n.Status != nil && n.Status.ReleaseJitter != ""
}

// restartNode restarts one node and waits until the cluster is healthy again.
func (x *restart) restartNode(ctx context.Context, id string) (err error) {
	x.restarted, x.rollingBack = false, false
	if x.inPlace, err = x.canUpgrade(ctx, id); err != nil { // the answer can change once older nodes have been restarted
		return err
	}
	state, err := x.fetchSettledReport(ctx)
	if err != nil {
		return err
	}
	if err := x.check(state, id); err != nil {
		return err
	}
	x.rollingBack = state.hasReleaseJitter(id)
	x.streams = state.Cluster.NATS != nil && slices.ContainsFunc(state.Cluster.NATS.Streams, func(s api.NATSStream) bool {
		return s.Replicas > 1 || len(s.Copies) > 1
	})
	before := state.node(id)
	if before == nil {
		return errors.New("the node is no longer a cluster member")
	}
	if x.inPlace {
		return x.upgradeNode(ctx, before)
	}
	x.drained = true
	return x.drainAndRestart(ctx, state, before)
}

// drainAndRestart drains a node, restarts its process and waits until the cluster is healthy.
func (x *restart) drainAndRestart(ctx context.Context, state *clusterReport, before *api.Node) error {
	id, began := before.ID, time.Now()
	// The cluster refuses to drain the last node that still accepts sessions. Such a node
	// is restarted without a drain, so its clients are disconnected when it stops.
	drains := slices.ContainsFunc(state.Nodes.Nodes, func(n api.Node) bool {
		return n.ID != id && n.State == "active" && n.Weight > 0 && n.HealthPermille > 0
	})
	if !drains && !x.force {
		return errors.New("no other node can take over the sessions; use --force to restart the node and disconnect its clients")
	}
	err := x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		if before.Leader && len(state.Nodes.Nodes) > 1 {
			_, _ = c.TransferLeadership(ctx, "") // if this fails, the node still transfers leadership when it stops
		}
		if !drains {
			return nil
		}
		_, err := c.StartDrain(ctx, id, api.StartDrain{Reason: restartNote})
		return err
	})
	if err != nil {
		return err
	}
	if drains {
		if err := (&drainWatcher{remote: x.remote, w: x.w, id: id}).run(ctx); err != nil {
			return err
		}
		// The drain has moved clients to the nodes that were already restarted, so check
		// again whether those nodes cause jitter in round-trip times.
		if state, err = fetchClusterReport(ctx, x.remote); err != nil {
			return err
		}
		if err := x.check(state, id); errors.Is(err, errJitters) {
			return err
		}
	}
	if err := x.requestRestart(ctx, *before); err != nil {
		return err
	}
	after, err := x.awaitRestart(ctx, before)
	if err != nil {
		return err
	}
	fmt.Fprintf(x.w, "%s restarted in %v: %s\n", id, time.Since(began).Round(time.Second), versionChange(before.Program, after.Program))
	return nil
}

func (s *clusterReport) node(id string) *api.Node {
	for i, n := range s.Nodes.Nodes {
		if n.ID == id {
			return &s.Nodes.Nodes[i]
		}
	}
	return nil
}

// awaitRestart waits until the node is running as a new process and the
// cluster is healthy.
func (x *restart) awaitRestart(ctx context.Context, before *api.Node) (*api.Node, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, x.wait, fmt.Errorf("the node did not become ready within %v; check its log with journalctl -u hawser", x.wait))
	defer cancel()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	var healthySince time.Time // when the cluster became healthy; zero while it is unhealthy
	for {
		n, why := x.pollNode(ctx, before)
		if errors.Is(why, errJitters) {
			return nil, why
		}
		switch {
		case why != nil:
			healthySince = time.Time{}
		case healthySince.IsZero():
			healthySince = time.Now()
		}
		if why == nil && (!x.streams || time.Since(healthySince) >= replicaSettleTime) {
			return n, nil
		}
		if why == nil {
			why = fmt.Errorf("the node is ready; monitoring the stream replicas for %v", replicaSettleTime)
		}
		if line := before.ID + ": waiting: " + why.Error(); ctx.Err() == nil && line != x.lastLine {
			x.lastLine = line
			fmt.Fprintln(x.w, line)
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// pollNode returns the node's new record once its restart is complete. Until then, it
// returns an error that describes what is still pending.
func (x *restart) pollNode(ctx context.Context, before *api.Node) (*api.Node, error) {
	state, err := fetchClusterReport(ctx, x.remote)
	if err != nil {
		return nil, errors.New("the cluster is not responding")
	}
	n := state.node(before.ID)
	if n == nil || n.Incarnation == before.Incarnation && !x.inPlace {
		return nil, errors.New("the process has not restarted yet")
	}
	x.restarted = true
	if n.State != "active" || n.PausedSince != nil || n.Status == nil || !n.Status.Ready {
		return nil, errors.New("the node is not ready yet")
	}
	return n, x.check(state, "")
}
