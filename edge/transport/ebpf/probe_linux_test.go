package ebpf

import (
	"net"
	"os"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"hawser/edge/transport/tcp"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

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
