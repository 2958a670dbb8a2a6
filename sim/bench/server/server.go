package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"time"

	"hawser/proto/support/ticks"
)

const (
	// serverStart is the time allowed for a node to become ready. Forming a cluster takes
	// about 5 s, or 30 s on a busy machine.
	serverStart = 2 * time.Minute
	// serverDrain is the time allowed for a node to exit after SIGTERM.
	serverDrain = 3 * time.Minute
)

// Server is one node of a cluster under test. Its addresses and data are preserved across
// restarts.
type Server struct {
	// Immutable.
	Name    string
	Launch  Launcher
	Args    []string
	Edge    netip.AddrPort // address on which the node accepts clients
	Admin   string         // base URL for metrics and health checks
	Healthy string         // path under Admin that returns 200 when the node is ready
	Meter   Meter

	process *Process // nil before the first start; accessed only by the goroutine that runs the command
}

// Start launches the node's process. Call Ready to wait until the node is serving.
func (s *Server) Start() error {
	command, err := s.Launch(s.Args...)
	if err != nil {
		return err
	}
	p := NewProcess(s.Name, command, func() {})
	if err := p.Start(func(string) {}); err != nil {
		return err
	}
	s.process = p
	return nil
}

// Ready waits until the health check passes and the "accepts" callback returns true for the
// node's metrics.
func (s *Server) Ready(ctx context.Context, accepts func(map[string]float64) bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, serverStart, fmt.Errorf("%s did not become ready within %v", s.Name, serverStart))
	defer cancel()
	for {
		response, err := get(ctx, s.Admin+s.Healthy)
		if err == nil {
			_ = response.Body.Close()
			var values map[string]float64
			if values, err = s.Metrics(ctx); err == nil && accepts(values) {
				return nil
			}
		}
		select {
		case <-s.process.Exited:
			return s.process.EndError()
		default:
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return fmt.Errorf("bench: %w\n%s", errors.Join(context.Cause(ctx), err), s.process.Output())
		}
	}
}

// Kill kills the process and waits for it to exit.
func (s *Server) Kill() {
	if s.process != nil {
		_ = s.process.command.Process.Kill() // fails if the process has already exited
		<-s.process.Exited
	}
}

// Terminate sends SIGTERM to the process and waits for it to exit.
func (s *Server) Terminate(ctx context.Context) error {
	if err := s.process.command.Process.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("bench: stop %s: %w\n%s", s.Name, err, s.process.Output())
	}
	select {
	case <-s.process.Exited:
		return nil
	case <-time.After(serverDrain):
		return fmt.Errorf("bench: %s did not stop within %v\n%s", s.Name, serverDrain, s.process.Output())
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Metrics returns the server's metrics, keyed by name and labels.
func (s *Server) Metrics(ctx context.Context) (map[string]float64, error) {
	response, err := get(ctx, s.Admin+"/metrics")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	values := make(map[string]float64)
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil { // skip comment lines
			values[name] = value
		}
	}
	return values, lines.Err()
}
