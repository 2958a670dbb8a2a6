package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

const (
	// A caller stops repeating a row after rowTime, but not before minCalls.
	rowTime, minCalls = time.Second, 7
	maxCalls          = 100_000
	// methodTimeout limits one call with its preparation and its effects.
	methodTimeout = time.Minute
)

// methodsOptions holds the flags of `hawser bench methods`.
type methodsOptions struct {
	options
	calls                           int
	via, only                       []string
	node, python, centrifugo, redis string // programs
}

func newMethodsCommand(shared *options, launch server.Launcher) *cobra.Command {
	o := new(methodsOptions)
	cmd := &cobra.Command{
		Use:   "methods",
		Short: "Time every method of the application API through HTTP, NATS and each SDK",
		Long: "Start three nodes, open 1,101 event streams, and call each method with a small and a large input,\n" +
			"one call at a time. Report the median elapsed time of a call beside its mean CPU time.\n\n" +
			"With --centrifugo, also call the equivalent methods of three Centrifugo nodes that share Redis.\n" +
			"The JavaScript SDK is built in, and --python must be able to import the package hawser. The\n" +
			"command requires Linux.",
		Example: "  hawser bench methods --via http,nats,go --only send,presence\n" +
			"  hawser bench methods --centrifugo $HOME/bin/centrifugo",
		Args: cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			o.options = *shared
			return o.validate()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runMethods(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), *o, launch)
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.calls, "calls", 200, "number of calls for each figure; slow methods get fewer")
	f.StringSliceVar(&o.via, "via", []string{"http", "nats", "go", "javascript", "python"}, "ways to call the API")
	f.StringSliceVar(&o.only, "only", nil, "methods to measure; the default is all")
	f.StringVar(&o.node, "node", "node", "path of Node.js")
	f.StringVar(&o.python, "python", "python3", "path of Python")
	f.StringVar(&o.centrifugo, "centrifugo", "", "path of a Centrifugo binary to compare with")
	f.StringVar(&o.redis, "redis", "redis-server", "path of the Redis server for --centrifugo")
	return cmd
}

func (o methodsOptions) validate() error {
	if o.calls < 1 || o.calls > maxCalls {
		return fmt.Errorf("--calls %d: must be between 1 and %d", o.calls, maxCalls)
	}
	for _, list := range []struct {
		flag         string
		given, known []string
	}{
		{"via", o.via, slices.Sorted(maps.Keys(callerOpeners))},
		{"only", o.only, distinctNames(methodRows(), func(row methodRow) string { return row.method })},
	} {
		for _, name := range list.given {
			if !slices.Contains(list.known, name) {
				return fmt.Errorf("--%s %q: must be one of %s", list.flag, name, strings.Join(list.known, ", "))
			}
		}
	}
	if runtime.GOOS != "linux" {
		return errors.New("this benchmark requires Linux")
	}
	return cmp.Or(o.options.validate(), checkFiles(2*fixtureStreams))
}

// A methodColumn is one way to call one product.
type methodColumn struct {
	name    string
	servers *methodServers
	caller
}

// runMethods measures all columns of a row before the next row, so that a change in the machine's speed affects
// them alike. If a call fails, it skips the rest of that row, and returns the error after the report.
func runMethods(ctx context.Context, out, progress io.Writer, o methodsOptions, launch server.Launcher) error {
	ctx, stop := withInterrupt(ctx)
	defer stop()
	own, peer := new(methodServers), &methodServers{isCentrifugo: true}
	defer own.close()
	defer peer.close()
	fmt.Fprintln(progress, "methods: starting the servers")
	if err := own.startHawser(ctx, launch); err != nil {
		return err
	}
	products := []*methodServers{own}
	var columns []methodColumn
	for _, name := range o.via {
		c, err := callerOpeners[name](ctx, o, own)
		if err != nil {
			return fmt.Errorf("--via %s: %w", name, err)
		}
		defer c.close()
		columns = append(columns, methodColumn{name, own, c})
	}
	if o.centrifugo != "" {
		if err := peer.startCentrifugo(ctx, o); err != nil {
			return err
		}
		products, columns = append(products, peer), append(columns, methodColumn{peerColumn, peer, peer.http})
	}
	for _, s := range products {
		if err := s.openFixture(ctx); err != nil {
			return err
		}
	}
	report := newReport(o.options)
	report.Protocol, report.Payload = "", 0
	var err error
	for _, row := range methodRows() {
		if ctx.Err() == nil && (len(o.only) == 0 || slices.Contains(o.only, row.method)) {
			fmt.Fprintf(progress, "methods: %s, %s\n", row.method, row.input)
			err = errors.Join(err, measureRow(ctx, report, row, products, columns, o.calls))
		}
	}
	if o.format == "json" {
		return errors.Join(err, report.write(out, o.format))
	}
	return errors.Join(err, report.writeMethods(out))
}

