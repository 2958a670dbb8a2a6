package webhook

import (
	"fmt"
	"time"

	"hawser/proto/support/backoff"
)

// maxRetryAfter is the longest delay that a receiver can request with Retry-After.
const maxRetryAfter = time.Hour

// laneBackoff is the retry delay after delivery for a session or channel has failed.
var laneBackoff = backoff.Policy{First: 2 * time.Second, Max: 5 * time.Minute}

// recordSuccess removes the events of a successful request from the queue. It closes the
// circuit breakers of the request's users, of its tenant and of the receiver.
func (q *queue) recordSuccess(r *request, now time.Time) {
	q.countInFlight(r, -1)
	for _, e := range r.events {
		q.drop(e)
	}
	for _, l := range r.lanes {
		if len(l.events) > 0 {
			q.requeue(l)
		}
	}
	for _, u := range r.users {
		u.breaker, u.progress, u.lastFailed = breaker{}, now, false
	}
	t := r.users[0].tenant
	t.breaker, t.progress, t.hold = breaker{}, now, time.Time{}
	q.breaker, q.succeeded, q.unreachable, q.hold, q.down = breaker{}, now, false, time.Time{}, nil
}

// recordFailure returns the events of a failed request to the queue. It attributes the
// failure to the smallest scope that explains it: a session or channel, a user, a tenant or
// the whole receiver.
func (q *queue) recordFailure(r *request, f *failure, now time.Time) {
	q.countInFlight(r, -1)
	q.unreachable = f.unreachable
	if f.unreachable {
		for _, l := range r.lanes {
			q.requeue(l)
		}
		q.breaker.addFailures(openAfter, now)
		q.hold = laterOf(q.hold, now.Add(jitteredDelay(probeBackoff, q.breaker.probes)))
		q.setDown(f.err, q.breaker.since)
		return
	}
	u, t := r.users[0], r.users[0].tenant
	// The failure is isolated if the receiver has accepted other events since this user or
	// tenant started failing.
	userIsolated := len(r.users) == 1 && u.failedLanes > 0 && q.succeeded.After(u.failedSince)
	tenantIsolated := t.breaker.failures > 0 && q.succeeded.After(t.breaker.since)
	isolated := userIsolated || tenantIsolated
	q.countFailure(r, f, now)
	if f.unavailable && !isolated {
		q.breaker.addFailures(openAfter, now)
	}
	q.updateDown(u, f.err)

	retryAfter := now.Add(min(f.wait, maxRetryAfter))
	isOnlyTenantDown := q.down != nil && len(q.tenants) == 1
	isReceiverFailing := q.breaker.isOpen() || isOnlyTenantDown
	switch {
	case !isolated && isReceiverFailing:
		q.hold = laterOf(q.hold, retryAfter)
	case t.breaker.isOpen():
		t.hold = laterOf(t.hold, retryAfter)
	case f.unavailable || u.breaker.isOpen():
		u.hold = laterOf(u.hold, retryAfter)
	}
	for _, l := range r.lanes {
		if !l.failed || q.isProbing(u) { // the circuit breaker controls the retry rate
			q.requeue(l)
			continue
		}
		l.retryAt = laterOf(retryAfter, now.Add(jitteredDelay(laneBackoff, l.events[0].tries)))
		q.wakeAt = earlierOf(q.wakeAt, l.retryAt)
		q.move(l, &q.retrying)
	}
}

// countFailure marks the lanes and users of a failed request as failing, and updates the
// circuit breakers. The events of a failed batch are retried individually, because it is
// not known which event caused the failure.
func (q *queue) countFailure(r *request, f *failure, now time.Time) {
	l, u, t := r.lanes[0], r.users[0], r.users[0].tenant
	countForTenant := func() {
		if t.breaker.failures == 0 {
			q.breaker.addFailures(1, now)
		}
		t.breaker.addFailures(1, now)
	}
	for _, u := range r.users {
		u.lastFailed, u.err = true, f.err
	}
	if len(r.events) > 1 {
		for _, l := range r.lanes {
			l.alone = true
		}
		if len(r.users) > 1 {
			countForTenant()
		} else {
			u.breaker.addFailures(1, now)
		}
		return
	}
	r.events[0].tries++
	if l.failed {
		return
	}
	l.failed = true
	u.breaker.addFailures(1, now)
	u.failedLanes++
	if u.failedLanes == 1 {
		u.failedSince, q.failing[u] = now, true
		countForTenant()
	}
}

// updateDown marks the receiver as down if requests for several users have failed without
// any later success. If all clients are anonymous, each session is treated as a separate
// user.
func (q *queue) updateDown(u *user, err error) {
	t := u.tenant
	switch {
	case q.breaker.isOpen():
		q.setDown(err, q.breaker.since)
	case t.breaker.isOpen() && !q.succeeded.After(t.breaker.since):
		q.setDown(fmt.Errorf("%w (while sending events for tenant %s)", err, t.name), t.breaker.since)
	case !q.hasUsers && u.breaker.isOpen() && !q.succeeded.After(u.breaker.since):
		q.setDown(fmt.Errorf("%w (while sending events for %s)", err, u.describe()), u.breaker.since)
	}
}

func (q *queue) setDown(err error, since time.Time) {
	if q.down == nil {
		q.downSince = since
	}
	q.down = err
}

// failingError returns an error that describes the users whose events are failing. It
// returns nil if there are no such users, or if the whole receiver is down.
func (q *queue) failingError() error {
	var worst *user
	for u := range q.failing {
		winsTie := worst != nil && u.size == worst.size && u.failedSince.Before(worst.failedSince)
		if worst == nil || u.size > worst.size || winsTie {
			worst = u
		}
	}
	switch {
	case worst == nil || q.down != nil:
		return nil
	case len(q.failing) == 1:
		return fmt.Errorf("events of %s: %w", worst.describe(), worst.err)
	}
	return fmt.Errorf("events of %d users, including %s: %w", len(q.failing), worst.describe(), worst.err)
}

// describe returns a description of the user for log and status messages.
func (u *user) describe() string {
	switch u.name {
	case anonymousUser:
		return "anonymous sessions of tenant " + u.tenant.name
	case channelsUser:
		return "channels of tenant " + u.tenant.name
	}
	return fmt.Sprintf("user %q of tenant %s", u.name, u.tenant.name)
}
