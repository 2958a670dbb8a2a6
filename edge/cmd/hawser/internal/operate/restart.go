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
	// restartWait is how long a node may take to come back, and its copies of
	// streams to be whole.
	restartWait = 10 * time.Minute
	// copiesLook is how old what nodes know of the copies of their streams may be, and
	// a little more: they look each 30 s. A copy that a restart left behind may look
	// whole until then.
	copiesLook  = 35 * time.Second
	restartNote = "hawser cluster restart"
)

func newClusterRestart(p command.Process) *cobra.Command {
	x := &restart{}
	cmd := &cobra.Command{
		Use:   "restart [ID...]",
		Short: "Restart the nodes one after the other, and stop when something is wrong",
		Long: "restart drains a node, has it end, and waits until its supervisor has started it again, it is ready\n" +
			"and all copies of streams are whole; then the next, the leader last. Clients with an SDK do not notice.\n" +
			"At the end it rebalances the sessions.\n" +
			"Install a new program on all nodes first, and this is the upgrade. With IDs it restarts those.\n\n" +
			"Nodes must run under systemd, or have node.supervised. It begins only while every node may fail, and\n" +
			"stops at the first thing that is wrong, such as a new release that makes round trips of clients jitter.\n" +
			"Ctrl-C stops it as well, and it says how to go on.",
	}
	cmd.Flags().BoolVar(&x.dryRun, "dry-run", false, "check, say in which order, and restart nothing")
	cmd.Flags().BoolVar(&x.force, "force", false, "go on although another node is down or none may fail: clients may be cut off")
	cmd.Flags().DurationVar(&x.wait, "wait", restartWait, "how long a node may take to be back")
	x.remote = remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if x.remote.Out.Format != command.Formats[0] {
			return command.Usage(errors.New("-o: restart prints lines for people only; hawser node ls -o json has the versions"))
		}
		ctx, stop := p.Interruptible(cmd.Context())
		defer stop()
		x.w = command.Lines(cmd.OutOrStdout())
		return x.run(ctx, args)
	}
	return cmd
}

// restart is one hawser cluster restart.
type restart struct {
	remote        *remote.Access
	w             io.Writer
	dryRun, force bool
	wait          time.Duration

	streams bool   // some streams have several replicas, which must catch up
	again   bool   // the node that is being restarted has been started again
	rids    bool   // it had a release that makes clients jitter, and gets rid of it
	told    string // the last line that was printed while waiting
}

func (x *restart) run(ctx context.Context, ids []string) error {
	state, err := examine(ctx, x.remote)
	if err != nil {
		return err
	}
	order, err := restartOrder(state.Nodes.Nodes, ids)
	if err != nil {
		return err
	}
	if err := x.check(state, order[0].ID); err != nil {
		return err // a node that is down, before it is asked
	}
	for _, n := range order { // before anything is done
		if err := x.ask(ctx, n, adminclient.DryRun()); err != nil {
			return err
		}
	}
	left := make([]string, len(order))
	for i, n := range order {
		left[i] = n.ID
	}
	fmt.Fprintf(x.w, "in this order: %s\n", strings.Join(left, ", "))
	if x.dryRun {
		fmt.Fprintln(x.w, "dry run: nothing was restarted")
		return nil
	}
	for i, n := range order {
		if err := x.one(ctx, n.ID); err != nil {
			return x.stopped(err, left[i:])
		}
	}
	if len(state.Nodes.Nodes) > 1 {
		if err := x.rebalance(ctx); err != nil {
			return fmt.Errorf("all nodes were restarted, but the sessions may be unbalanced: %w\nsee hawser rebalance status, then hawser rebalance apply", err)
		}
	}
	fmt.Fprintln(x.w, "done")
	return nil
}

