package check

import (
	"slices"
	"strings"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// warnedWithin is the time allowed for a confirmed publication without history to arrive, or for
// its subscriber to be warned, disconnected or told of the gap of a move.
const warnedWithin = 15 * time.Second

// expectation is a publication without history that one subscriber should receive.
type expectation struct {
	id, channel string
	client      string
	home        string        // the subscriber's node when the publication was sent
	via         string        // the node that confirmed the publication; "" until then
	subscribed  time.Duration // when the subscription was confirmed
	sent        time.Duration
	covered     bool // the invariant applies to this publication
	strict      bool // a warning does not excuse a loss
	warned      bool // the subscriber's node was reported as degraded at some time since the publication was sent
	delivered   bool
	released    bool // the subscriber was disconnected, unsubscribed or told of the gap of a move
	isMoving    bool // the subscriber has changed its socket, and has received nothing on the channel since
}

// expected follows confirmed publications without history to their subscribers. The checkers of
// guarantee P15 embed it, and differ in the publications that they cover.
type expected struct {
	*runState
	*verdict
	// cover is called when a publication is confirmed, and reports whether the invariant applies.
	cover func(x *expectation) bool
	// explain returns the end of the message about a lost publication.
	explain func(x *expectation) string

	subscribers map[string]map[string]time.Duration // when each subscription was confirmed, by channel and client
	moved       map[string]time.Duration            // when each client last changed its socket
	dialed      map[string]time.Duration            // when each client last opened a socket
	degraded    map[string]bool                     // by client
	pending     []*expectation                      // oldest first
	byID        map[string][]*expectation
	checked     time.Duration // when Advance last examined the pending expectations
}

func newExpected(s *runState, v *verdict, cover func(*expectation) bool, explain func(*expectation) string) *expected {
	return &expected{
		runState:    s,
		verdict:     v,
		cover:       cover,
		explain:     explain,
		subscribers: make(map[string]map[string]time.Duration),
		moved:       make(map[string]time.Duration),
		dialed:      make(map[string]time.Duration),
		degraded:    make(map[string]bool),
		byID:        make(map[string][]*expectation),
	}
}

// Observe implements Checker.
func (c *expected) Observe(e *event.Event) {
	switch e.Kind {
	case event.Published:
		if e.OK {
			c.expect(e)
		}
	case event.Confirmed:
		for _, x := range c.byID[e.ID] {
			x.via = e.Node
			x.covered = c.scenario.RegionOf(x.via) == c.scenario.RegionOf(x.home) && c.cover(x)
		}
	case event.Delivered:
		for _, x := range c.byID[e.ID] {
			x.delivered = x.delivered || x.client == e.Client
		}
		if _, hasMoved := c.moved[e.Client]; hasMoved && e.Seq == 0 {
			c.endMove(e.Client, e.Channel)
		}
	case event.Dialed:
		c.dialed[e.Client] = e.At
	case event.Gap:
		if since, ok := c.subscribers[e.Channel][e.Client]; ok && c.dialed[e.Client] >= since {
			c.subscribers[e.Channel][e.Client] = e.At
			c.release(e.Client, e.Channel)
		}
	case event.DegradedNotified:
		c.degraded[e.Client] = e.OK
		for _, x := range c.pending {
			x.warned = x.warned || e.OK && x.client == e.Client
		}
	case event.Subscribed:
		if c.subscribers[e.Channel] == nil {
			c.subscribers[e.Channel] = make(map[string]time.Duration)
		}
		c.subscribers[e.Channel][e.Client] = e.At
	case event.Unsubscribed:
		c.unsubscribe(e.Client, e.Channel)
		c.release(e.Client, e.Channel)
	case event.Moved, event.SocketClosed:
		c.moved[e.Client] = e.At
		for _, x := range c.pending {
			x.isMoving = x.isMoving || x.client == e.Client
		}
	case event.Disconnected, event.ClientEnded:
		for channel := range c.subscribers {
			c.unsubscribe(e.Client, channel)
		}
		c.release(e.Client, "")
		if e.Kind == event.ClientEnded {
			delete(c.degraded, e.Client)
		}
	}
}

// expect adds an expectation for each subscriber of a publication's channel.
func (c *expected) expect(e *event.Event) {
	for _, client := range sortedKeys(c.subscribers[e.Channel]) {
		who, since := c.Client(client), c.subscribers[e.Channel][client]
		if c.hostile[client] || who.Cut.Happened {
			continue
		}
		x := &expectation{id: e.ID, channel: e.Channel, client: client, home: who.Node, subscribed: since, sent: e.At, warned: c.degraded[client]}
		moved, hasMoved := c.moved[client]
		x.isMoving = hasMoved && moved >= since && c.Now-moved < lateness
		c.pending, c.byID[e.ID] = append(c.pending, x), append(c.byID[e.ID], x)
	}
}

// endMove records that a client receives a channel again, so that the gap of its move is overdue.
func (c *expected) endMove(client, channel string) {
	for _, x := range c.pending {
		x.isMoving = x.isMoving && (x.client != client || x.channel != channel)
	}
}

func (c *expected) unsubscribe(client, channel string) {
	if delete(c.subscribers[channel], client); len(c.subscribers[channel]) == 0 {
		delete(c.subscribers, channel)
	}
}

// release ends a client's expectations on one channel, or on all channels if channel is "".
func (c *expected) release(client, channel string) {
	for _, x := range c.pending {
		x.released = x.released || x.client == client && (channel == "" || x.channel == channel)
	}
}

// Advance implements clocked. It examines the pending expectations ten times per second.
func (c *expected) Advance(at time.Duration) {
	if at-c.checked >= 100*time.Millisecond {
		c.Finish(at)
	}
}

// Finish implements Checker.
func (c *expected) Finish(at time.Duration) {
	c.checked = at
	c.pending = slices.DeleteFunc(c.pending, func(x *expectation) bool {
		if !c.resolve(x, at) {
			return false
		}
		if c.byID[x.id] = slices.DeleteFunc(c.byID[x.id], func(other *expectation) bool { return other == x }); len(c.byID[x.id]) == 0 {
			delete(c.byID, x.id)
		}
		return true
	})
}

// resolve checks an expectation if its outcome is known, and reports whether it is.
func (c *expected) resolve(x *expectation, at time.Duration) bool {
	overdue := at-x.sent > warnedWithin
	switch {
	case !x.covered:
		return x.via != "" || overdue
	case x.delivered, x.released, x.warned && !x.strict:
	case !overdue || c.mayBeUnreachable(x.client) || c.isNATSSplit():
		return false
	case x.isMoving, c.dropsMessages(x):
		return true
	default:
		c.recordViolation("client %s on %s never received %s on channel %s, which %s confirmed at %.3fs%s",
			x.client, x.home, x.id, x.channel, x.via, x.sent.Seconds(), c.explain(x))
	}
	c.countChecks(1)
	return true
}

// mayBeUnreachable reports whether a fault may have broken the path between a client and its
// node. Neither a publication nor a warning can then arrive, and the client needs its ping
// timeout to notice.
func (c *expected) mayBeUnreachable(client string) bool {
	who := c.Client(client)
	return slices.ContainsFunc(c.Faults.Spans(), func(f *event.Span) bool {
		if !f.On && c.Now-f.Ended > c.times.reconnectLimit() {
			return false
		}
		relayed := who.Entry != "" && who.Entry != who.Node
		onPath := f.Affects(who.Node, "") || relayed && f.Affects(who.Entry, "")
		if event.ClassOf(f.Code) == event.ByNetwork {
			return f.Affects("", client) || relayed && onPath
		}
		return onPath && (event.ClassOf(f.Code) == event.ByNode || f.Code == scenario.LoseRegionCode)
	})
}

// isNATSSplit reports whether a cluster of external NATS servers is split or has just healed. Both
// sides keep serving, and their subscribers are warned when the split ends.
func (c *expected) isNATSSplit() bool {
	return slices.ContainsFunc(c.Faults.Spans(), func(f *event.Span) bool {
		return strings.HasPrefix(f.Text, "nats-split") && (f.On || c.Now-f.Ended <= warnedWithin)
	})
}

// dropsMessages reports whether the fault nats-loss may have dropped the publication. That fault
// removes single messages from an intact connection, which only a channel's history can reveal.
func (c *expected) dropsMessages(x *expectation) bool {
	return slices.ContainsFunc(c.Faults.Spans(), func(f *event.Span) bool {
		return f.Code == "F53" && f.Affects(x.home, "") && f.Began < x.sent+warnedWithin && (f.On || f.Ended >= x.sent)
	})
}
