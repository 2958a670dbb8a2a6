package transport

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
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

// webConn is a net.Conn that first replays the bytes already read by the engine. The first
// call to Close calls onClose.
type webConn struct {
	net.Conn
	client  netip.Addr // client address reported by a proxy, if any
	early   []byte     // bytes to replay; accessed only by Read
	onClose func()
	once    sync.Once
	kept    keptSlot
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

// Close implements net.Conn.
func (c *webConn) Close() error {
	err := c.Conn.Close()
	c.kept.release()
	c.once.Do(c.onClose)
	return err
}
