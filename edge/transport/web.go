package transport

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
)

// newWebServer returns the server for plain HTTP requests on the client port, such as event streams,
// /v1/place and the demo page. The engine reads the request head and then passes the connection on.
func newWebServer(h http.Handler, a *admission.Admission, maxHeaderBytes func() int, log *slog.Logger) *h2.HTTPServers {
	handler := &keepAlive{next: h, admission: a}
	return h2.NewHTTPServers(maxHeaderBytes, func(limit int) *http.Server {
		return &http.Server{
			Handler:                      handler,
			ReadTimeout:                  h2.ReadTimeout,
			WriteTimeout:                 h2.WriteTimeout,
			IdleTimeout:                  keptIdleTimeout,
			MaxHeaderBytes:               limit,
			DisableGeneralOptionsHandler: true,
			ConnContext:                  newConnContext,
			ErrorLog:                     slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		}
	})
}

// newConnContext stores a connection in its context, and records whether a proxy reported the
// client's address.
func newConnContext(ctx context.Context, c net.Conn) context.Context {
	web := c.(*webConn)
	ctx = context.WithValue(ctx, webConnKey{}, web)
	if web.client.IsValid() {
		return admission.WithProxy(ctx)
	}
	return ctx
}

// webConnOf returns the connection of a request, or nil if the request uses HTTP/2 or HTTP/3.
func webConnOf(r *http.Request) *webConn {
	web, _ := r.Context().Value(webConnKey{}).(*webConn)
	return web
}

// webConn is a net.Conn that first replays the bytes already read by the engine. It owns the
// socket's admission slot.
type webConn struct {
	// Immutable once net/http has the connection.
	net.Conn
	engine   *core
	poller   adopter    // the poll engine, if it can continue the connection
	remote   netip.Addr // the address to which the per-IP connection limit applies
	client   netip.Addr // client address reported by a proxy, if any
	isStream bool       // the connection counts in core.streamRequests

	early   []byte // bytes to replay; accessed only by Read
	omit    int    // number of bytes at the start of the response that were sent in advance
	adopted bool   // the poll engine has taken over the socket and its slot
	once    sync.Once
	kept    keptSlot
}

// newWebConn prepares a socket for the HTTP server. It copies the bytes that have been read so far.
func (e *core) newWebConn(nc net.Conn, r *http.Request, read []byte, remote, client netip.Addr) *webConn {
	c := &webConn{Conn: nc, engine: e, remote: remote, client: client, early: bytes.Clone(read), isStream: strings.HasPrefix(r.URL.Path, admission.WebSocketPath)}
	if c.isStream {
		e.streamRequests.Add(1)
	}
	return c
}

// RemoteAddr implements net.Conn. Behind a trusted proxy, it returns the client's address
// instead of the proxy's.
func (c *webConn) RemoteAddr() net.Addr {
	if c.client.IsValid() {
		return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.client, 0))
	}
	return c.Conn.RemoteAddr()
}

// Read implements net.Conn.
func (c *webConn) Read(p []byte) (int, error) {
	if len(c.early) > 0 {
		n := copy(p, c.early)
		c.early = c.early[n:]
		return n, nil
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *webConn) Write(p []byte) (int, error) {
	omitted := min(c.omit, len(p))
	c.omit -= omitted
	n, err := c.Conn.Write(p[omitted:])
	return omitted + n, err
}

// Close implements net.Conn.
func (c *webConn) Close() error {
	err := c.Conn.Close()
	c.kept.release()
	c.once.Do(func() {
		if c.isStream {
			c.engine.streamRequests.Add(-1)
		}
		if !c.adopted {
			c.engine.releaseSlot(c.remote)
		}
	})
	return err
}
