//go:build slow

package ebpf

import (
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// way describes one way to end a connection.
type way struct {
	name string
	want cause.Break
	do   func(t *testing.T, node, client *net.TCPConn)
}

// ways lists the test cases. The cases that are not failures come first.
var ways = []way{
	{"the client closes", cause.BreakNone, func(_ *testing.T, _, client *net.TCPConn) { client.Close() }},
	{"the node closes", cause.BreakNone, func(_ *testing.T, node, _ *net.TCPConn) { node.Close() }},
	{"the client resets", cause.BreakReset, func(_ *testing.T, _, client *net.TCPConn) {
		client.SetLinger(0)
		client.Close()
	}},
	{"the client resets after the node's close", cause.BreakResetLater, func(t *testing.T, node, client *net.TCPConn) {
		testkit.Vanish(t, client) // otherwise the FIN is acknowledged and the node's socket is freed
		node.Close()
		client.SetLinger(0)
		client.Close()
	}},
	{"the node cuts", cause.BreakAborted, func(_ *testing.T, node, _ *net.TCPConn) {
		node.SetLinger(0)
		node.Close()
	}},
	{"the node closes before it has read all", cause.BreakUnread, func(t *testing.T, node, client *net.TCPConn) {
		client.Write([]byte("x"))
		testkit.Eventually(t, "the data", func() bool { return unread(t, node) > 0 })
		node.Close()
	}},
	{"data is not acknowledged", cause.BreakUnacked, func(t *testing.T, node, client *net.TCPConn) {
		onSocket(t, node, func(fd int) error {
			return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 500)
		})
		testkit.Vanish(t, client)
		node.Write([]byte("x"))
	}},
	{"probes have no answer", cause.BreakKeepalive, func(t *testing.T, node, client *net.TCPConn) {
		testkit.Vanish(t, client)
		node.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2})
	}},
	{"an administrator destroys it", cause.BreakDestroyed, func(t *testing.T, node, client *net.TCPConn) {
		out, err := exec.Command("ss", "-K", "-n", "src", node.LocalAddr().String(), "dst",
			client.LocalAddr().String()).CombinedOutput()
		if err != nil || !strings.Contains(string(out), strconv.Itoa(client.LocalAddr().(*net.TCPAddr).Port)) {
			t.Skipf("ss -K does not work here: %s %v", out, err)
		}
	}},
}

// TestKernel breaks connections in various ways and verifies that each failure appears in
// the ring buffer.
func TestKernel(t *testing.T) {
	ln := listen(t)
	k := load(t, ln, 1<<16)
	seen := map[uint64]cause.Break{}
	read := func() {
		var events [16]event
		for n := len(events); n == len(events); {
			n = k.read(events[:])
			for _, e := range events[:n] {
				seen[e.socket] = rootCause(seen[e.socket], e.how)
			}
		}
	}
	sockets := make([]uint64, len(ways))
	for i, w := range ways {
		node, client := pair(t, ln)
		name := tcp.ConnCookie(node)
		t.Run(w.name, func(t *testing.T) {
			w.do(t, node, client)
			sockets[i] = name // reached only if the subtest was not skipped
		})
	}
	// Check the failures first, so that any unexpected events have arrived by the end.
	for i := len(ways) - 1; i >= 0; i-- {
		w := ways[i]
		if sockets[i] == 0 {
			continue
		}
		if w.want == cause.BreakUnacked || w.want == cause.BreakKeepalive {
			testkit.AwaitTimeoutEvent(t, func() bool { read(); return seen[sockets[i]] != cause.BreakNone }, func() {
				node, client := pair(t, ln)
				sockets[i] = tcp.ConnCookie(node)
				w.do(t, node, client)
			})
		}
		if !testkit.Poll(func() bool { read(); return seen[sockets[i]] == w.want }) {
			t.Errorf("%s: got %v, want %v", w.name, seen[sockets[i]], w.want)
		}
	}
	if n := k.lostEventCount(); n > 0 {
		t.Errorf("%d events lost, want none", n)
	}
}

// TestProbe verifies that a socket's failure is counted and is reported with the socket's
// account.
func TestProbe(t *testing.T) {
	ln := listen(t)
	load(t, ln, uint32(os.Getpagesize())) // skips the test if eBPF is unavailable
	var told, counted atomic.Int32
	p, err := Open(Config{Port: portOf(ln),
		Count: func(how cause.Break) {
			if how == cause.BreakReset {
				counted.Add(1)
			}
		},
		OnFailure: func(account any, how cause.Break) {
			if account == "ann" && how == cause.BreakReset {
				told.Add(1)
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.Watch(reset(t, ln), "ann")
	reset(t, ln)
	testkit.Eventually(t, "both are counted, and one is told", func() bool {
		return counted.Load() == 2 && told.Load() == 1
	})
	if p.Lost() > 0 {
		t.Errorf("%d lost, want none", p.Lost())
	}
}

func onSocket(t *testing.T, c *net.TCPConn, use func(fd int) error) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if controlErr := raw.Control(func(fd uintptr) { err = use(int(fd)) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
}

// unread returns the number of bytes that are waiting to be read from c.
func unread(t *testing.T, c *net.TCPConn) (n int) {
	t.Helper()
	onSocket(t, c, func(fd int) (err error) { n, err = unix.IoctlGetInt(fd, unix.TIOCINQ); return err })
	return n
}
