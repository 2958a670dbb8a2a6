package outbound

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// pingAfter is the idle time after which the transport pings an HTTP/2 connection. By
	// default, a gRPC server allows one ping every 5 minutes while a call is open. It does
	// not allow pings at other times (gRPC proposal A8).
	pingAfter   = 5*time.Minute + 5*time.Second
	pingTimeout = 20 * time.Second
	// idleTimeout is how long an unused connection stays open. It is much shorter than
	// pingAfter, so idle connections are not pinged.
	idleTimeout  = time.Minute
	maxIdleConns = 256 // maximum number of idle connections to each backend address
	dialTimeout  = 10 * time.Second
	// peerTimeout is how long the peer may leave TCP data or keepalive probes
	// unacknowledged.
	peerTimeout    = 30 * time.Second
	maxHeaderBytes = 32 << 10

	streamWindowBytes = 64 << 10
	connWindowBytes   = 1 << 30
	// maxPoolRequests prevents stalled HTTP/2 streams from using more than half of a
	// connection's flow-control window.
	maxPoolRequests = connWindowBytes / streamWindowBytes / 2
)

// pool is a set of connections to one endpoint. Package net/http cannot stop using an
// individual connection without closing it, so each pool has its own http.Transport, which
// is retired as a whole.
type pool struct {
	// Immutable after newPool.
	endpoint *endpoint
	http     *http.Transport

	lastRead atomic.Int64 // time of the last read on any of the pool's connections, from monotonicNanos

	// Guarded by Transport.mu.
	conns    map[*conn]struct{}
	requests int
	retired  bool
}

func (t *Transport) newPool(e *endpoint) *pool {
	p := &pool{endpoint: e, conns: make(map[*conn]struct{})}
	p.http = &http.Transport{
		Proxy: http.ProxyURL(t.proxy),
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return t.dial(ctx, p, network, address)
		},
		TLSClientConfig:        t.cfg.TLS.Clone(),
		TLSHandshakeTimeout:    dialTimeout,
		Protocols:              new(http.Protocols),
		IdleConnTimeout:        idleTimeout,
		MaxIdleConnsPerHost:    maxIdleConns,
		MaxResponseHeaderBytes: maxHeaderBytes,
		HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout,
			MaxReceiveBufferPerStream: streamWindowBytes, MaxReceiveBufferPerConnection: connWindowBytes},
	}
	p.http.Protocols.SetHTTP1(!t.grpc)
	p.http.Protocols.SetHTTP2(true)
	p.http.Protocols.SetUnencryptedHTTP2(t.grpc)
	return p
}

// acquire returns the pool that a request should use, and increments that pool's request
// count. It returns nil if t is closed. It also returns nil for a retired pool whose last
// request has ended.
func (t *Transport) acquire(to destination) *pool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, e := to.pool, to.endpoint
	if t.ctx.Err() != nil || p != nil && p.requests == 0 {
		return nil
	}
	if p == nil {
		if e.pool == nil {
			e.pool = t.newPool(e)
		}
		p = e.pool
	}
	if p.requests++; p.requests >= maxPoolRequests || e.removed {
		t.markRetired(p)
	}
	return p
}

// release undoes acquire when a request has ended.
func (t *Transport) release(p *pool) {
	t.mu.Lock()
	p.requests--
	retired := p.retired
	t.mu.Unlock()
	if retired {
		t.retire(p)
	}
}

// retire stops new requests from using the pools, and closes their unused connections.
// It ignores nil pools.
func (t *Transport) retire(pools ...*pool) {
	for _, p := range pools {
		if p == nil {
			continue
		}
		var unused []*conn
		t.mu.Lock()
		t.markRetired(p)
		if p.requests == 0 {
			delete(t.retired, p)
			unused = slices.Collect(maps.Keys(p.conns))
		}
		t.mu.Unlock()
		p.http.CloseIdleConnections()
		for _, c := range unused { // net/http may not have noticed yet that these connections are idle
			_ = c.Close() // no request is using the connection
		}
	}
}

// markRetired marks p as retired and detaches it from its endpoint. The caller must hold
// t.mu.
func (t *Transport) markRetired(p *pool) {
	p.retired, t.retired[p] = true, struct{}{}
	if p.endpoint.pool == p {
		p.endpoint.pool = nil
	}
}

// dialTimeoutKey is the context key for the dial timeout.
type dialTimeoutKey struct{}

func (t *Transport) dial(ctx context.Context, p *pool, network, address string) (net.Conn, error) {
	if ip := p.endpoint.ip; ip != "" {
		_, port, _ := net.SplitHostPort(address) // net/http always passes a port
		address = net.JoinHostPort(ip, port)
	}
	dialer := net.Dialer{Control: setPeerTimeout,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: peerTimeout / 2, Interval: peerTimeout / 6, Count: 3}}
	dialer.Timeout, _ = ctx.Value(dialTimeoutKey{}).(time.Duration)
	socket, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: socket, transport: t, pool: p}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.retired && p.requests == 0 {
		_ = socket.Close() // the socket was never used
		return nil, net.ErrClosed
	}
	p.conns[c] = struct{}{}
	t.connections.Add(1)
	return c, nil
}

// conn is a TCP connection that records when it last received data.
type conn struct {
	net.Conn
	transport *Transport
	pool      *pool

	lastRead     atomic.Int64 // time of the last read, from monotonicNanos
	suspectSince atomic.Int64 // time of the first request timeout since the last read, or 0
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		at := monotonicNanos()
		c.lastRead.Store(at)
		c.pool.lastRead.Store(at)
		c.suspectSince.Store(0)
	}
	return n, err
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.transport.mu.Lock()
	delete(c.pool.conns, c)
	c.transport.mu.Unlock()
	return c.Conn.Close()
}

var clockStart = time.Now()

// monotonicNanos returns the monotonic time in nanoseconds, so that it can be stored in an atomic
// integer.
func monotonicNanos() int64 { return int64(time.Since(clockStart)) }
