package gate

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// HandshakeTimeout limits the time from accepting a connection until the client has logged in.
	HandshakeTimeout = 10 * time.Second
	// maxHandshakes limits the connections that have not completed their handshake.
	maxHandshakes = 1024
	// writeTimeout is how long a client can refuse to read before it is disconnected. It equals
	// the write deadline of nats-server.
	writeTimeout = 10 * time.Second
	// acceptPause is the delay after Accept has failed, usually for lack of file descriptors.
	acceptPause = 50 * time.Millisecond
	// bufferBytes is the size of each read and write buffer, and so also the limit for a line.
	bufferBytes = 32 << 10
	// tlsHandshakeRecord is the first byte of a TLS connection, RFC 8446 §5.1.
	tlsHandshakeRecord = 0x16
)

// A ServerConn is a connection to the NATS server behind a gate.
type ServerConn interface {
	net.Conn
	CloseWrite() error
}

// A Dialer connects to the NATS server behind a gate.
type Dialer func(context.Context) (ServerConn, error)

// listener accepts connections and owns their goroutines.
type listener struct {
	// Immutable after newListener.
	socket net.Listener
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	dial    Dialer // immutable after serve
	running sync.WaitGroup

	mu         sync.Mutex
	handshakes []net.Conn        // oldest first; guarded by mu
	conns      map[net.Conn]bool // all accepted connections; guarded by mu
}

func newListener(socket net.Listener) *listener {
	ctx, cancel := context.WithCancel(context.Background())
	return &listener{socket: socket, ctx: ctx, cancel: cancel, conns: make(map[net.Conn]bool)}
}

// Addr returns the address that the gate listens on.
func (l *listener) Addr() *net.TCPAddr { return l.socket.Addr().(*net.TCPAddr) }

// Close closes the listener and all connections, and waits for their goroutines.
func (l *listener) Close() {
	l.cancel()
	_ = l.socket.Close()
	l.running.Wait()
}

// StopAccepting closes the listener, and leaves the connections open.
func (l *listener) StopAccepting() { _ = l.socket.Close() }

// serve starts the accept loop. The handle function must call endHandshake when the client has
// identified itself. The connection is closed when handle returns.
func (l *listener) serve(dial Dialer, handle func(net.Conn)) {
	l.dial = dial
	l.running.Go(func() {
		for {
			conn, err := l.socket.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil {
				time.Sleep(acceptPause)
				continue
			}
			l.beginHandshake(conn)
			l.running.Go(func() {
				defer l.forget(conn)
				defer context.AfterFunc(l.ctx, func() { _ = conn.Close() })()
				defer l.endHandshake(conn)
				handle(conn)
			})
		}
	})
}

// beginHandshake registers a new connection. At the limit it closes the oldest one, so that idle
// connections cannot keep others out.
func (l *listener) beginHandshake(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(HandshakeTimeout))
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.handshakes) == maxHandshakes {
		_ = l.handshakes[0].Close()
		l.handshakes = slices.Delete(l.handshakes, 0, 1)
	}
	l.handshakes = append(l.handshakes, conn)
	l.conns[conn] = true
}

func (l *listener) forget(conn net.Conn) {
	_ = conn.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, conn)
}

// Release closes all connections and returns their number. New connections are still accepted.
func (l *listener) Release() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.conns {
		_ = conn.Close()
	}
	return len(l.conns)
}

// Conns returns the number of open connections.
func (l *listener) Conns() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

func (l *listener) endHandshake(conn net.Conn) {
	_ = conn.SetDeadline(time.Time{})
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.handshakes, conn); i >= 0 {
		l.handshakes = slices.Delete(l.handshakes, i, i+1)
	}
}

// dialBackend connects to the server. The caller must call hangUp.
func (l *listener) dialBackend() (conn ServerConn, hangUp func(), err error) {
	ctx, cancel := context.WithTimeout(l.ctx, HandshakeTimeout)
	defer cancel()
	c, err := l.dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(l.ctx, func() { _ = c.Close() })
	return c, func() { stop(); _ = c.Close() }, nil
}

// peekedConn is a connection whose first bytes have been read into a buffer.
type peekedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// detectTLS waits for the first byte from the client and reports whether it starts a TLS
// handshake. The caller must read from the returned connection instead of conn.
func detectTLS(conn net.Conn) (_ net.Conn, isTLS bool, err error) {
	reader := bufio.NewReaderSize(conn, 16) // the smallest size; larger reads bypass the buffer
	first, err := reader.Peek(1)
	if err != nil {
		return nil, false, err
	}
	return peekedConn{conn, reader}, first[0] == tlsHandshakeRecord, nil
}

// runBothWays runs the two directions of a connection and waits for both. If the client stops
// sending, the server still processes everything that it has been sent.
func runBothWays(client net.Conn, server ServerConn, toServer, toClient func()) {
	var sending sync.WaitGroup
	sending.Go(func() {
		toServer()
		_ = server.CloseWrite()
		_ = server.SetReadDeadline(time.Now().Add(writeTimeout))
	})
	toClient()
	_ = client.SetReadDeadline(time.Now())
	_ = server.SetWriteDeadline(time.Now().Add(writeTimeout))
	sending.Wait()
}

// passThrough copies bytes in both directions until either side closes its connection.
func passThrough(client net.Conn, fromClient io.Reader, server ServerConn, fromServer io.Reader) {
	runBothWays(client, server,
		func() { _, _ = io.Copy(server, fromClient) },
		func() { _, _ = io.Copy(timedWriter{client}, fromServer) })
}

// timedWriter applies writeTimeout to each write.
type timedWriter struct{ conn net.Conn }

func (w timedWriter) Write(p []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	return w.conn.Write(p)
}
