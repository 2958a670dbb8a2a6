package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/scenario"
)

// Network is everything between the processes: each connection is a stream
// between two named ends, and each direction of it obeys the rules that fit.
// Ends are "c0", "c1", … for clients, "n1", … for nodes, and "nats1", … for NATS
// servers. All methods may be called by any goroutine.
type Network struct {
	random func() *rand.Rand // one for each direction of a stream
	group  sync.WaitGroup    // acceptLoop and the goroutines of streams

	mu        sync.Mutex
	links     []rule // by the scenario: the last that fits counts
	faults    []rule // all that fit count, on top of the link
	changed   chan struct{}
	streams   map[*stream]bool
	listeners []net.Listener
	closed    bool
}

// rule is a Toxic between two groups of ends, in one direction.
type rule struct {
	id       string
	from, to []string
	toxic    Toxic
}

// NewNetwork makes a Network without rules. seed decides jitter and loss.
func NewNetwork(seed uint64) *Network {
	source, mu := rand.New(rand.NewPCG(seed, 0)), new(sync.Mutex)
	return &Network{changed: make(chan struct{}), streams: make(map[*stream]bool), random: func() *rand.Rand {
		mu.Lock()
		defer mu.Unlock()
		return rand.New(rand.NewPCG(source.Uint64(), source.Uint64()))
	}}
}

// Link says how the network is from one group to another while nothing is
// wrong. Of several the last that fits counts. Groups are words for ends as in
// scenario.Fits.
func (n *Network) Link(from, to []string, t Toxic) {
	n.add(&n.links, rule{from: from, to: to, toxic: t})
}

// Break adds a fault in one direction, on top of all others. id is for Mend;
// several rules may share it.
func (n *Network) Break(id string, from, to []string, t Toxic) {
	n.add(&n.faults, rule{id: id, from: from, to: to, toxic: t})
}

func (n *Network) add(rules *[]rule, r rule) {
	n.mu.Lock()
	defer n.mu.Unlock()
	*rules = append(*rules, r)
	n.change()
}

// Mend takes the faults of an id away.
func (n *Network) Mend(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	kept := n.faults[:0:0]
	for _, r := range n.faults {
		if r.id != id {
			kept = append(kept, r)
		}
	}
	n.faults = kept
	n.change()
}

// change wakes the streams that wait. It needs mu.
func (n *Network) change() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// between is what holds from one end to another now, and what is closed when
// that may have changed.
func (n *Network) between(from, to string) (Toxic, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var t Toxic
	for _, r := range n.links {
		if fits(r.from, from) && fits(r.to, to) {
			t = r.toxic
		}
	}
	for _, r := range n.faults {
		if fits(r.from, from) && fits(r.to, to) {
			t = t.and(r.toxic)
		}
	}
	return t, n.changed
}

// fits reports whether an end belongs to a group.
func fits(group []string, end string) bool {
	return slices.ContainsFunc(group, func(word string) bool { return scenario.Fits(word, end) })
}

// errCut ends a dial after Close.
var errCut = errors.New("chaos: the network is closed")

// Dial connects one end to another, which listens on address. While a link
// between them is cut it waits, as for a SYN that is lost. Bytes take the
// rules' way; the connection in the caller's hand is in memory, so that only the
// other side costs a descriptor.
func (n *Network) Dial(ctx context.Context, from, to, address string) (net.Conn, error) {
	if err := n.handshake(ctx, from, to); err != nil {
		return nil, err
	}
	var dialer net.Dialer
	far, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	near, inner := net.Pipe()
	if !n.carry(newStream(n, from, to, inner), func(context.Context) (net.Conn, error) { return far, nil }) {
		_ = far.Close() // no caller has it
		return nil, errCut
	}
	return near, nil
}

// handshake takes the time of a round trip, or waits until there is one.
func (n *Network) handshake(ctx context.Context, from, to string) error {
	random := n.random()
	for _, way := range [][2]string{{from, to}, {to, from}} {
		for {
			t, changed := n.between(way[0], way[1])
			if !t.stops() {
				if !ticks.Sleep(ctx, t.delay(1, random)) {
					return context.Cause(ctx)
				}
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return fmt.Errorf("chaos: %s to %s: %w", from, to, context.Cause(ctx))
			}
		}
	}
	return nil
}

// Listen opens a port for connections to an end that itself listens on
// address. sender returns the end that a connection comes from, once it has read as
// much of it as it needs; what it read is passed on.
func (n *Network) Listen(host, to, address string, sender func(net.Conn) (from string, read []byte, err error)) (string, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = l.Close()
		return "", errCut
	}
	n.listeners = append(n.listeners, l)
	n.group.Go(func() { n.acceptLoop(l, to, address, sender) })
	return l.Addr().String(), nil
}

// From names the sender to Listen, for a port that only one end knows.
func From(end string) func(net.Conn) (string, []byte, error) {
	return func(net.Conn) (string, []byte, error) { return end, nil, nil }
}

func (n *Network) acceptLoop(l net.Listener, to, address string, sender func(net.Conn) (string, []byte, error)) {
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors: the next one may do better
			time.Sleep(retransmission)
			continue
		}
		s := newStream(n, "", to, conn)
		s.sender = sender
		n.carry(s, func(ctx context.Context) (net.Conn, error) {
			if err := n.handshake(ctx, s.from, to); err != nil { // run has set from
				return nil, err
			}
			var dialer net.Dialer
			return dialer.DialContext(ctx, "tcp", address)
		})
	}
}

// carry runs a stream until it ends. It reports false when the network is
// closed.
func (n *Network) carry(s *stream, dial func(context.Context) (net.Conn, error)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = s.near.Close() // it never began
		return false
	}
	n.streams[s] = true
	n.group.Go(func() {
		s.run(dial)
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.streams, s)
	})
	return true
}

// Ending is how Drop ends connections.
type Ending string

// The endings.
const (
	Reset  Ending = "rst"    // both ends get a reset
	Finish Ending = "fin"    // both ends get the end of the stream
	Silent Ending = "silent" // nothing passes any more, and neither end notices
)

// Drop ends all connections between two groups, whichever end dialed, and returns how
// many there were.
func (n *Network) Drop(some, others []string, how Ending) (dropped int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.streams {
		if fits(some, s.from) && fits(others, s.to) || fits(some, s.to) && fits(others, s.from) {
			s.drop(how)
			dropped++
		}
	}
	return dropped
}

// Streams is how many connections there are.
func (n *Network) Streams() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.streams)
}

// Close ends all connections and waits until every goroutine has ended.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	for _, l := range n.listeners {
		_ = l.Close() // it has no data to lose
	}
	for s := range n.streams {
		s.drop(Reset)
	}
	n.mu.Unlock()
	n.group.Wait()
}
