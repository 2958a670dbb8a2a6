package bench

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/tlsrecord"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/latency"
	"hawser/sim/testbed/ledger"
)

// socket is a client's network connection, as provided by an I/O engine. Its methods are
// called with loop.mu held.
type socket interface {
	// write sends b and buffers any bytes that the kernel does not accept.
	write(b []byte) error
	// close closes the connection. The engine delivers no further events for it.
	close()
}

// script handles the messages that clients receive during a scenario. Its methods are
// called with loop.mu held and must not block.
type script interface {
	handlePublication(p *peer, data []byte)
	handleError(p *peer, e *clientv1.Error)
}

// loop is an event loop that serves a subset of a scenario's client connections. The I/O
// engine and the goroutine that runs the command both access it while holding mu.
type loop struct {
	// Immutable after newSwarm.
	swarm  *swarm
	codec  codec.Protocol
	opcode frame.Opcode // opcode for data frames

	mu     sync.Mutex
	peers  []*peer    // guarded by mu
	script script     // guarded by mu; handles received messages, which are only counted if it is nil
	tally  tally      // guarded by mu
	masks  *rand.Rand // guarded by mu; generates WebSocket masks, which need not be secure in a benchmark
	out    []byte     // guarded by mu; the frame being built
	body   []byte     // guarded by mu; the message being built

	// Guarded by mu, and used only with TLS.
	plain, sealed []byte                            // results of tlsClient.decrypt and tlsClient.encrypt
	record        [tlsrecord.MaxPlaintextBytes]byte // read buffer of the handshakes
	negotiated    negotiated                        // algorithms of the most recent handshake
}

// tally holds the statistics that an event loop has collected since the last call to
// takeCounts.
type tally struct {
	joins      latency.Histogram // time from dial to subscription
	deliveries latency.Histogram // time from sending a message to receiving it
	joined     int
	failed     int // number of connections that closed early or never subscribed
	ready      int // number of connections currently subscribed; not reset by takeCounts
	received   int
	duplicated int
	reordered  int
	refused    int // number of error responses
	answered   int // number of responses to ping commands
	cut        int // number of connections that the server closed after they stopped reading
	firstError error
}

// dial adds a peer and starts its connection.
func (l *loop) dial(index int, channel string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open(&peer{loop: l, index: index, channel: channel, began: l.swarm.now()})
}

// open starts the connection of a new peer. The caller must hold mu.
func (l *loop) open(p *peer) {
	l.peers = append(l.peers, p)
	s, err := l.swarm.engine.dial(p)
	if err != nil {
		l.fail(p, err)
		return
	}
	p.socket = s
}

// handleOpened sends the upgrade request or starts the TLS handshake after TCP has connected.
// The caller must hold mu.
func (l *loop) handleOpened(p *peer) {
	if l.swarm.tls == nil {
		l.write(p, p.visit.request(l.swarm))
	} else if err := l.startTLS(p); err != nil {
		l.fail(p, err)
	}
}

// handleData processes bytes read from the socket. The caller must hold mu.
func (l *loop) handleData(p *peer, b []byte) {
	if p.phase == gone {
		return
	}
	var tlsErr error
	if p.tls != nil {
		b, tlsErr = p.tls.decrypt(l, b)
	}
	if err := cmp.Or(p.handleData(b), tlsErr); err != nil {
		l.fail(p, err)
	}
}

// join sends the connect and subscribe commands in one frame. The caller must hold mu.
func (l *loop) join(p *peer) {
	if message := p.dialect().encodeHello(p); message != nil {
		l.send(p, l.opcode, message)
	}
}

// publish sends data to the peer's own channel. The caller must hold mu.
func (l *loop) publish(p *peer, data []byte) {
	l.body = p.dialect().appendPublish(l.body[:0], p.channel, data)
	l.send(p, l.opcode, l.body)
}

// sendPing sends a ping command to verify that the session is alive. The caller must hold
// mu.
func (l *loop) sendPing(p *peer) {
	p.pingPending = true
	l.body = codec.AppendClient(l.body[:0], l.codec, &clientv1.ClientMessage{
		Id: pingID, Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}})
	l.send(p, l.opcode, l.body)
}

const pingID = 3 // the connect and subscribe commands use IDs 1 and 2

