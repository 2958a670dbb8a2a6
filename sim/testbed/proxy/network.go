package proxy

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

// Network proxies connections between named endpoints and impairs each direction according
// to the rules that match it. Clients are named "c0", "c1" and so on. Node names start at
// "n1", and NATS server names at "nats1". All methods are safe for concurrent use.
type Network struct {
	random  func() *rand.Rand // returns a new random number generator for one direction of a connection
	group   sync.WaitGroup    // waits for acceptLoop and the goroutines of each proxied connection
	servers routeSenders

	mu        sync.Mutex
	links     []rule // baseline network conditions; if several rules match, the last one applies
	faults    []rule // injected faults; all matching rules apply, in addition to the baseline conditions
	changed   chan struct{}
	streams   map[*stream]bool
	listeners []net.Listener
	closed    bool
}

// rule applies impairments to the traffic from one group of endpoints to another.
type rule struct {
	id       string
	from, to []string
	toxic    Toxic
}

// NewNetwork returns a Network with no rules. The seed determines jitter and packet loss.
func NewNetwork(seed uint64) *Network {
	source, mu := rand.New(rand.NewPCG(seed, 0)), new(sync.Mutex)
	return &Network{changed: make(chan struct{}), streams: make(map[*stream]bool), random: func() *rand.Rand {
		mu.Lock()
		defer mu.Unlock()
		return rand.New(rand.NewPCG(source.Uint64(), source.Uint64()))
	}}
}

// Link sets the baseline conditions for traffic from one group of endpoints to another. If
// several calls match the same traffic, the last call applies. A group is a list of
// patterns in the syntax of scenario.MatchesHost.
func (n *Network) Link(from, to []string, t Toxic) {
	n.add(&n.links, rule{from: from, to: to, toxic: t})
}

// Break impairs the traffic from one group of endpoints to another, in addition to any
// existing faults. To remove the fault, pass id to Mend. Several faults may share an ID.
func (n *Network) Break(id string, from, to []string, t Toxic) {
	n.add(&n.faults, rule{id: id, from: from, to: to, toxic: t})
}

func (n *Network) add(rules *[]rule, r rule) {
	n.mu.Lock()
	defer n.mu.Unlock()
	*rules = append(*rules, r)
	n.notifyChange()
}

// Mend removes all faults with the given ID.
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
	n.notifyChange()
}

// notifyChange wakes the proxied connections that are waiting for the network rules to
// change. The caller must hold mu.
func (n *Network) notifyChange() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// conditionsBetween returns the current conditions for traffic from one endpoint to
// another. It also returns a channel that is closed when the rules change.
func (n *Network) conditionsBetween(from, to string) (Toxic, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var t Toxic
	for _, r := range n.links {
		if isInGroup(r.from, from) && isInGroup(r.to, to) {
			t = r.toxic
		}
	}
	for _, r := range n.faults {
		if isInGroup(r.from, from) && isInGroup(r.to, to) {
			t = t.combine(r.toxic)
		}
	}
	return t, n.changed
}

// isInGroup reports whether an endpoint belongs to a group.
func isInGroup(group []string, end string) bool {
	return slices.ContainsFunc(group, func(word string) bool { return scenario.MatchesHost(word, end) })
}

// errCut is returned by Dial and Listen after Close.
var errCut = errors.New("proxy: the network is closed")

// Dial connects two named endpoints. The destination must be listening on address. Dial
// blocks while the link is cut, as if the SYN had been lost. The returned connection is an
// in-memory pipe, so only the proxy's side uses a file descriptor.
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
	if !n.startForwarding(newStream(n, from, to, inner), func(context.Context) (net.Conn, error) { return far, nil }) {
		_ = far.Close() // the caller never receives this end of the pipe
		return nil, errCut
	}
	return near, nil
}

// handshake simulates the round trip of a TCP handshake. It blocks while the link is cut.
func (n *Network) handshake(ctx context.Context, from, to string) error {
	random := n.random()
	for _, way := range [][2]string{{from, to}, {to, from}} {
		for {
			t, changed := n.conditionsBetween(way[0], way[1])
			if !t.isBlocking() {
				if !ticks.Sleep(ctx, t.delay(1, random)) {
					return context.Cause(ctx)
				}
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return fmt.Errorf("proxy: %s to %s: %w", from, to, context.Cause(ctx))
			}
		}
	}
	return nil
}

// Listen opens a proxy port for the endpoint that listens on address. For each connection,
// the "sender" callback identifies the endpoint that dialed. Any bytes that the callback
// reads are still forwarded.
func (n *Network) Listen(to, address string, sender func(net.Conn) (from string, read []byte, err error)) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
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

// From returns a callback for Listen that attributes every connection to the given
// endpoint.
func From(end string) func(net.Conn) (string, []byte, error) {
	return func(net.Conn) (string, []byte, error) { return end, nil, nil }
}

func (n *Network) acceptLoop(l net.Listener, to, address string, sender func(net.Conn) (string, []byte, error)) {
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // probably out of file descriptors; retry later
			time.Sleep(retransmission)
			continue
		}
		s := newStream(n, "", to, conn)
		s.sender = sender
		n.startForwarding(s, func(ctx context.Context) (net.Conn, error) {
			if err := n.handshake(ctx, s.from, to); err != nil { // the run method has already set s.from
				return nil, err
			}
			var dialer net.Dialer
			return dialer.DialContext(ctx, "tcp", address)
		})
	}
}

// startForwarding starts forwarding the data of a proxied connection. It returns false if
// the network is closed.
func (n *Network) startForwarding(s *stream, dial func(context.Context) (net.Conn, error)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = s.near.Close() // closing cannot lose data, because none was forwarded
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

// Ending selects how Drop closes connections.
type Ending string

// Ways to drop a connection.
const (
	Reset  Ending = "rst"    // both endpoints receive a reset
	Finish Ending = "fin"    // both endpoints receive a FIN
	Silent Ending = "silent" // traffic stops and neither endpoint is notified
)

// Drop closes all connections between two groups of endpoints, no matter which side dialed.
// It returns the number of connections affected.
func (n *Network) Drop(some, others []string, how Ending) (dropped int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.streams {
		if isInGroup(some, s.from) && isInGroup(others, s.to) || isInGroup(some, s.to) && isInGroup(others, s.from) {
			s.drop(how)
			dropped++
		}
	}
	return dropped
}

// Streams returns the number of open connections.
func (n *Network) Streams() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.streams)
}

// Close closes all connections and waits for all goroutines to exit.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	for _, l := range n.listeners {
		_ = l.Close() // closing a listener cannot lose data
	}
	for s := range n.streams {
		s.drop(Reset)
	}
	n.mu.Unlock()
	n.group.Wait()
}
