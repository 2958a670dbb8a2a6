package bench

import (
	"errors"
	"net/netip"
	"syscall"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// roamer is a client of a cluster, which outlives its connections: it comes
// back when one is lost, and changes to another node when it is asked to, as
// proto/PROTOCOL.md has it in "Reconnecting" and "Moving". All its connections
// belong to one loop.
type roamer struct {
	// Immutable.
	all     *roamers
	loop    *loop
	channel string

	// Guarded by loop.mu.
	token    string         // resume token of the newest connection; "" before the first
	used     *peer          // subscribed; nil while the client is away
	next     *peer          // on its way: to come back, or to take over from used
	moving   bool           // the server asked for another connection
	goal     netip.AddrPort // where the next attempt goes by the server's word; zero: to the balancer
	least    time.Duration  // wait before the next attempt by the server's word
	lost     time.Duration  // since when the client is away
	failures int            // attempts in a row
	refusals int            // nodes in a row that do not listen
	order    stampOrder     // of its messages, while it is away
	moved    bool           // since the messages are counted
}

// visit is one connection of a roamer. Its methods are called with the loop's
// mu held. They do nothing for the peers of other scenarios, which have none.
type visit struct {
	client *roamer
	to     netip.AddrPort
}

// address is where a peer connects to.
func (v *visit) address(s *swarm) netip.AddrPort {
	if v == nil {
		return s.addr
	}
	return v.to
}

// resumeToken is for the peer's connect command.
func (v *visit) resumeToken() string {
	if v == nil {
		return ""
	}
	return v.client.token
}

// heard takes what the server says about the session.
func (v *visit) heard(m *clientv1.ServerMessage) {
	if v == nil {
		return
	}
	r := v.client
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Connected:
		r.token = body.Connected.ResumeToken
	case *clientv1.ServerMessage_Move:
		to, ours := r.all.nodeAt(body.Move.Url)
		if (ours || body.Move.Url == "") && (r.next == nil || r.next.visit.to != to) {
			r.moving, r.goal = true, to
			r.all.call(r, 0)
		}
	case *clientv1.ServerMessage_Disconnect:
		if r.next == nil { // else a move is under way, which succeeds this connection
			r.goal, _ = r.all.nodeAt(body.Disconnect.Url)
			r.least = time.Duration(body.Disconnect.RetryAfterMs) * time.Millisecond
		}
	}
}

// joined has the connection take over from the one before, if there is one.
func (v *visit) joined(p *peer) {
	if v == nil {
		return
	}
	r := v.client
	if before := r.used; before != nil {
		r.loop.tally.ready--
		r.loop.goodbye(before)
		r.all.countMove()
		r.moved = true
		p.order = before.order
	} else {
		p.order = r.order
		r.all.countBack(r.all.swarm.now() - r.lost)
	}
	r.used, r.next, r.failures, r.refusals = p, nil, 0, 0
	if r.moving { // on, as it was asked meanwhile
		r.all.call(r, 0)
	}
}

// ended has the client come back, unless it has another connection: a move
// that fails leaves the one in use as it is.
func (v *visit) ended(p *peer, err error) {
	if v == nil {
		return
	}
	r := v.client
	switch p {
	case r.used:
		r.leave()
		r.all.countCut(err)
	case r.next:
		r.next = nil
	}
	if r.used == nil && r.next == nil {
		r.comeBack(err)
	}
}

// The waits of proto/PROTOCOL.md, "Reconnecting".
const (
	comeBackFirst = 50 * time.Millisecond
	comeBackNext  = 500 * time.Millisecond
	comeBackMost  = 20 * time.Second
	// attemptMost is how long an attempt may take, as edge/client has it.
	attemptMost = 10 * time.Second
)

// comeBack dials again after the wait that the protocol asks for. Each
// connection that joined counts as a stable one, as if the faults were minutes
// apart. A balancer passes a client on at once when a node does not listen.
// Needs mu.
func (r *roamer) comeBack(err error) {
	wait := r.least
	r.least = 0
	if errors.Is(err, syscall.ECONNREFUSED) {
		if r.refusals++; r.refusals%len(r.all.nodes) != 0 {
			r.all.call(r, 0)
			return
		}
	}
	most := comeBackFirst
	if r.failures > 0 {
		most = min(comeBackMost, comeBackNext<<min(r.failures, 6))
	}
	r.failures++
	r.all.call(r, wait+time.Duration(r.loop.masks.Int64N(int64(most))))
}

// dial opens the connection that is due, in a slot that the caller has taken.
func (r *roamer) dial() {
	l := r.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.next != nil || r.used != nil && !r.moving { // done meanwhile, or to be done after next
		l.swarm.release()
		return
	}
	to := r.goal
	r.moving, r.goal = false, netip.AddrPort{}
	if !to.IsValid() {
		to = r.all.turn()
	}
	r.next = &peer{loop: l, index: r.all.dials(), channel: r.channel, began: l.swarm.now(), visit: &visit{r, to}}
	l.open(r.next)
}

// leave notes that the connection in use has ended. Needs mu.
func (r *roamer) leave() {
	r.order = r.used.order
	r.used, r.lost = nil, r.all.swarm.now()
}

// drop ends the connection in use without a word, as a network does, and has
// the client come back.
func (r *roamer) drop() {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	if r.used == nil {
		return
	}
	r.loop.tally.ready--
	r.loop.end(r.used)
	r.leave()
	r.all.countDrop()
	if r.next == nil {
		r.comeBack(nil)
	}
}

// expire ends an attempt that takes too long.
func (r *roamer) expire() {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	if p := r.next; p != nil && r.all.swarm.now()-p.began > attemptMost {
		r.loop.fail(p, errAttempt)
	}
}

var errAttempt = errors.New("the server did not answer within " + attemptMost.String())
