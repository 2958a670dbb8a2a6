package gate

import (
	"crypto/tls"
	"log/slog"
	"net"
	"sync"

	"hawser/proto/support/conditions"
)

// Routes accepts routes with and without TLS for a server that does not use TLS itself.
type Routes struct {
	*listener
	tls *tls.Config
	log *conditions.Log

	verified sync.Map // the keys are the local addresses of connections to the server
}

// NewRoutes returns a gate that owns socket. The TLS configuration must verify the certificate
// of the other server.
func NewRoutes(socket net.Listener, config *tls.Config, log *conditions.Log) *Routes {
	return &Routes{listener: newListener(socket), tls: config, log: log}
}

// Serve starts to pass connections on to the server's route listener.
func (g *Routes) Serve(dial Dialer) { g.serve(dial, g.handle) }

// IsVerified reports whether the route that the server sees at the given remote address has
// presented a valid certificate.
func (g *Routes) IsVerified(remote net.Addr) bool {
	if remote == nil {
		return false
	}
	_, ok := g.verified.Load(remote.String())
	return ok
}

// handle serves one route. The server that opens a route always sends first.
func (g *Routes) handle(raw net.Conn) {
	conn, isTLS, err := detectTLS(raw)
	if err != nil {
		return
	}
	if isTLS {
		secure := tls.Server(conn, g.tls)
		if err := secure.HandshakeContext(g.ctx); err != nil {
			const message = "rejected a NATS route because the TLS handshake failed"
			g.log.Event(slog.LevelWarn, message, message, "remote", raw.RemoteAddr(), "err", err)
			return
		}
		conn = secure
	}
	g.endHandshake(raw)
	server, hangUp, err := g.dialBackend()
	if err != nil {
		return
	}
	defer hangUp()
	if isTLS {
		address := server.LocalAddr().String()
		g.verified.Store(address, true)
		defer g.verified.Delete(address) // before hangUp, which makes the address available again
	}
	passThrough(conn, conn, server, server)
}
