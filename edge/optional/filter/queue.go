package filter

import (
	"sync"

	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
)

// load is an amount of queued or running work.
type load struct{ requests, bytes int }

// sessionLimit is the limit for the queued requests of one session.
var sessionLimit = load{512, 4 << 20}

// A node queues up to maxQueued requests within memlimit.FilterQueue. One tenant can use 1/tenantDivisor of both.
const maxQueued, tenantDivisor = 32768, 4

// job is one request of a session.
type job struct {
	bytes int
	request
}

type sessionKey struct{ tenant, session string }

// sessionQueue holds the jobs of one session.
type sessionQueue struct {
	key   sessionKey
	jobs  []job // the first job stays here while it runs
	bytes int
}

// Cost implements fair.Item.
func (*sessionQueue) Cost() int { return 1 }

// queue hands out jobs fairly. It has entries only for the sessions that have jobs.
type queue struct {
	mu              sync.Mutex
	wake            sync.Cond
	closed          bool
	rejected        uint64
	requests, bytes fair.Counter[string] // by tenant
	sessions        map[sessionKey]*sessionQueue
	runnable        fair.Queue[string, *sessionQueue] // by tenant, the sessions that have jobs, but no running job
	spare           *sessionQueue                     // reused, because a session's queue is usually empty again before its next job arrives
}

func newQueue() *queue {
	q := &queue{sessions: map[sessionKey]*sessionQueue{}}
	q.wake.L, q.requests.Capacity, q.bytes.Capacity = &q.mu, maxQueued, memlimit.FilterQueue.Bytes()
	return q
}

// push adds a job and returns true, unless the queue is full or closed.
func (q *queue) push(tenant, session string, j job) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	key := sessionKey{tenant, session}
	s := q.sessions[key]
	if q.closed || s != nil && (len(s.jobs) >= sessionLimit.requests || s.bytes+j.bytes > sessionLimit.bytes) ||
		!q.requests.Admits(tenant, 1, fair.Fixed(maxQueued/tenantDivisor)) || !q.bytes.Admits(tenant, j.bytes, fair.Fixed(q.bytes.Capacity/tenantDivisor)) {
		q.rejected++
		return false
	}
	if s == nil {
		if s, q.spare = q.spare, nil; s == nil {
			s = new(sessionQueue)
		}
		s.key, q.sessions[key] = key, s
		q.schedule(s)
	}
	s.jobs = append(s.jobs, j)
	q.account(s, j, 1)
	return true
}

// hasJobs reports whether a session has a queued or running job.
func (q *queue) hasJobs(tenant, session string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sessions[sessionKey{tenant, session}] != nil
}

func (q *queue) account(s *sessionQueue, j job, sign int) {
	s.bytes += sign * j.bytes
	q.requests.Add(sign, s.key.tenant)
	q.bytes.Add(sign*j.bytes, s.key.tenant)
}

func (q *queue) schedule(s *sessionQueue) {
	q.runnable.Push(s.key.tenant, s)
	q.wake.Signal()
}

// work passes jobs to run until the queue is closed and empty. The jobs that remain after the
// queue is closed fail.
func (q *queue) work(run func(request, *[]byte) error) {
	var buffer []byte
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for q.runnable.Len() == 0 {
			if q.closed {
				return
			}
			q.wake.Wait()
		}
		tenant, _ := q.runnable.Next()
		s := q.runnable.Take(tenant, 0)
		j, closed := s.jobs[0], q.closed
		q.mu.Unlock()
		if closed {
			j.finish(errStopping)
		} else {
			j.finish(run(j.request, &buffer))
		}
		q.mu.Lock()
		q.finish(s)
	}
}

// finish removes a session's first job.
func (q *queue) finish(s *sessionQueue) {
	q.account(s, s.jobs[0], -1)
	if s.jobs[0] = (job{}); len(s.jobs) > 1 {
		s.jobs = s.jobs[1:]
		q.schedule(s)
		return
	}
	s.jobs, q.spare = s.jobs[:0], s
	delete(q.sessions, s.key)
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.wake.Broadcast()
}

func (q *queue) stats() (queued int, rejected uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.requests.Used(), q.rejected
}
