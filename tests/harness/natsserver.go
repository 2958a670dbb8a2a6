package harness

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// childEnv is the environment variable that makes the test binary run as a NATS server. Its
// value is the listen address.
const childEnv = "HAWSER_TEST_NATS_LISTEN"

// storeEnv is the environment variable that specifies the JetStream storage directory.
const storeEnv = "HAWSER_TEST_NATS_STORE"

// natsServerMain runs a NATS server. It prints the listen address and serves until standard
// input is closed.
func natsServerMain() int {
	host, number, err := net.SplitHostPort(os.Getenv(childEnv))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	port, err := strconv.Atoi(number)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	options := &server.Options{Host: host, Port: port, NoSigs: true, NoLog: true,
		JetStream: true, StoreDir: os.Getenv(storeEnv)}
	s, err := server.NewServer(options)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	s.Start()
	if !s.ReadyForConnections(testkit.Patience) {
		fmt.Fprintln(os.Stderr, "nats-server did not start listening")
		return 1
	}
	fmt.Println(s.Addr())
	_, _ = io.Copy(io.Discard, os.Stdin) // returns when the parent test process exits
	s.Shutdown()
	return 0
}

// NATSServer is a NATS server in a separate process.
type NATSServer struct {
	t       *testing.T
	command *exec.Cmd
	store   string // JetStream storage directory
	host    string // loopback address reserved for this server
	stdin   io.Closer
	address string
}

// StartNATS runs a nats-server on a free port.
func StartNATS(t *testing.T) *NATSServer {
	t.Helper()
	n := &NATSServer{t: t, store: t.TempDir(), host: Loopback()}
	n.start(-1) // -1 selects a free port
	t.Cleanup(n.Kill)
	return n
}

func (n *NATSServer) start(port int) {
	n.t.Helper()
	n.command = exec.Command(os.Args[0])
	n.command.Env = append(os.Environ(), childEnv+"="+net.JoinHostPort(n.host, strconv.Itoa(port)), storeEnv+"="+n.store)
	n.command.Stderr = os.Stderr
	stdin, err := n.command.StdinPipe()
	if err != nil {
		n.t.Fatal(err)
	}
	stdout, err := n.command.StdoutPipe()
	if err != nil {
		n.t.Fatal(err)
	}
	Tie(n.command)
	if err := n.command.Start(); err != nil {
		n.t.Fatal(err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		n.t.Fatalf("nats-server: %v", err)
	}
	n.stdin, n.address = stdin, strings.TrimSpace(line)
}

// Kill kills the server. It is safe to call more than once.
func (n *NATSServer) Kill() {
	if n.command == nil {
		return
	}
	_ = n.command.Process.Kill()
	_ = n.command.Wait() // an error is expected, because the server was killed
	_ = n.stdin.Close()
	n.command = nil
}

// Signal sends a signal to the server, typically SIGSTOP or SIGCONT. After sending SIGSTOP,
// it waits until the server has stopped. A stopped server keeps its connections open but
// does not respond.
func (n *NATSServer) Signal(s os.Signal) {
	n.t.Helper()
	signal(n.t, n.command.Process, s)
}

// Restart starts the server again on the same address.
func (n *NATSServer) Restart() {
	n.t.Helper()
	_, port, err := net.SplitHostPort(n.address)
	if err != nil {
		n.t.Fatal(err)
	}
	number, _ := strconv.Atoi(port) // cannot fail, because the server printed this port
	n.start(number)
}

// URL returns the server's client URL, which does not change on restart.
func (n *NATSServer) URL() string { return "nats://" + n.address }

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
