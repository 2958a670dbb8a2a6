package h2

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2/xconnect"
)

func init() { xconnect.Restore() }

// Protocol is the ALPN identifier of HTTP/2.
const Protocol = "h2"

const (
	// MaxStreams is the maximum number of concurrent streams per connection. It exceeds
	// Chromium's limit of 255 WebSockets per page.
	MaxStreams = 1000
	// receiveBytes is the flow control window of each stream.
	receiveBytes = 64 << 10
	// linkBytes is the flow control window of a connection. It is the largest value that
	// net/http accepts.
	linkBytes = 4<<20 - 1
	// idleTimeout is how long a connection may stay open without any streams.
	idleTimeout = 10 * time.Second
	// ReadTimeout and WriteTimeout apply to all requests other than WebSockets and event
	// streams, in every HTTP version.
	ReadTimeout  = 10 * time.Second
	WriteTimeout = 30 * time.Second
	// decodeFactor is multiplied by Config.MaxHeaderBytes to compute the header size limit
	// for net/http. That limit is set higher so that Handler can respond to oversized
	// headers with status 431. If a single header field exceeds the net/http limit, the
	// whole connection is closed.
	decodeFactor = 4
)

// Config holds the limits that HTTP/2 shares with HTTP/1.1.
type Config struct {
	MaxHeaderBytes int           // maximum size of a request's headers
	HeaderTimeout  time.Duration // time allowed between the TLS handshake and the first request
}

// Offered reports whether c lets clients negotiate HTTP/2.
func Offered(c *tls.Config) bool { return c != nil && slices.Contains(c.NextProtos, Protocol) }

// Server serves connections that have negotiated HTTP/2.
type Server struct {
	// Immutable after New.
	config   Config
	server   *http.Server
	handler  *Handler
	accepted chan *tls.Conn // unbuffered
	done     chan struct{}  // closed by Close
	finished chan struct{}  // closed when http.Server.Serve has returned
	once     sync.Once

	mu    sync.Mutex
	links map[net.Conn]*link // guarded by mu; open connections
}

// link is an open connection of a Server.
type link struct {
	Link
	onClose func() // called after the connection has closed
}

// New returns a Server that passes WebSockets to e and all other requests to the given
// http.Handler.
func New(c Config, e Engine, pages http.Handler, log *slog.Logger) *Server {
	s := &Server{config: c, handler: NewHandler(e, pages, c.MaxHeaderBytes), accepted: make(chan *tls.Conn), done: make(chan struct{}), finished: make(chan struct{}), links: make(map[net.Conn]*link)}
	s.server = &http.Server{Handler: s.handler, ReadTimeout: ReadTimeout, WriteTimeout: WriteTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: decodeFactor * c.MaxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: MaxStreams, MaxReceiveBufferPerStream: receiveBytes, MaxReceiveBufferPerConnection: linkBytes},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return s.linkOf(c).NewContext(ctx)
		},
		ConnState: s.stateChanged,
	}
	go func() {
		defer close(s.finished)
		s.server.Serve(listener{s})
	}()
	return s
}

// Serve takes ownership of a connection that has completed its TLS handshake. It does not
// wait for the connection to end. onClose is called after the connection has closed.
func (s *Server) Serve(c *tls.Conn, counted *admission.Link, onClose func()) {
	firstRequest := time.AfterFunc(s.config.HeaderTimeout, func() { c.NetConn().Close() })
	s.mu.Lock()
	s.links[c] = &link{Link{c, counted, firstRequest}, onClose}
	s.mu.Unlock()
	select {
	case s.accepted <- c:
	case <-s.done:
		c.Close()
		s.stateChanged(c, http.StateClosed)
	}
}

func (s *Server) linkOf(c net.Conn) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.links[c]
}

// stateChanged is the http.Server.ConnState hook. It cleans up after closed connections.
func (s *Server) stateChanged(c net.Conn, state http.ConnState) {
	if state != http.StateClosed {
		return
	}
	s.mu.Lock()
	l := s.links[c]
	delete(s.links, c)
	s.mu.Unlock()
	if l != nil {
		l.firstRequest.Stop()
		l.Counted.Close()
		l.onClose()
	}
}

// Goroutines returns the number of goroutines in use: two per connection and one per
// request.
func (s *Server) Goroutines() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return 2*len(s.links) + s.handler.InFlight()
}

// Close closes all connections and waits for their requests to finish.
func (s *Server) Close() {
	s.once.Do(func() { close(s.done) })
	s.server.Close()
	<-s.finished
	s.handler.Wait()
}

// listener passes the connections from Server.Serve to net/http.
type listener struct{ *Server }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l listener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (listener) Addr() net.Addr { return &net.TCPAddr{} }
