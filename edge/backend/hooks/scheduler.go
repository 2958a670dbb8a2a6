package hooks

import (
	"container/list"
	"slices"
	"sync"
	"time"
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
	// Immutable after newScheduler.
	capacity int
	maxWait  time.Duration

	mu        sync.Mutex // guards all other fields, and all lanes, tickets and usages
	closed    bool
	total     usage
	anonymous usage
	tenants   map[string]*usage
	lanes     map[requester]*lane
	turns     list.List // lanes that have queued requests, in the order in which they will be served
}

type usage struct{ inFlight, waiting int }

// lane holds the hook requests of one user or IP address.
type lane struct {
	usage
	limit    int
	sessions map[string]int // number of requests in flight per session
	queue    []*ticket
	turn     *list.Element // this lane's element in scheduler.turns; nil if the queue is empty
}

// ticket is a hook request that is queued or in flight.
type ticket struct {
	*request
	lane   *lane
	pools  []*usage // counters that the request is charged to: its tenant's counter and, for an anonymous client, scheduler.anonymous
	start  func(release func())
	reject func(*Failure)
	timer  *time.Timer // limits the time in the queue; nil unless the request is queued
}

func newScheduler(capacity int, maxWait time.Duration) *scheduler {
	return &scheduler{capacity: capacity, maxWait: maxWait, tenants: make(map[string]*usage), lanes: make(map[requester]*lane)}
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
	if s.closed {
		return errStopping
	}
	s.attach(t)
	defer s.removeIdle(t)
	if s.hasRoom(t) && t.lane.sessions[t.session] < maxPerSession {
		s.startTicket(t)
		return nil
	}
	if t.lane.waiting >= laneQueueFactor*t.lane.limit {
		return errOwnQueueFull
	}
	for _, pool := range t.pools {
		if !isFairShare(pool.waiting, nodeQueueFactor*s.capacity-s.total.waiting) {
			return errQueueFull
		}
	}
	s.addUsage(t, 0, t.weight())
	t.lane.queue = append(t.lane.queue, t)
	if t.lane.turn == nil {
		t.lane.turn = s.turns.PushBack(t.lane)
	}
	t.timer = time.AfterFunc(s.maxWait, func() { s.expire(t) })
	return nil
}

func (t *ticket) weight() int { return 1 + t.bytes/queueUnitBytes }

// isFairShare reports whether a group of clients that already holds the given amount of
// capacity may take one more unit. A quarter of the units (at least one) is reserved for
// other groups.
func isFairShare(held, free int) bool { return free > 0 && (held == 0 || held < 3*(free-1)) }

// attach links a request to its queue and its usage counters, creating them if necessary.
func (s *scheduler) attach(t *ticket) {
	if t.lane = s.lanes[t.requester]; t.lane == nil {
		share := s.capacity / 32
		if t.requester.user == "" && t.requester.tenant != "" {
			share = s.capacity / 8
		}
		t.lane = &lane{limit: max(min(max(share, 16), s.capacity/4), 1), sessions: make(map[string]int)}
		s.lanes[t.requester] = t.lane
	}
	if s.tenants[t.tenant] == nil {
		s.tenants[t.tenant] = new(usage)
	}
	t.pools = []*usage{s.tenants[t.tenant]}
	if t.requester.user == "" {
		t.pools = append(t.pools, &s.anonymous)
	}
}

// removeIdle removes the ticket's lane and tenant if they do not have any remaining
// requests.
func (s *scheduler) removeIdle(t *ticket) {
	if t.lane.usage == (usage{}) {
		delete(s.lanes, t.requester)
	}
	if *t.pools[0] == (usage{}) {
		delete(s.tenants, t.tenant)
	}
}

func (s *scheduler) addUsage(t *ticket, inFlight, waiting int) {
	add := func(u *usage) { u.inFlight, u.waiting = u.inFlight+inFlight, u.waiting+waiting }
	add(&s.total)
	add(&t.lane.usage)
	for _, pool := range t.pools {
		add(pool)
	}
	if t.session != "" {
		if t.lane.sessions[t.session] += inFlight; t.lane.sessions[t.session] == 0 {
			delete(t.lane.sessions, t.session)
		}
	}
}

// hasRoom reports whether a ticket can start without exceeding any limit other than the
// per-session limit.
func (s *scheduler) hasRoom(t *ticket) bool {
	for _, pool := range t.pools {
		if !isFairShare(pool.inFlight, s.capacity-s.total.inFlight) {
			return false
		}
	}
	return t.lane.inFlight < t.lane.limit
}

func (s *scheduler) startTicket(t *ticket) {
	s.addUsage(t, 1, 0)
	t.start(func() { s.release(t) })
}

func (s *scheduler) release(t *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addUsage(t, -1, 0)
	s.removeIdle(t)
	s.dispatch()
}

// dispatch starts as many queued requests as the limits allow. Each time a request starts,
// its lane moves to the back of the round-robin list s.turns.
func (s *scheduler) dispatch() {
	for turn := s.turns.Front(); turn != nil; {
		t := s.nextTicket(turn.Value.(*lane))
		if t == nil {
			turn = turn.Next()
			continue
		}
		next := turn.Next()
		s.turns.MoveToBack(turn)
		s.dequeue(t)
		s.startTicket(t)
		if turn = next; turn == nil {
			turn = t.lane.turn
		}
	}
}

// nextTicket returns the oldest queued request of the session that has the fewest requests
// in flight. It returns nil if none of the requests in l can start.
func (s *scheduler) nextTicket(l *lane) (best *ticket) {
	if !s.hasRoom(l.queue[0]) {
		return nil
	}
	fewest := maxPerSession
	for _, t := range l.queue {
		if n := l.sessions[t.session]; n < fewest {
			if best, fewest = t, n; n == 0 {
				break
			}
		}
	}
	return best
}

func (s *scheduler) dequeue(t *ticket) {
	l := t.lane
	i := slices.Index(l.queue, t)
	if l.queue = slices.Delete(l.queue, i, i+1); len(l.queue) == 0 {
		s.turns.Remove(l.turn)
		l.turn = nil
	}
	s.addUsage(t, 0, -t.weight())
	t.timer.Stop()
	t.timer = nil
}

// expire rejects a hook request if it is still queued.
func (s *scheduler) expire(t *ticket) {
	s.mu.Lock()
	waits := t.timer != nil
	if waits {
		s.dequeue(t)
		s.removeIdle(t)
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
	for turn := s.turns.Front(); turn != nil; turn = s.turns.Front() {
		t := turn.Value.(*lane).queue[0]
		s.dequeue(t)
		waiting = append(waiting, t)
	}
	s.mu.Unlock()
	for _, t := range waiting {
		t.reject(errStopping)
	}
}
