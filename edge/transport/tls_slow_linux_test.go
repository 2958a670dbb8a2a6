//go:build slow

package transport

import (
	"bufio"
	"crypto/fips140"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"hawser/actors"
	"hawser/proto/cause"
	"hawser/tests/wsconform"
)

// TestTLS_FIPS verifies that a node in FIPS 140 mode leaves its connections in crypto/tls. The mode
// can be set only when a process starts, so the test runs itself again.
func TestTLS_FIPS(t *testing.T) {
	if !fips140.Enabled() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTLS_FIPS$")
		cmd.Env = append(os.Environ(), "GODEBUG=fips140=on")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	r := newRig(t, overTLS, rigOptions{})
	r.tls.CurvePreferences = nil // X25519 is not approved
	r.connected(t)
	r.awaitPath(TLSFIPS, 1)
}

// TestTLS_UnfinishedRecord verifies that a client cannot stay connected by sending a record slowly.
func TestTLS_UnfinishedRecord(t *testing.T) {
	r := newRig(t, overTLS, rigOptions{edge: quickClose, actors: func(c *actors.Config) {
		c.PingInterval, c.PongTimeout = 300*time.Millisecond, 200*time.Millisecond
	}})
	c := r.connected(t)
	c.socket.Write([]byte("\x17\x03\x03\x40\x00"))
	r.until("the client is disconnected", func() bool {
		c.socket.Write([]byte{0})
		return r.counts.closedAs(cause.PongTimeout) == 1
	})
}

// TestTLS_Memory verifies how much heap a TLS connection keeps once it is idle after traffic.
func TestTLS_Memory(t *testing.T) { eachVersion(t, testTLSMemory) }

func testTLSMemory(t *testing.T, newRig func(rigOptions) *rig) {
	if size := unsafe.Sizeof(pollSocket{}); size > 128 {
		t.Errorf("a pollSocket takes %d bytes, want at most 128", size)
	}
	const conns = 300
	r := newRig(rigOptions{echo: true})
	heap := func() int {
		ciphers := r.server.engine.sharedCore().handover.ciphers
		r.until("no cipher is cached", func() bool { ciphers.Sweep(); return ciphers.Len() == 0 })
		runtime.GC()
		runtime.GC() // empties the pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	var sockets []net.Conn
	connect := func() {
		socket, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		sockets = append(sockets, socket) // the client's TLS state becomes garbage
		conn, err := wsconform.Handshake(r.wrap(socket), "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json")
		if err != nil {
			t.Fatal(err)
		}
		c := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}
		for _, size := range []int{10, 20_000} {
			c.send(strings.Repeat("x", size))
			c.frame()
		}
	}
	defer func() {
		for _, socket := range sockets {
			socket.Close()
		}
	}()
	connect()
	before := heap()
	for range conns {
		connect()
	}
	r.awaitPath(TLSPoll, conns+1)
	// The figure includes the echo session and the client's net.Conn, which take about 350 bytes.
	if each := (heap() - before) / conns; each > 1200 {
		t.Errorf("an idle connection takes %d bytes of heap, want at most 1200", each)
	} else {
		t.Logf("%d bytes per connection", each)
	}
}
