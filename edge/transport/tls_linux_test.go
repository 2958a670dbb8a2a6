package transport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors"
	"hawser/actors/outbox"
	"hawser/edge/frame"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tlsrecord"
	"hawser/proto/cause"
	"hawser/tests/wsconform"
)

// demoRequest opens a WebSocket.
var demoRequest = strings.ReplaceAll("GET /ws/demo HTTP/1.1\n"+upgradeHead+"Sec-WebSocket-Protocol: hawser.v1.json\n\n",
	"\n", "\r\n")

// openOn performs the WebSocket handshake on a TLS connection.
func openOn(t *testing.T, secure *tls.Conn) *testClient {
	t.Helper()
	t.Cleanup(func() { secure.Close() })
	secure.SetDeadline(time.Now().Add(patience))
	conn, err := wsconform.Handshake(secure, "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json")
	if err != nil {
		t.Fatal(err)
	}
	return &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}
}

func (r *rig) socket(t *testing.T) net.Conn {
	t.Helper()
	socket, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	socket.SetDeadline(time.Now().Add(patience))
	return socket
}

func (c *testClient) wantConnected() {
	c.t.Helper()
	c.send(`{"id":1,"connect":{}}`)
	if m := c.next(); m.GetConnected() == nil {
		c.t.Fatalf("got %v, want connected", m)
	}
}

func (r *rig) awaitPath(path TLSPath, n uint64) {
	r.t.Helper()
	r.until(fmt.Sprintf("%d WebSockets took the path %s", n, path), func() bool {
		return r.server.TLSStats().Paths[path] == n
	})
}

// TestTLS_Paths verifies that clients of each cipher suite share a port that also offers HTTP/2, and
// that they can resume sessions, with automatic and with explicit ticket keys.
func TestTLS_Paths(t *testing.T) {
	for suite, path := range map[uint16]TLSPath{
		tls.TLS_AES_128_GCM_SHA256:                        TLSPoll,
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256:       TLSPoll,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384:       TLSPoll,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: TLSPoll,
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA:          TLSOldVersion,
	} {
		t.Run(tls.CipherSuiteName(suite), func(t *testing.T) {
			var server *tls.Config
			r := newRig(t, overTLS, rigOptions{
				edge: func(c *Config) { server, c.TLS.NextProtos = c.TLS, []string{"h2", "http/1.1"} },
			})
			config := &tls.Config{InsecureSkipVerify: true, ServerName: "edge", NextProtos: []string{"http/1.1"},
				ClientSessionCache: tls.NewLRUClientSessionCache(1)}
			if suite != tls.TLS_AES_128_GCM_SHA256 {
				config.MaxVersion, config.CipherSuites = tls.VersionTLS12, []uint16{suite}
			}
			for i, resumes := range []bool{false, true, false, true} {
				if i == 2 {
					server.SetSessionTicketKeys([][32]byte{{1}})
				}
				secure := tls.Client(r.socket(t), config)
				openOn(t, secure).wantConnected()
				if got := secure.ConnectionState().DidResume; got != resumes {
					t.Errorf("connection %d: resumed is %t, want %t", i, got, resumes)
				}
			}
			r.awaitPath(path, 4)
		})
	}
}

// TestTLS_RejectedTicket verifies that the secret of a valid ticket is not used if crypto/tls does not
// resume its session, here because the server no longer offers its cipher suite.
func TestTLS_RejectedTicket(t *testing.T) {
	var server *tls.Config
	r := newRig(t, overTLS, rigOptions{edge: func(c *Config) {
		server = c.TLS
		server.SetSessionTicketKeys([][32]byte{{1}})
		suites := []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384}
		var handshakes atomic.Int32
		server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			config := server.Clone()
			config.CipherSuites = suites[handshakes.Add(1)-1:][:1]
			return config, nil
		}
	}})
	config := &tls.Config{
		InsecureSkipVerify: true,
		ServerName:         "edge",
		MaxVersion:         tls.VersionTLS12,
		ClientSessionCache: tls.NewLRUClientSessionCache(1),
	}
	for range 2 {
		secure := tls.Client(r.socket(t), config)
		openOn(t, secure).wantConnected()
		if secure.ConnectionState().DidResume {
			t.Error("the session was resumed")
		}
	}
	r.awaitPath(TLSPoll, 2)
}

