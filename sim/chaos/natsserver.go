package chaos

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/freeport"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// broker is one NATS server of the simulation.
type broker struct {
	// Immutable after planBrokers.
	spec    testbed.NATSServer
	command []string

	// Accessed only by the goroutine that runs fault.Drive.
	process *testbed.Process
}

func (b *broker) start() (err error) {
	b.process, err = b.spec.Start(b.command, io.Discard)
	return err
}

// NATS implements driver.Tier.
func (w *world) NATS(_, name string) (*nats.Conn, error) {
	quiet := func(*nats.Conn, *nats.Subscription, error) {} // the default handler would print errors that are expected here
	return nats.Connect(strings.Join(w.natsURLs, ","), nats.Name(name), nats.ErrorHandler(quiet), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1),
		nats.ReconnectWait(100*time.Millisecond), nats.ReconnectJitter(50*time.Millisecond, 0), nats.ReconnectBufSize(-1), nats.PingInterval(2*time.Second))
}

// startNATS starts a cluster of n NATS servers.
func (w *world) startNATS(n int) error {
	brokers, err := w.planBrokers(n)
	if err != nil {
		return err
	}
	for _, b := range brokers {
		if err := b.start(); err != nil {
			return err
		}
		w.brokers = append(w.brokers, b)
		w.natsURLs = append(w.natsURLs, "nats://"+b.spec.Listen)
	}
	return nil
}

// planBrokers assigns addresses to n NATS servers. Each route between two servers goes
// through its own proxy port on the Network.
func (w *world) planBrokers(n int) (all []*broker, err error) {
	var free freeport.Reservation
	defer free.Release()
	for i := range n {
		b := &broker{command: w.programs.NATS, spec: testbed.NATSServer{Name: fmt.Sprintf("nats%d", i+1)}}
		b.spec.Store = filepath.Join(w.dir, "nats", b.spec.Name)
		if err := testbed.PickAddresses(&free, testbed.Loopback(), &b.spec.Listen, &b.spec.Route); err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	for _, from := range all {
		for _, to := range all {
			if from == to {
				continue
			}
			at, err := w.network.Listen(to.spec.Name, to.spec.Route, proxy.From(from.spec.Name))
			if err != nil {
				return nil, err
			}
			from.spec.Routes = append(from.spec.Routes, at)
		}
	}
	return all, nil
}