// recordPingResponse counts the first response to sendPing. The caller must hold mu.
func (l *loop) recordPingResponse(p *peer) {
	if p.pingPending {
		p.pingPending = false
		l.tally.answered++
	}
}

// send writes one frame. The caller must hold mu.
func (l *loop) send(p *peer, op frame.Opcode, payload []byte) {
	v := l.masks.Uint32()
	key := [4]byte{byte(v), byte(v >> 8), byte(v >> 16), byte(v >> 24)}
	l.out = frame.AppendMasked(l.out[:0], op, payload, key)
	l.write(p, l.out)
}

// write sends b, encrypted if the peer uses TLS. The caller must hold mu.
func (l *loop) write(p *peer, b []byte) {
	if p.phase == gone {
		return
	}
	var err error
	if p.tls != nil {
		b, err = p.tls.encrypt(l, b)
	}
	if err == nil {
		err = p.socket.write(b)
	}
	if err != nil {
		l.fail(p, err)
	}
}

// recordJoined records that a peer has subscribed. The caller must hold mu.
func (l *loop) recordJoined(p *peer) {
	l.tally.joins.Add(l.swarm.now()-p.began, 1)
	l.tally.joined++
	l.tally.ready++
	l.swarm.releaseSlot()
	p.visit.handleJoined(p)
}

// handlePublication passes a publication to the scenario's message handler, l.script. The
// caller must hold mu.
func (l *loop) handlePublication(p *peer, data []byte) {
	l.tally.received++
	if l.script != nil {
		l.script.handlePublication(p, data)
	}
}

// handleError records an error response. The caller must hold mu.
func (l *loop) handleError(p *peer, e *clientv1.Error) {
	l.tally.refused++
	if l.script != nil {
		l.script.handleError(p, e)
	}
}

// recordStamp parses the sequence number and send time in a message. It records the
// message's latency and whether it arrived in order. The caller must hold mu.
func (l *loop) recordStamp(p *peer, data []byte) (sent time.Duration, ok bool) {
	number, sent, ok := readStamp(data)
	if !ok {
		return 0, false
	}
	switch p.order.Record(uint64(number) + 1) {
	case ledger.Twice:
		l.tally.duplicated++
		return 0, false
	case ledger.Late:
		l.tally.reordered++
	}
	l.tally.deliveries.Add(l.swarm.now()-sent, 1)
	return sent, true
}

// fail closes a peer's connection after an error. The caller must hold mu.
func (l *loop) fail(p *peer, err error) {
	if p.phase == gone {
		return
	}
	if p.phase == stalled { // the server is allowed to disconnect a client that has stopped reading
		l.tally.cut++
		l.closePeer(p)
		return
	}
	l.tally.failed++
	if l.tally.firstError == nil {
		l.tally.firstError = err
	}
	if p.phase == ready {
		l.tally.ready--
	} else {
		l.swarm.releaseSlot()
	}
	l.closePeer(p)
	p.visit.handleEnded(p, err)
}

// closePeer closes a peer's socket. The caller must hold mu.
func (l *loop) closePeer(p *peer) {
	p.phase = gone
	p.in, p.text = nil, nil
	p.tls.close()
	if p.socket != nil {
		p.socket.close()
	}
}

// closeGracefully sends a close frame to an open peer and closes its socket. The caller
// must hold mu.
func (l *loop) closeGracefully(p *peer) {
	if p.phase == gone {
		return
	}
	if p.phase > upgrading {
		var room [frame.MaxControlPayload]byte
		l.send(p, frame.Close, frame.AppendClosePayload(room[:0], cause.ClientClosed, ""))
	}
	if p.phase != gone {
		l.closePeer(p)
	}
}

// takeCounts returns the counters and resets them.
func (l *loop) takeCounts() tally {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tally
	l.tally = tally{ready: t.ready}
	return t
}

// add merges another tally into t.
func (t *tally) add(other *tally) {
	t.joins.Merge(&other.joins)
	t.deliveries.Merge(&other.deliveries)
	t.joined += other.joined
	t.failed += other.failed
	t.ready += other.ready
	t.received += other.received
	t.duplicated += other.duplicated
	t.reordered += other.reordered
	t.refused += other.refused
	t.answered += other.answered
	t.cut += other.cut
	if t.firstError == nil {
		t.firstError = other.firstError
	}
}
