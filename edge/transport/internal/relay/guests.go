package relay

import (
	"iter"
	"maps"
	"sync"

	"hawser/edge/transport/message"
	"hawser/proto/cause"
)

// Guests tracks the connections that other nodes relay to this node. Its methods are safe for
// concurrent use.
type Guests struct {
	recorder Recorder // immutable

	mu      sync.Mutex
	all     map[*guest]*lineSocket // guarded by mu; the value is nil unless the connection uses a resumable trunk
	byEntry map[string]int         // guarded by mu; number of relayed connections per entry node
}

// NewGuests returns an empty set of relayed connections.
func NewGuests(r Recorder) *Guests {
	return &Guests{recorder: r, all: make(map[*guest]*lineSocket), byEntry: make(map[string]int)}
}

// Add registers a connection that the given entry node relays. The caller must use the
// returned Conn in place of c, because the SocketEnded method of that Conn removes the
// registration.
func (s *Guests) Add(c message.Conn, entryNode string) message.Conn {
	g := &guest{c, entryNode, s}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[g] = nil
	s.byEntry[entryNode]++
	s.recorder.GuestOpened()
	return g
}

// CountByEntry returns the number of relayed connections from each entry node.
func (s *Guests) CountByEntry() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.byEntry)
}

// Each calls the visit callback for every relayed connection. The lock is held during each
// call, so the callback must not call methods of s.
func (s *Guests) Each(visit func(c message.Conn, entryNode string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for g := range s.all {
		visit(g.Conn, g.entryNode)
	}
}

// markCarriable records that a result of Add is served by k, on a resumable trunk.
func (s *Guests) markCarriable(c message.Conn, k *lineSocket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[c.(*guest)] = k
}

// carriable returns the socket of each connection that an upgrade can carry.
func (s *Guests) carriable() map[message.Conn]*lineSocket {
	s.mu.Lock()
	defer s.mu.Unlock()
	sockets := make(map[message.Conn]*lineSocket)
	for g, k := range s.all {
		if k != nil {
			sockets[g.Conn] = k
		}
	}
	return sockets
}

// Carriable returns the connections that an upgrade can carry.
func (s *Guests) Carriable() iter.Seq[message.Conn] { return maps.Keys(s.carriable()) }

// Count returns how many connections an upgrade can and cannot carry.
func (s *Guests) Count() (carriable, others int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.all {
		if k != nil {
			carriable++
		}
	}
	return carriable, len(s.all) - carriable
}

func (s *Guests) remove(g *guest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, g)
	if s.byEntry[g.entryNode]--; s.byEntry[g.entryNode] == 0 {
		delete(s.byEntry, g.entryNode)
	}
}

// guest wraps the message.Conn of a relayed client.
type guest struct {
	message.Conn
	entryNode string
	set       *Guests
}

// Pong implements message.Conn. It drops the payload so that no round-trip time is recorded,
// because the measurement would include the entry node's delay.
func (g *guest) Pong([]byte) { g.Conn.Pong(nil) }

// SocketEnded implements message.Conn.
func (g *guest) SocketEnded(code cause.Code, end cause.End, socket uint64) {
	g.set.remove(g)
	g.set.recorder.GuestClosed()
	g.Conn.SocketEnded(code, end, socket)
}
