package model

import (
	"math"
	"math/rand/v2"
	"time"

	"hawser/proto/support/backoff"
	"hawser/sim/scenario"
)

// host is a network endpoint. It represents a machine that runs a node, a client, an
// application or NATS.
type host struct {
	name   string
	number uint32
}

// network holds the simulated routes between hosts.
type network struct {
	loop    *loop
	plan    *scenario.Scenario
	rng     *rand.Rand
	hosts   map[string]*host
	paths   map[uint64]*netPath // keyed by the two host numbers
	stalled []*pipe
}

// netPath is one direction of the network between two hosts.
type netPath struct {
	latency, jitter time.Duration // configured by the scenario
	loss            float64       // fraction of TCP segments that are lost
	late, lateBy    time.Duration // latency and jitter added by faults
	cuts            int           // number of faults that block the path
	rates           []float64     // bandwidth limits that faults impose on each connection, in bytes per second
}

// Default one-way latencies. They result in a round-trip time of 20 ms to clients and 1 ms
// within the data center.
const (
	clientLatency = 10 * time.Millisecond
	innerLatency  = 500 * time.Microsecond
)

func newNetwork(l *loop, plan *scenario.Scenario, rng *rand.Rand) *network {
	return &network{loop: l, plan: plan, rng: rng, hosts: make(map[string]*host), paths: make(map[uint64]*netPath)}
}

// host returns the named host, creating it if necessary.
func (n *network) host(name string) *host {
	h := n.hosts[name]
	if h == nil {
		h = &host{name, uint32(len(n.hosts))}
		n.hosts[name] = h
	}
	return h
}

// path returns the path from one host to another, creating it if necessary.
func (n *network) path(from, to *host) *netPath {
	key := uint64(from.number)<<32 | uint64(to.number)
	w := n.paths[key]
	if w == nil {
		w = n.newPath(from.name, to.name)
		n.paths[key] = w
	}
	return w
}

func (n *network) newPath(from, to string) *netPath {
	w := &netPath{latency: innerLatency, jitter: innerLatency / 5}
	if scenario.MatchesHost("clients", from) || scenario.MatchesHost("clients", to) {
		w.latency, w.jitter = clientLatency, clientLatency/5
	}
	if l, ok := n.plan.LinkBetween(from, to); ok {
		w.latency, w.jitter, w.loss = l.Latency, l.Jitter, l.Loss
	}
	return w
}

// rto is the TCP retransmission timeout on Linux, which doubles from TCP_RTO_MIN to TCP_RTO_MAX.
var rto = backoff.Policy{First: 200 * time.Millisecond, Max: 2 * time.Minute}

// delay returns a random transit time for one TCP segment, including retransmissions.
func (n *network) delay(w *netPath) time.Duration {
	d := w.latency + w.late + n.upTo(w.jitter) + n.upTo(w.lateBy)
	for retry := rto.First; w.loss > 0 && n.rng.Float64() < w.loss && retry < time.Minute; retry = rto.Next(retry) {
		d += retry
	}
	return d
}

func (n *network) upTo(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(n.rng.Int64N(int64(d)))
}

// canReach reports whether traffic can flow in both directions between the two hosts.
func (n *network) canReach(a, b *host) bool { return n.path(a, b).cuts == 0 && n.path(b, a).cuts == 0 }

// pipe is one direction of a TCP connection. Messages may be delayed, but are never
// reordered.
type pipe struct {
	network *network
	paths   []*netPath // the network paths that the data crosses; two if the connection is relayed
	relay   *life      // the relaying process, or nil
	to      *life      // lifetime of the receiving end of the connection
	last    time.Duration
	held    []func() // messages that are waiting for a blocked path to reopen
	since   time.Duration
	hole    bool // messages are silently dropped
}

func (n *network) pipe(from, to *host, taker *life) *pipe {
	return &pipe{network: n, paths: []*netPath{n.path(from, to)}, to: taker}
}

func (p *pipe) isBlocked() bool {
	for _, w := range p.paths {
		if w.cuts > 0 {
			return true
		}
	}
	return p.relay != nil && p.relay.paused
}

// isStalled reports whether a message sent now would have to wait. After a network
// partition ends, the pipe stays stalled until TCP retransmits the lost data, which can
// happen much later.
func (p *pipe) isStalled() bool { return len(p.held) > 0 || p.isBlocked() }

// send transmits a simulated message. The given function is called when the message
// arrives.
func (p *pipe) send(do func()) { p.sendAfter(0, do) }

// sendBytes is like send, but adds the time needed to transmit n bytes on a throttled path.
func (p *pipe) sendBytes(n int, do func()) {
	rate := math.Inf(1)
	for _, w := range p.paths {
		for _, r := range w.rates {
			rate = min(rate, r)
		}
	}
	busy := time.Duration(float64(n) / rate * float64(time.Second))
	p.last += busy
	p.sendAfter(busy, do)
}

// sendAfter is like send, but the message leaves after a delay of d.
func (p *pipe) sendAfter(d time.Duration, do func()) {
	n := p.network
	if p.hole {
		return
	}
	if p.isStalled() {
		if len(p.held) == 0 {
			p.since = n.loop.now
			n.stalled = append(n.stalled, p)
		}
		p.held = append(p.held, do)
		return
	}
	at := n.loop.now + d
	for _, w := range p.paths {
		at += n.delay(w)
	}
	p.last = max(at, p.last+1)
	n.loop.scheduleAt(p.last, p.to, do)
}

// releaseStalledPipes schedules the next TCP retransmission for each stalled connection
// whose network path is no longer blocked.
func (n *network) releaseStalledPipes() {
	left := n.stalled[:0]
	for _, p := range n.stalled {
		switch {
		case p.to.hasEnded():
			p.held = nil
		case p.isBlocked():
			left = append(left, p)
		default:
			n.loop.scheduleAt(p.nextRetransmission(), nil, p.flush)
		}
	}
	clear(n.stalled[len(left):])
	n.stalled = left
}

// nextRetransmission returns when TCP will next retransmit the segment that was lost at
// time p.since.
func (p *pipe) nextRetransmission() time.Duration {
	at, gap := p.since+rto.First, rto.First
	for at < p.network.loop.now {
		gap = rto.Next(gap)
		at += gap
	}
	return at
}

func (p *pipe) flush() {
	if p.isBlocked() {
		p.network.stalled = append(p.network.stalled, p)
		return
	}
	held := p.held
	p.held = nil
	for _, do := range held {
		p.send(do)
	}
}
