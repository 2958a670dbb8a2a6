package webhook

import (
	"container/list"
	"time"

	"hawser/proto/support/fair"
)

// maxWaiting is the maximum number of events per receiver that are kept in memory. Further
// events stay in the journal.
const maxWaiting = 10_000

// queue holds the undelivered events of one webhook receiver, grouped by tenant, then by
// user, then by session or channel. It does not read the clock or acquire locks. The caller
// must pass in the current time and is responsible for locking.
type queue struct {
	concurrency, batch int
	capacity           int // maximum number of events

	waiting  list.List     // list of *event in journal order, including events in flight
	inserted *list.Element // the last event that was inserted out of order
	pushed   uint64
	tenants  map[string]*tenant
	lanes    map[string]*lane
	turns    map[channelKey]*turn // the last turn of each channel; nil unless Receiver.Enclose is set
	ready    fair.Turns[*tenant]  // tenants that have events ready to send
	retrying list.List            // list of *lane that are waiting for a retry or for their turn
	wakeAt   time.Time            // no retry is due before this time
	inFlight int                  // requests in flight
	suspects int                  // number of requests in flight for sessions, channels or users whose deliveries are failing

	breaker     breaker
	hold        time.Time // earliest start time for the next request
	unreachable bool      // whether the last request failed to connect
	succeeded   time.Time // when the last request succeeded
	hasUsers    bool      // whether any event has been queued for an authenticated user
	down        error     // why the receiver is not accepting any events, or nil
	downSince   time.Time
	failing     map[*user]bool // users with at least one session or channel whose delivery is failing
}

// group holds the queue state that is tracked for each tenant and for each user.
type group struct {
	name     string
	size     int       // events in the queue
	inFlight int       // requests in flight
	progress time.Time // time of the group's last successful request, or its creation time if no request has succeeded
	breaker  breaker
	hold     time.Time // earliest start time for the group's next request
}

type tenant struct {
	group
	users map[string]*user
	turn  fair.Turn[*tenant] // in queue.ready
	ready fair.Turns[*user]  // users that have events ready to send
}

// user holds the event queues (lanes) of one user's sessions. All anonymous sessions of a
// tenant are grouped under one pseudo-user, and all of the tenant's channels are grouped
// under a second one.
type user struct {
	group
	tenant         *tenant
	turn           fair.Turn[*user] // in tenant.ready
	fresh, retries list.List        // lanes that are ready to send, split into those that have not failed and those that have
	retryNext      bool             // whether the next request comes from the retries list, which alternates with the fresh list
	failedLanes    int
	failedSince    time.Time // when failedLanes last became nonzero
	lastFailed     bool      // whether the last request with this user's events failed
	err            error     // error of the last failed request
}

func (u *user) isShared() bool { return u.name == anonymousUser || u.name == channelsUser }

// lane holds the events of one session or channel, in order. At most one request for a lane
// is in flight at a time.
type lane struct {
	user    *user
	events  []*event
	list    *list.List // the scheduling list that this lane is currently in; nil while a request is in flight
	element *list.Element
	arrived time.Time // when the lane was created
	retryAt time.Time // when the lane's next retry is due
	failed  bool      // whether the lane's last single-event request failed
	alone   bool      // set if the lane's events were in a failed batch, so that its next event is sent without batching

	parkedIn *turn // the turn for which the lane is waiting in queue.retrying, or nil
}

func newQueue(concurrency, batch int) *queue {
	return &queue{concurrency: concurrency, batch: batch, capacity: maxWaiting,
		tenants: make(map[string]*tenant), lanes: make(map[string]*lane), failing: make(map[*user]bool)}
}

func (q *queue) len() int { return q.waiting.Len() }

// oldest returns the first event in journal order, or nil if the queue is empty.
func (q *queue) oldest() *event {
	if first := q.waiting.Front(); first != nil {
		return first.Value.(*event)
	}
	return nil
}

// push adds an event to the end of its lane.
func (q *queue) push(e *event, now time.Time) {
	q.pushed++
	e.number = q.pushed
	q.insertInOrder(e)
	if q.turns != nil && e.channel != (channelKey{}) {
		q.joinTurn(e, now)
	}
	l := q.lanes[e.lane]
	if l == nil {
		l = &lane{user: q.userOf(e.origin, now), arrived: now}
		q.lanes[e.lane] = l
	}
	if l.events = append(l.events, e); len(l.events) == 1 && !q.park(l) {
		q.move(l, &l.user.fresh)
		q.preferAsProbe(l)
	}
	l.user.size++
	l.user.tenant.size++
	q.hasUsers = q.hasUsers || !l.user.isShared()
}

// insertInOrder adds an event to q.waiting, keeping the list in journal order. Only events
// that were left in the journal and reread later arrive out of order.
func (q *queue) insertInOrder(e *event) {
	isBefore := func(at *list.Element) bool { return at.Value.(*event).at.compare(e.at) <= 0 }
	if last := q.waiting.Back(); last == nil || isBefore(last) {
		e.element = q.waiting.PushBack(e)
		return
	}
	at := q.inserted
	if at == nil || !isBefore(at) {
		at = q.waiting.Front()
	}
	for isBefore(at) {
		at = at.Next()
	}
	e.element = q.waiting.InsertBefore(e, at)
	q.inserted = e.element
}

