package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

// Limits of the `hawser bench crowd` command.
const (
	maxServers     = 64
	crowdTimeout   = 20 * time.Minute     // timeout for the whole command
	crowdJoining   = 5 * time.Minute      // timeout for opening the connections of one group of client processes
	crowdHandshake = 3 * time.Millisecond // time added to crowdTimeout for each TLS connection
	// crowdBytes is the memory budget for one connection, including both of its ends.
	// `hawser bench crowd` measured about 9.5 KB in the kernel, plus a total of 3 KB in the
	// client and server processes. The rest of the budget is a safety margin.
	crowdBytes = 20 << 10
)

// newCrowdCommand returns `hawser bench crowd`.
func newCrowdCommand(o *options, launch server.Launcher) *cobra.Command {
	cmd := &cobra.Command{Use: "crowd", Args: cobra.NoArgs,
		Short: "Measure very large connection counts using multiple processes",
		Long: "Start several servers and one client process for each, so that no process exceeds its open file\n" +
			"limit. Open --conns connections to each server, hold them for --duration, then ping every\n" +
			"connection.\n\n" +
			"  hawser bench crowd --servers 12 --conns 17000",
		PreRunE: func(*cobra.Command, []string) error { return o.validateCrowd() },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runCrowd(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), *o, launch)
		}}
	cmd.Flags().IntVar(&o.servers, "servers", 12, "number of server processes; a separate client process is started for each server")
	o.tls.addFlags(cmd)
	return cmd
}

func (o options) validateCrowd() error {
	if err := o.validate(); err != nil {
		return err
	}
	if o.servers < 1 || o.servers > maxServers {
		return fmt.Errorf("--servers %d: must be between 1 and %d", o.servers, maxServers)
	}
	if o.other != "" {
		return fmt.Errorf("--compare %s: not supported by the crowd command; use the idle scenario to compare memory usage", o.other)
	}
	m, ok := server.ReadMemory()
	if fit := m.Available / crowdBytes; ok && int64(o.servers*o.conns) > fit {
		return fmt.Errorf("--servers %d --conns %d: this machine has enough memory for only %d connections",
			o.servers, o.conns, fit)
	}
	return nil
}

// runCrowd runs `hawser bench crowd` and prints the report. If some connections did not
// respond to a ping, it prints the report and then returns an error.
func runCrowd(ctx context.Context, out, progress io.Writer, o options, launch server.Launcher) error {
	ctx, stop := withInterrupt(ctx)
	defer stop()
	timeout := crowdTimeout
	if o.tls.enabled {
		timeout += time.Duration(o.servers*o.conns) * crowdHandshake
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("bench: crowd: timed out after %v", timeout))
	defer cancel()
	remove, err := o.tls.createCertificate()
	if err != nil {
		return fmt.Errorf("crowd: %w", err)
	}
	defer remove()
	c := &crowd{options: o, launch: launch, progress: progress}
	defer c.close()
	r, err := c.measure(ctx)
	if len(r.Values) == 0 {
		return fmt.Errorf("crowd: %w", err)
	}
	report := newReport(o)
	report.Runs = []Run{r}
	report.addNote(c.servers[0].noteTLS())
	if _, ok := r.value("kernel_bytes_per_connection"); ok {
		report.addNote("kernel memory covers both ends of each connection and is measured machine-wide (Slab in /proc/meminfo)")
	}
	return errors.Join(err, report.write(out, o.format))
}

// crowd manages the child processes of `hawser bench crowd`, both servers and clients. Only
// the goroutine that runs the command may use it.
type crowd struct {
	// Immutable.
	options  options
	launch   server.Launcher
	progress io.Writer

	servers []*target
	clients []*crowdClient // one client process per server, appended as each process starts
}

// close stops all child processes. It stops the clients first so that the servers do not
// have any connections to drain.
func (c *crowd) close() {
	var ending sync.WaitGroup
	for _, client := range c.clients {
		ending.Go(client.close)
	}
	ending.Wait()
	for _, server := range c.servers {
		ending.Go(server.close)
	}
	ending.Wait()
}

