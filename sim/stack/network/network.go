package network

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Network is a set of hosts and the links between them. Its methods are safe for concurrent
// use and never wait for time to pass. Create the Network inside the synctest bubble in
// which it will be used.
type Network struct {
	// Immutable.
	seed  uint64
	epoch time.Time // reference time from which all internal timestamps are measured

	mu     sync.Mutex // never held while blocking; acquired before any circuit.mu
	hosts  []*Host    // guarded by mu; in creation order
	byName map[string]*Host
	byIP   map[string]*Host
	paths  []*path // guarded by mu; in creation order
	byEnds map[[2]*Host]*path
	rule   func(from, to string) Link
	first  *circuit // guarded by mu; head of the list of open connections, oldest first
	last   *circuit
	past   Stats // guarded by mu; traffic totals of closed connections
}

// Stats holds the traffic totals of a Network.
type Stats struct {
	Segments uint64 // number of segments written, including unread segments
	Bytes    uint64
	Conns    int // number of connections that are still open at one or both ends
}

// New returns an empty network. The same seed and the same sequence of calls produce the
// same latencies and packet losses. Each connection has its own random number generators,
// so adding a host, link or connection does not affect existing connections.
func New(seed uint64) *Network {
	return &Network{
		seed:   seed,
		epoch:  time.Now().Add(-time.Second),
		byName: make(map[string]*Host),
		byIP:   make(map[string]*Host),
		byEnds: make(map[[2]*Host]*path),
		rule:   func(string, string) Link { return Link{} },
	}
}

// now returns the current timestamp, which is always positive.
func (n *Network) now() int64 { return int64(time.Since(n.epoch)) }

// toTimestamp converts t to an internal timestamp. The zero Time becomes 0, which means
// "not set".
func (n *Network) toTimestamp(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(int64(t.Sub(n.epoch)), 1)
}

// SetLink sets the network conditions for traffic from one host to another. The change also
// applies to open connections. It does not affect the reverse direction.
func (n *Network) SetLink(from, to string, l Link) {
	p := n.pathBetween(from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	p.explicit = true
	p.link.Store(&l)
}

// SetDefault installs a function that returns the conditions for each link that SetLink has
// not configured. The function is not used for links from a host to itself. Without such a
// function, unconfigured links use the zero Link. The function is called once per link,
// under a lock. It must be deterministic and must not call methods of the Network.
func (n *Network) SetDefault(rule func(from, to string) Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rule = rule
	for _, p := range n.paths {
		if !p.explicit {
			p.apply(rule)
		}
	}
}

func (p *path) apply(rule func(from, to string) Link) {
	var l Link
	if p.from != p.to {
		l = rule(p.from.name, p.to.name)
	}
	p.link.Store(&l)
}

func (n *Network) pathBetween(from, to string) *path {
	a, b := n.Host(from), n.Host(to)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.path(a, b)
}

// path returns the network state for traffic from one host to another, creating that state
// if necessary. The caller must hold mu.
func (n *Network) path(from, to *Host) *path {
	key := [2]*Host{from, to}
	p := n.byEnds[key]
	if p == nil {
		p = &path{from: from, to: to}
		p.apply(n.rule)
		n.paths = append(n.paths, p)
		n.byEnds[key] = p
	}
	return p
}

// newStream creates one direction of a connection, with its own random number generator.
// The generator's seed is derived from the two hosts, the dial number and the side of the
// connection. The caller must hold mu.
func (n *Network) newStream(from, to *Host, dial, side uint64) stream {
	h := fnv.New64a()
	h.Write([]byte(from.name + "\x00" + to.name))
	return stream{path: n.path(from, to), draws: *rand.NewPCG(n.seed^h.Sum64(), dial<<1|side)}
}

// Cut drops all traffic from one host to another, including data in flight. Connections
// stay open until a program closes them or they time out. The timeout is 150 s for an idle
// connection and 924 s if there is unacknowledged data.
func (n *Network) Cut(from, to string) {
	if p := n.pathBetween(from, to); !p.cut.Swap(true) {
		n.forEachReceiver(p, func(c *Conn, now int64) { c.in.hold(now) })
	}
}

// Join restores the traffic that Cut blocked. Lost data arrives after the next TCP
// retransmission, so recovery takes longer after a long outage.
func (n *Network) Join(from, to string) {
	if p := n.pathBetween(from, to); p.cut.Swap(false) {
		n.forEachReceiver(p, func(c *Conn, now int64) { c.resume(now, true) })
	}
}

// forEachReceiver calls f for the receiving end of each connection that uses path p.
func (n *Network) forEachReceiver(p *path, f func(c *Conn, now int64)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.now()
	for _, c := range p.ends {
		c.circuit.mu.Lock()
		f(c, now)
		c.circuit.updateTimeouts(now)
		c.circuit.mu.Unlock()
	}
}

// Stats returns the current traffic totals.
func (n *Network) Stats() Stats {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.past
	for k := n.first; k != nil; k = k.next {
		s.Conns++
		s.add(k)
	}
	return s
}

func (s *Stats) add(k *circuit) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range k.ends {
		s.Segments += k.ends[i].in.segments
		s.Bytes += k.ends[i].in.bytes
	}
}

// addCircuit registers an established connection. The caller must hold mu.
func (n *Network) addCircuit(k *circuit) {
	k.up = true
	if k.prev = n.last; k.prev != nil {
		k.prev.next = k
	} else {
		n.first = k
	}
	n.last = k
	for i := range k.ends {
		c := &k.ends[i]
		c.in.path.ends = append(c.in.path.ends, c)
	}
}

// removeCircuit unregisters a connection after both of its ends have closed.
func (n *Network) removeCircuit(k *circuit) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.drop(k)
}

// drop is like removeCircuit, but the caller must hold mu.
func (n *Network) drop(k *circuit) {
	if !k.up {
		return
	}
	k.up = false
	n.past.add(k)
	if k.prev != nil {
		k.prev.next = k.next
	} else {
		n.first = k.next
	}
	if k.next != nil {
		k.next.prev = k.prev
	} else {
		n.last = k.prev
	}
	for i := range k.ends {
		p := k.ends[i].in.path
		at := slices.Index(p.ends, &k.ends[i])
		p.ends = slices.Delete(p.ends, at, at+1)
	}
}