func (q *queue) userOf(o origin, now time.Time) *user {
	t := q.tenants[o.tenant]
	if t == nil {
		t = &tenant{group: group{name: o.tenant, progress: now}, users: make(map[string]*user)}
		q.tenants[o.tenant], t.turn.Member = t, t
	}
	if t.users[o.user] == nil {
		u := &user{group: group{name: o.user, progress: now}, tenant: t}
		t.users[o.user], u.turn.Member = u, u
	}
	return t.users[o.user]
}

// preferAsProbe schedules a new lane as the next trial request of each open circuit
// breaker. The new lane's events then do not wait behind the failing events that opened the
// breaker.
func (q *queue) preferAsProbe(l *lane) {
	u, t := l.user, l.user.tenant
	if u.breaker.isOpen() {
		u.fresh.MoveToFront(l.element)
		u.retryNext = false
	}
	if l.isSuspect() {
		return
	}
	if t.breaker.isOpen() || q.breaker.isOpen() {
		t.ready.MoveToFront(&u.turn)
	}
	if q.breaker.isOpen() && !t.breaker.isOpen() {
		q.ready.MoveToFront(&t.turn)
	}
}

// isSuspect reports whether earlier failures suggest that the lane's next request will
// fail.
func (l *lane) isSuspect() bool {
	u := l.user
	return l.failed || u.breaker.isOpen() || u.failedLanes > 0 && u.lastFailed && !u.isShared()
}

// move removes a lane from its current list and appends it to the given list, which may be
// nil. It also updates the lists of users and tenants that are ready to send.
func (q *queue) move(l *lane, to *list.List) {
	if l.list != nil {
		l.list.Remove(l.element)
	}
	if l.list, l.element = to, nil; to != nil {
		l.element = to.PushBack(l)
	}
	u, t := l.user, l.user.tenant
	t.ready.SetWaiting(&u.turn, u.fresh.Len()+u.retries.Len() > 0)
	q.ready.SetWaiting(&t.turn, !t.ready.IsEmpty())
}

// requeue makes a lane ready for its next request, unless it has to wait for its turn.
func (q *queue) requeue(l *lane) {
	l.parkedIn = nil
	if l.failed {
		q.move(l, &l.user.retries)
	} else if !q.park(l) {
		q.move(l, &l.user.fresh)
	}
}

// requeueDue requeues the lanes that are due for a retry.
func (q *queue) requeueDue(now time.Time) {
	if q.wakeAt.IsZero() || now.Before(q.wakeAt) {
		return
	}
	q.wakeAt = time.Time{}
	for at := q.retrying.Front(); at != nil; {
		l := at.Value.(*lane)
		if at = at.Next(); now.Before(l.retryAt) {
			q.wakeAt = earlierOf(q.wakeAt, l.retryAt)
			continue
		}
		if l.parkedIn != nil {
			l.parkedIn.deadline = time.Time{}
		}
		q.requeue(l)
	}
}

// drop removes e, which must be the first event of its lane. It also removes any lane, user
// or tenant that becomes empty.
func (q *queue) drop(e *event) {
	if q.inserted == e.element {
		q.inserted = e.element.Prev()
	}
	q.waiting.Remove(e.element)
	l := q.lanes[e.lane]
	u, t := l.user, l.user.tenant
	if l.failed {
		if u.failedLanes--; u.failedLanes == 0 {
			delete(q.failing, u)
		}
	}
	l.events[0], l.failed, l.alone, l.parkedIn = nil, false, false, nil
	if l.events = l.events[1:]; len(l.events) == 0 {
		q.move(l, nil)
		delete(q.lanes, e.lane)
	}
	if u.size--; u.size == 0 {
		delete(t.users, u.name)
	}
	if t.size--; t.size == 0 {
		delete(q.tenants, t.name)
	}
	if e.turn != nil {
		q.leaveTurn(e)
	}
}

// removeExpired removes and returns the expired events. An event has expired if it is older
// than the given time and has either failed or been delayed by an open circuit breaker.
func (q *queue) removeExpired(before time.Time) (expired []*event) {
	for at := q.waiting.Front(); at != nil; {
		e := at.Value.(*event)
		at = at.Next()
		if !e.time.Before(before) {
			break
		}
		l := q.lanes[e.lane]
		if e.tries == 0 && !q.isProbing(l.user) || l.events[0] != e {
			break
		}
		if l.list == nil {
			continue // in flight
		}
		expired = append(expired, e)
		if q.drop(e); len(l.events) > 0 {
			q.requeue(l) // the lane's next event may be delivered successfully
		}
	}
	return expired
}

// isProbing reports whether an open circuit breaker limits the user's requests.
func (q *queue) isProbing(u *user) bool {
	return u.breaker.isOpen() || u.tenant.breaker.isOpen() || q.breaker.isOpen()
}
