package client

import (
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// AllHistory is the value of SubscriptionConfig.History that selects all retained publications.
const AllHistory = math.MaxInt

// HistoryResult describes the publications that SubscriptionConfig.History loaded.
type HistoryResult struct {
	// Requested is the value of SubscriptionConfig.History.
	Requested int
	// Delivered is the number of past publications that the handler receives before any
	// live publication.
	Delivered int
	// Exhausted is true if Delivered is less than Requested because the channel's history
	// does not contain any more matching publications.
	Exhausted bool
	// Truncated is true if the history is exhausted and its beginning is missing, because older
	// publications have expired or were deleted.
	Truncated bool
}

// History reports how many past publications were loaded for SubscriptionConfig.History.
// The result is complete when SubscribeWith returns. It is zero for a subscription without
// that option.
func (s *Subscription) History() HistoryResult {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return HistoryResult{Requested: s.history, Delivered: s.found, Exhausted: s.found < s.history, Truncated: s.truncated}
}

// backfill collects the past publications for a subscription that sets History. It is
// guarded by Client.mu.
//
// The client pages backward from the end of the channel's history and then subscribes from
// that position. The server replays anything published in the meantime, so there are no
// gaps or duplicates, and the client does not need to buffer live publications. A backfill
// belongs to one connection. It restarts after a reconnect, because its pages may be far
// out of date.
//
// If a hook authorizes the channel, only subscribers may read its history. After a 403
// error, the client therefore creates a temporary subscription and ignores its
// publications. It replaces that subscription once it has read the pages.
type backfill struct {
	socket     *socket
	pages      [][]Publication // newest page first
	count      int             // total number of publications in b.pages
	head       *Position       // end of the channel's history; nil before the first page
	before     *Position       // cursor for the next page; nil before the first page
	complete   bool
	truncated  bool // older publications were wanted but have been removed
	forbidden  bool // the server rejected a history request with error 403
	subscribed bool // true while a temporary subscription exists to allow reading the history
}

// backfillOn returns the state of loading past publications for s on the given connection,
// or nil if s does not need any. The caller must hold client.mu.
func (s *Subscription) backfillOn(on *socket) *backfill {
	if s.history == 0 || s.granted {
		return nil
	}
	if s.past == nil || s.past.socket != on {
		s.past = &backfill{socket: on}
	}
	return s.past
}

// needsPage reports whether the next command should read a history page. The receiver may
// be nil.
func (b *backfill) needsPage() bool { return b != nil && !b.complete && b.forbidden == b.subscribed }

// needsToggle reports whether the next command should start or end the temporary
// subscription. The receiver may be nil.
func (b *backfill) needsToggle() bool { return b != nil && b.forbidden && b.complete == b.subscribed }

// isSubscribedOn reports whether the temporary subscription exists on the given connection.
// The receiver may be nil.
func (b *backfill) isSubscribedOn(on *socket) bool { return b != nil && b.socket == on && b.subscribed }

// isLongOn reports whether b has read a page on the given connection and needs more pages.
// The receiver may be nil.
func (b *backfill) isLongOn(on *socket) bool { return b != nil && b.socket == on && b.before != nil }

// add records the next page. The want parameter is the total number of publications to
// collect.
func (b *backfill) add(page Page, want int) {
	if b.before != nil && page.Gap { // the history epoch changed
		b.pages, b.count, b.head, b.before = nil, 0, nil, nil
		return
	}
	if b.head == nil {
		b.head = page.Position.clone()
	}
	if newest := page.Publications[max(0, len(page.Publications)-(want-b.count)):]; len(newest) > 0 {
		b.pages, b.count = append(b.pages, newest), b.count+len(newest)
	}
	if b.before = page.Earlier; b.count == want {
		b.before = nil
	}
	b.complete, b.truncated = b.before == nil, page.Truncated && b.count < want
}

// requestPage returns the command that reads the next page. The caller must hold c.mu.
func (c *Client) requestPage(on *socket, sub *Subscription) request {
	b := sub.past
	limit := min(sub.history-b.count, MaxPage)
	if b.before != nil && len(sub.filter) > 0 {
		limit = MaxPage // request a full page, because the server applies the limit before the filter
	}
	c.markPending(on, sub, paging)
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_History{History: &clientv1.GetHistory{
		Channel: sub.channel, Limit: uint32(limit), Newest: b.before == nil, Before: b.before.proto(), Filter: sub.filter}}}
	return c.trackRequest(on, ownHistory, m, func(m *clientv1.ServerMessage, err error) {
		c.advanceBackfill(sub, b, err, func(refused *Error) bool {
			if refused == nil {
				if b.add(pageOf(m.GetHistory()), sub.history); b.complete {
					sub.read, sub.handled = b.head.clone(), b.head.clone()
				}
				return true
			}
			if refused.Code != http.StatusForbidden || b.forbidden {
				return false
			}
			b.forbidden = true
			return true
		})
	})
}

// requestToggle returns the command that starts or ends the temporary subscription. The
// caller must hold c.mu.
func (c *Client) requestToggle(on *socket, sub *Subscription) request {
	b := sub.past
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{
		Channel: sub.channel, Filter: sub.filter, Grant: sub.grant, Token: sub.permit.token, Data: []byte(sub.memberData)}}}
	if b.subscribed {
		m.Body = &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: sub.channel}}
	}
	c.markPending(on, sub, asked)
	sub.permit.before = c.renewals.mark()
	return c.trackRequest(on, ownChannel, m, func(_ *clientv1.ServerMessage, err error) {
		c.advanceBackfill(sub, b, err, func(refused *Error) bool {
			if refused == nil {
				b.subscribed = !b.subscribed
			}
			return refused == nil
		})
	})
}

// advanceBackfill handles the response to a command that was sent to load past
// publications. It calls the "apply" function with c.mu held, passing the server's error or
// nil. If that function returns false, the error is treated as a rejection of the
// subscription.
func (c *Client) advanceBackfill(sub *Subscription, b *backfill, err error, apply func(*Error) bool) {
	var refused *Error
	if err != nil && !errors.As(err, &refused) {
		return // the connection ended; loading the history restarts on the next connection
	}
	c.mu.Lock()
	current := !sub.ended && sub.past == b && b.socket.phases[sub].isPending()
	advanced := current && apply(refused)
	if advanced {
		delete(b.socket.phases, sub)
		sub.requestedAt = time.Now() // restart CommandTimeout for each step of the backfill
	}
	c.mu.Unlock()
	if !advanced && refused != nil {
		c.refuseAnswer(b.socket, sub, refused)
	}
}

// deliverBackfill returns a callback that delivers the past publications and then calls the
// function passed as "next", which may be nil. The caller must hold client.mu.
func (s *Subscription) deliverBackfill(next func()) func() {
	b := s.past
	s.past, s.truncated = nil, s.truncated || b != nil && b.truncated
	if b == nil || b.count == 0 {
		return next
	}
	s.found = b.count
	s.client.stats.Received += uint64(b.count)
	return func() {
		for _, page := range slices.Backward(b.pages) {
			for _, p := range page {
				s.deliver(s.client.life, p, &Position{b.head.Incarnation, p.Seq})
			}
		}
		if next != nil {
			next()
		}
	}
}
