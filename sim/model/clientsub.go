package model

import (
	"bytes"
	"time"

	"hawser/edge/client/machine"
	clientv1 "hawser/proto/client/v1"
	"hawser/sim/event"
)

// subscription is the client-side state of a channel subscription.
type subscription struct {
	channel, full string             // channel name without and with the tenant prefix
	source        *socket            // socket that delivers publications, or nil
	read          *clientv1.Position // position of the last publication received; nil if the channel has no history
	since         *clientv1.Position // position sent in the last subscribe command
	broken        bool               // the socket that delivered publications has closed, so some may be missing
	granted       bool
	pauses        int // number of temporary subscribe errors so far
}

// phase is the state of a subscription on one socket.
type phase uint8

const (
	idle      phase = iota // no subscribe command has been sent
	requested              // waiting for the subscribe response
	live                   // subscribed
	rejected               // the subscription failed and will be retried after a backoff if the error is temporary
)

// firstSub is the command ID of the first subscription. The connect command has ID 1.
const firstSub = 2

// subscribeAll sends a subscribe command on s for every subscription.
func (c *client) subscribeAll(s *socket) {
	for i := range c.subs {
		c.sendSubscribe(s, i)
	}
}

// sendSubscribe sends the subscribe command for subscription i on s. The new command
// supersedes any pending request for the same subscription on the current socket.
func (c *client) sendSubscribe(s *socket, i int) {
	sub := c.subs[i]
	s.link.phases[sub] = requested
	if c.current != nil && c.current != s && c.current.link.phases[sub] == requested {
		delete(c.current.link.phases, sub)
	}
	since := sub.read
	if c.w.mutant.forgetful {
		since = nil
	}
	if since != nil {
		since = &clientv1.Position{Incarnation: since.Incarnation, Seq: since.Seq}
	}
	sub.since = since
	s.sendCommands(&clientv1.ClientMessage{Id: uint32(firstSub + i), Body: &clientv1.ClientMessage_Subscribe{
		Subscribe: &clientv1.Subscribe{Channel: sub.channel, Since: since}}})
}

// receive handles a batch of frames that arrived on s.
func (c *client) receive(s *socket, batch []frame, n int) {
	s.link.lastReceived = c.w.now
	if c.crowd.Kind == "slow-reader" && s.link.open {
		c.readSlowly(s, batch, n)
		return
	}
	s.read(n)
	for i := range batch {
		c.handleFrame(s, &batch[i])
	}
}

// readSlowly processes frames at a rate of one per second.
func (c *client) readSlowly(s *socket, batch []frame, n int) {
	const pause = time.Second
	begin := len(s.link.slow) == 0
	s.link.slow = append(s.link.slow, batch...)
	var next func()
	next = func() {
		f := s.link.slow[0]
		if s.link.slow = s.link.slow[1:]; len(s.link.slow) > 0 {
			c.w.scheduleAfter(pause, s.near, next)
		}
		c.handleFrame(s, &f)
	}
	c.w.scheduleAfter(pause*time.Duration(len(s.link.slow)), s.near, func() { s.read(n) })
	if begin {
		c.w.scheduleAfter(pause, s.near, next)
	}
}

func (c *client) handleFrame(s *socket, f *frame) {
	switch {
	case s.link.over:
	case f.ping:
		if c.crowd.Kind != "never-pong" {
			s.sendPong()
		}
	case f.close != 0:
		c.handleCloseFrame(s, f.close)
	case f.message != nil:
		c.handleMessage(s, f.message)
	}
}

func (c *client) handleMessage(s *socket, m *clientv1.ServerMessage) {
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Publication:
		c.deliverPublication(s, body.Publication)
	case *clientv1.ServerMessage_Connected:
		c.handleConnected(s, body.Connected)
	case *clientv1.ServerMessage_Subscribed:
		if m.Id == 0 {
			c.handleSkipped(s, body.Subscribed)
			return
		}
		c.handleSubscribed(s, c.subs[m.Id-firstSub], body.Subscribed)
	case *clientv1.ServerMessage_Error:
		if i := int(m.Id) - firstSub; i >= 0 && i < len(c.subs) {
			c.handleSubscribeError(s, i, body.Error)
			return
		}
		c.posts.handleError(c, m.Id, body.Error)
	case *clientv1.ServerMessage_Published:
		c.posts.handleResponse(c, m.Id)
	case *clientv1.ServerMessage_Move:
		c.askedToMove(s, body.Move)
	case *clientv1.ServerMessage_Disconnect:
		s.link.goodbye = body.Disconnect
	case *clientv1.ServerMessage_Degraded:
		s.link.health = body.Degraded
		if s == c.current {
			c.emitHealth()
		}
	}
}

