package client

import (
	"errors"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

// maxStalePages is the number of consecutive pages without progress after which a backlog becomes a gap.
// A lagging replica can return such a page.
const maxStalePages = 4

// A backlog records which publications a subscription has dropped because its handler is too slow.
// The subscription keeps following the channel, and reads the backlog from history, one page each time
// that the handler has caught up. If that is impossible, the backlog becomes a gap. Client.mu guards the
// fields.
type backlog struct {
	at   *Position             // of the last queued publication; nil for a channel without history
	last *clientv1.Publication // the newest dropped publication

	// While a page is loading, live publications are held. A busy channel could otherwise always be
	// ahead of the page.
	isHolding bool
	held      []*clientv1.Publication

	isQueued      bool // a call to resumeBacklog is waiting
	isDue         bool // the next page should be requested
	isGap         bool
	isInterrupted bool // the gap includes a reconnect or a move
	failures      int  // consecutive pages that have failed or made no progress
}

func (b *backlog) needsPage() bool { return b != nil && b.isDue }

// stopHolding drops the held publications.
func (b *backlog) stopHolding() {
	if len(b.held) > 0 {
		b.last = b.held[len(b.held)-1]
	}
	b.isHolding, b.held = false, nil
}

// dropPublication adds p to the subscription's backlog. It must be called before the subscription's
// position advances. It returns a callback to queue, or nil. The caller must hold c.mu.
func (c *Client) dropPublication(sub *Subscription, p *clientv1.Publication) func() {
	b := sub.backlog
	switch {
	case b == nil:
		c.stats.Stalls++
		sub.backlog = &backlog{at: sub.read.clone(), last: p, isGap: sub.read == nil || p.Seq == 0}
		return c.queueResume(sub)
	case b.isHolding && len(b.held) < c.cfg.QueueLen:
		b.held = append(b.held, p)
	default:
		b.stopHolding()
		b.last = p
	}
	return nil
}

// abandonBacklog turns the backlog into a gap, which extends to the subscription's position at the time of
// its report. It returns a callback to queue, or nil. The caller must hold c.mu.
func (c *Client) abandonBacklog(sub *Subscription) func() {
	b := sub.backlog
	b.stopHolding()
	b.isGap, b.isDue = true, false
	return c.queueResume(sub)
}

// queueResume returns a callback that calls resumeBacklog, or nil if one is waiting. The caller must hold c.mu.
func (c *Client) queueResume(sub *Subscription) func() {
	if sub.backlog.isQueued {
		return nil
	}
	sub.backlog.isQueued = true
	return func() { c.resumeBacklog(sub) }
}

// resumeBacklog runs on the dispatch goroutine when the handler has received everything before the backlog.
func (c *Client) resumeBacklog(sub *Subscription) {
	c.mu.Lock()
	b, read := sub.backlog, sub.read.clone()
	switch {
	case b.isGap:
		sub.backlog = nil
		c.stats.Gaps++
		c.mu.Unlock()
		if sub.recover == nil {
			c.warningLogger().Warn("client dropped publications because a handler is too slow", "channel", sub.channel)
		}
		c.recover(sub, Gap{Channel: sub.channel, Since: b.at, From: read, Live: !b.isInterrupted})
	case sub.latest:
		sub.backlog = nil
		c.mu.Unlock()
		sub.deliver(c.life, publicationOf(b.last), read)
	default:
		b.isQueued, b.isDue = false, true
		c.wakeSession()
		c.mu.Unlock()
	}
}

// requestBacklog returns the command that reads the next page of the backlog. The caller must hold c.mu.
func (c *Client) requestBacklog(on *socket, sub *Subscription) request {
	b := sub.backlog
	b.isDue, b.isHolding = false, true
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_History{History: &clientv1.GetHistory{
		Channel: sub.channel, Since: b.at.proto(), Limit: MaxPage, Filter: sub.filter}}}
	return c.trackRequest(on, ownHistory, m, func(m *clientv1.ServerMessage, err error) {
		c.queue.push(func() func() { return c.handleBacklogPage(sub, b, m.GetHistory(), err) })
	})
}

// handleBacklogPage handles the response to requestBacklog. It returns a callback to queue, or nil.
func (c *Client) handleBacklogPage(sub *Subscription, b *backlog, page *clientv1.History, err error) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sub.ended || b.isGap {
		return nil
	}
	refused, _ := errors.AsType[*Error](err)
	lost, _ := errors.AsType[*DisconnectError](err)
	isStale := err == nil && page.GetPosition().GetSeq() <= b.at.Seq
	switch {
	case page.GetGap(), isStale && b.failures >= maxStalePages,
		refused != nil && !refused.Temporary, lost != nil && lost.Code == cause.TooBig:
		return c.abandonBacklog(sub)
	case err != nil || isStale:
		c.retryBacklog(b)
		return nil
	}
	due := slices.DeleteFunc(page.Publications, func(p *clientv1.Publication) bool { return p.Seq <= b.at.Seq || p.Seq > b.last.Seq })
	resume, epoch := func() {}, b.at.Incarnation
	if page.Position.Seq >= b.last.Seq {
		due, sub.backlog = append(due, b.held...), nil
	} else {
		b.stopHolding()
		b.at.Seq, b.failures = page.Position.Seq, 0
		resume = c.queueResume(sub)
	}
	return func() {
		for _, p := range due {
			sub.deliver(c.life, publicationOf(p), &Position{epoch, p.Seq})
		}
		resume()
	}
}

// retryBacklog requests the page again after a backoff. The caller must hold c.mu.
func (c *Client) retryBacklog(b *backlog) {
	b.stopHolding()
	time.AfterFunc(machine.Backoff(min(b.failures, 2)), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		b.isDue = !b.isGap
		c.wakeSession()
	})
	b.failures++
}
