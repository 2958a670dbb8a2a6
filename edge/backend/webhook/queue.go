package webhook

import (
	"container/list"
	"time"
)

// maxWaiting is the number of events of one receiver that are kept in memory. The others
// stay in the journal.
const maxWaiting = 10_000

// queue holds the undelivered events of one receiver, grouped by tenant, user and lane.
// It has no clock and no lock; the caller supplies both.
type queue struct {
	concurrency, batch int
	capacity           int // events

	waiting  list.List     // of *event, in journal order, including events in flight
	inserted *list.Element // the last event that was inserted before the end of waiting
	pushed   uint64
	tenants  map[string]*tenant
	lanes    map[string]*lane
	ready    list.List // of *tenant with a ready user, in the order of their turns
	resting  list.List // of *lane that waits for a retry
	wakeAt   time.Time // no resting lane is due before this time
	flying   int       // requests in flight
	suspects int       // requests in flight for lanes or users that fail

	breaker     breaker
	hold        time.Time // no request starts before this time
	unreachable bool      // the last request could not connect
	succeeded   time.Time // when the last request succeeded
	hasUsers    bool      // the queue has seen an event of a named user
	down        error     // why the receiver accepts no events, or nil
	downSince   time.Time
	failing     map[*user]bool // users with a failed lane
}

// group is the state that tenants and users have in common.
type group struct {
	name     string
	size     int           // events in the queue
	flying   int           // requests in flight
	turn     *list.Element // in the parent's ready list; nil if nothing is ready
	progress time.Time     // when the group was created, or a request last succeeded
	breaker  breaker
	hold     time.Time // no request starts before this time
}

type tenant struct {
	group
	users map[string]*user
	ready list.List // of *user with a ready lane, in the order of their turns
}

// user holds the lanes of one user. The anonymous sessions of a tenant share one user, and
// so do its channels.
type user struct {
	group
	tenant         *tenant
	fresh, retries list.List // of *lane that is ready, and has not or has failed
	retryNext      bool      // fresh and retries take turns
	failedLanes    int
	failedSince    time.Time // since when failedLanes is above 0
	lastFailed     bool      // the last request with events of this user failed
	err            error     // of the last failed request
}

func (u *user) isShared() bool { return u.name == anonymousUser || u.name == channelsUser }

// lane holds the events of one session or channel, in order. At most one request at a time
// has events of a lane.
type lane struct {
	user    *user
	events  []*event
	in      *list.List // nil while a request is in flight
	place   *list.Element
	arrived time.Time // when the lane was created
	rest    time.Time // until when it stays in queue.resting
	failed  bool      // its last request, with a single event, failed
	alone   bool      // it was in a batch that failed, so its next event is sent by itself
}

func newQueue(concurrency, batch int) *queue {
	return &queue{concurrency: concurrency, batch: batch, capacity: maxWaiting,
		tenants: make(map[string]*tenant), lanes: make(map[string]*lane), failing: make(map[*user]bool)}
}

func (q *queue) len() int { return q.waiting.Len() }

// oldest returns the first event in journal order, or nil.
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
	l := q.lanes[e.lane]
	if l == nil {
		l = &lane{user: q.userOf(e.origin, now), arrived: now}
		q.lanes[e.lane] = l
		q.move(l, &l.user.fresh)
		q.preferAsProbe(l)
	}
	l.events = append(l.events, e)
	l.user.size++
	l.user.tenant.size++
	q.hasUsers = q.hasUsers || !l.user.isShared()
}

// insertInOrder adds an event to waiting. Only the events of a backlog arrive out of order.
func (q *queue) insertInOrder(e *event) {
	isBefore := func(at *list.Element) bool { return at.Value.(*event).at.compare(e.at) <= 0 }
	if last := q.waiting.Back(); last == nil || isBefore(last) {
		e.place = q.waiting.PushBack(e)
		return
	}
	at := q.inserted
	if at == nil || !isBefore(at) {
		at = q.waiting.Front()
	}
	for isBefore(at) {
		at = at.Next()
	}
	e.place = q.waiting.InsertBefore(e, at)
	q.inserted = e.place
}

