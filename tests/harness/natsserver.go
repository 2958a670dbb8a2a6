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

// childEnv makes this test binary a nats-server on the host:port that it holds.
const childEnv = "HAWSER_TEST_NATS_LISTEN"

// storeEnv is where it keeps its streams.
const storeEnv = "HAWSER_TEST_NATS_STORE"

// natsServerMain is the nats-server process: it says its address on standard
// output and serves until standard input ends.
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
		fmt.Fprintln(os.Stderr, "nats-server does not listen")
		return 1
	}
	fmt.Println(s.Addr())
	_, _ = io.Copy(io.Discard, os.Stdin) // ends with the test
	s.Shutdown()
	return 0
}

// NATSServer is a nats-server in a process of its own.
type NATSServer struct {
	t       *testing.T
	command *exec.Cmd
	store   string // directory of its streams
	host    string // an address of its own
	stdin   io.Closer
	address string
}

// StartNATS runs a nats-server on a free port.
func StartNATS(t *testing.T) *NATSServer {
	t.Helper()
	n := &NATSServer{t: t, store: t.TempDir(), host: Loopback()}
	n.start(-1) // picks a free one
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

// Kill ends the server without a goodbye. A second one does nothing.
func (n *NATSServer) Kill() {
	if n.command == nil {
		return
	}
	_ = n.command.Process.Kill()
	_ = n.command.Wait() // it was killed
	_ = n.stdin.Close()
	n.command = nil
}

// Signal is for STOP and CONT: a frozen server keeps its connections and says
// nothing on them, as a cut cable does. It has stopped when signal returns.
func (n *NATSServer) Signal(s os.Signal) {
	n.t.Helper()
	signal(n.t, n.command.Process, s)
}

// Restart comes back where the nodes look for it.
func (n *NATSServer) Restart() {
	n.t.Helper()
	_, port, err := net.SplitHostPort(n.address)
	if err != nil {
		n.t.Fatal(err)
	}
	number, _ := strconv.Atoi(port) // it is what the server said
	n.start(number)
}

// URL is where nodes and applications connect. A restart keeps it.
func (n *NATSServer) URL() string { return "nats://" + n.address }

// ConnectApp connects to NATS as an application does, until the test ends.
func ConnectApp(t *testing.T, url string) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, nats.NoReconnect(), nats.Timeout(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// PublishFire publishes to a channel and waits until the server has it.
func PublishFire(t *testing.T, nc *nats.Conn, channel string, data []byte) {
	t.Helper()
	if err := nc.Publish("hw.fire.demo."+channel, data); err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.Patience); err != nil {
		t.Fatal(err)
	}
}

// Request requests and returns the answer's text.
func Request(t *testing.T, nc *nats.Conn, subject, data string) string {
	t.Helper()
	answer, err := nc.Request(subject, []byte(data), testkit.Patience)
	if err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	return string(answer.Data)
}

// SubscribeApp listens on a subject, which the server knows when it returns.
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

// NextMessage waits for the next one.
func NextMessage(t *testing.T, sub *nats.Subscription) *nats.Msg {
	t.Helper()
	m, err := sub.NextMsg(testkit.Patience)
	if err != nil {
		t.Fatalf("%s: %v", sub.Subject, err)
	}
	return m
}

// FreeAddresses are n free addresses on loopback: peers must
// know each other's before they start.
func FreeAddresses(t *testing.T, n int) (all []string) {
	t.Helper()
	for range n {
		l, err := freeport.Hold(Loopback())
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close() // all are held until all are known
		all = append(all, l.Addr().String())
	}
	return all
}
