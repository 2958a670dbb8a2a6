package hooks

import (
	"sync"
	"time"

	"hawser/proto/support/fair"
)

const (
	// maxPerSession is the maximum number of requests in flight for one session.
	maxPerSession = 8
	// These factors determine how many hook requests can be queued. The capacity of the
	// node's queue is nodeQueueFactor times the node's limit on requests in flight. The
	// capacity for one user or IP address is laneQueueFactor times its own limit on
	// requests in flight.
	nodeQueueFactor, laneQueueFactor = 16, 32
	// queueUnitBytes limits the memory that the queues use. A queued request counts as one
	// additional request for every queueUnitBytes of its message.
	queueUnitBytes = 4 << 10
)

// scheduler divides Config.MaxInFlight fairly among clients. It applies these limits to the
// requests in flight:
//
//   - A session is limited to maxPerSession requests.
//   - A user or an IP address may use 1/32 of the total, and the anonymous sessions of a
//     tenant may use 1/8. Each of these limits is raised to 16 if it is lower, and is then
//     capped at a quarter of the total.
//   - A tenant may use three quarters of the capacity that other tenants are not using. The
//     same limit applies to all anonymous clients together, because they can claim any
//     tenant.
//
// A request that exceeds a limit is queued, and requesters are served in round-robin order.
// The queue capacity is divided according to the same rules.
type scheduler struct {
	maxWait    time.Duration // immutable
	perSession int           // immutable

	mu       sync.Mutex // guards all other fields, and the timers of the tickets
	closed   bool
	inFlight fair.Counter[account]
	waiting  fair.Counter[account] // the costs of the tickets in queue
	queue    fair.Queue[requester, *ticket]
}

// groupShare is the share of a tenant, and of all anonymous clients together.
var groupShare = fair.Share{Num: 3, Den: 4, Spare: 1}

// account identifies a group of requests that are counted together.
type account struct {
	scope     accountScope
	requester requester
	name      string // of the tenant or the session
}

type accountScope int

const (
	sessionScope accountScope = iota
	requesterScope
	tenantScope
	anonymousScope
)

// ticket is a hook request that is queued or in flight.
type ticket struct {
	*request
	start  func(release func())
	reject func(*Failure)
	timer  *time.Timer // limits the time in the queue; nil unless the request is queued
}

// Cost implements fair.Item.
func (t *ticket) Cost() int { return 1 + t.bytes/queueUnitBytes }

func (t *ticket) account(scope accountScope) account {
	switch scope {
	case sessionScope:
		return account{scope, t.requester, t.session}
	case requesterScope:
		return account{scope: scope, requester: t.requester}
	case tenantScope:
		return account{scope: scope, name: t.tenant}
	}
	return account{scope: scope}
}

// charge adds n to all of the ticket's accounts.
func (t *ticket) charge(c *fair.Counter[account], n int) {
	accounts := append(make([]account, 0, 4), t.account(requesterScope), t.account(tenantScope))
	if t.session != "" {
		accounts = append(accounts, t.account(sessionScope))
	}
	if t.requester.user == "" {
		accounts = append(accounts, t.account(anonymousScope))
	}
	c.Add(n, accounts...)
}

// isWithinShares reports whether the ticket's groups may take one more unit.
func (t *ticket) isWithinShares(c *fair.Counter[account]) bool {
	return c.Admits(t.account(tenantScope), 1, groupShare) && (t.requester.user != "" || c.Admits(t.account(anonymousScope), 1, groupShare))
}

func newScheduler(capacity int, maxWait time.Duration) *scheduler {
	return &scheduler{
		maxWait:    maxWait,
		perSession: maxPerSession,
		inFlight:   fair.Counter[account]{Capacity: capacity},
		waiting:    fair.Counter[account]{Capacity: nodeQueueFactor * capacity},
	}
}

// submit schedules a request. It calls either the start callback or the reject callback,
// but never both. The start callback must not block or call the scheduler. It receives a
// release function, which must be called when the request ends.
func (s *scheduler) submit(r *request, start func(release func()), reject func(*Failure)) {
	if f := s.admit(&ticket{request: r, start: start, reject: reject}); f != nil {
		reject(f)
	}
}

func (s *scheduler) admit(t *ticket) *Failure {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return errStopping
	case s.hasRoom(t) && s.inFlight.Held(t.account(sessionScope)) < s.perSession:
		s.startTicket(t)
		return nil
	case s.queue.Held(t.requester) >= laneQueueFactor*s.limitOf(t.requester):
		return errOwnQueueFull
	case !t.isWithinShares(&s.waiting):
		return errQueueFull
	}
	t.charge(&s.waiting, t.Cost())
	s.queue.Push(t.requester, t)
	t.timer = time.AfterFunc(s.maxWait, func() { s.expire(t) })
	return nil
}

// limitOf returns the number of requests that a requester may have in flight.
func (s *scheduler) limitOf(r requester) int {
	capacity, parts := s.inFlight.Capacity, 32
	if r.user == "" && r.tenant != "" {
		parts = 8
	}
	return max(min(max(capacity/parts, 16), capacity/4), 1)
}

// hasRoom reports whether a ticket can start without exceeding any limit other than the
// per-session limit.
func (s *scheduler) hasRoom(t *ticket) bool {
	return t.isWithinShares(&s.inFlight) && s.inFlight.Held(t.account(requesterScope)) < s.limitOf(t.requester)
}

func (s *scheduler) startTicket(t *ticket) {
	t.charge(&s.inFlight, 1)
	t.start(func() { s.release(t) })
}

// release ends a request, and starts as many queued requests as the limits allow.
func (s *scheduler) release(t *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.charge(&s.inFlight, -1)
	for from, i := s.next(); i >= 0; from, i = s.next() {
		s.startTicket(s.endWait(s.queue.Take(from, i)))
	}
}

// next returns the first requester that can start a request, and the index of that request, or -1.
// It selects the oldest request of the session that has the fewest requests in flight.
func (s *scheduler) next() (_ requester, best int) {
	for from, tickets := range s.queue.All {
		if !s.hasRoom(tickets[0]) {
			continue
		}
		fewest := s.perSession
		for i := 0; i < len(tickets) && fewest > 0; i++ {
			if n := s.inFlight.Held(tickets[i].account(sessionScope)); n < fewest {
				best, fewest = i, n
			}
		}
		if fewest < s.perSession {
			return from, best
		}
	}
	return requester{}, -1
}

// endWait must be called for each ticket that has been removed from the queue. It returns t.
func (s *scheduler) endWait(t *ticket) *ticket {
	t.charge(&s.waiting, -t.Cost())
	t.timer.Stop()
	t.timer = nil
	return t
}

// expire rejects a hook request if it is still queued.
func (s *scheduler) expire(t *ticket) {
	s.mu.Lock()
	waits := t.timer != nil
	if waits {
		s.queue.Delete(t.requester, func(other *ticket) bool { return other == t })
		s.endWait(t)
	}
	s.mu.Unlock()
	if waits {
		t.reject(errWaitedTooLong)
	}
}

// close rejects all queued requests and any later requests.
func (s *scheduler) close() {
	var waiting []*ticket
	s.mu.Lock()
	s.closed = true
	for s.queue.Len() > 0 {
		from, _ := s.queue.Next()
		waiting = append(waiting, s.endWait(s.queue.Take(from, 0)))
	}
	s.mu.Unlock()
	for _, t := range waiting {
		t.reject(errStopping)
	}
}
