package simulate

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/report"
	"hawser/sim/soak"
	"hawser/sim/testbed/subscriber"
)

// disconnectsFlags holds the flags of "hawser sim disconnects".
type disconnectsFlags struct {
	process command.Process
	config  soak.Config
	kinds   []string
	format  string
}

func newDisconnects(p command.Process) *cobra.Command {
	f := &disconnectsFlags{process: p, config: soak.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "disconnects",
		Short: "Measure the disconnect rate in a soak test with real processes",
		Long: "Start a cluster on this machine, connect clients of every protocol over TLS, and publish at a steady\n" +
			"rate. Upgrade, pause, restart and crash the nodes on a schedule. Report the disconnect rate by cause\n" +
			"and the reconnect time. An interval of 0 disables its action. Press Ctrl-C for an early report.\n\n" +
			"The exit code is 1 if a publication was silently lost or repeated, or if a client did not return.",
		Example: "  hawser sim disconnects --for 30m\n  hawser sim disconnects --for 24h --upgrade-every 1h --restart-every 0 --crash-every 24h",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	for _, k := range f.config.Kinds {
		f.kinds = append(f.kinds, string(k))
	}
	flags, c := cmd.Flags(), &f.config
	flags.SortFlags = false
	flags.DurationVar(&c.Length, "for", c.Length, "how long to measure")
	flags.IntVar(&c.Nodes, "nodes", c.Nodes, "number of nodes: 1, 3 or 5")
	flags.IntVar(&c.Clients, "clients", c.Clients, "number of clients")
	flags.StringSliceVar(&f.kinds, "kinds", f.kinds, "kinds of client, among which the clients are divided equally")
	flags.Float64Var(&c.Rate, "rate", c.Rate, "publications per second that each client receives")
	flags.DurationVar(&c.Schedule.Upgrade, "upgrade-every", c.Schedule.Upgrade, "interval between in-place upgrades of all nodes")
	flags.DurationVar(&c.Schedule.Restart, "restart-every", c.Schedule.Restart, "interval between rolling restarts of all nodes, each with a drain")
	flags.DurationVar(&c.Schedule.Pause, "pause-every", c.Schedule.Pause, "interval between pauses of one node with SIGSTOP")
	flags.DurationVar(&c.Schedule.PauseLength, "pause-for", c.Schedule.PauseLength, "length of each pause")
	flags.DurationVar(&c.Schedule.Crash, "crash-every", c.Schedule.Crash, "interval between crashes of one node with SIGKILL")
	flags.DurationVar(&c.DropEvery, "drop-every", c.DropEvery, "interval at which one SDK client's connection is cut to measure its reconnect time")
	flags.StringVar(&c.Program, "bin", "", "hawser binary for the nodes (default: this binary)")
	flags.StringVarP(&f.format, "output", "o", "text", "output format: text, json")
	return cmd
}

func (f *disconnectsFlags) run(cmd *cobra.Command) (err error) {
	if err := command.CheckFormat(f.format, []string{"text", "json"}); err != nil {
		return err
	}
	f.config.Kinds, f.config.Progress = nil, cmd.ErrOrStderr()
	for _, k := range f.kinds {
		f.config.Kinds = append(f.config.Kinds, subscriber.Kind(k))
	}
	if err := f.config.Validate(); err != nil {
		return command.Usage(err)
	}
	if f.config.Program == "" {
		if f.config.Program, err = os.Executable(); err != nil {
			return fmt.Errorf("cannot locate this binary: %w", err)
		}
	}
	ctx, cancel := f.process.Interruptible(cmd.Context())
	defer cancel()
	result, err := soak.Run(ctx, f.config)
	if err != nil {
		return err
	}
	if f.format == "json" {
		err = json.NewEncoder(cmd.OutOrStdout()).Encode(result)
	} else {
		err = result.WriteText(cmd.OutOrStdout())
	}
	if err == nil && !result.OK() {
		return command.ExitCode(report.ExitBroken)
	}
	return err
}