// stopped says how to go on from the first of left.
func (x *restart) stopped(err error, left []string) error {
	err = fmt.Errorf("stopped at %s: %w", left[0], err)
	if errors.Is(err, errJitters) {
		if x.again {
			left = left[1:]
		}
		err = fmt.Errorf("%w\nto go back: install the former program on the nodes that it names, and hawser cluster restart with their names", err)
		if len(left) > 0 {
			err = fmt.Errorf("%w\nto go on all the same: hawser cluster restart --force %s", err, strings.Join(left, " "))
		}
		if !x.again {
			err = fmt.Errorf("%w\nif hawser node ls has %s as draining: hawser node undrain %[2]s", err, left[0])
		}
		return err
	}
	switch {
	case !x.again:
		return fmt.Errorf("%w\nto go on: hawser cluster restart %s\nto leave it: hawser node undrain %s, if hawser node ls has it as draining",
			err, strings.Join(left, " "), left[0])
	case len(left) > 1:
		return fmt.Errorf("%w\nit runs again; to go on once hawser doctor says that all is well: hawser cluster restart %s", err, strings.Join(left[1:], " "))
	}
	return fmt.Errorf("%w\nit runs again, and was the last one", err)
}

// restartOrder is the nodes that ids name, or all; the leader is last.
func restartOrder(nodes []api.Node, ids []string) (order []api.Node, err error) {
	for _, id := range ids {
		if !slices.ContainsFunc(nodes, func(n api.Node) bool { return n.ID == id }) {
			return nil, command.Usagef("there is no node %q: see hawser node ls", id)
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

// ask has a node restart itself, or say in a dry run whether it can.
func (x *restart) ask(ctx context.Context, n api.Node, opts ...adminclient.Option) error {
	err := x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		_, err := c.RestartNode(ctx, n.ID, api.RestartNode{Incarnation: n.Incarnation, Reason: restartNote}, opts...)
		var refused *api.Error
		switch {
		case !errors.As(err, &refused):
		case refused.Reason == api.ReasonConflict:
			return nil // the answer to the first try was lost
		case refused.Reason == api.ReasonNotFound || refused.Reason == api.ReasonMethodNotAllowed:
			return errors.New("its program is older than this command, or the node that was asked is")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s cannot restart itself: %w\nby hand: hawser node drain %s --wait, then on it: systemctl restart hawser", n.ID, err, n.ID)
	}
	return nil
}

// harmless are the sections of findings that a restart makes no worse.
var harmless = []string{"certificates", "a-clock-is-wrong", "rolling-upgrade", "clients-are-turned-away",
	"clients-are-lost", "slow-clients", "messages-were-lost"}

// errJitters is a release that clients notice: a restart that spreads it has to end.
var errJitters = errors.New("the new release is no good")

// check reports the first thing that is wrong elsewhere than on the node that is
// next, or that no node may fail.
func (x *restart) check(state *examined, next string) error {
	if x.force {
		return nil
	}
	if survives := state.Cluster.Survives; survives != nil && *survives == 0 && len(state.Nodes.Nodes) < 3 {
		return fmt.Errorf("without %s the cluster does not go on, as it has %d nodes: --force restarts it all the same", next, len(state.Nodes.Nodes))
	}
	all := state.diagnose()
	rids := x.rids || state.jitters(next) // then the restarts are the way back to a good release
	if i := slices.IndexFunc(all, func(f api.Finding) bool { return f.Runbook == checkup.ReleaseRunbook }); i >= 0 && !rids {
		return fmt.Errorf("%w: %s: see %s", errJitters, all[i].What, runbook(all[i].Runbook))
	}
	for _, f := range all {
		switch {
		case f.Where == next || f.Runbook == checkup.ReleaseRunbook || slices.Contains(harmless, f.Runbook):
		case rids && f.Runbook == "a-node-is-unwell" && state.jitters(f.Where):
		default:
			return fmt.Errorf("%s: %s: see %s", f.Where, f.What, runbook(f.Runbook))
		}
	}
	return nil
}

// jitters reports whether the release of a node makes round trips of clients jitter.
func (s *examined) jitters(id string) bool {
	n := s.node(id)
	return n != nil && n.Status != nil && n.Status.ReleaseJitter != ""
}

// one restarts a node and waits until all is well again.
func (x *restart) one(ctx context.Context, id string) error {
	x.again, x.rids = false, false
	state, err := examine(ctx, x.remote)
	if err != nil {
		return err
	}
	if err := x.check(state, id); err != nil {
		return err
	}
	x.rids = state.jitters(id)
	x.streams = state.Cluster.NATS != nil && slices.ContainsFunc(state.Cluster.NATS.Streams, func(s api.NATSStream) bool {
		return s.Replicas > 1 || len(s.Copies) > 1
	})
	before := state.node(id)
	if before == nil {
		return errors.New("it is no member any more")
	}
	began := time.Now()
	// The cluster refuses to drain the last node that takes sessions. That node closes its
	// clients as it ends.
	drains := slices.ContainsFunc(state.Nodes.Nodes, func(n api.Node) bool {
		return n.ID != id && n.State == "active" && n.Weight > 0 && n.HealthPermille > 0
	})
	if !drains && !x.force {
		return errors.New("no other node takes its sessions: --force restarts it and disconnects its clients")
	}
	err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		if before.Leader && len(state.Nodes.Nodes) > 1 {
			_, _ = c.TransferLeadership(ctx, "") // else it does so itself as it ends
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
		if err := (&watch{remote: x.remote, w: x.w, id: id}).run(ctx); err != nil {
			return err
		}
		// Meanwhile clients have come to the nodes that were restarted before.
		if state, err = examine(ctx, x.remote); err != nil {
			return err
		}
		if err := x.check(state, id); errors.Is(err, errJitters) {
			return err
		}
	}
	if err := x.ask(ctx, *before); err != nil {
		return err
	}
	after, err := x.back(ctx, before)
	if err != nil {
		return err
	}
	version := after.Program
	if before.Program != after.Program {
		version = before.Program + " → " + after.Program
	}
	fmt.Fprintf(x.w, "%s is back after %v: %s\n", id, time.Since(began).Round(time.Second), version)
	return nil
}

func (s *examined) node(id string) *api.Node {
	for i, n := range s.Nodes.Nodes {
		if n.ID == id {
			return &s.Nodes.Nodes[i]
		}
	}
	return nil
}

// back waits for a later start of the node, and until all is well.
func (x *restart) back(ctx context.Context, before *api.Node) (*api.Node, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, x.wait, fmt.Errorf("it is not back after %v: see its log, journalctl -u hawser", x.wait))
	defer cancel()
	ticker := time.NewTicker(drainLook)
	defer ticker.Stop()
	var calm time.Time // since when all is well; zero: it is not
	for {
		n, why := x.look(ctx, before)
		if errors.Is(why, errJitters) {
			return nil, why
		}
		switch {
		case why != nil:
			calm = time.Time{}
		case calm.IsZero():
			calm = time.Now()
		}
		if why == nil && (!x.streams || time.Since(calm) >= copiesLook) {
			return n, nil
		}
		if why == nil {
			why = fmt.Errorf("it is ready; the copies of streams are looked at for %v", copiesLook)
		}
		if line := before.ID + ": waiting: " + why.Error(); ctx.Err() == nil && line != x.told {
			x.told = line
			fmt.Fprintln(x.w, line)
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// look returns why there is still something to wait for.
func (x *restart) look(ctx context.Context, before *api.Node) (*api.Node, error) {
	state, err := examine(ctx, x.remote)
	if err != nil {
		return nil, errors.New("the cluster does not answer")
	}
	n := state.node(before.ID)
	if n == nil || n.Incarnation == before.Incarnation {
		return nil, errors.New("it has not been started again yet")
	}
	x.again = true
	if n.State != "active" || n.Status == nil || !n.Status.Ready {
		return nil, errors.New("it is not ready yet")
	}
	return n, x.check(state, "")
}