func measureRow(
	ctx context.Context,
	report *Report,
	row methodRow,
	products []*methodServers,
	columns []methodColumn,
	calls int,
) error {
	for _, s := range products {
		if err := s.setUp(ctx, row.setUp); err != nil {
			return fmt.Errorf("set up %s, %s: %w", row.method, row.input, err)
		}
	}
	for _, column := range columns {
		call, err := column.prepare(row.apiCall)
		if errors.Is(err, errNoSuchMethod) {
			continue
		}
		run := Run{Target: column.name, Scenario: row.method, Case: row.input, Conns: fixtureStreams}
		if err == nil {
			err = measureCalls(ctx, &run, row, column.servers, call, calls)
		}
		if err != nil {
			return fmt.Errorf("%s, %s, through %s: %w", row.method, row.input, column.name, err)
		}
		report.Runs = append(report.Runs, run)
	}
	return nil
}

// measureCalls repeats a call, and adds the results to run. The first call only warms up.
func measureCalls(ctx context.Context, run *Run, row methodRow, s *methodServers, call timedCall, calls int) error {
	var elapsed []time.Duration
	var servers, callers time.Duration
	for i, began := 0, time.Now(); i <= calls && (i <= minCalls || time.Since(began) < rowTime); i++ {
		cost, serverCPU, err := measureCall(ctx, row, s, call)
		if err != nil {
			return err
		}
		if i > 0 {
			elapsed, servers, callers = append(elapsed, cost.Elapsed), servers+serverCPU, callers+cost.CPU
		}
	}
	slices.Sort(elapsed)
	n := len(elapsed)
	run.add("call_count", float64(n))
	run.add("elapsed_min_ms", elapsed[0].Seconds()*1000)
	run.add("elapsed_p50_ms", elapsed[n/2].Seconds()*1000)
	run.add("server_cpu_ms_per_call", servers.Seconds()*1000/float64(n))
	run.add("caller_cpu_ms_per_call", callers.Seconds()*1000/float64(n))
	return nil
}

// measureCall makes one call. The servers' CPU time excludes the preparation, and includes the deliveries and
// disconnects that the row expects, even if they follow the response.
func measureCall(
	ctx context.Context,
	row methodRow,
	s *methodServers,
	call timedCall,
) (cost callCost, serverCPU time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, methodTimeout)
	defer cancel()
	if err := s.callAll(ctx, row.before); err != nil {
		return cost, 0, fmt.Errorf("prepare: %w", err)
	}
	if err := s.openStreams(ctx, row.closes, func(int) streamPlan { return leaverPlan }); err != nil {
		return cost, 0, err
	}
	before, err := s.cpuTime()
	if err == nil {
		cost, err = call(ctx)
	}
	if err == nil {
		err = s.awaitEffects(ctx, row.deliveries+row.closes)
	}
	after, afterErr := s.cpuTime()
	return cost, after - before, cmp.Or(err, afterErr)
}

// peerColumn is the name of the column for Centrifugo.
const peerColumn = "centrifugo"

// writeMethods prints a row for each method and input, and a column for each way to call it.
func (r *Report) writeMethods(w io.Writer) error {
	fmt.Fprintln(w, r.Machine.describe())
	fmt.Fprint(w, "milliseconds per call: elapsed (CPU of the servers + CPU of the caller)\n\n")
	label := func(run Run) string { return run.Scenario + ", " + run.Case }
	targets := distinctNames(r.Runs, func(run Run) string { return run.Target })
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(out, "\t%s\t\n", strings.Join(targets, "\t"))
	runs, methods := slices.Clone(r.Runs), distinctNames(r.Runs, func(run Run) string { return run.Scenario })
	slices.SortStableFunc(runs, func(a, b Run) int {
		return slices.Index(methods, a.Scenario) - slices.Index(methods, b.Scenario)
	})
	for _, name := range distinctNames(runs, label) {
		cells := make([]Run, len(targets))
		for _, run := range r.Runs {
			if label(run) == name {
				cells[slices.Index(targets, run.Target)] = run
			}
		}
		writeRow(out, name, cells, func(run Run) string {
			elapsed, ok := run.value("elapsed_p50_ms")
			if !ok {
				return "-"
			}
			servers, _ := run.value("server_cpu_ms_per_call")
			caller, _ := run.value("caller_cpu_ms_per_call")
			return fmt.Sprintf("%.2f (%.2f + %.2f)", elapsed, servers, caller)
		})
	}
	return out.Flush()
}
