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
	// pingAfter is how long an HTTP/2 connection may be silent before it is pinged. By default
	// a gRPC server allows one ping in 5 minutes, and none without open calls (gRPC proposal A8).
	pingAfter   = 5*time.Minute + 5*time.Second
	pingTimeout = 20 * time.Second
	// idleTimeout closes an unused connection long before it would be pinged.
	idleTimeout  = time.Minute
	maxIdleConns = 256 // of an endpoint
	dialTimeout  = 10 * time.Second
	// peerTimeout is how long the peer's TCP may leave data or probes unacknowledged.
	peerTimeout    = 30 * time.Second
	maxHeaderBytes = 32 << 10

	streamWindowBytes = 64 << 10
	connWindowBytes   = 1 << 30
	// maxPoolRequests keeps stalled streams from taking more than half of a connection's window.
	maxPoolRequests = connWindowBytes / streamWindowBytes / 2
)

// pool is a set of connections to one endpoint. net/http cannot stop using a single
// connection without closing it, so the unit of retirement is a whole http.Transport.
type pool struct {
	// Immutable after newPool.
	endpoint *endpoint
	http     *http.Transport

	lastRead atomic.Int64 // on any connection; see now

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

// acquire counts a request in the pool that it is to use. It returns nil if t is closed, or
// if the destination is a retired pool whose last request has ended.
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

// release ends a request that acquire has counted.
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
		for _, c := range unused { // net/http may not yet have noticed that they are idle
			_ = c.Close() // no request is left to be told
		}
	}
}

// markRetired requires that t.mu is held.
func (t *Transport) markRetired(p *pool) {
	p.retired, t.retired[p] = true, struct{}{}
	if p.endpoint.pool == p {
		p.endpoint.pool = nil
	}
}

// dialTimeoutKey is the context key of the time that a connect may take.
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
		_ = socket.Close() // it was never used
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

	lastRead     atomic.Int64 // see now
	suspectSince atomic.Int64 // when a request first timed out in the current silence, or 0
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		at := now()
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

// now returns the monotonic time in nanoseconds, in a form that fits an atomic integer.
func now() int64 { return int64(time.Since(clockStart)) }
