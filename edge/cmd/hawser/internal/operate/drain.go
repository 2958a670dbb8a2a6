package operate

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

// pollInterval is how often the progress of a drain or restart is polled. It matches the
// nodes' heartbeat interval.
const pollInterval = time.Second

// emptyPolls is the number of consecutive polls that must show an empty node before a drain
// is considered complete. One poll is not enough, because the node's report may have been
// sent before the drain started or before a new client connected.
const emptyPolls = 2

// relayedPolls limits how long a drain is monitored once the only remaining clients are
// those that the node relays to other nodes. The wait ends after this many consecutive
// polls. Load balancers stop using an unready node within seconds, so the remaining clients
// probably have no other address to connect to.
const relayedPolls = 30

func newNodeDrain(p command.Process) *cobra.Command {
	var start api.StartDrain
	var rate uint32
	var deadline time.Duration
	var leave, wait bool
	var when remote.Condition
	cmd := &cobra.Command{
		Use:   "drain ID",
		Short: "Move all sessions off a node",
		Long: "Take a node out of the placement ring and move its sessions to nodes that have fewer sessions\n" +
			"than their weight calls for. The node keeps running without sessions until you stop it or run\n" +
			"\"hawser node undrain\". If you run the command again during a drain, only the options that you\n" +
			"specify are changed.\n\n" +
			"Interrupting --wait does not cancel the drain. Once only relayed clients remain, whose sessions\n" +
			"are on other nodes, the command waits for at most 30 more seconds.",
		Example: "  hawser node drain node-2 --wait",
		Args:    cobra.ExactArgs(1),
	}
	when.AddFlags(cmd)
	f := cmd.Flags()
	f.Uint32Var(&rate, "rate", 0, "number of sessions to move per second; 0 moves 2% of the node's sessions per second, but at least 50")
	f.DurationVar(&deadline, "deadline", 0, "time limit for the drain; clients that remain at the deadline are disconnected (0 means no limit)")
	f.BoolVar(&leave, "leave", false, "make the node leave the cluster once it is empty")
	f.StringVar(&start.Reason, "reason", "", "reason for the change, shown in the audit log and in status output")
	f.BoolVar(&wait, "wait", false, "show progress and wait until the node is empty")
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		timeout := uint32((max(0, deadline) + time.Second - 1) / time.Second)
		start.Rate, start.TimeoutSeconds, start.Leave = valueIfSet(f, "rate", rate), valueIfSet(f, "deadline", timeout), valueIfSet(f, "leave", leave)
		var outcome *api.Outcome
		err := r.Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) (err error) {
			outcome, err = c.StartDrain(ctx, args[0], start, when.Options()...)
			return err
		})
		if err != nil {
			return err
		}
		if wait && !when.DryRun {
			w := &drainWatcher{remote: r, w: cmd.OutOrStdout(), id: args[0]}
			return w.run(cmd.Context())
		}
		return r.Out.Write(cmd.OutOrStdout(), outcome, func(w io.Writer) { remote.OutcomeTable(w, outcome) })
	}
	return cmd
}

// valueIfSet returns a pointer to value if the named flag was set, and nil otherwise.
func valueIfSet[T any](flags *pflag.FlagSet, name string, value T) *T {
	if !flags.Changed(name) {
		return nil
	}
	return &value
}

// drainWatcher implements "hawser node drain --wait". In the table format, it prints
// progress lines. In the other formats, it prints a single document at the end.
type drainWatcher struct {
	// These fields never change.
	remote *remote.Access
	w      io.Writer
	id     string

	lastLine    string // last line printed
	empty       int    // number of consecutive polls in which the node had no sessions
	relayedOnly int    // number of consecutive polls in which the node had only relayed clients
}

// run waits until the node is empty. An error stops the wait but does not cancel the drain.
func (d *drainWatcher) run(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		var progress *api.DrainProgress
		err := d.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
			progress, err = c.Drain(ctx, d.id)
			return err
		})
		if err != nil {
			return fmt.Errorf("cannot retrieve the progress of the drain (the drain is still running): %w", err)
		}
		line, last, err := d.recordProgress(progress)
		if err != nil {
			return err
		}
		d.printIfChanged(line)
		if last {
			return d.printResult(progress)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// recordProgress processes one progress report from the drain. It returns the line to print
// and reports whether the command can stop waiting.
func (d *drainWatcher) recordProgress(p *api.DrainProgress) (line string, last bool, err error) {
	empty, err := isDrained(p)
	if err != nil {
		return "", false, err
	}
	if d.empty++; !empty {
		d.empty = 0
	}
	if d.relayedOnly++; empty || p.Relayed < p.Pending {
		d.relayedOnly = 0
	}
	if d.relayedOnly == relayedPolls {
		return fmt.Sprintf("%s has no sessions left (%d moved), but it still relays %d clients, which will be disconnected when the node stops; "+
			"configure the load balancer to check /readyz, or add other nodes to each client's URL list", p.Node, p.Done, p.Relayed), true, nil
	}
	return progressLine(p, d.empty == emptyPolls), d.empty == emptyPolls, nil
}

// printIfChanged prints line unless it repeats the previous line.
func (d *drainWatcher) printIfChanged(line string) {
	if d.remote.Out.Format == command.Formats[0] && line != d.lastLine {
		d.lastLine = line
		fmt.Fprintln(command.Lines(d.w), line)
	}
}

// printResult prints the final progress as JSON or YAML. It prints nothing in the table
// format.
func (d *drainWatcher) printResult(p *api.DrainProgress) error {
	if d.remote.Out.Format == command.Formats[0] {
		return nil
	}
	return d.remote.Out.Write(d.w, p, nil)
}

// isDrained reports whether the node is empty. It returns an error if the drain can no longer
// finish.
func isDrained(p *api.DrainProgress) (bool, error) {
	switch p.State {
	case "left":
		return true, nil
	case "draining", "joining":
		return p.Known && p.Pending == 0, nil
	case "down":
		return false, fmt.Errorf("%s went down before the drain finished; its clients will reconnect to other nodes", p.Node)
	}
	return false, fmt.Errorf("the drain of %s was canceled; the node is %s again", p.Node, p.State)
}

func progressLine(p *api.DrainProgress, empty bool) string {
	switch {
	case empty:
		return fmt.Sprintf("%s is empty: %d sessions moved", p.Node, p.Done)
	case !p.Known:
		return fmt.Sprintf("%s has not reported its progress yet", p.Node)
	}
	eta := time.Duration(p.ETASeconds) * time.Second
	rest := fmt.Sprintf("about %v left", eta)
	switch {
	case p.Pending > 0 && p.Relayed == p.Pending:
		rest = "waiting for relayed clients to reconnect elsewhere"
	case p.Waiting > 0 && p.Waiting+p.Relayed == p.Pending:
		rest = fmt.Sprintf("clients that do not move will be disconnected within %v", eta)
	}
	moved := fmt.Sprintf("%d of %d sessions moved", p.Done, p.Done+p.Pending-min(p.Relayed, p.Pending))
	if p.Relayed > 0 {
		moved += ", " + formatConnectionCount(int(p.Relayed)) + " still relayed"
	}
	return fmt.Sprintf("%s %s: %s; %s", p.Node, p.State, moved, rest)
}
