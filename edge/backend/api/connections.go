package api

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

const (
	// connectionsPerCall sizes each of the two connection pools. It is above 1 because programs keep
	// connections open between calls, and so that a full pool always has an idle connection.
	connectionsPerCall = 4
	// minConnections is the smallest size of a pool.
	minConnections = 64

	// An HTTP/2 connection can have many requests that hold no call slot: rejected calls, health
	// checks and reflection. Each connection may have streamsPerConnection of them, and more while
	// all connections together have fewer than sharedStreams.
	streamsPerConnection = 4
	sharedStreams        = 1024
)

// Eviction is the reason why a connection was closed to make room for a new one.
type Eviction string

// The reasons for an eviction, which are metric labels.
const (
	EvictedUnauthenticated Eviction = "unauthenticated" // it had not presented a valid key
	EvictedIdle            Eviction = "idle"            // it had no call in progress
)

// Evictions lists all reasons for an eviction.
var Evictions = []Eviction{EvictedUnauthenticated, EvictedIdle}

// connections limits the open connections without ever refusing a new one. A connection starts in the
// unauthenticated pool and moves to the authenticated pool when it presents a valid key. A full pool
// closes its least recently used connection that has no call in progress, so connections without a
// key cannot displace connections with one.
type connections struct {
	// Immutable after newConnections.
	limit   int // of each pool
	evicted func(Eviction, net.Addr)

	mu              sync.Mutex
	open            map[net.Conn]*connection
	unauthenticated list.List // of *connection, oldest first
	idle            list.List // of authenticated *connection without calls, least recently used first
	authenticated   int       // idle or not
	streams         int
}

// connection is the state of one accepted connection. connections.mu guards all fields but conn.
type connection struct {
	conn           net.Conn
	element        *list.Element // in unauthenticated or idle; nil during a call and after removal
	authenticated  bool
	removed        bool
	calls, streams int
}

type connectionKey struct{}

func newConnections(limit int, evicted func(Eviction, net.Addr)) *connections {
	return &connections{limit: limit, evicted: evicted, open: make(map[net.Conn]*connection)}
}

// connectionOf returns the connection on which a request arrived.
func connectionOf(ctx context.Context) *connection { return ctx.Value(connectionKey{}).(*connection) }

// accept is the ConnContext of the HTTP server.
func (cs *connections) accept(ctx context.Context, conn net.Conn) context.Context {
	c := &connection{conn: conn}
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

// observeState is the ConnState of the HTTP server.
func (cs *connections) observeState(conn net.Conn, state http.ConnState) {
	if state != http.StateClosed && state != http.StateHijacked {
		return
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c := cs.open[conn]; c != nil {
		cs.remove(c)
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

// beginCall protects the authenticated connection c from eviction until end is called.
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

// beginStream counts a request that holds no call slot until end is called, unless there are too many.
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

// unlink takes c out of its list. The caller holds mu.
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

// remove takes c out of its pool. The caller holds mu.
func (cs *connections) remove(c *connection) {
	cs.unlink(c)
	delete(cs.open, c.conn)
	if c.removed = true; c.authenticated {
		cs.authenticated--
	}
}

// evict closes a connection that was removed. It does nothing for nil.
func (cs *connections) evict(c *connection, reason Eviction) {
	if c == nil {
		return
	}
	cs.evicted(reason, c.conn.RemoteAddr())
	conn := c.conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn() // closing the TLS layer writes to the peer, which can block
	}
	_ = conn.Close() // fails if the server has just closed it
}