// measure opens the client connections, keeps them open for --duration, measures memory
// usage, and pings every connection.
func (c *crowd) measure(ctx context.Context) (Run, error) {
	total := c.options.servers * c.options.conns
	r := Run{Target: "hawser", Scenario: "crowd", Case: strconv.Itoa(c.options.servers) + " servers", Conns: total}
	if err := c.openServers(ctx); err != nil {
		return r, err
	}
	if c.options.tls.enabled { // see runIdle
		c.meters().Collect(ctx)
		if err := waitForStableRSS(ctx, c.meters()); err != nil {
			return r, err
		}
	}
	before, err := c.measureMemory(ctx)
	if err != nil {
		return r, err
	}
	began := time.Now()
	joined, err := c.connect(ctx)
	if err != nil {
		return r, err
	}
	took := time.Since(began)
	fmt.Fprintf(c.progress, "crowd: opened %d connections in %.1f s\n", joined, took.Seconds())
	if err := pause(ctx, c.options.duration); err != nil {
		return r, err
	}
	if err := waitForStableRSS(ctx, c.meters()); err != nil {
		return r, err
	}
	after, err := c.measureMemory(ctx)
	if err != nil {
		return r, err
	}
	began = time.Now()
	answers, err := c.pingAll(ctx)
	if err != nil {
		return r, err
	}
	r.add("connections_count", float64(joined))
	r.add("connect_seconds", took.Seconds())
	r.add("connections_per_second", float64(joined)/took.Seconds())
	r.add("answered_count", float64(answers.Answered))
	r.add("ended_count", float64(answers.Failed))
	r.add("answer_seconds", time.Since(began).Seconds())
	r.addWeight(before, after, joined)
	if answers.Answered < total {
		return r, fmt.Errorf("bench: %d of %d connections responded and %d were closed; first error: %s",
			answers.Answered, total, answers.Failed, answers.Error)
	}
	return r, nil
}

// openServers starts the servers and warms them up.
func (c *crowd) openServers(ctx context.Context) error {
	o := c.options
	o.spawn = true
	for i := range o.servers {
		t, err := openHawser(ctx, o, c.launch)
		if err != nil {
			return err
		}
		c.servers = append(c.servers, t)
		if err := warmUp(ctx, t, o); err != nil {
			return fmt.Errorf("server %d: %w", i, err)
		}
	}
	fmt.Fprintf(c.progress, "crowd: started %d servers\n", o.servers)
	return nil
}

// connect starts the client processes and waits until all of them have connected. With TLS,
// only one process for every two CPUs connects at a time, because thousands of concurrent
// handshakes would exceed the servers' handshake timeout.
func (c *crowd) connect(ctx context.Context) (joined int, err error) {
	size := len(c.servers)
	if c.options.tls.enabled {
		size = max(runtime.NumCPU()/2, 1)
	}
	for group := range slices.Chunk(c.servers, size) {
		first := len(c.clients)
		for _, t := range group {
			client, err := startCrowdClient(c.launch, c.options, t, len(c.clients)*sourceAddrCount(c.options.conns))
			if err != nil {
				return 0, err
			}
			c.clients = append(c.clients, client)
		}
		sum, err := collectReports(ctx, c.clients[first:], crowdJoining)
		if err != nil {
			return 0, err
		}
		if sum.Failed > 0 {
			return 0, fmt.Errorf("bench: %d of %d connections failed; first error: %s", sum.Failed, len(group)*c.options.conns, sum.Error)
		}
		if joined += sum.Joined; len(c.clients) < len(c.servers) {
			fmt.Fprintf(c.progress, "crowd: %d connections so far\n", joined)
		}
	}
	return joined, nil
}

// pingAll instructs every client process to ping its connections, and returns the combined
// report.
func (c *crowd) pingAll(ctx context.Context) (crowdReport, error) {
	for _, client := range c.clients {
		if err := client.pingAll(); err != nil {
			return crowdReport{}, err
		}
	}
	return collectReports(ctx, c.clients, c.options.tolerance+server.StartTimeout)
}

// collectReports waits for the next report from each given client process and returns the
// combined report.
func collectReports(ctx context.Context, clients []*crowdClient, most time.Duration) (sum crowdReport, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, most, fmt.Errorf("no response within %v", most))
	defer cancel()
	for _, client := range clients {
		r, err := client.report(ctx)
		if err != nil {
			return sum, err
		}
		sum.add(r)
	}
	return sum, nil
}

// weight holds the memory usage of all server processes and of the kernel.
type weight struct {
	servers server.Usage
	kernel  server.Memory
	known   bool // true if the kernel's memory usage could be read
}

// measureMemory forces a garbage collection on all servers and reads their memory usage.
func (c *crowd) measureMemory(ctx context.Context) (w weight, err error) {
	all := c.meters()
	all.Collect(ctx)
	if w.servers, err = all.Read(ctx); err != nil {
		return w, err
	}
	w.kernel, w.known = server.ReadMemory()
	return w, nil
}

func (c *crowd) meters() server.Meters {
	var all server.Meters
	for _, t := range c.servers {
		all = append(all, t.meter)
	}
	return all
}

// addWeight records the memory used per connection, given n connections.
func (r *Run) addWeight(before, after weight, n int) {
	per := func(name string, before, after int64) {
		r.add(name+"_bytes_per_connection", float64(after-before)/float64(n))
	}
	per("rss", before.servers.RSS, after.servers.RSS)
	if after.servers.Go {
		per("user", before.servers.User(), after.servers.User())
	}
	if before.known && after.known {
		per("kernel", before.kernel.Slab, after.kernel.Slab)
	}
}