func (q *queue) userOf(o origin, now time.Time) *user {
	t := q.tenants[o.tenant]
	if t == nil {
		t = &tenant{group: group{name: o.tenant, progress: now}, users: make(map[string]*user)}
		q.tenants[o.tenant] = t
	}
	if t.users[o.user] == nil {
		t.users[o.user] = &user{group: group{name: o.user, progress: now}, tenant: t}
	}
	return t.users[o.user]
}

// preferAsProbe makes a new lane the next probe of each open breaker, so that it does not
// wait behind the lanes that opened the breaker.
func (q *queue) preferAsProbe(l *lane) {
	u, t := l.user, l.user.tenant
	if u.breaker.isOpen() {
		u.fresh.MoveToFront(l.place)
		u.retryNext = false
	}
	if l.isSuspect() {
		return
	}
	if t.breaker.isOpen() || q.breaker.isOpen() {
		t.ready.MoveToFront(u.turn)
	}
	if q.breaker.isOpen() && !t.breaker.isOpen() {
		q.ready.MoveToFront(t.turn)
	}
}

// isSuspect reports whether earlier failures make it likely that the lane's next request fails.
func (l *lane) isSuspect() bool {
	u := l.user
	return l.failed || u.breaker.isOpen() || u.failedLanes > 0 && u.lastFailed && !u.isShared()
}

// move puts a lane at the end of a list, or into none, and updates the ready lists.
func (q *queue) move(l *lane, to *list.List) {
	if l.in != nil {
		l.in.Remove(l.place)
	}
	if l.in, l.place = to, nil; to != nil {
		l.place = to.PushBack(l)
	}
	u, t := l.user, l.user.tenant
	u.setReady(&t.ready, u, u.fresh.Len()+u.retries.Len() > 0)
	t.setReady(&q.ready, t, t.ready.Len() > 0)
}

// setReady adds the group's owner to a ready list, or removes it.
func (g *group) setReady(turns *list.List, owner any, ready bool) {
	switch {
	case ready && g.turn == nil:
		g.turn = turns.PushBack(owner)
	case !ready && g.turn != nil:
		turns.Remove(g.turn)
		g.turn = nil
	}
}

// requeue makes a lane ready for its next request.
func (q *queue) requeue(l *lane) {
	if l.failed {
		q.move(l, &l.user.retries)
	} else {
		q.move(l, &l.user.fresh)
	}
}

// wake requeues the resting lanes that are due.
func (q *queue) wake(now time.Time) {
	if q.wakeAt.IsZero() || now.Before(q.wakeAt) {
		return
	}
	q.wakeAt = time.Time{}
	for at := q.resting.Front(); at != nil; {
		l := at.Value.(*lane)
		if at = at.Next(); now.Before(l.rest) {
			q.wakeAt = earlier(q.wakeAt, l.rest)
		} else {
			q.requeue(l)
		}
	}
}

// drop removes the first event of a lane, and any lane, user or tenant that becomes empty.
func (q *queue) drop(e *event) {
	if q.inserted == e.place {
		q.inserted = e.place.Prev()
	}
	q.waiting.Remove(e.place)
	l := q.lanes[e.lane]
	u, t := l.user, l.user.tenant
	if l.failed {
		if u.failedLanes--; u.failedLanes == 0 {
			delete(q.failing, u)
		}
	}
	l.events[0], l.failed, l.alone = nil, false, false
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
}

// removeExpired removes and returns the events from before a given time that have failed,
// or that an open breaker holds back.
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
		if l.in == nil {
			continue // in flight
		}
		expired = append(expired, e)
		if q.drop(e); len(l.events) > 0 {
			q.requeue(l) // the next event may succeed
		}
	}
	return expired
}

// isProbing reports whether a breaker limits the requests of a user.
func (q *queue) isProbing(u *user) bool {
	return u.breaker.isOpen() || u.tenant.breaker.isOpen() || q.breaker.isOpen()
}
