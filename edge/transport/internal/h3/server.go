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
	// receiveBytes is how much a client may send in one stream before it is read, and
	// linkBytes in all streams of a connection.
	receiveBytes, linkBytes = 64 << 10, 4 << 20
	// idleTimeout is how long a connection may have no streams.
	idleTimeout = 10 * time.Second
	// fieldOverhead is added to the limit of a header, because HTTP/3 counts 32 bytes more
	// for each field (RFC 9114 §4.2.2). It allows for 128 fields.
	fieldOverhead = 128 * 32
)

// Gate counts connections. Its methods may be called from any goroutine, and never block.
type Gate interface {
	// Enter decides about the first packet of a connection. A nil Link refuses it; else gone
	// is called when it has ended, also when its handshake has failed.
	Enter(from netip.Addr) (counted *admission.Link, gone func())
	// Secured counts a TLS handshake that is done.
	Secured(resumed bool)
}

// Config tunes a Server.
type Config struct {
	TLS            *tls.Config   // its session tickets are shared with TLS over TCP
	Handshake      time.Duration // bounds silence during the handshake, and the header of each request
	Silence        time.Duration // bounds silence after the handshake
	MaxHeaderBytes int           // of one request
}

// Server serves HTTP/3. Create it with New.
type Server struct {
	// Immutable after New.
	config  Config
	gate    Gate
	handler *h2.Handler
	http    *http3.Server

	shaking sync.WaitGroup
	links   atomic.Int64
}

// New returns a Server that listens to nothing yet.
func New(c Config, g Gate, h *h2.Handler, log *slog.Logger) *Server {
	s := &Server{config: c, gate: g, handler: h}
	s.http = &http3.Server{Handler: s, IdleTimeout: idleTimeout, ReadHeaderTimeout: c.Handshake, MaxHeaderBytes: c.MaxHeaderBytes + fieldOverhead,
		Logger: slog.New(debugOnly{log.Handler()}), ConnContext: s.greet}
	return s
}

// Serve serves clients that send packets to pc, until Close. It returns nil then.
func (s *Server) Serve(pc net.PacketConn) error {
	transport := &quic.Transport{
		Conn: pc,
		ConnContext: func(ctx context.Context, c *quic.ClientInfo) (context.Context, error) {
			return s.enter(ctx, ends{pc.LocalAddr(), c.RemoteAddr})
		},
		// A packet can have any sender in it. It must not count for that one.
		VerifySourceAddress: func(net.Addr) bool { return true },
	}
	defer transport.Close()
	listener, err := transport.ListenEarly(http3.ConfigureTLSConfig(&tls.Config{GetConfigForClient: s.tlsFor}), &quic.Config{
		Allow0RTT: true, HandshakeIdleTimeout: s.config.Handshake, MaxIdleTimeout: s.config.Silence, MaxIncomingStreams: h2.MaxStreams,
		InitialStreamReceiveWindow: receiveBytes, MaxStreamReceiveWindow: receiveBytes, InitialConnectionReceiveWindow: linkBytes, MaxConnectionReceiveWindow: linkBytes,
	})
	if err != nil {
		return err
	}
	defer listener.Close()
	if err := s.http.ServeListener(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// tlsFor has the ticket keys of this moment, which a copy would not follow.
func (s *Server) tlsFor(*tls.ClientHelloInfo) (*tls.Config, error) { return s.config.TLS, nil }

// enter counts a connection, or refuses it.
func (s *Server) enter(ctx context.Context, e ends) (context.Context, error) {
	from, _ := netip.ParseAddrPort(e.remote.String())
	counted, gone := s.gate.Enter(from.Addr().Unmap())
	if counted == nil {
		return nil, errors.New("h3: too many connections")
	}
	s.links.Add(1)
	context.AfterFunc(ctx, func() {
		s.links.Add(-1)
		counted.Close()
		gone()
	})
	return h2.Link{Conn: e, Counted: counted}.In(ctx), nil
}

// ends are the addresses of a connection when it began.
type ends struct{ local, remote net.Addr }

// LocalAddr implements h2.Ends.
func (e ends) LocalAddr() net.Addr { return e.local }

// RemoteAddr implements h2.Ends.
func (e ends) RemoteAddr() net.Addr { return e.remote }

// connKey is for the connection in the context of a request.
type connKey struct{}

// greet counts the handshake of a connection when it is done.
func (s *Server) greet(ctx context.Context, c *quic.Conn) context.Context {
	s.shaking.Go(func() {
		select {
		case <-c.HandshakeComplete():
		case <-c.Context().Done():
		}
		select {
		case <-c.HandshakeComplete(): // the connection may have ended since
			s.gate.Secured(c.ConnectionState().TLS.DidResume)
		default:
		}
	})
	return context.WithValue(ctx, connKey{}, c)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	control, now := http.NewResponseController(w), time.Now() // errors mean that the stream has ended
	control.SetReadDeadline(now.Add(h2.ReadTimeout))
	control.SetWriteDeadline(now.Add(h2.WriteTimeout))
	if !r.TLS.HandshakeComplete {
		r.Header.Set("Early-Data", "1")
		r.Body = early{r.Body, r.Context().Value(connKey{}).(*quic.Conn)}
	}
	if r.Method == http.MethodConnect { // as net/http has it over HTTP/2
		r.Header[":protocol"], r.Proto = []string{r.Proto}, "HTTP/3.0"
	}
	s.handler.ServeHTTP(answer{w}, r)
}

// linkGoroutines are those of quic-go for a connection: three, and one for each stream that
// HTTP/3 itself has.
const linkGoroutines = 6

// Goroutines is how many there are now.
func (s *Server) Goroutines() int { return linkGoroutines*int(s.links.Load()) + s.handler.Handling() }

// Close cuts all connections, and waits for what serves them.
func (s *Server) Close() {
	s.http.Close()
	s.handler.Wait()
	s.shaking.Wait()
}
