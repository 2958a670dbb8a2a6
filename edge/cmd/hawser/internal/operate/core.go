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
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/ticks"
)

// coreWait is the default time limit for all role changes. Each one may copy all streams.
const coreWait = 30 * time.Minute

func newClusterCore(p command.Process) *cobra.Command {
	x := new(coreChange)
	cmd := &cobra.Command{
		Use:   "core [SIZE] [ID...]",
		Short: "Show or choose the core nodes, which run NATS and store the streams",
		Long: "Without arguments, list the core nodes.\n\n" +
			"With arguments, set the number of core nodes to SIZE, which must be 3 or 5, and give the role to\n" +
			"the nodes that you name. The names replace any earlier ones, and the leader chooses the rest.\n" +
			"The Raft voters follow, which ends any choice made with hawser raft promote or demote.\n" +
			"Interrupting the command does not cancel the change.\n\n" +
			"If every node runs a NATS server, the command converts the cluster. The conversion requires --yes,\n" +
			"because it cannot be undone.\n\n" +
			"See deploy/manual/operate/core-nodes.md.",
		Example: "  hawser cluster core\n" +
			"  hawser cluster core 5\n" +
			"  hawser cluster core node-1 node-2 node-3 --dry-run",
	}
	x.when.AddFlags(cmd)
	cmd.Flags().BoolVar(&x.yes, "yes", false,
		"confirm the conversion of a cluster in which every node runs a NATS server")
	cmd.Flags().DurationVar(&x.wait, "wait-limit", coreWait,
		"how long to wait for the roles to change; the change continues if the limit expires (0 means do not wait)")
	x.remote = remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := x.remote.Out.Check(); err != nil {
			return err
		}
		ctx, stop := p.Interruptible(cmd.Context())
		defer stop()
		x.w = cmd.OutOrStdout()
		return x.run(ctx, args)
	}
	return cmd
}

// coreChange holds the state of one run of "hawser cluster core".
type coreChange struct {
	remote *remote.Access
	w      io.Writer
	when   remote.Condition
	yes    bool
	wait   time.Duration

	lastLine string // last progress line printed
}

func (x *coreChange) run(ctx context.Context, args []string) error {
	state, err := x.fetchState(ctx, len(args) == 0)
	if err != nil {
		return err
	}
	var outcome *api.Outcome
	if len(args) > 0 {
		if outcome, err = x.request(ctx, state, args); err != nil {
			return err
		}
		if outcome.DryRun {
			outcome.Effect = nil // roles do not affect the placement of sessions
			return x.remote.Out.Write(x.w, outcome, func(w io.Writer) { remote.OutcomeTable(w, outcome) })
		}
		x.printProgress(outcome.Message)
		if state, err = x.awaitRoles(ctx, outcome.ModifyIndex); err != nil {
			return err
		}
	}
	report := newCoreReport(state, outcome)
	return x.remote.Out.Write(x.w, report, report.table)
}

func (x *coreChange) fetchState(ctx context.Context, withProbes bool) (s checkup.State, err error) {
	err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		s, err = fetchState(ctx, c, withProbes)
		return err
	})
	return s, err
}

// request sends the change.
func (x *coreChange) request(
	ctx context.Context,
	state checkup.State,
	args []string,
) (outcome *api.Outcome, err error) {
	core := api.Core{Preferred: args}
	if size, err := strconv.ParseUint(args[0], 10, 32); err == nil && size > 0 {
		core = api.Core{Size: uint32(size), Preferred: args[1:]}
	}
	if state.Cluster.Core == nil && !x.when.DryRun {
		core.Convert = &x.yes // also if it is false, so that an older leader refuses instead of converting unasked
	}
	err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		outcome, err = c.SetCore(ctx, core, x.when.Options()...)
		return err
	})
	return outcome, err
}

// awaitRoles waits until the cluster has carried out the request with the given index.
func (x *coreChange) awaitRoles(ctx context.Context, index uint64) (checkup.State, error) {
	if x.wait <= 0 {
		return x.fetchState(ctx, false)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, x.wait,
		fmt.Errorf("the roles did not match within --wait-limit %v", x.wait))
	defer cancel()
	for {
		state, err := x.fetchState(ctx, false)
		pending := "the cluster is not responding"
		if err == nil && state.Voters.Source.Consistency == "stale" {
			pending = "the cluster is electing a leader"
		} else if err == nil && state.Cluster.ModifyIndex >= index {
			pending = state.PendingCoreChange()
		}
		if pending == "" {
			return state, nil
		}
		if ctx.Err() == nil {
			x.printProgress("waiting: " + pending)
		}
		if !ticks.Sleep(ctx, pollInterval) {
			advice := "the change continues; check it with hawser cluster core, and see " +
				runbookLink(checkup.CoreRunbook)
			return state, errors.Join(context.Cause(ctx), errors.New(advice))
		}
	}
}

// printProgress prints a line in the table format, unless it repeats the previous line.
func (x *coreChange) printProgress(line string) {
	if x.remote.Out.Format == command.Formats[0] && line != x.lastLine {
		x.lastLine = line
		fmt.Fprintln(command.Lines(x.w), line)
	}
}
