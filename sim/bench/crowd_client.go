package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

// crowdReport is one line of output from a client process. The process writes its first
// report when all connection attempts have finished. It writes another report each time the
// parent process instructs it to ping its connections.
type crowdReport struct {
	Crowd    bool   `json:"crowd"` // always true; identifies the line as a report
	Joined   int    `json:"joined"`
	Answered int    `json:"answered"`
	Failed   int    `json:"failed"`          // number of connections that closed or never subscribed
	Error    string `json:"error,omitempty"` // cause of the first connection failure
}

// add merges another report into r.
func (r *crowdReport) add(other crowdReport) {
	r.Joined += other.Joined
	r.Answered += other.Answered
	r.Failed += other.Failed
	if r.Error == "" {
		r.Error = other.Error
	}
}

// newCrowdClientCommand returns the hidden command that `hawser bench crowd` runs as a
// child process. Each child keeps client connections open to one server and reads one
// instruction per line of input. The child exits at the end of its input, so it also exits
// if its parent is killed.
func newCrowdClientCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{Use: "crowd-client", Hidden: true, Args: cobra.NoArgs,
		Short:   "Helper process of \"hawser bench crowd\" that keeps client connections to one server open",
		PreRunE: func(*cobra.Command, []string) error { return o.validate() },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return serveCrowdClient(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout(), *o)
		}}
	cmd.Flags().IntVar(&o.source, "source", 0, "index of the 127.0.0.x source address to dial from")
	o.tls.addFlags(cmd)
	return cmd
}

// serveCrowdClient opens the client connections to one server. It then pings every
// connection each time it reads a line of input.
func serveCrowdClient(ctx context.Context, in io.Reader, out io.Writer, o options) error {
	u, addr, err := resolve(ctx, o.url, false)
	if err != nil {
		return err
	}
	secure, err := o.tls.clientConfig(u)
	if err != nil {
		return err
	}
	s, err := newSwarm(swarmConfig{
		url:    u,
		addr:   addr,
		codec:  o.codec(),
		engine: o.engine,
		window: o.window,
		source: o.source,
		tls:    secure,
	})
	if err != nil {
		return err
	}
	defer s.close()
	joining, cancel := context.WithTimeoutCause(ctx, crowdJoining,
		fmt.Errorf("connections were not established within %v", crowdJoining))
	defer cancel()
	if err := s.connect(joining, o.conns, 0, sameChannel("bench.crowd")); err != nil {
		return err
	}
	debug.FreeOSMemory() // the other processes need the memory that the handshakes used
	reports := json.NewEncoder(out)
	if err := reports.Encode(s.crowdReport()); err != nil {
		return err
	}
	for orders := bufio.NewScanner(in); orders.Scan(); {
		if err := s.pingAll(ctx, o.tolerance); err != nil {
			return err
		}
		if err := reports.Encode(s.crowdReport()); err != nil {
			return err
		}
	}
	return nil
}

// crowdReport returns the connection statistics collected since the previous call.
func (s *swarm) crowdReport() crowdReport {
	t := s.takeCounts()
	r := crowdReport{Crowd: true, Joined: t.joined, Answered: t.answered, Failed: t.failed}
	if t.firstError != nil {
		r.Error = t.firstError.Error()
	}
	return r
}

// pingAll sends a ping command on every connection and waits until all responses have
// arrived or the timeout expires.
func (s *swarm) pingAll(ctx context.Context, most time.Duration) error {
	asked := 0
	s.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			if p.phase == ready {
				asked++
				l.sendPing(p)
			}
		}
	})
	_, err := s.await(ctx, asked, most, s.pingResponseCount)
	return err
}

// pingResponseCount returns the number of ping responses since the last call to takeCounts.
func (s *swarm) pingResponseCount() int {
	n := 0
	s.forEachLoop(func(l *loop) { n += l.tally.answered })
	return n
}

// crowdClient is the handle through which the parent process controls a client process.
type crowdClient struct {
	*server.Process
	orders  io.WriteCloser
	reports chan crowdReport // never closed; see handleLine
}

// startCrowdClient starts the client process for one server.
func startCrowdClient(launch server.Launcher, o options, t *target, source int) (*crowdClient, error) {
	command, err := launch("bench", "crowd-client", "--url", t.url.String(),
		"--conns", strconv.Itoa(o.conns), "--window", strconv.Itoa(o.window), "--source", strconv.Itoa(source),
		"--protocol", o.protocol, "--engine", o.engine, "--loss-timeout", o.tolerance.String(),
		"--key-exchange", o.tls.keyExchange, "--ca-file", o.tls.caFile)
	if err != nil {
		return nil, err
	}
	orders, err := command.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	c := &crowdClient{Process: server.NewProcess("crowd client "+strconv.Itoa(source), command, func() {}),
		orders: orders, reports: make(chan crowdReport, 1)}
	if err := c.Start(c.handleLine); err != nil {
		return nil, err
	}
	return c, nil
}

// handleLine parses a line of the client process's output as a report and queues it. If the
// queue is full, the report is dropped. This can happen only to an unsolicited report,
// because the client reports once per command and the parent waits for each report.
func (c *crowdClient) handleLine(line string) {
	var r crowdReport
	if json.Unmarshal([]byte(line), &r) != nil || !r.Crowd {
		return
	}
	select {
	case c.reports <- r:
	default:
	}
}

// pingAll instructs the client to ping all its connections. Call the report method to get
// the result.
func (c *crowdClient) pingAll() error {
	if _, err := io.WriteString(c.orders, "ask\n"); err != nil {
		return fmt.Errorf("bench: %s: %w\n%s", c.Name, err, c.Output())
	}
	return nil
}

// report waits for the client's next report.
func (c *crowdClient) report(ctx context.Context) (crowdReport, error) {
	select {
	case r := <-c.reports:
		return r, nil
	case <-c.Exited():
		return crowdReport{}, c.EndError()
	case <-ctx.Done():
		return crowdReport{}, fmt.Errorf("bench: %s: %w", c.Name, context.Cause(ctx))
	}
}

// close closes the standard input of the client process and then stops the process with a
// signal.
func (c *crowdClient) close() {
	_ = c.orders.Close() // the process may have exited already
	c.Stop()
}
