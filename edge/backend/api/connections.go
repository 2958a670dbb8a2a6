package api

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// connectionsPerCall is the size of each of the two connection pools, as a multiple of
	// MaxCalls. It is greater than 1 because callers keep connections open between calls. A
	// value above 1 also guarantees that a full pool contains an idle connection that can
	// be evicted.
	connectionsPerCall = 4
	// minConnections is the minimum size of a connection pool.
	minConnections = 64

	// An HTTP/2 connection can carry many requests that do not count toward MaxCalls, such
	// as rejected calls, health checks and reflection requests. Every connection may have
	// up to streamsPerConnection such requests in progress. A connection may exceed this
	// limit as long as the total across all connections is below sharedStreams.
	streamsPerConnection = 4
	sharedStreams        = 1024
)

// Eviction is the reason that a connection was closed to make room for a new one.
type Eviction string

// Eviction reasons. The values are used as metric labels.
const (
	EvictedUnauthenticated Eviction = "unauthenticated" // the connection had not presented a valid key
	EvictedIdle            Eviction = "idle"            // the connection was not serving a call
)

// Evictions lists all reasons for an eviction.
var Evictions = []Eviction{EvictedUnauthenticated, EvictedIdle}

// connections limits the number of open connections without ever rejecting a new
// connection. A connection starts in the unauthenticated pool and moves to the
// authenticated pool when the caller presents a valid key. When a pool is full, its least
// recently used idle connection is closed. Because the pools are separate, unauthenticated
// connections cannot displace authenticated connections.
type connections struct {
	// Immutable after newConnections.
	limit   int // maximum size of each pool
	evicted func(Eviction, net.Addr)

	mu              sync.Mutex
	open            map[net.Conn]*connection
	unauthenticated list.List // list of *connection, oldest first
	idle            list.List // idle authenticated connections, least recently used first
	authenticated   int       // number of authenticated connections, idle or busy
	streams         int
}

// connection is the state of one accepted connection. All fields except conn are guarded by
// connections.mu.
type connection struct {
	conn           net.Conn
	element        *list.Element // entry in the list of unauthenticated or idle connections; nil during a call and after removal from the pool
	accepted       time.Time
	state          http.ConnState
	authenticated  bool
	removed        bool
	calls, streams int
}

type connectionKey struct{}

func newConnections(limit int, evicted func(Eviction, net.Addr)) *connections {
	return &connections{limit: limit, evicted: evicted, open: make(map[net.Conn]*connection)}
}

// connectionOf returns the connection that carried a request.
func connectionOf(ctx context.Context) *connection { return ctx.Value(connectionKey{}).(*connection) }

// accept adds a new connection to the unauthenticated pool. It is the HTTP server's
// ConnContext hook.
func (cs *connections) accept(ctx context.Context, conn net.Conn) context.Context {
	c := &connection{conn: conn, accepted: time.Now()}
	var victim *connection
	cs.mu.Lock()
	if cs.unauthenticated.Len() >= cs.limit {
		victim = cs.unauthenticated.Front().Value.(*connection)
		cs.remove(victim)
	}
	cs.open[conn], c.element = c, cs.unauthenticated.PushBack(c)
	cs.mu.Unlock()
	cs.evict(victim, EvictedUnauthenticated)
	return context.WithValue(ctx, connectionKey{}, c)
}

// observeState records the state of a connection, and removes a closed connection from its pool.
// It is the HTTP server's ConnState hook.
func (cs *connections) observeState(conn net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch c := cs.open[conn]; {
	case c == nil:
	case state == http.StateClosed || state == http.StateHijacked:
		cs.remove(c)
	default:
		c.state = state
	}
}

// authenticate records that a request on c has presented a valid key.
func (cs *connections) authenticate(c *connection) {
	var victim *connection
	cs.mu.Lock()
	switch {
	case c.element == nil:
	case c.authenticated:
		cs.idle.MoveToBack(c.element)
	default:
		if oldest := cs.idle.Front(); oldest != nil && cs.authenticated >= cs.limit {
			victim = oldest.Value.(*connection)
			cs.remove(victim)
		}
		cs.unlink(c)
		c.authenticated, c.element = true, cs.idle.PushBack(c)
		cs.authenticated++
	}
	cs.mu.Unlock()
	cs.evict(victim, EvictedIdle)
}

// beginCall protects the authenticated connection c from eviction until the returned
// function is called.
func (cs *connections) beginCall(c *connection) (end func()) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.calls++
	cs.unlink(c)
	return func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		if c.calls--; c.calls == 0 && !c.removed {
			c.element = cs.idle.PushBack(c)
		}
	}
}

// beginStream registers a request that does not count toward MaxCalls, such as a health
// check. The request counts toward the limit on HTTP/2 streams until the returned function
// is called. The "allowed" result is false if too many such requests are already in
// progress.
func (cs *connections) beginStream(c *connection) (end func(), allowed bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.streams >= streamsPerConnection && cs.streams >= sharedStreams {
		return nil, false
	}
	c.streams++
	cs.streams++
	return func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		c.streams--
		cs.streams--
	}, true
}

// unlink removes c from the list of unauthenticated or idle connections. The caller must
// hold mu.
func (cs *connections) unlink(c *connection) {
	switch {
	case c.element == nil:
	case c.authenticated:
		cs.idle.Remove(c.element)
	default:
		cs.unauthenticated.Remove(c.element)
	}
	c.element = nil
}

// remove removes c from its pool. The caller must hold mu.
func (cs *connections) remove(c *connection) {
	cs.unlink(c)
	delete(cs.open, c.conn)
	if c.removed = true; c.authenticated {
		cs.authenticated--
	}
}

// evict closes a connection that has been removed from its pool. It does nothing if c is
// nil.
func (cs *connections) evict(c *connection, reason Eviction) {
	if c == nil {
		return
	}
	cs.evicted(reason, c.conn.RemoteAddr())
	c.close()
}

func (c *connection) close() {
	conn := c.conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn() // closing the TLS layer writes to the peer, which can block
	}
	_ = conn.Close() // fails if the server has just closed the connection
}
