package chaos

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/testbed/proxy"
)

// brokersOf returns the NATS servers that a fault affects. Depending on the fault, the
// result is all servers, one random server, or the server that leads the history stream.
func (w *world) brokersOf(ctx context.Context, f *fault.Fault, which string) ([]*broker, error) {
	switch which {
	case "all":
		return w.brokers, nil
	case "leader":
		ctx, cancel := context.WithTimeout(ctx, streamWithin)
		defer cancel()
		streams, err := clients.Histories(ctx, w.driver.NATSConn())
		if err != nil || len(streams) == 0 {
			return nil, err
		}
		leads := func(b *broker) bool { return b.spec.Name == streams[0].CachedInfo().Cluster.Leader }
		if i := slices.IndexFunc(w.brokers, leads); i >= 0 {
			return w.brokers[i : i+1], nil
		}
	}
	i := int(f.Seed % uint64(len(w.brokers)))
	return w.brokers[i : i+1], nil
}

// killBrokers kills the NATS servers that the fault selects.
func (w *world) killBrokers(ctx context.Context, f *fault.Fault) error {
	hit, err := w.brokersOf(ctx, f, f.Word("servers"))
	for _, b := range hit {
		b.process.Kill()
	}
	return err
}

// pauseBroker suspends one NATS server to simulate a paused virtual machine.
func (w *world) pauseBroker(ctx context.Context, f *fault.Fault) error {
	hit, err := w.brokersOf(ctx, f, "one")
	if err != nil || !hit[0].process.Running() {
		return err
	}
	return hit[0].process.Pause()
}

func (w *world) resumeBrokers(context.Context, *fault.Fault) error {
	for _, b := range w.brokers {
		_ = b.process.Signal(syscall.SIGCONT) // fails if the server was killed in the meantime
	}
	return nil
}

func (w *world) startBrokers(context.Context, *fault.Fault) error {
	for _, b := range w.brokers {
		if b.process.Running() {
			continue
		}
		if err := b.start(); err != nil {
			return err
		}
	}
	return nil
}

// splitBrokers partitions one NATS server from the other NATS servers. The hawser nodes can
// still reach it.
func (w *world) splitBrokers(_ context.Context, f *fault.Fault) error {
	lost := int(f.Seed % uint64(len(w.brokers)))
	var one, others []string
	for i, b := range w.brokers {
		if i == lost {
			one = append(one, b.spec.Name)
		} else {
			others = append(others, b.spec.Name)
		}
	}
	w.driver.RecordEvent(event.Event{Kind: event.Note, Text: one[0] + " is cut off from the other NATS servers"})
	w.network.Break(f.ID, one, others, proxy.Toxic{Cut: true})
	w.network.Break(f.ID, others, one, proxy.Toxic{Cut: true})
	return nil
}

// streamWithin is the timeout for JetStream lookups and leader changes.
const streamWithin = 20 * time.Second

// moveStreams forces the leader of each JetStream history stream to step down.
func (w *world) moveStreams(ctx context.Context, _ *fault.Fault) error {
	ctx, cancel := context.WithTimeout(ctx, streamWithin)
	defer cancel()
	streams, err := clients.Histories(ctx, w.driver.NATSConn())
	if err != nil {
		return err
	}
	for _, s := range streams {
		info := s.CachedInfo()
		answer, err := w.driver.NATSConn().RequestWithContext(ctx, "$JS.API.STREAM.LEADER.STEPDOWN."+info.Config.Name, nil)
		if err != nil {
			return err
		}
		w.driver.RecordEvent(event.Event{Kind: event.Note, Text: fmt.Sprintf("requested that %s step down as leader of %s: %s", info.Cluster.Leader, info.Config.Name, answer.Data)})
	}
	return nil
}