// handleSubscribed handles a subscribe response and makes s the socket that delivers the
// subscription's publications.
func (c *client) handleSubscribed(s *socket, sub *subscription, m *clientv1.Subscribed) {
	if s.link.phases[sub] != requested {
		return
	}
	broken, first := sub.broken, !sub.granted
	moved := sub.source != nil && sub.source != s
	recovered := sub.read != nil && (m.Recovered || sub.hasReceived(sub.since, m.Position))
	s.link.phases[sub], sub.source, sub.broken, sub.granted = live, s, false, true
	had := sub.read != nil
	if !recovered {
		sub.read = positionOf(m.Position)
	}
	if first || broken {
		c.emit(event.Event{Kind: event.Subscribed, Channel: sub.full, OK: first || m.Recovered || recovered || c.w.mutant.forgetful, Epoch: sub.read.GetIncarnation(), Seq: sub.read.GetSeq()})
	}
	if !recovered && (had || broken || moved) && !c.w.mutant.forgetful {
		c.reportGap(sub)
	}
	c.checkMoveReady()
}

// hasReceived reports whether the client has already received every publication between the
// two given positions. The SDKs perform the same check, because the old connection
// continues to deliver publications while a client moves to another node.
func (s *subscription) hasReceived(since, from *clientv1.Position) bool {
	return s.read != nil && since != nil && from != nil && since.Incarnation == from.Incarnation && from.Incarnation == s.read.Incarnation &&
		since.Seq <= from.Seq && from.Seq <= s.read.Seq
}

// reportGap notifies the application of missed publications before any later publication is
// delivered.
func (c *client) reportGap(sub *subscription) {
	c.emit(event.Event{Kind: event.Gap, Channel: sub.full, Epoch: sub.read.GetIncarnation(), Seq: sub.read.GetSeq()})
}

func positionOf(p *clientv1.Position) *clientv1.Position {
	if p == nil {
		return nil
	}
	return &clientv1.Position{Incarnation: p.Incarnation, Seq: p.Seq}
}

// handleSubscribeError handles a subscribe error. After a temporary error, it schedules a
// retry with backoff.
func (c *client) handleSubscribeError(s *socket, i int, e *clientv1.Error) {
	const superseded = 409
	sub := c.subs[i]
	if s.link.phases[sub] != requested {
		return
	}
	if e.Code == superseded && c.move.next != nil && s != c.move.next {
		delete(s.link.phases, sub)
		return
	}
	s.link.phases[sub] = rejected
	if !e.Temporary {
		c.emit(event.Event{Kind: event.Unsubscribed, Channel: sub.full, Text: e.Message})
		return
	}
	wait := c.w.upTo(c.rng, machine.Backoff(sub.pauses))
	sub.pauses++
	c.w.scheduleAfter(wait, s.near, func() {
		if s.link.phases[sub] == rejected && (s == c.current && c.move.next == nil || s == c.move.next) {
			c.sendSubscribe(s, i)
		}
	})
	c.checkMoveReady()
}

func (c *client) findSubscription(s *socket, channel string) *subscription {
	for _, sub := range c.subs {
		if sub.channel == channel && sub.source == s {
			return sub
		}
	}
	return nil
}

// handleSkipped handles the server's notification that publications were lost.
func (c *client) handleSkipped(s *socket, m *clientv1.Subscribed) {
	sub := c.findSubscription(s, m.Channel)
	isMark := m.Position.GetIncarnation() == "incomplete" // only for older clients
	if sub == nil || isMark || sub.hasReceived(m.Position, m.Position) {
		return
	}
	sub.read = positionOf(m.Position)
	c.reportGap(sub)
}

// deliverPublication delivers a publication to the application unless it is a duplicate.
func (c *client) deliverPublication(s *socket, p *clientv1.Publication) {
	sub := c.findSubscription(s, p.Channel)
	if sub == nil {
		return
	}
	if next := c.move.next; sub.read == nil && next != nil && next.link.phases[sub] == requested {
		return // the new socket may deliver it too
	}
	if p.Seq != 0 && sub.read != nil {
		if p.Seq <= sub.read.Seq && !c.w.mutant.gullible {
			return
		}
		sub.read.Seq = p.Seq
	}
	id, _, _ := bytes.Cut(p.Data, []byte(" "))
	c.emit(event.Event{Kind: event.Delivered, Channel: sub.full, ID: string(id), Epoch: sub.read.GetIncarnation(), Seq: p.Seq})
}

// emitHealth notifies the application whether the client's current node is degraded.
func (c *client) emitHealth() {
	h := c.current.link.health
	c.emit(event.Event{Kind: event.DegradedNotified, Node: c.node, OK: h.GetOn(), Text: h.GetReason()})
}