// eachVersion runs a test with the clients of TLS 1.3, and with those of both record formats of TLS 1.2.
func eachVersion(t *testing.T, test func(t *testing.T, newRig func(rigOptions) *rig)) {
	for name, suite := range map[string]uint16{
		"1.3":          0,
		"1.2 AES-GCM":  tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
		"1.2 ChaCha20": tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(o rigOptions) *rig {
				r := newRig(t, overTLS, o)
				if suite != 0 {
					r.tls.MaxVersion, r.tls.CipherSuites = tls.VersionTLS12, []uint16{suite}
				}
				return r
			})
		})
	}
}

// TestTLS_ACMEChallenge verifies that a challenge completes its handshake and is then closed.
func TestTLS_ACMEChallenge(t *testing.T) {
	r := newRig(t, overTLS, rigOptions{edge: func(c *Config) {
		c.TLS.NextProtos, c.HeaderTimeout = []string{"http/1.1", acmeProtocol}, 2*patience
	}})
	secure := tls.Client(r.socket(t), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{acmeProtocol}})
	got, err := io.ReadAll(secure)
	if len(got) > 0 || err != nil || secure.ConnectionState().NegotiatedProtocol != acmeProtocol {
		t.Errorf("got %q, %v, want a handshake and the end of the stream", got, err)
	}
}

// TestTLS_WrongSecret verifies that a connection stays in crypto/tls if the logged secret does not
// open its records.
func TestTLS_WrongSecret(t *testing.T) { eachVersion(t, testWrongSecret) }

func testWrongSecret(t *testing.T, newRig func(rigOptions) *rig) {
	r := newRig(rigOptions{})
	h := r.server.engine.sharedCore().handover
	adopt := h.adopt
	h.adopt = func(tap *tlsTap, suite uint16, s *pendingConn) error {
		clear(tap.state.written.secret)
		clear(tap.state.master)
		return adopt(tap, suite, s)
	}
	wire := &heldWrites{Conn: r.socket(t)}
	c := pipeline(t, wire, tls.Client(wire, r.tls), masked(frame.Text, `{"id":1,"connect":{}}`))
	if m := c.next(); m.GetConnected() == nil {
		t.Fatalf("got %v, want connected", m)
	}
	r.awaitPath(TLSFailed, 1)
}

// heldWrites is a connection that collects writes while hold is set.
type heldWrites struct {
	net.Conn
	hold bool
	held []byte
}

func (h *heldWrites) Write(p []byte) (int, error) {
	if !h.hold {
		return h.Conn.Write(p)
	}
	h.held = append(h.held, p...)
	return len(p), nil
}

// capture returns the bytes that f writes, without sending them.
func (h *heldWrites) capture(f func()) []byte {
	h.hold, h.held = true, nil
	defer func() { h.hold = false }()
	f()
	return h.held
}

// pipeline sends the request and further records in one segment, and then reads the 101 response.
// A nil record stands for close_notify.
func pipeline(t *testing.T, wire *heldWrites, secure *tls.Conn, records ...[]byte) *testClient {
	t.Helper()
	if err := secure.Handshake(); err != nil {
		t.Fatal(err)
	}
	all := wire.capture(func() {
		io.WriteString(secure, demoRequest)
		for _, record := range records {
			if record == nil {
				secure.CloseWrite()
			}
			secure.Write(record)
		}
	})
	wire.SetDeadline(time.Now().Add(patience))
	wire.Write(all)
	br := bufio.NewReader(secure)
	if response, err := http.ReadResponse(br, nil); err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("got %v, %v, want 101", response, err)
	}
	return &testClient{t: t, conn: secure, br: br}
}

// TestTLS_Pipelined verifies that the records that arrive together with the request survive the
// handover, including an incomplete record and close_notify.
func TestTLS_Pipelined(t *testing.T) { eachVersion(t, testPipelined) }

