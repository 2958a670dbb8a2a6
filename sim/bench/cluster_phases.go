package bench

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// clusterPhase is one step of the cluster benchmark. Each phase is reported separately.
type clusterPhase struct {
	name string
	help string
	run  func(ctx context.Context, s *clusterRun, r *Run) error
}

// clusterPhases lists the phases in execution order.
var clusterPhases = []clusterPhase{
	{"connect", "connect all clients to a newly started cluster", runClusterConnect},
	{"deliver", "publish to every channel, then measure memory and file descriptors", runDeliver},
	{"reconnect", "drop all connections simultaneously, resume the sessions, then repeat the deliver phase", runReconnect},
	{"drop", "drop the connections of Go SDK clients one at a time", runDrop},
	{"kill", "kill one node with SIGKILL, then restart it", runKill},
	{"restart", "restart the nodes one at a time with SIGTERM", runRestart},
}

func clusterPhaseNames() (all []string) {
	for _, p := range clusterPhases {
		all = append(all, p.name)
	}
	return all
}

// clusterHelp returns one line of help for each phase.
func clusterHelp() string {
	var b strings.Builder
	for _, p := range clusterPhases {
		fmt.Fprintf(&b, "  %-10s %s\n", p.name, p.help)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func runClusterConnect(ctx context.Context, s *clusterRun, r *Run) error {
	return s.measureConnects(ctx, r, s.clients.connect)
}

func runReconnect(ctx context.Context, s *clusterRun, r *Run) error {
	if err := s.measureConnects(ctx, r, s.clients.drop); err != nil {
		return err
	}
	return runDeliver(ctx, s, r)
}

// measureConnects calls the "do" callback and measures the elapsed time and CPU time needed
// to connect all clients. The --window flag limits the number of concurrent connection
// attempts.
func (s *clusterRun) measureConnects(ctx context.Context, r *Run, do func()) error {
	atOnce := s.clients.window.Swap(int64(s.options.window))
	defer s.clients.window.Store(atOnce)
	use, err := measureCPU(ctx, s.adminMeters(), func() error {
		s.clients.takeCounts()
		do()
		return s.clients.awaitConnected(ctx, 0)
	})
	if err != nil {
		return err
	}
	r.add("connections_per_second", float64(s.options.conns)/use.period.Seconds())
	r.addCost("server_cpu_us_per_connection", use, time.Microsecond, s.options.conns)
	return s.addPlaces(ctx, r)
}

// runKill kills the second node to simulate a crash, then restarts it.
func runKill(ctx context.Context, s *clusterRun, r *Run) error {
	victim := s.cluster.Nodes()[1]
	s.clients.takeCounts()
	if err := s.crash(ctx, 0, victim); err != nil {
		return err
	}
	s.addOutage(r, s.clients.takeCounts())
	if err := s.cluster.Start(ctx, victim); err != nil {
		return err
	}
	return s.addPlaces(ctx, r)
}

// runRestart performs a rolling restart of all nodes.
func runRestart(ctx context.Context, s *clusterRun, r *Run) error {
	s.clients.takeCounts()
	began := time.Now()
	for _, m := range s.cluster.Nodes() {
		if err := m.Drain(ctx); err != nil {
			return err
		}
		if err := s.cluster.Start(ctx, m); err != nil {
			return err
		}
	}
	took := time.Since(began)
	if err := s.awaitRecovery(ctx); err != nil {
		return err
	}
	count := s.clients.takeCounts()
	r.add("restart_seconds", took.Seconds())
	r.add("moved_count", float64(count.moves))
	s.addOutage(r, count)
	return s.addPlaces(ctx, r)
}
