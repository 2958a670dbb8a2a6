package simulate

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim"
	"hawser/sim/chaos"
	"hawser/sim/report"
	"hawser/sim/runner"
	"hawser/sim/scenario"
	"hawser/sim/testbed"
)

// chaosFlags holds the flags of "hawser sim chaos".
type chaosFlags struct {
	engine   engine
	config   *command.Sources
	programs chaos.Programs
	length   time.Duration
	seed     uint64
	trace    string
	format   string
}

func newChaos(e engine) *cobra.Command {
	f := &chaosFlags{engine: e, config: sourcesOf(e.Process)}
	cmd := &cobra.Command{
		Use:   "chaos SCENARIO",
		Short: "Run a scenario with real processes on this machine",
		Long: "Run a scenario in real time, like \"hawser sim run --tier S3\". The nodes are processes on loopback\n" +
			"addresses, which the simulator kills, suspends and disconnects. With --config, they have your NATS\n" +
			"setup, channel rules and replicas. The file's secrets are not needed. Set --bin and --bin-new to\n" +
			"see how an upgrade from one binary to the other affects clients.\n\n" +
			"Before the first fault, the command prints one line of JSON with the addresses and credentials for\n" +
			"your own application. With -o json or -o html, that line goes to standard error.\n\n" +
			"The exit codes are the same as for \"hawser sim run\".",
		Example: "  hawser sim chaos my.sim --config hawser.yml\n" +
			"  hawser sim chaos rolling-deploy --bin ./hawser --bin-new ./next --for 60s",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.programs.Hawser, "bin", "", "hawser binary for the nodes (default: this binary)")
	flags.StringVar(&f.programs.Next, "bin-new", "", "hawser binary for restarted and new nodes (default: the value of --bin)")
	flags.DurationVar(&f.length, "for", 0, "stretch or compress the scenario so that it runs for this long")
	flags.Uint64Var(&f.seed, "seed", 1, "random seed that determines the targets and timing of faults")
	f.config.AddFileFlag(cmd)
	flags.StringVar(&f.trace, "trace", "", "write all events of the run to this file")
	flags.StringVarP(&f.format, "output", "o", "text", "output format: text, json, html")
	return cmd
}

func (f *chaosFlags) run(cmd *cobra.Command, name string) error {
	if err := command.CheckFormat(f.format, resultFormats); err != nil {
		return err
	}
	s, replay, err := f.prepare(name)
	if err != nil {
		return command.Usage(err)
	}
	cfg, err := f.config.Load()
	if err != nil {
		return err
	}
	f.programs.Announce = func(access sim.Access) {
		out := cmd.OutOrStdout()
		if f.format != "text" {
			out = cmd.ErrOrStderr() // standard output must be one document
		}
		_ = json.NewEncoder(out).Encode(access) // fails only if nobody reads the output
	}
	r := runner.Simulation{Run: f.engine.chaos(f.programs), Scenario: s, Seed: f.seed, Config: cfg}
	r.IsConfigured = f.config.Path() != ""
	ctx, cancel := f.engine.Interruptible(cmd.Context())
	defer cancel()
	one, err := playSeed(ctx, r, batch{Replay: replay, Trace: f.trace})
	if err != nil {
		return err
	}
	if err := writeResult(cmd.OutOrStdout(), f.format, one.Result); err != nil {
		return err
	}
	if exit := one.Result.Exit(); exit != report.ExitOK {
		return command.ExitCode(exit)
	}
	return nil
}

// prepare loads the scenario and returns it with the command line that reproduces the run.
// All of its errors are usage errors.
func (f *chaosFlags) prepare(name string) (s *scenario.Scenario, replay string, err error) {
	if s, err = readScenario(name); err != nil {
		return nil, "", err
	}
	if s, err = s.On(scenario.S3); err != nil {
		return nil, "", err
	}
	words := []string{"hawser", "sim", "chaos", name}
	if f.length > 0 {
		if s, err = chaos.Fit(s, f.length); err != nil {
			return nil, "", err
		}
		words = append(words, "--for", f.length.String())
	}
	for _, binary := range []struct {
		flag string
		path *string
	}{{"bin", &f.programs.Hawser}, {"bin-new", &f.programs.Next}} {
		if *binary.path == "" {
			continue
		}
		words = append(words, "--"+binary.flag, *binary.path)
		if *binary.path, err = exec.LookPath(*binary.path); err == nil {
			*binary.path, err = filepath.Abs(*binary.path)
		}
		if err != nil {
			return nil, "", fmt.Errorf("--%s: %w", binary.flag, err)
		}
	}
	return s, f.config.Replay(words), nil
}

// newNATS returns the hidden command that runs one NATS server for "hawser sim chaos".
func newNATS() *cobra.Command {
	return &cobra.Command{
		Use:    "nats-server SPEC",
		Short:  "Run a NATS server for \"sim chaos\" until standard input is closed",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE:   func(cmd *cobra.Command, args []string) error { return testbed.ServeNATS(args[0], cmd.InOrStdin()) },
	}
}

// newNode returns the hidden command that runs one node whose NATS routes pass through the
// simulator's proxies.
func newNode() *cobra.Command {
	return &cobra.Command{
		Use:    "node CONFIG ADDRESS",
		Short:  "Run a node for \"sim chaos\" that accepts NATS routes on ADDRESS",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return testbed.ServeNode(cmd.Context(), args[0], args[1], cmd.ErrOrStderr())
		},
	}
}
