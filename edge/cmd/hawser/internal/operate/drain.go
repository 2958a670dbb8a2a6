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

// drainLook is how often drain --wait asks: as often as nodes report.
const drainLook = time.Second

// emptyLooks is how many looks in a row must find the node empty: what it
// reported last may be from before a client came, or before it knew of the
// drain.
const emptyLooks = 2

// relayedLooks is how many looks in a row may find nothing but clients that the node
// passes on: balancers leave a red node within seconds, and a client that is still
// there knows no other address.
const relayedLooks = 30

func newNodeDrain(p command.Process) *cobra.Command {
	var start api.StartDrain
	var rate uint32
	var deadline time.Duration
	var leave, wait bool
	var when remote.Condition
	cmd := &cobra.Command{
		Use:   "drain ID",
		Short: "Take a node out of the ring and move its sessions to the others",
		Long: "drain moves every session of a node to the nodes below their share. Clients with an SDK do not\n" +
			"notice. The node stays up, without sessions, until hawser node undrain or until it is stopped.\n" +
			"Given again while it drains, it changes what is given, and keeps the rest.\n\n" +
			"With --wait it shows the progress and ends when the node is empty; ending it does not end the drain.\n" +
			"Clients that come through the node to others, and know no other way, are waited for half a minute.",
		Example: "  hawser node drain node-2 --wait",
		Args:    cobra.ExactArgs(1),
	}
	when.AddFlags(cmd)
	f := cmd.Flags()
	f.Uint32Var(&rate, "rate", 0, "sessions per second; 0 is 2 percent of them per second, at least 50")
	f.DurationVar(&deadline, "deadline", 0, "after how long the remaining clients are closed; 0 is never")
	f.BoolVar(&leave, "leave", false, "have the node leave the cluster once it is empty")
	f.StringVar(&start.Reason, "reason", "", "why, for the audit log and for people")
	f.BoolVar(&wait, "wait", false, "show the progress and end when the node is empty")
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		timeout := uint32((max(0, deadline) + time.Second - 1) / time.Second)
		start.Rate, start.TimeoutSeconds, start.Leave = given(f, "rate", rate), given(f, "deadline", timeout), given(f, "leave", leave)
		var outcome *api.Outcome
		err := r.Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) (err error) {
			outcome, err = c.StartDrain(ctx, args[0], start, when.Options()...)
			return err
		})
		if err != nil {
			return err
		}
		if wait && !when.DryRun {
			w := &watch{remote: r, w: cmd.OutOrStdout(), id: args[0]}
			return w.run(cmd.Context())
		}
		return r.Out.Write(cmd.OutOrStdout(), outcome, func(w io.Writer) { remote.OutcomeTable(w, outcome) })
	}
	return cmd
}

// given is the value of a flag that was typed, or nil.
func given[T any](flags *pflag.FlagSet, name string, value T) *T {
	if !flags.Changed(name) {
		return nil
	}
	return &value
}

// watch is one drain --wait. It prints lines for people as the drain goes, or
// one document at its end.
type watch struct {
	// Immutable.
	remote *remote.Access
	w      io.Writer
	id     string

	told  string // the last line that was printed
	empty int    // looks in a row that found the node empty
	rest  int    // looks in a row that found nothing but relayed clients
}

// run ends when the node is empty. Its errors end the waiting only.
func (d *watch) run(ctx context.Context) error {
	ticker := time.NewTicker(drainLook)
	defer ticker.Stop()
	for {
		var progress *api.DrainProgress
		err := d.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
			progress, err = c.Drain(ctx, d.id)
			return err
		})
		if err != nil {
			return fmt.Errorf("the drain goes on, but cannot be watched: %w", err)
		}
		line, last, err := d.look(progress)
		if err != nil {
			return err
		}
		d.tell(line)
		if last {
			return d.end(progress)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// look returns the line for what a look found, and whether it was the last one.
func (d *watch) look(p *api.DrainProgress) (line string, last bool, err error) {
	empty, err := drained(p)
	if err != nil {
		return "", false, err
	}
	if d.empty++; !empty {
		d.empty = 0
	}
	if d.rest++; empty || p.Relayed < p.Pending {
		d.rest = 0
	}
	if d.rest == relayedLooks {
		return fmt.Sprintf("%s has no sessions: %d moved. %d clients still come through it to others, and are cut when it stops: "+
			"have their balancer ask /readyz, or give them more addresses", p.Node, p.Done, p.Relayed), true, nil
	}
	return progressLine(p, d.empty == emptyLooks), d.empty == emptyLooks, nil
}

// tell prints a line once.
func (d *watch) tell(line string) {
	if d.remote.Out.Format == command.Formats[0] && line != d.told {
		d.told = line
		fmt.Fprintln(command.Lines(d.w), line)
	}
}

// end prints the document of the last look; the lines were printed before.
func (d *watch) end(p *api.DrainProgress) error {
	if d.remote.Out.Format == command.Formats[0] {
		return nil
	}
	return d.remote.Out.Write(d.w, p, nil)
}

// drained reports whether the node is empty, and an error when it never will
// be by this drain.
func drained(p *api.DrainProgress) (bool, error) {
	switch p.State {
	case "left":
		return true, nil
	case "draining", "joining":
		return p.Known && p.Pending == 0, nil
	case "down":
		return false, fmt.Errorf("%s went down before it was empty: its clients come back on other nodes by themselves", p.Node)
	}
	return false, fmt.Errorf("the drain of %s was cancelled: it is %s again", p.Node, p.State)
}

func progressLine(p *api.DrainProgress, empty bool) string {
	switch {
	case empty:
		return fmt.Sprintf("%s is empty: %d sessions moved", p.Node, p.Done)
	case !p.Known:
		return fmt.Sprintf("%s has not reported yet", p.Node)
	}
	eta := time.Duration(p.ETASeconds) * time.Second
	rest := fmt.Sprintf("about %v left", eta)
	switch {
	case p.Pending > 0 && p.Relayed == p.Pending:
		rest = "waiting for relayed clients to reconnect elsewhere"
	case p.Waiting > 0 && p.Waiting+p.Relayed == p.Pending:
		rest = fmt.Sprintf("clients that do not move are disconnected within %v", eta)
	}
	return fmt.Sprintf("%s %s: %d moved, %d to go, %.0f %%, %s", p.Node, p.State, p.Done, p.Pending, p.Percent, rest)
}
