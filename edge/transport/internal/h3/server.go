package h3

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
)

const (
	// receiveBytes and linkBytes are the flow control windows of a stream and a connection.
	receiveBytes, linkBytes = 64 << 10, 4 << 20
	// idleTimeout is how long a connection may stay open without any streams.
	idleTimeout = 10 * time.Second
	// fieldOverhead is added to the header size limit, because HTTP/3 counts 32 extra bytes
	// per field (RFC 9114 §4.2.2). It allows for 128 fields.
	fieldOverhead = 128 * 32
)

// Gate applies admission control to QUIC connections. Its methods must be safe for
// concurrent use and must not block.
type Gate interface {
	// Enter is called for the first packet of a connection. It returns a nil Link to refuse
	// the connection. Otherwise the server calls the returned onClose function when the
	// connection ends, even if the handshake fails.
	Enter(from netip.Addr) (counted *admission.Link, onClose func())
	// Secured records a completed TLS handshake.
	Secured(resumed bool)
}

// Config holds the settings of a Server.
type Config struct {
	TLS            *tls.Config   // shares its session tickets with TLS over TCP
	HeaderTimeout  time.Duration // idle timeout for the handshake, and timeout for request headers
	MaxSilence     time.Duration // idle timeout after the handshake
	MaxHeaderBytes func() int    // returns the maximum size of a request's headers
}

// Server serves HTTP/3. Create it with New.
type Server struct {
	// Immutable after New.
	config  Config
	gate    Gate
	handler *h2.Handler
	log     *slog.Logger
	closed  context.Context // canceled by Close
	close   context.CancelFunc

	handshakes sync.WaitGroup
	serving    sync.WaitGroup // one goroutine for each connection; incremented while mu is held
	links      atomic.Int64

	mu      sync.Mutex
	byLimit map[int]*http3.Server // guarded by mu; nil after Close; a running server's header limit cannot change
}

// New returns a Server. Call Serve to start accepting connections.
func New(c Config, g Gate, h *h2.Handler, log *slog.Logger) *Server {
	s := &Server{config: c, gate: g, handler: h, log: slog.New(debugOnly{log.Handler()}), byLimit: map[int]*http3.Server{}}
	s.closed, s.close = context.WithCancel(context.Background())
	return s
}

