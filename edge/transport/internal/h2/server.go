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
	MaxHeaderBytes func() int    // returns the maximum size of a request's headers
	HeaderTimeout  time.Duration // time allowed between the TLS handshake and the first request
}

// Offered reports whether c lets clients negotiate HTTP/2.
func Offered(c *tls.Config) bool { return c != nil && slices.Contains(c.NextProtos, Protocol) }

// Server serves connections that have negotiated HTTP/2.
type Server struct {
	// Immutable after New.
	config  Config
	servers *HTTPServers
	handler *Handler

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
	s := &Server{config: c, handler: NewHandler(e, pages, c.MaxHeaderBytes), links: make(map[net.Conn]*link)}
	s.servers = NewHTTPServers(c.MaxHeaderBytes, func(limit int) *http.Server { return s.newHTTPServer(limit, log) })
	return s
}

func (s *Server) newHTTPServer(headerLimit int, log *slog.Logger) *http.Server {
	return &http.Server{Handler: s.handler, ReadTimeout: ReadTimeout, WriteTimeout: WriteTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: decodeFactor * headerLimit,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: MaxStreams, MaxReceiveBufferPerStream: receiveBytes, MaxReceiveBufferPerConnection: linkBytes},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return s.linkOf(c).NewContext(ctx)
		},
		ConnState: s.stateChanged,
	}
}

// Serve takes ownership of a connection that has completed its TLS handshake. It does not
// wait for the connection to end. onClose is called after the connection has closed.
func (s *Server) Serve(c *tls.Conn, counted *admission.Link, onClose func()) {
	firstRequest := time.AfterFunc(s.config.HeaderTimeout, func() { c.NetConn().Close() })
	s.mu.Lock()
	s.links[c] = &link{Link{c, counted, firstRequest}, onClose}
	s.mu.Unlock()
	if !s.servers.Serve(c) {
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
	s.servers.Close()
	s.handler.Wait()
}
