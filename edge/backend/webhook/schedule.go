package webhook

import (
	"slices"
	"time"
)

// lookAhead is how many lanes are examined for each event that fits into a batch.
const lookAhead = 4

// rescanAfter is how long a tenant with an open breaker is skipped if none of its users was
// eligible, so that searching its users does not slow down the requests of other tenants.
const rescanAfter = 50 * time.Millisecond

// request is one HTTP request with events of one tenant, in journal order.
type request struct {
	events  []*event
	lanes   []*lane
	users   []*user
	suspect bool // counted in queue.suspects
}

// nextRequest starts the next request. Tenants take turns, and so do the users of a
// tenant. If no request can start, next is the earliest time at which one can; it is zero
// if that depends on a new event or on the end of a request.
func (q *queue) nextRequest(now time.Time) (r *request, next time.Time) {
	if q.flying >= q.concurrency || q.unreachable && q.flying > 0 || q.len() == 0 {
		return nil, time.Time{}
	}
	if at := later(q.hold, q.breaker.probeAt(probeNew)); now.Before(at) {
		return nil, at
	}
	q.wake(now)
	next = q.wakeAt
	for turn := q.ready.Front(); turn != nil; turn = turn.Next() {
		t := turn.Value.(*tenant)
		if t.flying >= q.slotsOf(t) {
			continue
		}
		if at := later(t.hold, t.breaker.probeAt(probeNew)); now.Before(at) {
			next = earlier(next, at)
			continue
		}
		for turn := t.ready.Front(); turn != nil; turn = turn.Next() {
			l, at := q.nextLane(turn.Value.(*user), now)
			if l != nil {
				return q.start(l, now), time.Time{}
			}
			next = earlier(next, at)
		}
		if t.breaker.isOpen() {
			t.hold = now.Add(rescanAfter)
		}
	}
	return nil, next
}

// The limits on concurrent requests apply before any request has failed, because a
// request that hangs occupies its slot until the timeout.

// slotsOf returns how many requests a tenant may have in flight. One slot stays free for
// other tenants, unless that would leave too few to separate the tenant's own users.
func (q *queue) slotsOf(t *tenant) int {
	switch {
	case t.breaker.isOpen() && q.concurrency >= 4:
		return q.concurrency / 2
	case q.concurrency >= 4:
		return q.concurrency - 1
	}
	return q.concurrency
}

// hasSlot reports whether a user may start another request. A named user gets at most
// half of the slots that the tenant's other users leave; a shared user gets all but one.
func (q *queue) hasSlot(u *user) bool {
	slots := q.slotsOf(u.tenant)
	if u.isShared() {
		return u.flying == 0 || u.flying < slots-1
	}
	return u.flying == 0 || u.flying < slots-u.tenant.flying
}

// nextLane returns a lane of the user that can be sent now, or else the time at which one can.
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
			next = earlier(next, from)
		default:
			return l, time.Time{}
		}
	}
	return nil, next
}

// allowedFrom returns when the breakers allow a request for a lane. possible is false if
// another request has to end first.
func (q *queue) allowedFrom(l *lane) (from time.Time, possible bool) {
	u, t := l.user, l.user.tenant
	if (l.failed || u.breaker.isOpen()) && q.suspects >= max(1, q.concurrency/2) {
		return from, false
	}
	arrived := l.arrived
	if t.breaker.isOpen() && len(q.tenants) > 1 {
		arrived = time.Time{} // new events of other tenants are better probes
	}
	// A failing user's new sessions are the best probes if there is no other user.
	suspect := l.failed || l.isSuspect() && (len(q.tenants) > 1 || len(t.users) > 1)
	from, possible = u.hold, true
	check := func(b *breaker, flying int, arrived time.Time, suspect bool) {
		from = later(from, b.probeAt(b.pauseFor(arrived, suspect)))
		possible = possible && !(b.isOpen() && suspect && flying > 0)
	}
	check(&u.breaker, u.flying, l.arrived, l.failed)
	check(&t.breaker, t.flying, l.arrived, suspect)
	check(&q.breaker, q.flying, arrived, suspect)
	return from, possible
}

// start builds the request that begins with a lane.
func (q *queue) start(first *lane, now time.Time) *request {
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
	q.countFlying(r, 1)
	for _, u := range r.users {
		if u.turn != nil {
			t.ready.MoveToBack(u.turn)
		}
	}
	if t.turn != nil {
		q.ready.MoveToBack(t.turn)
	}
	return r
}

// fillBatch adds more lanes of a user, and then those of the tenant's other users.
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
	for turn := first.tenant.ready.Front(); turn != nil && len(r.events) < q.batch && budget > 0; budget-- {
		u := turn.Value.(*user)
		if turn = turn.Next(); u != first && u.canShareBatch() {
			addLanes(u)
		}
	}
}

// canShareBatch reports whether the user's events may be sent together with those of other
// users. A user who fails can thus spoil only one shared batch.
func (u *user) canShareBatch() bool { return u.flying == 0 && u.failedLanes == 0 && !u.lastFailed }

// addLane adds up to most events of a lane to a request.
func (q *queue) addLane(r *request, l *lane, most int) {
	q.move(l, nil)
	r.events, r.lanes = append(r.events, l.events[:min(len(l.events), most)]...), append(r.lanes, l)
	if n := len(r.users); n == 0 || r.users[n-1] != l.user {
		r.users = append(r.users, l.user)
	}
}

// countFlying counts a request that starts (1) or ends (-1).
func (q *queue) countFlying(r *request, change int) {
	if q.flying += change; r.suspect {
		q.suspects += change
	}
	r.users[0].tenant.flying += change
	for _, u := range r.users {
		u.flying += change
	}
}
