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

// Protocol is the name of HTTP/2 in a TLS handshake (ALPN).
const Protocol = "h2"

const (
	// MaxStreams is how many streams a connection may have: more than the 255
	// WebSockets that Chromium lets a page open.
	MaxStreams = 1000
	// receiveBytes is how much a client may send in one stream before it is read.
	receiveBytes = 64 << 10
	// linkBytes is the same for all streams of a connection: the most that net/http takes.
	linkBytes = 4<<20 - 1
	// idleTimeout is how long a connection may have no streams.
	idleTimeout = 10 * time.Second
	// ReadTimeout and WriteTimeout bound a request that is neither a WebSocket nor an event
	// stream, in every version of HTTP.
	ReadTimeout  = 10 * time.Second
	WriteTimeout = 30 * time.Second
	// decodeFactor is how far net/http decodes a header beyond Config.MaxHeaderBytes. One
	// field above its own limit ends the whole connection, whereas Handler responds with 431.
	decodeFactor = 4
)

// Config has the limits that HTTP/2 shares with HTTP/1.1.
type Config struct {
	MaxHeaderBytes int           // of one request
	HeaderTimeout  time.Duration // from the TLS handshake to the end of the first request's header
}

// Offered reports whether clients may choose HTTP/2.
func Offered(c *tls.Config) bool { return c != nil && slices.Contains(c.NextProtos, Protocol) }

// Server serves connections that have agreed on HTTP/2.
type Server struct {
	// Immutable after New.
	config   Config
	server   *http.Server
	handler  *Handler
	accepted chan *tls.Conn // unbuffered
	done     chan struct{}  // closed by Close
	finished chan struct{}  // closed when Serve of server has returned
	once     sync.Once

	mu    sync.Mutex
	links map[net.Conn]*link // guarded by mu; those that are up
}

// link is a connection.
type link struct {
	Link
	gone func() // called once it has ended
}

// New returns a Server that gives WebSockets to an engine, and all else to pages.
func New(c Config, e Engine, pages http.Handler, log *slog.Logger) *Server {
	s := &Server{config: c, handler: NewHandler(e, pages, c.MaxHeaderBytes), accepted: make(chan *tls.Conn), done: make(chan struct{}), finished: make(chan struct{}), links: make(map[net.Conn]*link)}
	s.server = &http.Server{Handler: s.handler, ReadTimeout: ReadTimeout, WriteTimeout: WriteTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: decodeFactor * c.MaxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: MaxStreams, MaxReceiveBufferPerStream: receiveBytes, MaxReceiveBufferPerConnection: linkBytes},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return s.linkOf(c).In(ctx)
		},
		ConnState: s.stateChanged,
	}
	go func() {
		defer close(s.finished)
		s.server.Serve(listener{s})
	}()
	return s
}

// Serve takes a connection over, whose TLS handshake is done. gone is called when it has
// ended.
func (s *Server) Serve(c *tls.Conn, counted *admission.Link, gone func()) {
	firstRequest := time.AfterFunc(s.config.HeaderTimeout, func() { c.NetConn().Close() })
	s.mu.Lock()
	s.links[c] = &link{Link{c, counted, firstRequest}, gone}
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

// stateChanged hears of the end of connections.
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
		l.gone()
	}
}

// Goroutines is how many there are now: two for each connection, and one for each request.
func (s *Server) Goroutines() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return 2*len(s.links) + s.handler.Handling()
}

// Close cuts all connections, and waits for what serves them.
func (s *Server) Close() {
	s.once.Do(func() { close(s.done) })
	s.server.Close()
	<-s.finished
	s.handler.Wait()
}

// listener gives the connections to net/http.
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
