package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"runtime"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/tlsrecord"
	"hawser/proto/codec"
	"hawser/proto/support/ticks"
)

// engine opens and reads the client sockets of a scenario, using either epoll or one
// goroutine per connection.
type engine interface {
	// dial starts a connection. It is called with loop.mu held. The engine later calls
	// loop.handleOpened, loop.handleData and loop.fail for the peer.
	dial(p *peer) (socket, error)
	// close stops reading and waits for the engine's goroutines to exit.
	close()
}

// swarm holds all client connections of one benchmark scenario.
type swarm struct {
	// Immutable after newSwarm.
	addr    netip.AddrPort // address of the server under test
	token   string
	request []byte
	dialect dialect     // see peer.dialect
	epoch   time.Time   // reference time from which all timestamps and durations are measured
	source  int         // index of the first 127.0.0.x source address
	tls     *tls.Config // nil without TLS
	ciphers *tlsrecord.Cache
	engine  engine
	loops   []*loop
	slots   chan struct{} // semaphore for pending connection attempts; never closed

	privateChannels int // number of additional channels that each peer subscribes to

	// Accessed only by the goroutine that runs the command.
	dialed int
}

// swarmConfig holds the parameters for newSwarm.
type swarmConfig struct {
	url    *url.URL
	addr   netip.AddrPort
	token  string
	codec  codec.Protocol
	engine string // "poll", "goroutine", or "auto"
	window int    // limit on concurrent connection attempts
	source int    // index of the first 127.0.0.x source address
	// dialect is the client protocol of another product, or nil for hawser's own protocol.
	dialect dialect
	tls     *tls.Config // nil without TLS
	// ciphers is the number of expanded TLS ciphers to keep. A busy connection uses two, and
	// they save CPU time at the cost of memory.
	ciphers int
	// privateChannels is the value of --channels.
	privateChannels int
}

// sourcePorts is the number of connections per source address. The default
// net.ipv4.ip_local_port_range has 28,232 ports, but connect(2) prefers even-numbered
// ports, so sourcePorts stays below half of the range. Once the even ports are all in use,
// the kernel rescans them for each new connection. In addition, ports from the previous
// swarm may still be in TIME_WAIT.
const sourcePorts = 10_000

// sourceAddrCount returns the number of source addresses needed for n connections.
func sourceAddrCount(n int) int { return 1 + n/sourcePorts }

func newSwarm(c swarmConfig) (*swarm, error) {
	if c.dialect == nil {
		c.dialect = native{c.codec}
	}
	s := &swarm{
		addr:    c.addr,
		token:   c.token,
		dialect: c.dialect,
		tls:     c.tls,
		ciphers: tlsrecord.NewCache(c.ciphers),
		request: upgradeRequest(c.url, c.dialect.subprotocol()),
		epoch:   time.Now(),
		source:  c.source,

		privateChannels: c.privateChannels,
		slots:           make(chan struct{}, c.window),
	}
	opcode := frame.Binary
	if c.codec.Text() {
		opcode = frame.Text
	}
	for range runtime.GOMAXPROCS(0) {
		s.loops = append(s.loops, &loop{swarm: s, codec: c.codec, opcode: opcode,
			masks: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))})
	}
	var err error
	s.engine, err = newEngine(c.engine, s)
	return s, err
}

// newEngine creates the named engine. "auto" selects the poll engine if it is available.
func newEngine(name string, s *swarm) (engine, error) {
	switch {
	case name == "goroutine", name == "auto" && !pollOffered:
		return newGoroutineEngine(s), nil
	case name == "poll" || name == "auto":
		return newPollEngine(s)
	}
	return nil, fmt.Errorf("bench: engine %q: must be \"auto\", \"poll\" or \"goroutine\"", name)
}

// now returns the current time on the clock that is used for payload timestamps.
func (s *swarm) now() time.Duration { return time.Since(s.epoch) }

// releaseSlot allows another connection attempt to start. It is called when a peer has
// subscribed or failed.
func (s *swarm) releaseSlot() { <-s.slots }

