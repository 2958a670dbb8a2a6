package client

import (
	"cmp"
	"context"
	"fmt"

	clientv1 "hawser/proto/client/v1"
)

// Position identifies a point in a channel's history. It can be stored and used later by
// any client of the same tenant.
type Position struct {
	// Incarnation is the epoch of the history that contains Seq. It is opaque and can only
	// be compared for equality.
	Incarnation string
	// Seq is the offset of the last publication before this point, or 0 at the start of the
	// history.
	Seq uint64
}

func (p *Position) clone() *Position {
	if p == nil {
		return nil
	}
	copied := *p
	return &copied
}

func (p *Position) proto() *clientv1.Position {
	if p == nil {
		return nil
	}
	return &clientv1.Position{Incarnation: p.Incarnation, Seq: p.Seq}
}

func positionOf(p *clientv1.Position) *Position {
	if p == nil {
		return nil
	}
	return &Position{p.Incarnation, p.Seq}
}

// Gap reports that the client may have missed publications on a channel. Either the server
// could not recover them, or the subscription to a channel without history was interrupted
// or has moved to another connection.
type Gap struct {
	Channel string
	// Since is the subscription's position before the gap. It is nil if the channel has no
	// history.
	Since *Position
	// From is the position after the gap. Delivery continues with the next publication.
	// From is nil if the channel has no history.
	From *Position
	// Live is true if the gap occurred on one connection, because the node lost
	// publications or the handler was too slow.
	Live bool
}

// applyPosition sets a subscription's position from a "subscribed" message. If publications
// may have been missed, it returns a callback that reports the gap. Otherwise it returns
// nil. The parameter "asked" is true if there was anything to recover. The caller must hold
// c.mu.
func (c *Client) applyPosition(sub *Subscription, m *clientv1.Subscribed, recovered, asked, live bool) func() {
	from := positionOf(m.GetPosition())
	if recovered && sub.read != nil && (from == nil || from.Incarnation == sub.read.Incarnation) {
		if live && from != nil && from.Seq > sub.read.Seq {
			sub.read = from // the skipped publications were not meant for this client
		}
		return nil // the publications that follow are newer than sub.read
	}
	gap := Gap{Channel: sub.channel, Since: sub.read.clone(), From: from, Live: live}
	sub.read = gap.From.clone()
	isGap := asked && !recovered
	if isGap && sub.backlog == nil && c.isFull(&sub.queued) {
		sub.backlog = &backlog{at: gap.Since}
	}
	if b := sub.backlog; b != nil {
		b.isInterrupted = b.isInterrupted || !live
		return c.abandonBacklog(sub)
	}
	if !isGap {
		sub.handled = gap.From.clone()
		return nil
	}
	c.stats.Gaps++
	return c.charge(&sub.queued, 0, func() { c.recover(sub, gap) })
}

// hasRead reports whether s has already read all publications between two positions. This
// can happen during a move to another node, because the old connection keeps delivering
// after the client has subscribed on the new one. It returns false if the "from" position
// precedes the "since" position, which means that the server has lost publications.
func (s *Subscription) hasRead(since, from *Position) bool {
	return s.read != nil && since != nil && from != nil && since.Incarnation == from.Incarnation && from.Incarnation == s.read.Incarnation &&
		since.Seq <= from.Seq && from.Seq <= s.read.Seq
}

// recover calls the application's Recover callback for a gap. It runs on the dispatch
// goroutine.
func (c *Client) recover(sub *Subscription, gap Gap) {
	if sub.hasEnded() || c.closeCalled.Load() {
		return
	}
	if sub.recover != nil {
		if err := sub.recover(c.life, gap); err != nil {
			if !c.closeCalled.Load() {
				err = fmt.Errorf("client: recover %s: %w", sub.channel, err)
				c.endSubscription(sub, err)
				c.reportEnd(sub, err)
			}
			return
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sub.handled = gap.From.clone()
}

// markEpoch is the epoch of the position that makes older clients report a move as a gap.
const markEpoch = "incomplete"

// handleSkip handles an unsolicited "subscribed" message, which either reports lost
// publications or just advances the subscription's position.
func (c *Client) handleSkip(s *socket, m *clientv1.Subscribed) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	sub := c.subs[m.Channel]
	if sub == nil || sub.source != s || m.Position.GetIncarnation() == markEpoch {
		return nil
	}
	if sub.state != nil {
		sub.state.feed.DiscardParts()
		return nil
	}
	from := positionOf(m.Position)
	return c.applyPosition(sub, m, m.Recovered || sub.hasRead(from, from), true, true) // another node may already have delivered the skipped publications
}

// prepareDelivery updates the statistics for a publication and returns a callback that delivers
// it. It returns nil if the publication is a duplicate, the subscription has ended, or the
// subscription no longer receives its publications from s.
func (c *Client) prepareDelivery(s *socket, p *clientv1.Publication) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stats.Received++
	sub := c.subs[p.Channel]
	if sub == nil || sub.source != s || sub.state != nil || s.era != c.era {
		return nil
	}
	if sub.read == nil && c.isMoving(sub) {
		return nil // the new connection may deliver it too, and a gap is reported in any case
	}
	hasPosition := p.Seq != 0 && sub.read != nil
	if hasPosition && p.Seq <= sub.read.Seq {
		c.stats.Duplicates++
		return nil
	}
	var run func()
	isDropped := sub.backlog != nil || c.isFull(&sub.queued)
	if isDropped {
		run = c.dropPublication(sub, p)
	}
	if hasPosition {
		sub.read.Seq = p.Seq
	}
	if isDropped {
		return run
	}
	at := sub.read.clone()
	return c.charge(&sub.queued, len(p.Data), func() { sub.deliver(c.life, publicationOf(p), at) })
}

// isMoving reports whether a subscribe command for sub is pending on a newer socket than
// its source. The caller must hold c.mu.
func (c *Client) isMoving(sub *Subscription) bool {
	newest := cmp.Or(c.joining, c.socket)
	return newest != nil && newest != sub.source && newest.phases[sub] == asked
}

// deliver calls the subscription's handler. It runs on the dispatch goroutine.
func (s *Subscription) deliver(ctx context.Context, p Publication, at *Position) {
	s.client.mu.Lock()
	ended := s.ended || s.client.closeCalled.Load()
	if !ended {
		s.handled = at
	}
	s.client.mu.Unlock()
	if !ended {
		s.handler(ctx, p)
	}
}

// hasEnded reports whether the subscription has ended.
func (s *Subscription) hasEnded() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}
