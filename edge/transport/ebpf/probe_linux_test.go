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

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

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
		onSocket(t, node, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 500) })
		testkit.Vanish(t, client)
		node.Write([]byte("x"))
	}},
	{"probes have no answer", cause.BreakKeepalive, func(t *testing.T, node, client *net.TCPConn) {
		testkit.Vanish(t, client)
		node.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2})
	}},
	{"an administrator destroys it", cause.BreakDestroyed, func(t *testing.T, node, client *net.TCPConn) {
		out, err := exec.Command("ss", "-K", "-n", "src", node.LocalAddr().String(), "dst", client.LocalAddr().String()).CombinedOutput()
		if err != nil || !strings.Contains(string(out), strconv.Itoa(client.LocalAddr().(*net.TCPAddr).Port)) {
			t.Skipf("ss -K does not work here: %s %v", out, err)
		}
	}},
}

// TestKernel breaks connections in various ways and verifies that each failure appears in
// the ring buffer.
func TestKernel(t *testing.T) {
	testkit.SkipIfShort(t)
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
	for i := len(ways) - 1; i >= 0; i-- { // check the failures first, so that any unexpected events have arrived by the end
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

// TestRingFull verifies that events are counted as lost when the ring buffer is full.
func TestRingFull(t *testing.T) {
	ln := listen(t)
	k := load(t, ln, uint32(os.Getpagesize()))
	events := make([]event, 1000)
	for range events {
		reset(t, ln)
	}
	kept := 0
	testkit.Eventually(t, "each event is kept or counted", func() bool {
		kept += k.read(events)
		return kept+int(k.lostEventCount()) == len(events)
	})
	if kept == 0 || k.lostEventCount() == 0 {
		t.Errorf("%d events kept and %d lost, want some of both", kept, k.lostEventCount())
	}
}

// TestProbe verifies that a socket's failure is counted and is reported with the socket's
// account.
func TestProbe(t *testing.T) {
	testkit.SkipIfShort(t)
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
	testkit.Eventually(t, "both are counted, and one is told", func() bool { return counted.Load() == 2 && told.Load() == 1 })
	if p.Lost() > 0 {
		t.Errorf("%d lost, want none", p.Lost())
	}
}

// BenchmarkOpen measures the time that the probe adds to a node's startup.
func BenchmarkOpen(b *testing.B) {
	ln := listen(b)
	load(b, ln, ringBytes)
	b.ReportAllocs()
	for b.Loop() {
		k, err := openKernel(portOf(ln), ringBytes)
		if err != nil {
			b.Fatal(err)
		}
		k.close()
	}
}

// BenchmarkBreak measures the kernel time that the programs use, both for a connection that
// is reset and for one that closes normally.
func BenchmarkBreak(b *testing.B) {
	ln := listen(b)
	k := load(b, ln, ringBytes)
	stats, err := ebpf.EnableStats(unix.BPF_STATS_RUN_TIME)
	if err != nil {
		b.Skipf("the kernel does not measure programs: %v", err)
	}
	defer stats.Close()
	events := make([]event, batchSize)
	b.Run("reset", func(b *testing.B) {
		for b.Loop() {
			reset(b, ln)
			k.read(events)
		}
		report(b, k)
	})
	b.Run("close", func(b *testing.B) {
		for b.Loop() {
			node, client := pair(b, ln)
			client.Close()
			node.Close()
		}
		report(b, k)
	})
}

// report reports the mean run time of the programs and the number of runs per connection.
func report(b *testing.B, k *kernel) {
	b.Helper()
	var runs, spent float64
	for _, l := range k.links {
		info, err := l.Info()
		if err != nil {
			b.Fatal(err)
		}
		program, err := ebpf.NewProgramFromID(info.Program)
		if err != nil {
			b.Fatal(err)
		}
		s, err := program.Stats()
		program.Close()
		if err != nil {
			b.Fatal(err)
		}
		runs, spent = runs+float64(s.RunCount), spent+float64(s.Runtime.Nanoseconds())
	}
	b.ReportMetric(spent/max(runs, 1), "ns/run")
	b.ReportMetric(runs, "runs")
}

func load(t testing.TB, ln net.Listener, room uint32) *kernel {
	t.Helper()
	k, err := openKernel(portOf(ln), room)
	if err != nil {
		t.Skipf("no eBPF here: %v", err)
	}
	t.Cleanup(k.close)
	return k
}

// reset opens a connection and resets it from the client's side. It returns the cookie of
// the node's socket.
func reset(t testing.TB, ln net.Listener) uint64 {
	t.Helper()
	node, client := pair(t, ln)
	name := tcp.ConnCookie(node)
	client.SetLinger(0)
	client.Close()
	node.Close()
	return name
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	var c net.ListenConfig
	c.SetMultipathTCP(false)
	ln, err := c.Listen(t.Context(), "tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

func portOf(ln net.Listener) uint16 { return uint16(ln.Addr().(*net.TCPAddr).Port) }

func pair(t testing.TB, ln net.Listener) (node, client *net.TCPConn) {
	t.Helper()
	c, err := net.Dial("tcp4", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	n, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(); n.Close() })
	return n.(*net.TCPConn), c.(*net.TCPConn)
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
