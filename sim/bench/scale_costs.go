package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

// The workload of the phase "costs". It does not depend on the number of nodes, so that clusters of
// different sizes can be compared.
const (
	costClients      = 960
	costFireChannels = 20 // per client
	costHistories    = 5  // per client
	costMessages     = 10 // per client, in batches of apiBatch

	filledCostPrefix = "cost.filled" // of the channels that --fill gives a message
)

// runCosts runs the phase "costs" before the workers connect. It then waits until the nodes have dropped
// the channels of that phase, which would otherwise distort the measurement of their memory.
func (s *scaleRun) runCosts(ctx context.Context, _ *Run) error {
	if err := s.measureCosts(ctx); err != nil {
		return err
	}
	for _, n := range s.cluster.Nodes() {
		err := n.Await(ctx, func(m testbed.Metrics) error {
			if left := m["hawser_actors_channels"]; left > 0 {
				return fmt.Errorf("%v channels remain after their clients have left", left)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// costPlan describes the clients of the phase "costs".
func (s *scaleRun) costPlan() populationPlan {
	plan := s.plan
	plan.First = s.options.conns
	plan.Clients = min(costClients, s.options.conns)
	plan.Window = s.options.window
	plan.SpareNodes = 0
	return plan
}

// costOperation is an operation whose CPU time is measured.
type costOperation struct {
	name string
	each int // operations per client
	run  func(context.Context, int) error
}

// costOperations returns the operations in the order in which they run. The filled channels come last, because
// freeing the blocks that they may load would add to the cost of the next operation.
func (s *scaleRun) costOperations(p *population) []costOperation {
	all := []costOperation{
		{"subscribe", costFireChannels, p.subscriber("fire.cost")},
		{"subscribe with history", costHistories, p.subscriber("cost")},
		{"publish", costMessages, p.sender(publishCommand("fire.cost"))},
		{"publish with history", costMessages, p.sender(publishCommand("cost"))},
		{"direct message", costMessages, p.sender(directCommand)},
	}
	if s.filling != nil {
		all = append(all, costOperation{"subscribe with stored history", costHistories, p.subscriber(filledCostPrefix)})
	}
	return all
}

// measureCosts measures the nodes' CPU time per operation, less the CPU time that they use while idle.
func (s *scaleRun) measureCosts(ctx context.Context) error {
	cores, _, err := s.roles(ctx)
	if err != nil {
		return err
	}
	plan := s.costPlan()
	s.progress("measuring the cost of operations with %d clients", plan.Clients)
	p, err := newPopulation(plan)
	if err != nil {
		return err
	}
	defer p.close()
	ctx, cancel := context.WithTimeoutCause(ctx, maxDuration+2*s.options.duration,
		fmt.Errorf("timed out after %v", maxDuration))
	defer cancel()
	if err := p.clients.awaitAll(ctx, s.options.duration); err != nil {
		return err
	}
	idle, idleCores, err := s.measureBusyCPUs(ctx, cores, func() error { return pause(ctx, s.options.duration) })
	if err != nil {
		return err
	}
	for _, op := range s.costOperations(p) {
		before, err := s.countExamined(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		all, ofCores, err := s.measureBusyCPUs(ctx, cores, func() error {
			if err := op.run(ctx, op.each); err != nil {
				return err
			}
			return pause(ctx, s.options.duration/5) // the nodes finish some of the work after they have responded
		})
		if err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
		each := float64(time.Since(began).Microseconds()) / float64(op.each*plan.Clients)
		r := Run{Case: op.name}
		r.add("cpu_us", (all-idle)*each)
		r.add("of_which_on_core_nodes_us", (ofCores-idleCores)*each)
		after, err := s.countExamined(ctx)
		if err != nil {
			return err
		}
		r.add("needless_copies_count", after-before)
		s.record("cost per operation", r)
		if after > before {
			s.broken = errors.Join(s.broken,
				fmt.Errorf("%s: the forwarding node has received %v messages only to discard them", op.name, after-before))
		}
	}
	return nil
}

// countExamined returns the number of messages that have reached the forwarding node. None of this benchmark's
// messages needs that node.
func (s *scaleRun) countExamined(ctx context.Context) (float64, error) {
	return s.sumMetric(ctx, "hawser_fabric_examined_total")
}

// measureBusyCPUs returns how many CPUs all nodes and the given core nodes have used on average during the work.
func (s *scaleRun) measureBusyCPUs(
	ctx context.Context,
	cores []*testbed.Node,
	work func() error,
) (all, ofCores float64, err error) {
	var part cpuUse
	whole, err := measureCPU(ctx, procMeters(s.cluster.Nodes()), func() (err error) {
		part, err = measureCPU(ctx, procMeters(cores), work)
		return err
	})
	return whole.cpus(), part.cpus(), err
}

func costChannel(prefix, personal string, number int) string {
	return prefix + "." + personal + "." + strconv.Itoa(number)
}

// subscriber returns an operation in which every client subscribes to new channels at once.
func (p *population) subscriber(prefix string) func(context.Context, int) error {
	return func(ctx context.Context, each int) error {
		p.swarm.takeCounts()
		for _, client := range p.clients.all {
			var b []byte
			for i := range each {
				s := &clientv1.Subscribe{Channel: costChannel(prefix, client.channel, i)}
				b = native{codec.Proto}.appendSubscribe(b, firstSubscribeID, s) // the responses are only counted
			}
			client.loop.mu.Lock()
			if client.active != nil {
				client.loop.send(client.active, client.loop.opcode, b)
			}
			client.loop.mu.Unlock()
		}
		return p.awaitTally(ctx, each, func(t *tally) int { return t.answered })
	}
}

// sender returns an operation that sends messages to every client, in batches through one node after another.
func (p *population) sender(command func(*roamer) *appv1.BatchRequest_Command) func(context.Context, int) error {
	return func(ctx context.Context, each int) error {
		p.swarm.takeCounts()
		all := p.clients.all
		for first, total := 0, each*len(all); first < total; first += apiBatch {
			var request appv1.BatchRequest
			for i := first; i < min(first+apiBatch, total); i++ {
				request.Commands = append(request.Commands, command(all[i%len(all)]))
			}
			if err := callBatch(ctx, p.traffic.nextAPI(), &request); err != nil {
				return err
			}
		}
		return p.awaitTally(ctx, each, func(t *tally) int { return t.received })
	}
}

func publishCommand(prefix string) func(*roamer) *appv1.BatchRequest_Command {
	return func(client *roamer) *appv1.BatchRequest_Command {
		request := &appv1.PublishRequest{
			Tenant:  scaleTenant,
			Channel: costChannel(prefix, client.channel, 0),
			Data:    []byte("1"),
		}
		return &appv1.BatchRequest_Command{Body: &appv1.BatchRequest_Command_Publish{Publish: request}}
	}
}

func directCommand(client *roamer) *appv1.BatchRequest_Command {
	client.loop.mu.Lock()
	defer client.loop.mu.Unlock()
	request := &appv1.SendRequest{Tenant: scaleTenant, Session: client.audit.session, Data: []byte("1")}
	return &appv1.BatchRequest_Command{Body: &appv1.BatchRequest_Command_Send{Send: request}}
}

// awaitTally waits until a counter has reached the given number per client. It fails if a connection ends.
func (p *population) awaitTally(ctx context.Context, each int, counter func(*tally) int) (failure error) {
	ctx, cancel := withTimeLimit(ctx, stallTimeout)
	defer cancel()
	got, want := 0, each*len(p.clients.all)
	err := ticks.Await(ctx, 20*time.Millisecond, func() bool {
		t := p.swarm.takeCounts()
		got, failure = got+counter(t), t.firstError
		return got >= want || failure != nil
	})
	if err != nil {
		return fmt.Errorf("%d of %d messages have arrived: %w", got, want, err)
	}
	return failure
}
