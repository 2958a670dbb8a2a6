package outbound

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

// destination identifies the backend address and connection pool that a request is sent to.
type destination struct {
	endpoint *endpoint
	pool     *pool // a retired pool that is being checked; nil selects the endpoint's current pool
}

// attempt is a request to one endpoint. The attempt lasts until the response body has been
// read or closed.
type attempt struct {
	transport *Transport
	pool      *pool
	probe     bool // true if the request is a health check of a retired connection pool, so its result does not affect the endpoint's state
	ctx       context.Context
	began     int64

	connecting atomic.Bool // whether net/http is waiting for a connection
	conn       atomic.Pointer[conn]
	finishOnce sync.Once
}

// send sends a request to one endpoint.
func (t *Transport) send(r *http.Request, to destination, connectTimeout time.Duration) (*http.Response, error) {
	p := t.acquire(to)
	if p == nil {
		return reject(r, &UnreachableError{errClosed})
	}
	a := &attempt{transport: t, pool: p, probe: to.pool != nil, ctx: r.Context(), began: monotonicNanos()}
	ctx := httptrace.WithClientTrace(context.WithValue(r.Context(), dialTimeoutKey{}, connectTimeout), &httptrace.ClientTrace{
		// net/http requests a second connection only if the request is safe to retry.
		GetConn: func(string) { a.connecting.Store(true) },
		GotConn: func(info httptrace.GotConnInfo) {
			a.connecting.Store(false)
			a.conn.Store(unwrapConn(info.Conn))
		},
	})
	response, err := p.http.RoundTrip(r.WithContext(ctx))
	if err == nil {
		a.setAvoided(false)
		response.Body = &responseBody{response.Body, a}
		return response, nil
	}
	if a.connecting.Load() {
		a.conn.Store(nil)
		if a.ctx.Err() != context.Canceled {
			a.setAvoided(true)
			err = &UnreachableError{err}
		}
	}
	a.finish(false)
	return nil, err
}

// unwrapConn returns the connection underneath any TLS layers, including the TLS layer of a
// proxy.
func unwrapConn(c net.Conn) *conn {
	for {
		secure, ok := c.(*tls.Conn)
		if !ok {
			own, _ := c.(*conn)
			return own
		}
		c = secure.NetConn()
	}
}

func (a *attempt) setAvoided(avoided bool) {
	if a.probe {
		return
	}
	var until time.Time
	if avoided {
		until = time.Now().Add(avoidFor)
	}
	a.transport.mu.Lock()
	defer a.transport.mu.Unlock()
	a.pool.endpoint.avoidUntil = until
}

// finish ends the attempt. The "complete" parameter is true if the whole response was
// received.
func (a *attempt) finish(complete bool) {
	a.finishOnce.Do(func() {
		defer a.transport.release(a.pool)
		c := a.conn.Load()
		if complete || c == nil {
			return
		}
		// Compare the deadline directly, because http.Client.Timeout may cancel the request
		// before ctx expires.
		if deadline, ok := a.ctx.Deadline(); ok && !time.Now().Before(deadline) {
			a.handleTimeout(c)
		} else if time.Duration(monotonicNanos()-c.lastRead.Load()) >= pingAfter-idleTimeout {
			a.transport.retire(a.pool) // otherwise net/http would ping the connection while it is idle
		}
	})
}

// handleTimeout stops new requests from using the connection pool if c did not receive any
// data during the second half of the timed-out request. Data that arrived in the first half
// is ignored, because the connection may have died since then.
func (a *attempt) handleTimeout(c *conn) {
	end := monotonicNanos()
	middle := a.began + (end-a.began)/2
	if c.lastRead.Load() > middle {
		return
	}
	c.suspectSince.CompareAndSwap(0, end)
	if since := c.suspectSince.Load(); a.probe && since != 0 && time.Duration(end-since) >= a.transport.deadAfter {
		_ = c.Close() // the requests that use the connection will report the failure
	}
	if a.pool.lastRead.Load() <= middle {
		a.setAvoided(true)
	}
	a.transport.retire(a.pool)
}

// responseBody wraps the body of an HTTP response and calls attempt.finish when the body
// ends.
type responseBody struct {
	io.ReadCloser
	attempt *attempt
}

// Read implements io.Reader.
func (b *responseBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.attempt.finish(err == io.EOF)
	}
	return n, err
}

// Close implements io.Closer.
func (b *responseBody) Close() error {
	defer b.attempt.finish(false)
	return b.ReadCloser.Close()
}
