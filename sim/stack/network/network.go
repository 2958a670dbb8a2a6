package network

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Network is a set of hosts and the links between them. Any goroutine may call
// its methods; none of them waits. Make it inside the bubble that uses it.
type Network struct {
	// Immutable.
	seed  uint64
	epoch time.Time // moments count from here

	mu     sync.Mutex // never held across a wait, and always taken before that of a circuit
	hosts  []*Host    // guarded by mu, in the order of their making
	byName map[string]*Host
	byIP   map[string]*Host
	paths  []*path // guarded by mu, in the order of their making
	byEnds map[[2]*Host]*path
	rule   func(from, to string) Link
	first  *circuit // guarded by mu; list of all that are up, oldest first
	last   *circuit
	past   Stats // guarded by mu; of circuits that are over
}

// Stats counts what went over a Network since New.
type Stats struct {
	Segments uint64 // written, not necessarily read
	Bytes    uint64
	Conns    int // not yet closed at both ends
}

// New makes a network without hosts. The same seed and the same order of calls
// make the same latencies and losses. Each connection draws from streams of its
// own, so one more host, link or connection does not change what others draw.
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

// now is the moment that it is, above 0.
func (n *Network) now() int64 { return int64(time.Since(n.epoch)) }

// moment is t as one; the zero Time is 0, which is none.
func (n *Network) moment(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(int64(t.Sub(n.epoch)), 1)
}

// SetLink sets the link from one host to another, for open connections too.
// The other direction is a link of its own.
func (n *Network) SetLink(from, to string, l Link) {
	p := n.between(from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	p.explicit = true
	p.link.Store(&l)
}

// SetDefault has rule make all links that SetLink did not set, but for those of
// a host to itself. It is called once for each, when the link is first needed
// and under a lock: it must be a function of its arguments and not call the
// Network. Before SetDefault links are the zero Link.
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

func (n *Network) between(from, to string) *path {
	a, b := n.Host(from), n.Host(to)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.path(a, b)
}

// path needs mu.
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

// stream needs mu. dial and side distinguish the streams of one path.
func (n *Network) stream(from, to *Host, dial, side uint64) stream {
	h := fnv.New64a()
	h.Write([]byte(from.name + "\x00" + to.name))
	return stream{path: n.path(from, to), draws: *rand.NewPCG(n.seed^h.Sum64(), dial<<1|side)}
}

// Cut loses all that goes from one host to another, from now on and including what is
// on its way. Connections stay until a side gives up: the programs, or the kernels
// after 150 s when idle and 924 s with data to send.
func (n *Network) Cut(from, to string) {
	if p := n.between(from, to); !p.cut.Swap(true) {
		n.along(p, func(c *Conn, now int64) { c.in.hold(now) })
	}
}

// Join undoes Cut. What was lost is sent again when TCP next tries, which is the
// later the longer the cut has lasted.
func (n *Network) Join(from, to string) {
	if p := n.between(from, to); p.cut.Swap(false) {
		n.along(p, func(c *Conn, now int64) { c.resume(now, true) })
	}
}

// along calls f for each end that p leads to.
func (n *Network) along(p *path, f func(c *Conn, now int64)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.now()
	for _, c := range p.ends {
		c.circuit.mu.Lock()
		f(c, now)
		c.circuit.watch(now)
		c.circuit.mu.Unlock()
	}
}

// Stats returns the counts up to now.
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

// remember needs mu.
func (n *Network) remember(k *circuit) {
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

// forget takes a circuit out whose ends are both closed.
func (n *Network) forget(k *circuit) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.drop(k)
}

// drop needs mu.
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
