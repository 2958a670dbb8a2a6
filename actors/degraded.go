package actors

import (
	"math"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// degradation is a time in which the node cannot deliver. It is immutable.
type degradation struct {
	reason string
	turn   uint16                         // its number; never 0
	frames [ports.WireCount]*outbox.Frame // the message for clients
}

// degradeNotices number the degradations, and say that they are over.
type degradeNotices struct {
	turn uint16                         // of the last degradation; owned by the caller of SetDegraded
	over [ports.WireCount]*outbox.Frame // on:false; immutable after newDegradeNotices
}

func newDegradeNotices(e ports.Encoder) degradeNotices {
	return degradeNotices{over: degradedFrames(e, &clientv1.Degraded{})}
}

// SetDegraded sets whether this node can deliver, and if not, why: one word for
// programs, such as nats. Each client that is connected or connects gets one message
// when it begins and one when it is over; another reason counts as a new beginning. Channels whose rule says RefuseDegraded take no command. It
// returns at once; calls must not overlap. The same twice does nothing.
func (s *System) SetDegraded(on bool, reason string) {
	now := s.config.degraded.Load()
	switch {
	case on && (now == nil || now.reason != reason):
		s.degradeNotices.turn = max(s.degradeNotices.turn+1, 1) // skips 0 when it wraps
		s.config.degraded.Store(&degradation{reason: reason, turn: s.degradeNotices.turn,
			frames: degradedFrames(s.encoder, &clientv1.Degraded{On: true, Reason: reason})})
	case !on && now != nil:
		s.config.degraded.Store(nil)
	default:
		return
	}
	for _, sh := range s.shards {
		sh.send(notifyAll{below: math.MaxInt})
	}
}

// Degraded reports why the node cannot deliver; "" when it can. Any goroutine
// may call it.
func (s *System) Degraded() string { return s.config.whyDegraded() }

func (s *settings) whyDegraded() string {
	if d := s.degraded.Load(); d != nil {
		return d.reason
	}
	return ""
}

// degradedFrames encodes m once for all clients.
func degradedFrames(e ports.Encoder, m *clientv1.Degraded) (frames [ports.WireCount]*outbox.Frame) {
	for i := range frames {
		frames[i] = e.Message(ports.WireAt(i), &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Degraded{Degraded: m}})
	}
	return frames
}

// Messages of the shard actor about degradations.
type (
	// notifyAll notifies the connections below a slot of the table, from the end: in
	// the place of one that leaves comes the last, which was notified before.
	notifyAll struct{ below int }
	// notifyOne notifies a connection that was opened in a degradation.
	notifyOne struct{ conn *Conn }
)

// notifyAll notifies a slice of the connections, and asks for the next. Later
// connections look by themselves: see Conn.reply.
func (s *shard) notifyAll(m notifyAll) {
	s.mu.Lock()
	end := min(m.below, len(s.table))
	begin := max(0, end-s.slice)
	conns := append([]*Conn(nil), s.table[begin:end]...)
	s.mu.Unlock()
	for _, c := range conns {
		s.notify(c)
	}
	if begin > 0 && !s.stopping {
		s.send(notifyAll{below: begin})
	}
}

// notify sends c whether the node is degraded now, unless it was sent before. All of
// these come from the shard actor, so a client gets them in order.
func (s *shard) notify(c *Conn) {
	if !c.greeted.Load() {
		return // nothing may precede connected
	}
	d, turn, frames := s.system.config.degraded.Load(), uint16(0), &s.system.degradeNotices.over
	if d != nil {
		turn, frames = d.turn, &d.frames
	}
	if c.told == turn {
		return
	}
	c.told = turn
	// Over the limit, as with pings: a full outbox is what many clients have
	// when a node is not well, and these bytes are few.
	if first, err := c.out.Put(frames[c.wire.Index()], math.MaxInt); err == nil && first {
		s.mark(c)
	}
}
