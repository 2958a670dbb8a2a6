package bench

import (
	"errors"
	"net/netip"
	"syscall"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
	"hawser/sim/testbed/ledger"
)

// roamer is a reconnecting client in the cluster benchmark. It reconnects and follows move
// requests as specified under "Reconnecting" and "Moving" in proto/PROTOCOL.md. All of its
// connections belong to the same event loop.
type roamer struct {
	// Immutable.
	all     *roamers
	loop    *loop
	channel string
	audit   *audit // nil except in the scale benchmark

	// Guarded by loop.mu.
	token      string          // latest resume token, or "" if the client has never connected
	active     *peer           // the client's subscribed connection, or nil while disconnected
	next       *peer           // connection being opened in order to reconnect or to move to another node
	moving     bool            // true if the server has asked the client to move to another node
	redirect   netip.AddrPort  // address that the server redirected the client to; if zero, dial the load balancer
	retryAfter time.Duration   // minimum retry delay given by the server
	lost       time.Duration   // time at which the client was disconnected
	failures   int             // number of consecutive failed connection attempts
	refusals   int             // number of consecutive connection attempts that were refused
	order      ledger.Sequence // tracks the sequence numbers received so far; kept here while disconnected
	moved      bool            // true if the client has changed nodes since message counting began
}

// visit is one connection of a roamer (a reconnecting client). Callers of its methods must
// hold loop.mu. The methods accept a nil receiver, because only connections in the cluster
// benchmark have a visit.
type visit struct {
	client        *roamer
	to            netip.AddrPort
	subscriptions subscriptions // used only in the scale benchmark
}

// address returns the address that the peer should dial.
func (v *visit) address(s *swarm) netip.AddrPort {
	if v == nil {
		return s.addr
	}
	return v.to
}

// request returns the HTTP upgrade request that the peer should send.
func (v *visit) request(s *swarm) []byte {
	if v == nil || v.client.audit == nil || !v.client.audit.isCentrifugo {
		return s.request
	}
	return v.client.audit.population.centrifugoRequest
}

// resumeToken returns the token to send in the connect command.
func (v *visit) resumeToken() string {
	if v == nil {
		return ""
	}
	return v.client.token
}

// handleMessage processes the server's "connected", "move" and "disconnect" messages.
func (v *visit) handleMessage(m *clientv1.ServerMessage) {
	if v == nil {
		return
	}
	r := v.client
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Connected:
		r.token = body.Connected.ResumeToken
	case *clientv1.ServerMessage_Move:
		to, ours := r.all.nodeAt(body.Move.Url)
		isReachable := ours || body.Move.Url == ""
		isDialing := r.next != nil && r.next.visit.to == to
		if isReachable && !isDialing {
			r.moving, r.redirect = true, to
			r.all.scheduleDial(r, 0)
		}
	case *clientv1.ServerMessage_Disconnect:
		if r.next == nil { // if the client is already moving to another node, the new connection will replace this one
			r.redirect, _ = r.all.nodeAt(body.Disconnect.Url)
			r.retryAfter = time.Duration(body.Disconnect.RetryAfterMs) * time.Millisecond
		}
	}
}

// handleJoined makes p the active connection and closes the previous connection, if any.
func (v *visit) handleJoined(p *peer) {
	if v == nil {
		return
	}
	r := v.client
	if before := r.active; before != nil {
		r.loop.tally.ready--
		r.loop.closeGracefully(before)
		r.all.countMove()
		r.moved = true
		p.order = before.order
	} else {
		p.order = r.order
		r.all.countBack(r.all.swarm.now() - r.lost)
	}
	r.active, r.next, r.failures, r.refusals = p, nil, 0, 0
	if r.moving { // the server asked the client to move again in the meantime
		r.all.scheduleDial(r, 0)
	}
}

// handleEnded schedules a reconnect unless the client has another connection. If an attempt
// to move to another node fails, the active connection is unaffected.
func (v *visit) handleEnded(p *peer, err error) {
	if v == nil {
		return
	}
	r := v.client
	switch p {
	case r.active:
		r.recordDisconnect()
		r.audit.recordCut(v.to, err)
		r.all.countCut(err)
	case r.next:
		r.next = nil
	}
	if r.active == nil && r.next == nil {
		r.reconnect(err)
	}
}

// reconnectBackoff limits the delay after a failed attempt; see "Reconnecting" in proto/PROTOCOL.md.
var reconnectBackoff = backoff.Policy{First: 500 * time.Millisecond, Max: 20 * time.Second}

// attemptTimeout is the timeout for a connection attempt. Package edge/client uses the
// same value.
const attemptTimeout = 10 * time.Second

// reconnect schedules a dial with the backoff that the protocol requires. Every successful
// connection resets the backoff, as if faults were minutes apart. If a node refuses the
// connection, the client immediately tries the next node, as a load balancer would. The
// caller must hold mu.
func (r *roamer) reconnect(err error) {
	wait := r.retryAfter
	r.retryAfter = 0
	if errors.Is(err, syscall.ECONNREFUSED) {
		r.refusals++
		if r.refusals%len(r.all.nodes) != 0 {
			r.all.scheduleDial(r, 0)
			return
		}
	}
	if r.failures > 0 { // the first attempt starts at once
		wait += time.Duration(r.loop.masks.Int64N(int64(reconnectBackoff.Delay(r.failures))))
	}
	r.failures++
	r.all.scheduleDial(r, wait)
}

// dial opens the connection that was scheduled for this client. The caller must hold a slot
// in the semaphore swarm.slots, which limits concurrent connection attempts.
func (r *roamer) dial() {
	l := r.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	isSettled := r.active != nil && !r.moving
	if r.next != nil || isSettled { // already connected, or an attempt is pending
		l.swarm.releaseSlot()
		return
	}
	to := r.redirect
	r.moving, r.redirect = false, netip.AddrPort{}
	if !to.IsValid() {
		to = r.all.nextNode(r.refusals)
	}
	r.next = &peer{
		loop:    l,
		index:   r.all.nextDialIndex(),
		channel: r.channel,
		began:   l.swarm.now(),
		visit:   &visit{client: r, to: to},
	}
	l.open(r.next)
}

// recordDisconnect records that the active connection has ended. The caller must hold mu.
func (r *roamer) recordDisconnect() {
	r.order = r.active.order
	r.audit.recordInterruption()
	r.active, r.lost = nil, r.all.swarm.now()
}

// drop simulates a network failure by closing the active connection without a close frame.
// It then schedules a reconnect.
func (r *roamer) drop() {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	if r.active == nil {
		return
	}
	r.loop.tally.ready--
	r.loop.closePeer(r.active)
	r.recordDisconnect()
	r.all.countDrop()
	if r.next == nil {
		r.reconnect(nil)
	}
}

// expire aborts a connection attempt that has timed out.
func (r *roamer) expire() {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	if p := r.next; p != nil && r.all.swarm.now()-p.began > attemptTimeout {
		r.loop.fail(p, errAttempt)
	}
}

var errAttempt = errors.New("connection attempt timed out after " + attemptTimeout.String())