func testPipelined(t *testing.T, newRig func(rigOptions) *rig) {
	r := newRig(rigOptions{echo: true})
	long := strings.Repeat("x", 20_000)
	wire := &heldWrites{Conn: r.socket(t)}
	c := pipeline(t, wire, tls.Client(wire, r.tls), masked(frame.Text, "first"), masked(frame.Text, long))
	for _, want := range []string{"first", long} {
		if _, got, err := c.frame(); string(got) != want {
			t.Fatalf("got %.20q, %v, want %.20q", got, err, want)
		}
	}
	wire = &heldWrites{Conn: r.socket(t)}
	c = pipeline(t, wire, tls.Client(wire, r.tls), masked(frame.Text, "last"), nil)
	if got, err := io.ReadAll(c.br); string(got) != "\x81\x04last" || err != nil {
		t.Errorf("got %q, %v, want the echo and the end of the stream", got, err)
	}
	r.awaitPath(TLSPoll, 2)
	r.until("one connection is left", func() bool { return r.server.TLSStats().Polled == 1 })
}

func TestTLS_ProxyProtocol(t *testing.T) {
	r := newRig(t, overTLS, rigOptions{edge: func(c *Config) {
		c.ProxyFrom, c.Limits.MaxConnsPerIP = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, 1
	}})
	for range 2 { // the second client gets the slot that the first has freed
		socket := r.socket(t)
		socket.Write(proxyV4)
		openOn(t, tls.Client(socket, r.tls)).wantConnected()
		socket.Close()
		r.until("the socket is closed", func() bool { return r.sockets() == 0 })
	}
	r.awaitPath(TLSPoll, 2)
}

// TestTLS_BadRecords verifies that a broken, oversized or unfinished record affects only its sender.
func TestTLS_BadRecords(t *testing.T) { eachVersion(t, testBadRecords) }

func testBadRecords(t *testing.T, newRig func(rigOptions) *rig) {
	r := newRig(rigOptions{})
	neighbour := r.connected(t)
	for _, test := range []struct {
		want   *tlsrecord.Error
		alert  string
		damage func(record []byte) []byte
	}{
		{tlsrecord.ErrForged, "bad record MAC", func(b []byte) []byte { b[10]++; return b }},
		{tlsrecord.ErrOversized, "record overflow", func([]byte) []byte { return []byte("\x17\x03\x03\xff\xff") }},
		{tlsrecord.ErrMalformed, "unexpected message", func([]byte) []byte { return []byte("GET / HTTP/1.1\r\n") }},
	} {
		wire := &heldWrites{Conn: r.socket(t)}
		c := openOn(t, tls.Client(wire, r.tls))
		c.wantConnected()
		record := test.damage(wire.capture(func() { c.send(`{"id":2,"ping":{}}`) }))
		for _, part := range [][]byte{record[:3], record[3:]} {
			wire.Write(part)
			neighbour.send(`{"id":2,"ping":{}}`)
			if m := neighbour.next(); m.GetPong() == nil {
				t.Fatalf("the neighbour got %v, want pong", m)
			}
		}
		if _, _, err := c.frame(); err == nil || !strings.Contains(err.Error(), test.alert) {
			t.Errorf("got %v, want the alert %q", err, test.alert)
		}
		if got := r.server.TLSStats().RecordErrors[test.want.Reason]; got != 1 {
			t.Errorf("counted %d errors as %s, want 1", got, test.want.Reason)
		}
	}
}

// TestTLS_StalledHandshakes verifies that clients hold no slot of the handshake pool while the
// server is waiting for them.
func TestTLS_StalledHandshakes(t *testing.T) {
	r := newRig(t, overTLS, rigOptions{edge: func(c *Config) { c.HeaderTimeout = 2 * patience }})
	recorded := &heldWrites{Conn: r.socket(t)}
	recorded.SetDeadline(time.Now())
	hello := recorded.capture(func() { tls.Client(recorded, r.tls).Handshake() })
	for range cap(r.server.engine.sharedCore().handover.pool.slots) {
		for _, sent := range []int{0, 3, len(hello) / 2, len(hello)} {
			r.socket(t).Write(hello[:sent])
		}
	}
	r.connected(t)
}