// Serve serves HTTP/3 on pc until Close is called, and then returns nil.
func (s *Server) Serve(pc net.PacketConn) error {
	transport := &quic.Transport{
		Conn: pc,
		ConnContext: func(ctx context.Context, c *quic.ClientInfo) (context.Context, error) {
			return s.admitConn(ctx, endpoints{pc.LocalAddr(), c.RemoteAddr})
		},
		// Always verify the source address. Otherwise a spoofed packet would count against
		// another client's limit.
		VerifySourceAddress: func(net.Addr) bool { return true },
	}
	defer transport.Close()
	listener, err := transport.ListenEarly(http3.ConfigureTLSConfig(&tls.Config{GetConfigForClient: s.tlsConfig}), &quic.Config{
		Allow0RTT: true, HandshakeIdleTimeout: s.config.HeaderTimeout, MaxIdleTimeout: s.config.MaxSilence, MaxIncomingStreams: h2.MaxStreams,
		InitialStreamReceiveWindow: receiveBytes, MaxStreamReceiveWindow: receiveBytes, InitialConnectionReceiveWindow: linkBytes, MaxConnectionReceiveWindow: linkBytes,
	})
	if err != nil {
		return err
	}
	defer listener.Close()
	for {
		c, err := listener.Accept(s.closed)
		if s.closed.Err() != nil || errors.Is(err, quic.ErrServerClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		s.startConn(c)
	}
}

// startConn serves a connection with the current header limit. After Close, it leaves the connection
// to be closed with the transport.
func (s *Server) startConn(c *quic.Conn) {
	limit := s.config.MaxHeaderBytes()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byLimit == nil {
		return
	}
	server := s.byLimit[limit]
	if server == nil {
		server = &http3.Server{
			Handler:           s,
			IdleTimeout:       idleTimeout,
			ReadHeaderTimeout: s.config.HeaderTimeout,
			MaxHeaderBytes:    limit + fieldOverhead,
			Logger:            s.log,
			ConnContext:       s.connContext,
		}
		s.byLimit[limit] = server
	}
	s.serving.Go(func() {
		if err := server.ServeQUICConn(c); err != nil {
			s.log.Debug("HTTP/3 connection failed", "err", err)
		}
	})
}

// tlsConfig returns the original TLS configuration. A copy would not see rotated session
// ticket keys.
func (s *Server) tlsConfig(*tls.ClientHelloInfo) (*tls.Config, error) { return s.config.TLS, nil }

// admitConn applies admission control to a new connection and adds its h2.Link to ctx.
func (s *Server) admitConn(ctx context.Context, e endpoints) (context.Context, error) {
	from, _ := netip.ParseAddrPort(e.remote.String())
	counted, onClose := s.gate.Enter(from.Addr().Unmap())
	if counted == nil {
		return nil, errors.New("h3: too many connections")
	}
	s.links.Add(1)
	context.AfterFunc(ctx, func() {
		s.links.Add(-1)
		counted.Close()
		onClose()
	})
	return h2.Link{Conn: e, Counted: counted}.NewContext(ctx), nil
}

// endpoints holds the addresses that a connection had when it was opened.
type endpoints struct{ local, remote net.Addr }

// LocalAddr implements h2.Endpoints.
func (e endpoints) LocalAddr() net.Addr { return e.local }

// RemoteAddr implements h2.Endpoints.
func (e endpoints) RemoteAddr() net.Addr { return e.remote }

// connKey is the context key for a request's *quic.Conn.
type connKey struct{}

// connContext adds c to ctx, and starts a goroutine that counts the TLS handshake when it
// completes.
func (s *Server) connContext(ctx context.Context, c *quic.Conn) context.Context {
	s.handshakes.Go(func() {
		select {
		case <-c.HandshakeComplete():
		case <-c.Context().Done():
		}
		select {
		case <-c.HandshakeComplete(): // count the handshake even if the connection has since closed
			s.gate.Secured(c.ConnectionState().TLS.DidResume)
		default:
		}
	})
	return context.WithValue(ctx, connKey{}, c)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	control, now := http.NewResponseController(w), time.Now() // setting a deadline fails only if the stream has ended
	control.SetReadDeadline(now.Add(h2.ReadTimeout))
	control.SetWriteDeadline(now.Add(h2.WriteTimeout))
	if !r.TLS.HandshakeComplete {
		r.Header.Set("Early-Data", "1")
		r.Body = earlyBody{r.Body, r.Context().Value(connKey{}).(*quic.Conn)}
	}
	if r.Method == http.MethodConnect { // convert the request to the form that net/http uses for HTTP/2
		r.Header[":protocol"], r.Proto = []string{r.Proto}, "HTTP/3.0"
	}
	s.handler.ServeHTTP(responseWriter{w}, r)
}

// linkGoroutines is the number of goroutines that quic-go runs per connection. Three serve
// the connection, and three serve the internal streams of HTTP/3.
const linkGoroutines = 6

// Goroutines returns the number of goroutines in use.
func (s *Server) Goroutines() int { return linkGoroutines*int(s.links.Load()) + s.handler.InFlight() }

// Close closes all connections and waits for their requests and handshakes to finish.
func (s *Server) Close() {
	s.mu.Lock()
	all := s.byLimit
	s.byLimit = nil
	s.mu.Unlock()
	for _, server := range all {
		server.Close()
	}
	s.close()
	s.serving.Wait()
	s.handler.Wait()
	s.handshakes.Wait()
}
