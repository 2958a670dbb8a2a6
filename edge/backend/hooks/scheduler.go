package hooks

import (
	"container/list"
	"slices"
	"sync"
	"time"
)

const (
	// maxPerSession is how many requests of one session may be in flight.
	maxPerSession = 8
	// A node may have nodeQueueFactor waiting requests for each one in flight, and a requester
	// laneQueueFactor.
	nodeQueueFactor, laneQueueFactor = 16, 32
	// queueUnitBytes bounds the memory of the queues: a waiting request counts once more for
	// each queueUnitBytes of its message.
	queueUnitBytes = 4 << 10
)

// scheduler shares Config.MaxInFlight between clients. These limits apply to requests in flight:
//
//   - A session has maxPerSession.
//   - A user or an address has 1/32 of the total, and the anonymous sessions of a tenant have
//     1/8. Both have at least 16, but never more than a quarter.
//   - A tenant has three quarters of what other tenants do not use. So have all clients without
//     a user together, because they can name any tenant.
//
// Other requests wait, and requesters take turns. The queue is shared by the same rules.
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
	turns     list.List // the lanes that have waiting tickets; the front is served next
}

type usage struct{ inFlight, waiting int }

// lane holds the requests of one requester.
type lane struct {
	usage
	limit    int
	sessions map[string]int // requests in flight
	queue    []*ticket
	turn     *list.Element // in scheduler.turns; nil if queue is empty
}

// ticket is a request that waits or is in flight.
type ticket struct {
	*request
	lane   *lane
	pools  []*usage // the tenant, and scheduler.anonymous for a client without a user
	start  func(release func())
	reject func(*Failure)
	timer  *time.Timer // nil unless the ticket waits
}

func newScheduler(capacity int, maxWait time.Duration) *scheduler {
	return &scheduler{capacity: capacity, maxWait: maxWait, tenants: make(map[string]*usage), lanes: make(map[requester]*lane)}
}

// submit calls either start or reject, once. start must not block or call the scheduler, and
// release must be called when the request has ended.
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
	defer s.tidy(t)
	if s.hasRoom(t) && t.lane.sessions[t.session] < maxPerSession {
		s.begin(t)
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
	s.count(t, 0, t.weight())
	t.lane.queue = append(t.lane.queue, t)
	if t.lane.turn == nil {
		t.lane.turn = s.turns.PushBack(t.lane)
	}
	t.timer = time.AfterFunc(s.maxWait, func() { s.expire(t) })
	return nil
}

func (t *ticket) weight() int { return 1 + t.bytes/queueUnitBytes }

// isFairShare reports whether a pool that holds some units may take one of the free units. It
// leaves a quarter of the units, and at least one, to other pools.
func isFairShare(held, free int) bool { return free > 0 && (held == 0 || held < 3*(free-1)) }

// attach finds or creates the lane and the pools of a ticket.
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

// tidy removes the lane and the tenant of a ticket if they have no requests.
func (s *scheduler) tidy(t *ticket) {
	if t.lane.usage == (usage{}) {
		delete(s.lanes, t.requester)
	}
	if *t.pools[0] == (usage{}) {
		delete(s.tenants, t.tenant)
	}
}

func (s *scheduler) count(t *ticket, inFlight, waiting int) {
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

// hasRoom reports whether all limits but that of the session let a ticket start.
func (s *scheduler) hasRoom(t *ticket) bool {
	for _, pool := range t.pools {
		if !isFairShare(pool.inFlight, s.capacity-s.total.inFlight) {
			return false
		}
	}
	return t.lane.inFlight < t.lane.limit
}

func (s *scheduler) begin(t *ticket) {
	s.count(t, 1, 0)
	t.start(func() { s.release(t) })
}

func (s *scheduler) release(t *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count(t, -1, 0)
	s.tidy(t)
	s.dispatch()
}

// dispatch starts waiting tickets until no limit has room. A lane that is served goes to the back.
func (s *scheduler) dispatch() {
	for turn := s.turns.Front(); turn != nil; {
		t := s.pick(turn.Value.(*lane))
		if t == nil {
			turn = turn.Next()
			continue
		}
		next := turn.Next()
		s.turns.MoveToBack(turn)
		s.dequeue(t)
		s.begin(t)
		if turn = next; turn == nil {
			turn = t.lane.turn
		}
	}
}

// pick returns the oldest ticket of the session with the fewest requests in flight, or nil if no
// ticket of the lane can start.
func (s *scheduler) pick(l *lane) (best *ticket) {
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
	s.count(t, 0, -t.weight())
	t.timer.Stop()
	t.timer = nil
}

// expire rejects a ticket if it is still waiting.
func (s *scheduler) expire(t *ticket) {
	s.mu.Lock()
	waits := t.timer != nil
	if waits {
		s.dequeue(t)
		s.tidy(t)
	}
	s.mu.Unlock()
	if waits {
		t.reject(errWaitedTooLong)
	}
}

// close rejects the waiting tickets and all later ones.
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
