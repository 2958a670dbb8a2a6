package harness

import (
	"os"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/freeport"
	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// natsArgument is the first argument of a test binary that must run as a NATS server.
const natsArgument = "nats-server"

// NATSServer is a NATS server in a separate process.
type NATSServer struct {
	t       *testing.T
	spec    testbed.NATSServer
	process *testbed.Process
}

// StartNATS runs a nats-server on a free port.
func StartNATS(t *testing.T) *NATSServer {
	t.Helper()
	n := &NATSServer{t: t, spec: testbed.NATSServer{Listen: FreeAddresses(t, 1)[0], Store: t.TempDir()}}
	n.Restart()
	return n
}

// Kill kills the server. It is safe to call more than once.
func (n *NATSServer) Kill() { n.process.Kill() }

// Signal sends a signal to the server, typically SIGSTOP or SIGCONT. After sending SIGSTOP,
// it waits until the server has stopped. A stopped server keeps its connections open but
// does not respond.
func (n *NATSServer) Signal(s os.Signal) {
	n.t.Helper()
	signal(n.t, n.process, s)
}

// Restart starts the server again on the same address.
func (n *NATSServer) Restart() {
	n.t.Helper()
	p, err := n.spec.Start([]string{os.Args[0], natsArgument}, os.Stderr)
	if err != nil {
		n.t.Fatal(err)
	}
	if n.process == nil { // one early cleanup, so that the server outlives the nodes
		n.t.Cleanup(n.Kill)
	}
	n.process = p
	testkit.Eventually(n.t, "nats-server accepts clients", func() bool {
		nc, err := nats.Connect(n.URL(), nats.NoReconnect())
		if err == nil {
			nc.Close()
		}
		return err == nil
	})
}

// URL returns the server's client URL, which does not change on restart.
func (n *NATSServer) URL() string { return "nats://" + n.spec.Listen }

// ConnectApp connects to NATS as a backend would. The connection is closed when the test
// ends.
func ConnectApp(t *testing.T, url string) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, nats.NoReconnect(), nats.Timeout(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// PublishFire publishes to a channel without history and waits until NATS has received the
// message.
func PublishFire(t *testing.T, nc *nats.Conn, channel string, data []byte) {
	t.Helper()
	if err := nc.Publish("hw.fire.demo."+channel, data); err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.Patience); err != nil {
		t.Fatal(err)
	}
}

// Request sends a NATS request and returns the response body.
func Request(t *testing.T, nc *nats.Conn, subject, data string) string {
	t.Helper()
	answer, err := nc.Request(subject, []byte(data), testkit.Patience)
	if err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	return string(answer.Data)
}

// SubscribeApp subscribes to a subject and waits until NATS has registered the
// subscription.
func SubscribeApp(t *testing.T, nc *nats.Conn, subject string) *nats.Subscription {
	t.Helper()
	sub, err := nc.SubscribeSync(subject)
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.Patience); err != nil {
		t.Fatal(err)
	}
	return sub
}

// NextMessage waits for the next message on sub.
func NextMessage(t *testing.T, sub *nats.Subscription) *nats.Msg {
	t.Helper()
	m, err := sub.NextMsg(testkit.Patience)
	if err != nil {
		t.Fatalf("%s: %v", sub.Subject, err)
	}
	return m
}

// FreeAddresses returns n unused loopback addresses. It is intended for servers that must
// be configured with each other's addresses before they start.
func FreeAddresses(t *testing.T, n int) (all []string) {
	t.Helper()
	for range n {
		l, err := freeport.Hold(Loopback())
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close() // keep this port reserved until all n ports have been chosen
		all = append(all, l.Addr().String())
	}
	return all
}
