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
	// serverStart is how long a node may take until it is ready: a cluster that
	// forms takes some 5 s, on a busy machine 30.
	serverStart = 2 * time.Minute
	// serverDrain is how long it may take from TERM to its end.
	serverDrain = 3 * time.Minute
)

// Server is one server of a measured cluster. It keeps its addresses and its
// data over restarts, as a machine does.
type Server struct {
	// Immutable.
	Name    string
	Launch  Launcher
	Args    []string
	Edge    netip.AddrPort // for clients
	Admin   string         // URL of metrics and health
	Healthy string         // path below admin that answers 200 when the node is ready
	Meter   Meter

	process *Process // owned by run; nil before the first start
}

// Start starts the process; Ready waits for it.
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

// Ready returns when the node is ready and accepts.
func (s *Server) Ready(ctx context.Context, accepts func(map[string]float64) bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, serverStart, fmt.Errorf("%s is not ready within %v", s.Name, serverStart))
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
		if !ticks.Sleep(ctx, lookAgain) {
			return fmt.Errorf("bench: %w\n%s", errors.Join(context.Cause(ctx), err), s.process.Output())
		}
	}
}

// Kill ends the process as a crash does, and returns when it is gone.
func (s *Server) Kill() {
	if s.process != nil {
		_ = s.process.command.Process.Kill() // fails when it has ended
		<-s.process.Exited
	}
}

// Terminate stops the process as a deployment does, and returns when it has
// ended.
func (s *Server) Terminate(ctx context.Context) error {
	if err := s.process.command.Process.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("bench: stop %s: %w\n%s", s.Name, err, s.process.Output())
	}
	select {
	case <-s.process.Exited:
		return nil
	case <-time.After(serverDrain):
		return fmt.Errorf("bench: %s has not stopped within %v\n%s", s.Name, serverDrain, s.process.Output())
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Metrics are all values of the process by their names with labels.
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
		if value, err := strconv.ParseFloat(text, 64); err == nil { // else a comment
			values[name] = value
		}
	}
	return values, lines.Err()
}
