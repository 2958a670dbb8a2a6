package webhook

import (
	"slices"
	"time"
)

// lookAhead limits the search for events to add to a batch. The number of lanes examined is
// at most lookAhead times the batch size.
const lookAhead = 4

// rescanAfter is how long the scheduler skips a tenant with an open circuit breaker after
// failing to find an eligible user in that tenant. The delay prevents repeated searches
// from slowing down other tenants.
const rescanAfter = 50 * time.Millisecond

// request is one HTTP request. It holds events of a single tenant, in journal order.
type request struct {
	events  []*event
	lanes   []*lane
	users   []*user
	suspect bool // whether the request is expected to fail and is therefore counted in queue.suspects
}

// nextRequest starts the next request. Tenants are served in round-robin order, and so are
// the users within a tenant. If a request cannot start now, the second result is the
// earliest possible start time. That time is zero if the queue is waiting for a new event
// or for a request to end.
func (q *queue) nextRequest(now time.Time) (r *request, next time.Time) {
	if q.inFlight >= q.concurrency || q.unreachable && q.inFlight > 0 || q.len() == 0 {
		return nil, time.Time{}
	}
	if at := laterOf(q.hold, q.breaker.probeAt(probeNew)); now.Before(at) {
		return nil, at
	}
	q.requeueDue(now)
	next = q.wakeAt
	for t := range q.ready.All {
		if t.inFlight >= q.slotsOf(t) {
			continue
		}
		if at := laterOf(t.hold, t.breaker.probeAt(probeNew)); now.Before(at) {
			next = earlierOf(next, at)
			continue
		}
		for u := range t.ready.All {
			l, at := q.nextLane(u, now)
			if l != nil {
				return q.startRequest(l, now), time.Time{}
			}
			next = earlierOf(next, at)
		}
		if t.breaker.isOpen() {
			t.hold = now.Add(rescanAfter)
		}
	}
	return nil, next
}

// The following concurrency limits apply even before any request has failed, because a
// request that hangs occupies its slot until it times out.

// slotsOf returns the number of requests that a tenant may have in flight. Capacity for one
// request is reserved for other tenants, unless the remainder would be too small to isolate
// the tenant's own users from each other.
func (q *queue) slotsOf(t *tenant) int {
	switch {
	case t.breaker.isOpen() && q.concurrency >= 4:
		return q.concurrency / 2
	case q.concurrency >= 4:
		return q.concurrency - 1
	}
	return q.concurrency
}

// hasSlot reports whether a user may start another request. A real user may take at most
// half of the request slots that the tenant's other users are not using. A pseudo-user,
// which represents anonymous sessions or channels, may take all slots except one.
func (q *queue) hasSlot(u *user) bool {
	slots := q.slotsOf(u.tenant)
	if u.isShared() {
		return u.inFlight == 0 || u.inFlight < slots-1
	}
	return userShare.Admits(u.inFlight, slots-u.tenant.inFlight, 1)
}

// nextLane returns one of the user's lanes whose events can be sent now. If there is no
// such lane, the second result indicates when the first lane will be ready.
func (q *queue) nextLane(u *user, now time.Time) (l *lane, next time.Time) {
	if !q.hasSlot(u) {
		return nil, time.Time{}
	}
	first, second := u.fresh.Front(), u.retries.Front()
	if u.retryNext || first == nil {
		first, second = second, first
	}
	for at := first; at != nil || second != nil; at, second = second, nil {
		if at == nil {
			continue
		}
		l := at.Value.(*lane)
		switch from, possible := q.allowedFrom(l); {
		case !possible:
		case now.Before(from):
			next = earlierOf(next, from)
		default:
			return l, time.Time{}
		}
	}
	return nil, next
}

// allowedFrom returns the earliest time that the circuit breakers allow a request for the
// given lane. The second result is false if another request must end first.
func (q *queue) allowedFrom(l *lane) (from time.Time, possible bool) {
	u, t := l.user, l.user.tenant
	if (l.failed || u.breaker.isOpen()) && q.suspects >= max(1, q.concurrency/2) {
		return from, false
	}
	arrived := l.arrived
	if t.breaker.isOpen() && len(q.tenants) > 1 {
		arrived = time.Time{} // new events from other tenants are a better test of whether the receiver has recovered
	}
	// If there are no other users, events from a failing user's new sessions are the best
	// available test of whether the receiver has recovered.
	suspect := l.failed || l.isSuspect() && (len(q.tenants) > 1 || len(t.users) > 1)
	from, possible = u.hold, true
	check := func(b *breaker, inFlight int, arrived time.Time, suspect bool) {
		from = laterOf(from, b.probeAt(b.pauseFor(arrived, suspect)))
		possible = possible && !(b.isOpen() && suspect && inFlight > 0)
	}
	check(&u.breaker, u.inFlight, l.arrived, l.failed)
	check(&t.breaker, t.inFlight, l.arrived, suspect)
	check(&q.breaker, q.inFlight, arrived, suspect)
	return from, possible
}

// startRequest builds a request that begins with the given lane, and counts it as in flight.
func (q *queue) startRequest(first *lane, now time.Time) *request {
	u, t := first.user, first.user.tenant
	r := &request{suspect: first.failed || u.breaker.isOpen()}
	u.retryNext = !first.failed
	if first.failed || first.alone || q.isProbing(u) {
		q.addLane(r, first, 1)
	} else {
		q.addLane(r, first, q.batch)
		q.fillBatch(r, u)
	}
	slices.SortFunc(r.events, func(a, b *event) int { return a.at.compare(b.at) })

	for _, b := range []*breaker{&u.breaker, &t.breaker, &q.breaker} {
		b.startProbe(now)
	}
	q.countInFlight(r, 1)
	for _, u := range r.users {
		t.ready.MoveToBack(&u.turn)
	}
	q.ready.MoveToBack(&t.turn)
	return r
}

// fillBatch adds more events to a batch request. It takes events from the given user first,
// and then from the tenant's other users.
func (q *queue) fillBatch(r *request, first *user) {
	budget := lookAhead * q.batch
	addLanes := func(u *user) {
		for at := u.fresh.Front(); at != nil && len(r.events) < q.batch && budget > 0; budget-- {
			l := at.Value.(*lane)
			if at = at.Next(); !l.alone {
				q.addLane(r, l, q.batch-len(r.events))
			}
		}
	}
	if addLanes(first); !first.canShareBatch() {
		return
	}
	for u := range first.tenant.ready.All {
		if len(r.events) >= q.batch || budget <= 0 {
			return
		}
		if u != first && u.canShareBatch() {
			addLanes(u)
		}
		budget--
	}
}

// canShareBatch reports whether the user's events may be batched with other users' events.
// The conditions ensure that a failing user causes at most one shared batch to fail.
func (u *user) canShareBatch() bool { return u.inFlight == 0 && u.failedLanes == 0 && !u.lastFailed }

// addLane adds up to limit events from a lane to a request.
func (q *queue) addLane(r *request, l *lane, limit int) {
	q.move(l, nil)
	r.events, r.lanes = append(r.events, l.events[:min(len(l.events), limit)]...), append(r.lanes, l)
	if n := len(r.users); n == 0 || r.users[n-1] != l.user {
		r.users = append(r.users, l.user)
	}
}

// countInFlight updates the in-flight counters. The change parameter is 1 when a request
// starts and -1 when it ends.
func (q *queue) countInFlight(r *request, change int) {
	if q.inFlight += change; r.suspect {
		q.suspects += change
	}
	r.users[0].tenant.inFlight += change
	for _, u := range r.users {
		u.inFlight += change
	}
}
