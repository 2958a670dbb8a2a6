package bench

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// clusterPhase is one part of the story, and a row of the report.
type clusterPhase struct {
	name string
	help string
	run  func(ctx context.Context, s *clusterStory, r *Run) error
}

// clusterPhases, in the order in which they are played.
var clusterPhases = []clusterPhase{
	{"connect", "all clients connect to a cold cluster", playConnect},
	{"deliver", "publications to all channels, one by one; memory and descriptors of the nodes", playDeliver},
	{"reconnect", "all clients lose TCP at once and come back with their tokens; then as deliver", playReconnect},
	{"drop", "clients of the Go SDK lose TCP, one at a time", playDrop},
	{"kill", "kill -9 of one node, which then starts again", playKill},
	{"restart", "a rolling restart by TERM, one node after the other", playRestart},
}

func clusterPhaseNames() (all []string) {
	for _, p := range clusterPhases {
		all = append(all, p.name)
	}
	return all
}

// clusterHelp is a line for each phase.
func clusterHelp() string {
	var b strings.Builder
	for _, p := range clusterPhases {
		fmt.Fprintf(&b, "  %-10s %s\n", p.name, p.help)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func playConnect(ctx context.Context, s *clusterStory, r *Run) error {
	return s.measureConnects(ctx, r, s.clients.connect)
}

func playReconnect(ctx context.Context, s *clusterStory, r *Run) error {
	if err := s.measureConnects(ctx, r, s.clients.drop); err != nil {
		return err
	}
	return playDeliver(ctx, s, r)
}

// measureConnects measures what it takes until all clients are connected after
// do, with --window of them coming up at once.
func (s *clusterStory) measureConnects(ctx context.Context, r *Run, do func()) error {
	all := s.cluster.meters()
	before, err := all.Read(ctx)
	if err != nil {
		return err
	}
	s.clients.take()
	atOnce := s.clients.window.Swap(int64(s.options.window))
	defer s.clients.window.Store(atOnce)
	began := time.Now()
	do()
	if err := s.awaitClients(ctx, 0); err != nil {
		return err
	}
	took := time.Since(began)
	after, err := all.Read(ctx)
	if err != nil {
		return err
	}
	r.add("connections_per_second", float64(s.options.conns)/took.Seconds())
	r.addCPU(before, after, true, time.Microsecond, "server_cpu_us_per_connection", s.options.conns)
	return s.addPlaces(ctx, r)
}

// calm is how long nothing must happen to clients after a fault: those that are
// cut by way of another node learn it later.
const calm = 2 * time.Second

// playKill ends the second node as a crash does.
func playKill(ctx context.Context, s *clusterStory, r *Run) error {
	victim := s.cluster.servers[1]
	s.clients.take()
	victim.Kill()
	if err := s.awaitClients(ctx, calm); err != nil {
		return err
	}
	s.addCuts(r, s.clients.take())
	if err := s.cluster.start(ctx, victim); err != nil {
		return err
	}
	return s.addPlaces(ctx, r)
}

// addCuts adds how many clients lost their connection, and for how long.
func (s *clusterStory) addCuts(r *Run, count roamed) {
	r.add("cut_percent", 100*float64(count.cuts)/float64(s.options.conns))
	if count.cuts > 0 {
		r.addBack(&count.back)
		fmt.Fprintf(s.progress, "cluster: %s: %d connections were cut, the first: %v\n", s.cluster.name, count.cuts, count.first)
	}
}

// playRestart stops each node as a deployment does, and starts it again.
func playRestart(ctx context.Context, s *clusterStory, r *Run) error {
	s.clients.take()
	began := time.Now()
	for _, m := range s.cluster.servers {
		if err := m.Terminate(ctx); err != nil {
			return err
		}
		if err := s.cluster.start(ctx, m); err != nil {
			return err
		}
	}
	took := time.Since(began)
	if err := s.awaitClients(ctx, calm); err != nil {
		return err
	}
	count := s.clients.take()
	r.add("restart_seconds", took.Seconds())
	r.add("moved_count", float64(count.moves))
	s.addCuts(r, count)
	return s.addPlaces(ctx, r)
}