// connect opens n connections and waits until all of them have subscribed or failed. The
// --window flag limits the number of concurrent attempts. The rate parameter is the maximum
// number of attempts per second, or 0 for no limit. The "channel" callback returns the name
// of the channel that each connection subscribes to.
func (s *swarm) connect(ctx context.Context, n, rate int, channel func(index int) string) error {
	begin := s.now()
	for i := range n {
		if rate > 0 {
			due := begin + time.Duration(i)*time.Second/time.Duration(rate)
			if err := pause(ctx, due-s.now()); err != nil {
				return err
			}
		}
		select {
		case s.slots <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		s.loops[s.dialed%len(s.loops)].dial(s.dialed, channel(s.dialed))
		s.dialed++
	}
	return s.waitForAttempts(ctx)
}

// waitForAttempts waits until no connection attempts are pending.
func (s *swarm) waitForAttempts(ctx context.Context) error {
	for filled := range cap(s.slots) {
		select {
		case s.slots <- struct{}{}:
		case <-ctx.Done():
			for range filled {
				s.releaseSlot()
			}
			return fmt.Errorf("bench: connection attempts are still pending: %w", context.Cause(ctx))
		}
	}
	for range cap(s.slots) {
		s.releaseSlot()
	}
	return nil
}

// forEachLoop calls the "do" callback for each event loop while holding that loop's mutex.
func (s *swarm) forEachLoop(do func(*loop)) {
	for _, l := range s.loops {
		l.mu.Lock()
		do(l)
		l.mu.Unlock()
	}
}

// setScript installs a message handler in each event loop, using the given function to
// create the handler.
func (s *swarm) setScript(make func(*loop) script) {
	s.forEachLoop(func(l *loop) { l.script = make(l) })
}

// takeCounts returns the combined counters of all event loops and resets those counters.
func (s *swarm) takeCounts() *tally {
	sum := new(tally)
	for _, l := range s.loops {
		t := l.takeCounts()
		sum.add(&t)
	}
	return sum
}

// receivedCount returns the number of publications received since the last call to
// takeCounts.
func (s *swarm) receivedCount() int {
	n := 0
	s.forEachLoop(func(l *loop) { n += l.tally.received })
	return n
}

// responseCount returns the number of publications and errors received since the last call
// to takeCounts.
func (s *swarm) responseCount() int {
	n := 0
	s.forEachLoop(func(l *loop) { n += l.tally.received + l.tally.refused })
	return n
}

// lostCount returns the number of messages that have not reached the subscribed peers,
// given how many were sent.
func (s *swarm) lostCount(sent uint32) int {
	all, _ := s.lossBreakdown(sent)
	return all
}

// lossBreakdown returns the same total as swarm.lostCount. It also returns how many of
// those messages were missed by clients that moved to another node.
func (s *swarm) lossBreakdown(sent uint32) (all, inMoves int) {
	s.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			if p.phase != ready {
				continue
			}
			n := p.order.Missing(uint64(sent))
			all += n
			if p.visit != nil && p.visit.client.moved {
				inMoves += n
			}
		}
	})
	return all, inMoves
}

// close closes all peers and stops the engine.
func (s *swarm) close() {
	s.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			l.closeGracefully(p)
		}
	})
	s.engine.close()
}

var errNoneJoined = errors.New("bench: cannot connect and subscribe")

// join connects n clients. It returns an error if any client fails to connect, because
// results with fewer clients would be misleading.
func (s *swarm) join(ctx context.Context, n int, channel func(int) string) (*tally, error) {
	if err := s.connect(ctx, n, 0, channel); err != nil {
		return nil, err
	}
	t := s.takeCounts()
	if t.joined < n {
		return t, fmt.Errorf("%w: %d of %d connections failed; first error: %w",
			errNoneJoined, t.failed, n, t.firstError)
	}
	return t, nil
}

// pause sleeps for d or until ctx is done.
func pause(ctx context.Context, d time.Duration) error {
	if d > 0 {
		ticks.Sleep(ctx, d)
	}
	return context.Cause(ctx)
}