// TestTLS_HandshakeQueue verifies that a handshake waits while all slots are computing, and that
// established connections are served in the meantime.
func TestTLS_HandshakeQueue(t *testing.T) {
	r := newRig(t, overTLS, rigOptions{edge: func(c *Config) { c.HeaderTimeout = patience }})
	established := r.connected(t)
	pool := r.server.engine.sharedCore().handover.pool
	for range cap(pool.slots) {
		pool.acquire()
	}
	var waiter sync.WaitGroup
	waiting := tls.Client(r.socket(t), r.tls)
	waiter.Go(func() { waiting.Handshake() })
	r.until("one handshake is waiting", func() bool { return r.server.TLSStats().Waiting == 1 })
	established.send(`{"id":2,"ping":{}}`)
	if m := established.next(); m.GetPong() == nil {
		t.Errorf("got %v, want pong", m)
	}

	for range cap(pool.slots) {
		pool.release()
	}
	waiter.Wait()
	openOn(t, waiting).wantConnected()
}

// countedReads is a connection that counts the bytes that it has read.
type countedReads struct {
	net.Conn
	bytes int
}

func (c *countedReads) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes += n
	return n, err
}

// exposedEcho is like echoSessions, but also passes each connection to the test.
type exposedEcho struct{ conns chan<- *echoConn }

func (e exposedEcho) Attach(p actors.AttachParams, bind func(message.Conn)) {
	conn := &echoConn{transport: p.Transport}
	bind(conn)
	e.conns <- conn
}

// queue adds a frame of zeros to the outbox without flushing it.
func (p *echoConn) queue(size int) {
	p.out.Put(outbox.NewFrame(frame.Append(nil, frame.Binary, make([]byte, size))), 64<<20)
}

func closeFrame() *outbox.Frame {
	return outbox.NewFrame(frame.AppendClose(nil, cause.SlowConsumer, ""))
}

// TestTLS_BurstIsOneRecord verifies that frames that are queued together share a record.
func TestTLS_BurstIsOneRecord(t *testing.T) {
	conns := make(chan *echoConn, 1)
	r := newRig(t, overTLS, rigOptions{echo: true, deps: func(d *Deps) { d.Sessions = exposedEcho{conns} }})
	wire := &countedReads{Conn: r.socket(t)}
	c := openOn(t, tls.Client(wire, r.tls))
	conn, before := <-conns, wire.bytes
	for range 16 {
		conn.queue(100)
	}
	conn.transport.Flush()
	for range 16 {
		c.frame()
	}
	if got, want := wire.bytes-before, 16*102+22; got != want {
		t.Errorf("got %d bytes, want one record of %d", got, want)
	}
}

// TestTLS_SealedFramesAreKept fills the socket, and then discards all frames that may be discarded.
// The client must still receive a valid stream. The frames of 16,383 bytes would make a full record
// end after the first byte of a frame.
func TestTLS_SealedFramesAreKept(t *testing.T) { eachVersion(t, testSealedFramesAreKept) }

func testSealedFramesAreKept(t *testing.T, newRig func(rigOptions) *rig) {
	conns := make(chan *echoConn, 1)
	r := newRig(rigOptions{echo: true, deps: func(d *Deps) { d.Sessions = exposedEcho{conns} }})
	for _, size := range []int{100, 16379, 40_000} {
		c := r.dial(t)
		conn := <-conns
		for conn.out.Queued() == 0 {
			for range 200_000 / size {
				conn.queue(size)
			}
			conn.transport.Flush()
		}
		conn.out.Seal(true, closeFrame())
		conn.transport.Finish()
		for {
			op, payload, err := c.frame()
			if op == frame.Close {
				break
			}
			if err != nil || !bytes.Equal(payload, make([]byte, size)) {
				t.Fatalf("got opcode %d with %d bytes, %v, want %d zeros", op, len(payload), err, size)
			}
		}
	}
}

func TestTLS_PlainRequest(t *testing.T) {
	socket := newRig(t, overTLS, rigOptions{}).socket(t)
	fmt.Fprint(socket, "GET /ws/demo HTTP/1.1\r\nHost: localhost\r\n\r\n")
	got, err := io.ReadAll(socket)
	if err != nil || !bytes.HasPrefix(got, []byte("HTTP/1.1 400 ")) ||
		!bytes.Contains(got, []byte("use wss:// or https://")) {
		t.Errorf("got %q, %v, want status 400 with advice to use TLS", got, err)
	}
}
