package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/bare"
	"hawser/sim/bench/server"
)

// Command returns the `hawser bench` command.
func Command() *cobra.Command { return newCommand(server.ThisProgram) }

func newCommand(launch server.Launcher) *cobra.Command {
	o := new(options)
	parent := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a server's connection rate, memory usage, fan-out and echo latency",
		Long: "Generate load on a hawser server and report throughput, latency and the server's CPU and memory usage.\n" +
			"With --spawn, the command starts its own server and stops it afterwards:\n\n" +
			"  hawser bench all --spawn --compare bare-gws\n" +
			"  hawser bench all --spawn --tls --bun $HOME/bin/bun --centrifugo $HOME/bin/centrifugo",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	addFlags(parent, o)
	add := func(name, help string, which []scenario) {
		cmd := &cobra.Command{Use: name, Short: help, Args: cobra.NoArgs,
			// Validate in PreRunE so that the exit code is 2, as for other invalid flags.
			PreRunE: func(*cobra.Command, []string) error { return o.validateScenario() },
			RunE: func(cmd *cobra.Command, _ []string) error {
				return runCommand(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), *o, launch, which)
			}}
		o.tls.addFlags(cmd)
		o.products.addFlags(cmd)
		o.channels.addFlags(cmd)
		cmd.Flags().StringSliceVar(&o.dialects, "dialects", nil,
			"repeat the benchmark on hawser with the client protocols of other products: "+
				"centrifugo (in the wire format of --protocol), pusher or both")
		parent.AddCommand(cmd)
	}
	for _, s := range scenarios {
		add(s.name, s.help, []scenario{s})
	}
	add(storm.name, storm.help, []scenario{storm})
	add("all", "Run connect, idle, fanout and echo in sequence", scenarios)
	parent.AddCommand(
		newCrowdCommand(o, launch), newCrowdClientCommand(o), newClusterCommand(o, launch), newAPICommand(o, launch),
		newScaleCommand(o, launch), newScaleWorkerCommand(), newAppCommand(o, launch),
		newMethodsCommand(o, launch),
		newBareCommand("bare-gws", bare.ServeGWS), newBareCommand("bare-epoll", bare.ServeEpoll),
		newBareStreamCommand())
	return parent
}

// newBareCommand returns the hidden command that --compare runs as a child process.
func newBareCommand(name string, serve func(context.Context, io.Writer) error) *cobra.Command {
	return &cobra.Command{Use: name, Hidden: true, Args: cobra.NoArgs,
		Short: "Run the comparison server for --compare " + name,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := withInterrupt(cmd.Context())
			defer stop()
			return serve(ctx, cmd.OutOrStdout())
		}}
}

func addFlags(cmd *cobra.Command, o *options) {
	f := cmd.PersistentFlags()
	f.StringVar(&o.url, "url", "ws://127.0.0.1:8080/ws/demo",
		"WebSocket URL of the server: ws://host:port/ws/<tenant>, or the same with wss://")
	f.StringVar(&o.nats, "nats", "nats://127.0.0.1:4222", "NATS URL to publish to; if empty, publish over a WebSocket")
	f.StringVar(&o.prefix, "prefix", "hw", "NATS subject prefix")
	f.StringVar(&o.admin, "admin", "http://127.0.0.1:8090",
		"URL of the admin endpoint that reports the server's CPU and memory usage; if empty, the endpoint is not used")
	f.IntVar(&o.pid, "pid", 0,
		"process ID of a local server; if set, CPU and memory usage are read from /proc instead of the admin endpoint")
	f.StringVar(&o.token, "token", "", "token that every client sends in its connect command")
	f.BoolVar(&o.own, "i-own-this-target", false, "allow a target that is not on a loopback address")
	f.BoolVar(&o.spawn, "spawn", false,
		"start a temporary server on free ports; --url, --admin and a non-empty --nats are then ignored")
	f.StringVar(&o.other, "compare", "",
		"repeat the benchmark on a minimal server: bare-gws, or bare-epoll (Linux only)")
	f.IntVar(&o.conns, "conns", 1000, "number of connections (per server for the crowd command)")
	f.DurationVar(&o.duration, "duration", 3*time.Second,
		"duration of each measurement (for the crowd command, how long to keep the connections open)")
	f.StringVar(&o.stall, "stall", "",
		"in the fanout scenario, repeat each measurement while this percentage of clients (such as 1%) stops reading")
	f.IntSliceVar(&o.bursts, "bursts", []int{1, 4, 16, 64},
		"burst sizes to test in the fanout scenario; a burst is a group of messages published back to back")
	f.IntVar(&o.payload, "payload", 128, "payload size in bytes")
	f.IntVar(&o.rate, "rate", 0, "connections per second in the connect and storm scenarios, "+
		"or total messages per second in the echo scenario; if 0, the benchmark runs as fast as the server can respond")
	f.IntVar(&o.window, "window", 128, "maximum number of concurrent connection attempts")
	f.StringVar(&o.protocol, "protocol", "proto", "wire format: proto or json")
	f.StringVar(&o.engine, "engine", "auto",
		"client I/O engine: \"poll\" (Linux only), \"goroutine\", or \"auto\" (uses \"poll\" if available)")
	f.DurationVar(&o.tolerance, "loss-timeout", 10*time.Second, "time to wait for a message before counting it as lost")
	f.StringVarP(&o.format, "output", "o", "table", "output format: table or json")
}

// withInterrupt returns a context that is canceled on SIGINT or SIGTERM.
func withInterrupt(ctx context.Context) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
}

// runCommand runs the scenarios on all targets and prints the report. If a scenario fails,
// it prints the results collected so far.
func runCommand(
	ctx context.Context,
	out, progress io.Writer,
	o options,
	launch server.Launcher,
	which []scenario,
) error {
	ctx, stop := withInterrupt(ctx)
	defer stop()
	remove, err := o.tls.createCertificate()
	if err != nil {
		return err
	}
	defer remove()
	r := &runner{options: o, launch: launch, progress: progress, report: newReport(o)}
	for _, s := range which {
		if err = r.run(ctx, s); err != nil {
			err = fmt.Errorf("%s: %w", s.name, err)
			break
		}
	}
	return errors.Join(err, r.report.finish(out, o.format))
}

// runner holds the state of one invocation of a benchmark command.
type runner struct {
	options  options
	launch   server.Launcher
	progress io.Writer
	report   *Report
	source   int // index of the first 127.0.0.x source address for the next scenario; see swarm.source
}

// run executes one scenario against all target servers. Servers that the benchmark started
// are restarted for each scenario. Otherwise, memory left over from earlier connections
// would make new connections look cheaper than they are.
func (r *runner) run(ctx context.Context, s scenario) error {
	targets, err := openTargets(ctx, r.options, r.launch)
	defer func() {
		for _, t := range targets {
			t.close()
		}
	}()
	if err != nil {
		return err
	}
	for _, t := range targets {
		if t.subscribesOnly && s.name == "echo" {
			r.report.addNote(t.name + " has no echo results, because its clients cannot receive their own publications")
			continue
		}
		r.report.addNote(noteMeter(t))
		fmt.Fprintf(r.progress, "%s: %s, %d connections\n", s.name, t.name, r.options.conns)
		t.source = r.source
		runs, err := s.run(ctx, t, r.options)
		r.source = t.source
		r.report.addNote(t.noteTLS())
		r.report.addNote(noteFewConns(runs))
		r.report.Runs = append(r.report.Runs, runs...)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return nil
}
