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

	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// Deps holds the dependencies of a Port. Only Logger is required.
type Deps struct {
	// Listener, if set, is used instead of listening on Config.Listen. The Port closes it.
	Listener net.Listener
	// Dial opens outgoing connections. The default is a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Now is the clock for certificate validation and deadlines. The default is time.Now.
	Now    func() time.Time
	Logger *slog.Logger
	// Conditions, if set, is a shared log that is used instead of Logger.
	Conditions *conditions.Log
}

// Port is a node's peer port. It accepts connections from other nodes and opens connections
// to them. A Port is safe for concurrent use.
type Port struct {
	// These fields do not change after Open returns.
	config Config
	log    *conditions.Log
	endLog func()
	// Logs normally harmless connection rejections if they persist; see refusal.isTransient.
	transient *conditions.Condition
	now       func() time.Time
	dial      func(ctx context.Context, network, address string) (net.Conn, error)
	listener  net.Listener
	certs     *certStore // nil in plaintext mode
	counters  counters
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc

	incarnation atomic.Uint64 // incarnation number reported in probe responses

	number atomic.Uint64  // sequence number of the last probe sent
	tasks  sync.WaitGroup // tracks acceptLoop, the handshakes and the outgoing probes

	mu         sync.Mutex
	closed     bool                  // guarded by mu
	layers     map[string]*Layer     // guarded by mu; keyed by protocol
	greetings  []net.Conn            // guarded by mu; connections with a handshake in progress, oldest first
	probers    map[net.Conn]struct{} // guarded by mu; incoming probe connections
	idleProbes map[target][]*Conn    // guarded by mu; idle outgoing probe connections
}

// Open starts listening and accepting connections. Connections for a protocol are rejected
// until Layer has been called for that protocol.
func Open(c Config, d Deps) (*Port, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	log, endLog := conditions.Of(d.Conditions, d.Logger)
	p := &Port{config: c, log: log, endLog: endLog, now: d.Now, dial: d.Dial, listener: d.Listener,
		layers: make(map[string]*Layer), probers: make(map[net.Conn]struct{}),
		idleProbes: make(map[target][]*Conn)}
	p.transient = log.New(conditions.Kind{Began: refusedLine, Grace: conditions.DefaultGrace, Quiet: time.Minute})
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
		if p.certs, err = newCertStore(*c.TLS, Identity{c.ClusterID, c.NodeID}, p.now, p.log); err != nil {
			return nil, err
		}
	}
	if p.listener == nil {
		if p.listener, err = net.Listen("tcp", c.Listen); err != nil {
			return nil, fmt.Errorf("peer: listen on %s: %w", c.Listen, err)
		}
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.tasks.Go(p.acceptLoop)
	return p, nil
}

// Addr returns the listener's host:port address, with the actual port if port 0 was
// configured.
func (p *Port) Addr() string { return p.listener.Addr().String() }

// CertificateExpiry returns the expiry time of this node's certificate, or the zero time in
// plaintext mode.
func (p *Port) CertificateExpiry() (until time.Time) {
	if p.certs == nil {
		return time.Time{}
	}
	return p.certs.get().pair.Leaf.NotAfter
}

// Stats returns the Port's statistics.
func (p *Port) Stats() Stats {
	s := p.counters.stats()
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Greetings, s.Probers = len(p.greetings), len(p.probers)
	return s
}

// Layer returns the layer for the given protocol, creating it on the first call. The Port
// accepts connections for the protocol from then on. Layer panics if the protocol is not
// Raft, Relay, Admin or Uplink.
func (p *Port) Layer(protocol string) *Layer {
	if !isKnownProtocol(protocol) || protocol == probe {
		panic(fmt.Sprintf("peer: invalid layer protocol %q", protocol))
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

// Close closes the listener and the layers. It also closes probe connections, queued
// connections and connections that are still in the handshake. It then waits until the
// Port's goroutines exit or ctx is done. Connections already returned by Accept or Dial
// stay open.
func (p *Port) Close(ctx context.Context) error {
	p.endLog()
	for _, c := range p.markClosed() {
		c.Close()
	}
	gone := make(chan struct{}) // closed when the last goroutine has exited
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

// markClosed marks the Port as closed and returns the resources that the caller must close.
func (p *Port) markClosed() (closers []interface{ Close() error }) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	p.cancel()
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
	for _, lines := range p.idleProbes {
		for _, l := range lines {
			closers = append(closers, l)
		}
	}
	p.idleProbes = make(map[target][]*Conn)
	return closers
}

// acceptBackoff is the delay after a failure to accept a connection.
var acceptBackoff = backoff.Policy{First: 5 * time.Millisecond, Max: time.Second}

// acceptLoop accepts connections until Close.
func (p *Port) acceptLoop() {
	var delay time.Duration
	for {
		c, err := p.listener.Accept()
		switch {
		case err == nil:
			delay = 0
			p.startGreeting(c)
		case errors.Is(err, net.ErrClosed):
			return
		default: // the process is most likely out of file descriptors, so wait for some to be released
			delay = acceptBackoff.Next(delay)
			p.log.Warn("cannot accept connections on the peer port; if the error is \"too many open files\", raise the open-file limit",
				"err", err)
			if !ticks.Sleep(p.ctx, delay) {
				return
			}
		}
	}
}

// startGreeting starts the handshake on a new connection. If too many handshakes are in
// progress, it closes the connection whose handshake started first.
func (p *Port) startGreeting(c net.Conn) {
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
	p.tasks.Go(func() { p.serveHandshake(c) })
}

// removeGreeting removes a connection from the list of handshakes in progress. It returns
// false if the Port is closed or the connection was already evicted from the list. An
// evicted connection has already been counted as rejected.
func (p *Port) removeGreeting(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.greetings, c)
	if i < 0 {
		return false
	}
	p.greetings = slices.Delete(p.greetings, i, i+1)
	return !p.closed
}
