package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// brokerNames are the names of the external NATS servers.
var brokerNames = []string{"nats1", "nats2", "nats3"}

// natsURLs returns the addresses for backends, which bypass the proxies.
func (w *world) natsURLs() (urls []string) {
	for _, b := range w.cluster.NATS {
		urls = append(urls, b.URL())
	}
	if w.programs.Embedded {
		for _, n := range w.cluster.Nodes() {
			urls = append(urls, n.NATS)
		}
	}
	return urls
}

// NATS implements driver.Tier.
func (w *world) NATS(_, name string) (*nats.Conn, error) {
	return nats.Connect(strings.Join(w.natsURLs(), ","),
		nats.Name(name),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // the default handler would print errors that are expected here
		nats.RetryOnFailedConnect(true),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(100*time.Millisecond),
		nats.ReconnectJitter(50*time.Millisecond, 0),
		nats.ReconnectBufSize(-1),
		nats.PingInterval(2*time.Second),
	)
}

// brokersOf returns the NATS servers that a fault affects. Depending on the fault, the
// result is all servers, one random server, or the server that leads the history stream.
func (w *world) brokersOf(ctx context.Context, f *fault.Fault, which string) ([]*testbed.NATSServer, error) {
	switch which {
	case "all":
		return w.cluster.NATS, nil
	case "leader":
		ctx, cancel := context.WithTimeout(ctx, streamWithin)
		defer cancel()
		streams, err := clients.Histories(ctx, w.driver.NATSConn())
		if err != nil || len(streams) == 0 {
			return nil, err
		}
		leads := func(b *testbed.NATSServer) bool { return b.Name() == streams[0].CachedInfo().Cluster.Leader }
		if i := slices.IndexFunc(w.cluster.NATS, leads); i >= 0 {
			return w.cluster.NATS[i : i+1], nil
		}
	}
	i := int(f.Seed % uint64(len(w.cluster.NATS)))
	return w.cluster.NATS[i : i+1], nil
}

// killBrokers kills the NATS servers that the fault selects.
func (w *world) killBrokers(ctx context.Context, f *fault.Fault) error {
	hit, err := w.brokersOf(ctx, f, f.Word("servers"))
	for _, b := range hit {
		b.Kill()
	}
	return err
}

// pauseBroker suspends one NATS server to simulate a paused virtual machine.
func (w *world) pauseBroker(ctx context.Context, f *fault.Fault) error {
	hit, err := w.brokersOf(ctx, f, "one")
	if err != nil || !hit[0].Running() {
		return err
	}
	return hit[0].Pause()
}

func (w *world) resumeBrokers(context.Context, *fault.Fault) error {
	for _, b := range w.cluster.NATS {
		_ = b.Signal(syscall.SIGCONT) // fails if the server was killed in the meantime
	}
	return nil
}

func (w *world) startBrokers(context.Context, *fault.Fault) error {
	for _, b := range w.cluster.NATS {
		if b.Running() {
			continue
		}
		if err := b.Start(); err != nil {
			return err
		}
	}
	return nil
}

// splitBrokers partitions one NATS server from the other NATS servers. The hawser nodes can
// still reach it.
func (w *world) splitBrokers(_ context.Context, f *fault.Fault) error {
	lost := int(f.Seed % uint64(len(w.cluster.NATS)))
	var one, others []string
	for i, b := range w.cluster.NATS {
		if i == lost {
			one = append(one, b.Name())
		} else {
			others = append(others, b.Name())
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
		w.driver.RecordEvent(event.Event{
			Kind: event.Note,
			Text: fmt.Sprintf("requested that %s step down as leader of %s: %s", info.Cluster.Leader, info.Config.Name, answer.Data),
		})
	}
	return nil
}
