package model

import (
	"fmt"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/sim/event"
)

// posts holds a client's unacknowledged publications.
type posts struct {
	next    uint32
	waiting []*post // publications that are waiting for the client to connect, oldest first
	sent    []*post
}

// post is one publication from a client.
type post struct {
	command uint32 // command ID in the client protocol
	id      string // publication ID
	sub     *subscription
	on      *socket
	until   time.Duration
}

// firstPost is the command ID of a client's first publish command. It is greater than the
// ID of any subscribe command.
const firstPost = 1 << 16

// publish sends publications until the client closes, at the rate configured for the
// client's group.
func (c *client) publish() {
	if c.crowd.Publish <= 0 {
		return
	}
	c.w.scheduleAfter(time.Duration(c.rng.ExpFloat64()/c.crowd.Publish*float64(time.Second)), c.life, func() {
		if c.state == closed {
			return
		}
		p := &post{command: firstPost + c.posts.next, id: fmt.Sprintf("%s-%d", c.name, c.posts.next), sub: c.subs[c.rng.IntN(len(c.subs))], until: c.w.now + commandTimeout}
		c.posts.next++
		c.emit(event.Event{Kind: event.Published, Channel: p.sub.full, ID: p.id})
		c.posts.waiting = append(c.posts.waiting, p)
		c.posts.flush(c)
		c.w.scheduleAfter(commandTimeout, c.life, func() { c.posts.expire(c, p) })
		c.publish()
	})
}

// flush sends the waiting publications. It does nothing while the client is moving to
// another node, because the old node would reject the publications.
func (p *posts) flush(c *client) {
	if c.state != connected || c.move.next != nil {
		return
	}
	for _, one := range p.waiting {
		one.on = c.current
		c.current.sendCommands(&clientv1.ClientMessage{Id: one.command, Body: &clientv1.ClientMessage_Publish{
			Publish: &clientv1.Publish{Channel: one.sub.channel, Data: []byte(one.id)}}})
	}
	p.sent, p.waiting = append(p.sent, p.waiting...), nil
}

// hasPending reports whether a publication sent on s is still awaiting a response.
func (p *posts) hasPending(s *socket) bool {
	for _, one := range p.sent {
		if one.on == s {
			return true
		}
	}
	return false
}

// remove removes and returns the sent publication with the given command ID. It returns nil
// if there is no such publication.
func (p *posts) remove(command uint32) *post {
	for i, one := range p.sent {
		if one.command == command {
			p.sent = append(p.sent[:i], p.sent[i+1:]...)
			return one
		}
	}
	return nil
}

// handleResponse handles a publish response. On a channel with history, the response
// confirms that the publication was stored but does not include the publication's position.
func (p *posts) handleResponse(c *client, command uint32) {
	if one := p.remove(command); one != nil && c.crowd.History {
		c.emit(event.Event{Kind: event.Acked, Channel: one.sub.full, ID: one.id})
	}
}

// handleError handles a publish error. If the publication was rejected because a newer
// connection took over the session, the publication is resent on the newer connection.
func (p *posts) handleError(c *client, command uint32, e *clientv1.Error) {
	one := p.remove(command)
	switch {
	case one == nil:
	case e.Code == 409 && e.Temporary:
		one.on = nil
		p.waiting = append(p.waiting, one)
		p.flush(c)
	default:
		c.emit(event.Event{Kind: event.Unknown, Channel: one.sub.full, ID: one.id, Code: int(e.Code), Text: e.Message})
	}
}

// handleSocketEnd reports an unknown outcome for the publications that were pending on the
// closed socket s.
func (p *posts) handleSocketEnd(c *client, s *socket) {
	kept := p.sent[:0]
	for _, one := range p.sent {
		if one.on != s {
			kept = append(kept, one)
			continue
		}
		c.emit(event.Event{Kind: event.Unknown, Channel: one.sub.full, ID: one.id, Text: "connection closed"})
	}
	p.sent = kept
}

// expire gives up on a publication that has timed out.
func (p *posts) expire(c *client, one *post) {
	for i, other := range p.waiting {
		if other == one {
			p.waiting = append(p.waiting[:i], p.waiting[i+1:]...)
			c.emit(event.Event{Kind: event.Unknown, Channel: one.sub.full, ID: one.id, Text: "timed out waiting for a connection"})
			return
		}
	}
	if p.remove(one.command) != nil {
		c.emit(event.Event{Kind: event.Unknown, Channel: one.sub.full, ID: one.id, Text: "timed out waiting for a response"})
	}
}

// end reports an unknown outcome for all pending publications.
func (p *posts) end(c *client) {
	for _, one := range append(p.sent, p.waiting...) {
		c.emit(event.Event{Kind: event.Unknown, Channel: one.sub.full, ID: one.id, Text: "closed"})
	}
	p.sent, p.waiting = nil, nil
}
