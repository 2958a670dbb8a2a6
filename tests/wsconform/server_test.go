package wsconform_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"

	"github.com/lxzan/gws"

	"hawser/edge/frame"
	"hawser/proto/cause"
	"hawser/tests/wsconform"
)

// fault describes a defect in a test server. The zero value describes a correct server.
type fault struct {
	bare      bool       // use gws without the frame guard
	closeCode cause.Code // replaces the correct close code for a violation
	noClose   bool       // drop the TCP connection on a violation
	noPong    bool
	echoes    int // echoes per message; 0 means 1
	swallow   bool
	binary    bool // echo everything as binary
	deflate   bool // accept compression offers, using the gws implementation
	window    bool // use context takeover when compressing
}

var guarded = fault{}

// echoServer echoes messages using gws behind the frame guard, like hawser's goroutine
// engine. It runs acceptLoop and one goroutine per connection. The stop method waits for
// all of them.
type echoServer struct {
	// Immutable after serve.
	listener net.Listener
	limits   frame.Limits
	upgrader *gws.Upgrader
	fault    fault
	wg       sync.WaitGroup

	// Guarded by mu.
	mu      sync.Mutex
	conns   map[net.Conn]bool
	stopped bool
}

// serve starts a server that is stopped when the test ends.
func serve(t *testing.T, l wsconform.Limits, f fault) *echoServer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	limits := frame.Limits{MaxMessageBytes: l.MaxMessageBytes, MaxFragments: l.MaxFragments}
	if limits.MaxMessageBytes == 0 {
		limits.MaxMessageBytes = frame.DefaultMaxMessageBytes
	}
	s := &echoServer{listener: listener, limits: limits, fault: f, conns: map[net.Conn]bool{}}
	s.upgrader = gws.NewUpgrader(handler{fault: f}, &gws.ServerOption{
		ReadMaxPayloadSize: limits.MaxMessageBytes,
		CheckUtf8Enabled:   f.bare,
		PermessageDeflate: gws.PermessageDeflate{
			Enabled:               f.deflate,
			ServerContextTakeover: f.window,
			ServerMaxWindowBits:   15,
			Threshold:             1,
			PoolSize:              1,
		},
	})
	s.wg.Add(1)
	go s.acceptLoop()
	t.Cleanup(s.stop)
	return s
}

// dial implements wsconform.Dial.
func (s *echoServer) dial() (net.Conn, error) {
	conn, err := net.Dial("tcp", s.listener.Addr().String())
	if err != nil {
		return nil, err
	}
	return wsconform.Handshake(conn, "/")
}

// stop stops the server and waits for its goroutines. It is safe to call more than once.
func (s *echoServer) stop() {
	s.listener.Close()
	s.mu.Lock()
	s.stopped = true
	for conn := range s.conns {
		conn.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
}

func (s *echoServer) acceptLoop() {
	defer s.wg.Done()
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.wg.Add(1)
		go s.handle(conn)
	}
}

// track records conn so that the stop method can close it. It reports whether the server is
// still running.
func (s *echoServer) track(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[conn] = true
	return !s.stopped
}

// handle serves one connection from the handshake until it closes.
func (s *echoServer) handle(conn net.Conn) {
	defer s.wg.Done()
	defer conn.Close()
	defer func() {
		s.mu.Lock()
		delete(s.conns, conn)
		s.mu.Unlock()
	}()
	if !s.track(conn) {
		return
	}
	br := bufio.NewReader(conn)
	request, err := http.ReadRequest(br)
	if err != nil {
		return
	}
	// Any bytes that arrived with the request are buffered in br. Give gws a separate
	// reader, so that those bytes do not bypass the guard.
	gc := &guardedConn{Conn: conn, r: br, guard: frame.NewGuard(s.limits), fault: s.fault}
	ws, err := s.upgrader.UpgradeFromConn(gc, bufio.NewReader(gc), request)
	if err != nil {
		return
	}
	ws.ReadLoop()
}

// handler echoes messages.
type handler struct {
	gws.BuiltinEventHandler
	fault fault
}

// OnPing responds with a pong that has the same payload (RFC 6455 §5.5.3).
func (h handler) OnPing(socket *gws.Conn, payload []byte) {
	if !h.fault.noPong {
		socket.WritePong(payload)
	}
}

// OnMessage echoes the message.
func (h handler) OnMessage(socket *gws.Conn, message *gws.Message) {
	defer message.Close()
	if h.fault.swallow {
		return
	}
	op := message.Opcode
	if h.fault.binary {
		op = gws.OpcodeBinary
	}
	for range max(1, h.fault.echoes) {
		socket.WriteMessage(op, message.Bytes())
	}
}

// guardedConn is the net.Conn that is passed to gws. All of its methods run on the ReadLoop
// goroutine of gws, because this server writes only from that goroutine.
type guardedConn struct {
	net.Conn
	r     io.Reader
	guard frame.Guard
	fault fault
	bad   *frame.Violation // detected, and reported by the next Read
	over  bool             // all further writes are discarded
}

// Read returns the bytes that the guard accepts. A violation is reported by the next Read,
// which gws calls only after it has handled the preceding valid frames.
func (c *guardedConn) Read(p []byte) (int, error) {
	if c.fault.bare {
		return c.r.Read(p)
	}
	if c.bad != nil {
		return 0, c.fail()
	}
	n, err := c.r.Read(p)
	ok, v := c.guard.Scan(p[:n])
	c.bad = v
	if v != nil && ok == 0 {
		return 0, c.fail()
	}
	if ok < n {
		return ok, nil
	}
	return n, err
}

// fail sends the close frame for the violation once and ends the input.
func (c *guardedConn) fail() error {
	code := c.bad.Code
	if c.fault.closeCode != 0 {
		code = c.fault.closeCode
	}
	if !c.over && !c.fault.noClose {
		c.Conn.Write(frame.AppendClose(nil, code, c.bad.Reason))
	}
	c.over = true
	return io.EOF
}

// Write discards all writes from gws after a violation, because nothing may follow the
// close frame.
func (c *guardedConn) Write(p []byte) (int, error) {
	if c.over {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
