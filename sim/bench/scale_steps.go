package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

// startTraffic starts the publishers, and checks the deliveries without a fault.
func (s *scaleRun) startTraffic(ctx context.Context, _ *Run) error {
	return s.step(ctx, "steady", func(*Run) error {
		_, err := s.workers.call(ctx, orderPublish)
		return err
	})
}

// killNode kills and restarts a client node.
func (s *scaleRun) killNode(ctx context.Context, _ *Run) error {
	_, others, err := s.roles(ctx)
	if err != nil {
		return err
	}
	if len(others) == 0 {
		s.addNote("the phase kill-node was skipped, because all nodes are core nodes")
		return nil
	}
	return s.killAndRestart(ctx, "node", others[0])
}

// killCore kills and restarts the core node that leads the stream of the personal channels.
func (s *scaleRun) killCore(ctx context.Context, _ *Run) error {
	var leader *testbed.Node
	err := retryPatiently(ctx, func(ctx context.Context) (err error) {
		leader, err = streamLeader(ctx, s.cluster)
		return err
	})
	if err != nil {
		return err
	}
	return s.killAndRestart(ctx, "core", leader)
}

func (s *scaleRun) killAndRestart(ctx context.Context, role string, n *testbed.Node) error {
	s.progress("killing %s, which has clients at %s and its API at %s", n.ID, n.Edge, n.API)
	err := s.step(ctx, "kill "+role, func(*Run) error {
		s.killed = n.Edge
		s.sampleUsage()
		n.Kill()
		return nil
	})
	if err != nil {
		return err
	}
	return s.step(ctx, "restart "+role, func(r *Run) error {
		s.killed = ""
		began := time.Now()
		if err := s.startNode(n); err != nil {
			return err
		}
		if err := n.Await(ctx, nil); err != nil {
			return err
		}
		r.add("ready_seconds", time.Since(began).Seconds())
		return s.cluster.AwaitHealthy(ctx)
	})
}

// upgrade replaces the binary of every node with the operator's command.
func (s *scaleRun) upgrade(ctx context.Context, _ *Run) error {
	return s.step(ctx, "upgrade", func(r *Run) error {
		if err := s.awaitWeights(ctx); err != nil {
			return err
		}
		began := time.Now()
		output := testbed.NewTail(func(line []byte) { s.progress("%s", line) })
		args := []string{"cluster", "restart", "--upgrade"}
		if s.options.isCrowded() {
			args = append(args, "--force", "--batch", strconv.Itoa(max(1, runtime.NumCPU()/2)))
			s.addNote("a batch of the upgrade has one node for every two CPUs, " +
				"because more nodes would prolong each other's pauses")
			s.addNote(
				"the upgrade uses --force, because the lack of CPU time lowers the nodes' health for minutes",
			)
		}
		nodes := s.cluster.Nodes()
		err := s.reads.sampleDuring(ctx, nodes, func() error { return nodes[0].Run(ctx, output, args...) })
		if err != nil {
			return err
		}
		r.add("upgrade_seconds", time.Since(began).Seconds())
		return s.cluster.AwaitHealthy(ctx)
	})
}

// awaitWeights waits until the nodes have regained the weight that an earlier fault has cost them, because
// an upgrade without --force refuses to start before that.
func (s *scaleRun) awaitWeights(ctx context.Context) error {
	if s.options.isCrowded() {
		return nil
	}
	const limit = 3 * time.Minute // a node regains a quarter of its weight every 30 seconds
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("a node is still unhealthy after %v", limit))
	defer cancel()
	admin := testbed.Admin(s.cluster.Nodes()...)
	return ticks.Await(ctx, time.Second, func() bool {
		list, err := admin.Nodes(ctx)
		return err == nil && !slices.ContainsFunc(list.Nodes, func(n api.Node) bool { return n.HealthPermille < 1000 })
	})
}

// step performs an action and lets the traffic continue for --duration. When all clients are connected,
// it checks the ledgers. Checking after every step keeps a later fault's notices from hiding a loss.
func (s *scaleRun) step(ctx context.Context, name string, action func(*Run) error) error {
	var own Run
	if err := s.disturb(ctx, s.options.duration, func() error { return action(&own) }); err != nil {
		return err
	}
	counts, err := s.workers.call(ctx, orderCheck)
	if err != nil {
		return err
	}
	measured, err := s.takeMeasurements(ctx, name)
	if err != nil {
		return err
	}
	r := Run{Case: name}
	r.addCounts(counts)
	s.addCuts(&r, counts)
	r.Values = slices.Concat(r.Values, measured, own.Values)
	s.record("traffic", r)
	if counts.FirstError != "" {
		s.progress("first connection error: %s", counts.FirstError)
	}
	if counts.Violations > 0 {
		s.progress("first violation: %s", strings.Join(counts.Examples[:min(1, len(counts.Examples))], ""))
		s.broken = errors.Join(s.broken, fmt.Errorf("%s: %d violations of the delivery guarantees, including:\n%s",
			name, counts.Violations, strings.Join(counts.Examples, "\n")))
	}
	if counts.Confirmed == 0 {
		return fmt.Errorf("%s: the cluster has not confirmed any publication", name)
	}
	return nil
}

// addCounts adds the results of one step.
func (r *Run) addCounts(c scaleCounts) {
	delays := histogramOf(c.Delays)
	r.add("confirmed_count", float64(c.Confirmed))
	r.add("deliveries_count", float64(c.Deliveries.Received))
	r.add("violations_count", float64(c.Violations))
	r.add("lost_silently_count", float64(c.Deliveries.Lost))
	r.add("repeated_count", float64(c.Deliveries.Repeated))
	r.add("history_gaps_count", float64(c.Gaps))
	r.add("room_misses_excused_count", float64(c.Deliveries.Excused))
	r.add("delay_p50_seconds", delays.Quantile(0.5).Seconds())
	r.add("delay_p99_seconds", delays.Quantile(0.99).Seconds())
	r.add("delay_max_seconds", delays.Max().Seconds())
	r.add("degraded_count", float64(c.Degraded))
	r.add("degraded_max_seconds", c.LongestDegraded.Seconds())
	r.add("moved_count", float64(c.Moves))
}

// addCuts adds the disconnects of one step. A disconnect from a node that was not killed makes the command
// fail, unless that node may have relayed the client to the killed node.
func (s *scaleRun) addCuts(r *Run, c scaleCounts) {
	all, survivors := 0, map[string]int{}
	for _, group := range c.Cuts {
		all += group.Count
		if group.Node.String() == s.killed {
			continue
		}
		protocol := "hawser"
		if group.IsCentrifugo {
			protocol = "centrifugo"
		}
		survivors[protocol] += group.Count
		s.progress("%d %s clients of the surviving node at %v were disconnected; first error: %s",
			group.Count, protocol, group.Node, group.FirstError)
	}
	mayBeRelayed := s.relays && s.killed != ""
	if count := survivors["hawser"] + survivors["centrifugo"]; count > 0 && !mayBeRelayed {
		s.broken = errors.Join(s.broken, fmt.Errorf("%s: %d clients of surviving nodes were disconnected", r.Case, count))
	}
	r.add("disconnected_count", float64(all))
	r.add("survivors_disconnected_hawser_count", float64(survivors["hawser"]))
	r.add("survivors_disconnected_centrifugo_count", float64(survivors["centrifugo"]))
	r.add("reconnect_max_seconds", c.LongestReconnect.Seconds())
}
