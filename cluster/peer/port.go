package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/support/conditions"
)

// Deps are what a Port takes from outside. Only Logger is required.
type Deps struct {
	// Listener is used instead of listening on Config.Listen. The Port closes
	// it.
	Listener net.Listener
	// Dial opens connections. Default: TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Now is the clock of certificates and deadlines. Default time.Now.
	Now    func() time.Time
	Logger *slog.Logger
	// Conditions gets the lines instead, where several parts share one.
	Conditions *conditions.Log
}

// Port is one node's peer port: it accepts what other nodes open, and opens
// what this node asks for. All methods are for any goroutine.
type Port struct {
	// Immutable after Open.
	config   Config
	log      *conditions.Log
	endLog   func()
	passing  *conditions.Condition // refusals that a start or a stop has
	now      func() time.Time
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	listener net.Listener
	vault    *vault // nil in plaintext mode
	counters counters
	done     chan struct{} // closed by Close

	incarnation atomic.Uint64 // as probes report it

	number atomic.Uint64  // of the last probe
	tasks  sync.WaitGroup // acceptLoop and greetings

	mu        sync.Mutex
	closed    bool                    // guarded by mu
	layers    map[string]*Layer       // guarded by mu; by protocol
	greetings []net.Conn              // guarded by mu; oldest first
	probers   map[net.Conn]struct{}   // guarded by mu; connections that probe us
	lines     map[target][]*probeLine // guarded by mu; idle, for our own probes
}

// Open listens and accepts from then on. A connection for a protocol without a Layer is
// refused.
func Open(c Config, d Deps) (*Port, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	log, endLog := conditions.Of(d.Conditions, d.Logger)
	p := &Port{config: c, log: log, endLog: endLog, now: d.Now, dial: d.Dial, listener: d.Listener,
		done: make(chan struct{}), layers: make(map[string]*Layer), probers: make(map[net.Conn]struct{}),
		lines: make(map[target][]*probeLine)}
	p.passing = log.New(conditions.Kind{Began: refusedLine, Grace: conditions.DefaultGrace, Quiet: time.Minute})
	p.counters.init()
	p.incarnation.Store(c.Incarnation)
	if p.now == nil {
		p.now = time.Now
	}
	if p.dial == nil {
		p.dial = new(net.Dialer).DialContext
	}
	var err error
	if c.TLS != nil {
		if p.vault, err = newVault(*c.TLS, Identity{c.ClusterID, c.NodeID}, p.now, p.log); err != nil {
			return nil, err
		}
	}
	if p.listener == nil {
		if p.listener, err = net.Listen("tcp", c.Listen); err != nil {
			return nil, fmt.Errorf("peer: listen on %s: %w", c.Listen, err)
		}
	}
	p.tasks.Go(p.acceptLoop)
	return p, nil
}

// Addr is host:port of the listener, a port of 0 resolved.
func (p *Port) Addr() string { return p.listener.Addr().String() }

// Certificate returns when this node's certificate expires; zero in plaintext mode.
func (p *Port) Certificate() (until time.Time) {
	if p.vault == nil {
		return time.Time{}
	}
	return p.vault.get().pair.Leaf.NotAfter
}

// Stats counts since Open.
func (p *Port) Stats() Stats {
	s := p.counters.stats()
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Greetings, s.Probers = len(p.greetings), len(p.probers)
	return s
}

// Layer returns the one layer of a protocol, Raft, Relay or Admin; from then
// on the Port accepts for it. Any other protocol is a defect of the caller.
func (p *Port) Layer(protocol string) *Layer {
	if !known(protocol) || protocol == probe {
		panic(fmt.Sprintf("peer: no protocol %q for a layer", protocol))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.layers[protocol]
	if l == nil {
		l = newLayer(p, protocol)
		p.layers[protocol] = l
		if p.closed {
			l.Close()
		}
	}
	return l
}

// Close stops listening, closes greetings and probes, and the layers with what waits in
// them, and waits until ctx ends. Connections that were accepted or dialed stay open.
func (p *Port) Close(ctx context.Context) error {
	p.endLog()
	for _, c := range p.shut() {
		c.Close()
	}
	gone := make(chan struct{}) // closed below, when the last goroutine has ended
	go func() {
		p.tasks.Wait()
		close(gone)
	}()
	select {
	case <-gone:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("peer: close: %w", context.Cause(ctx))
	}
}

// shut marks the port closed and returns what is to be closed.
func (p *Port) shut() (closers []interface{ Close() error }) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	close(p.done)
	closers = append(closers, p.listener)
	for _, l := range p.layers {
		closers = append(closers, l)
	}
	for _, c := range p.greetings {
		closers = append(closers, c)
	}
	for c := range p.probers {
		closers = append(closers, c)
	}
	for _, lines := range p.lines {
		for _, l := range lines {
			closers = append(closers, l.conn)
		}
	}
	p.lines = make(map[target][]*probeLine)
	return closers
}

// acceptLoop runs until Close.
func (p *Port) acceptLoop() {
	var delay time.Duration
	for {
		c, err := p.listener.Accept()
		switch {
		case err == nil:
			delay = 0
			p.admit(c)
		case errors.Is(err, net.ErrClosed):
			return
		default: // out of descriptors, most likely: those in use must end first
			delay = min(max(2*delay, 5*time.Millisecond), time.Second)
			p.log.Warn("the peer port accepts no connection: raise the open-file limit if it says so", "err", err)
			if !p.pause(delay) {
				return
			}
		}
	}
}

// pause reports false when the port closed meanwhile.
func (p *Port) pause(delay time.Duration) bool {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-p.done:
		return false
	}
}

// admit starts a greeting. When there are too many, the oldest has had the
// most time.
func (p *Port) admit(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		c.Close()
		return
	}
	if len(p.greetings) >= p.config.MaxGreetings {
		p.greetings[0].Close()
		p.greetings = slices.Delete(p.greetings, 0, 1)
		p.counters.refused[RefusedCrowded].Add(1)
	}
	p.greetings = append(p.greetings, c)
	p.tasks.Go(func() { p.greet(c) })
}

// settled takes a greeting off the list. It reports whether it was still on
// it: otherwise it was cut, and counted where that was done.
func (p *Port) settled(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.greetings, c)
	if i < 0 {
		return false
	}
	p.greetings = slices.Delete(p.greetings, i, i+1)
	return !p.closed
}
