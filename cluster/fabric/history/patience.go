package history

import (
	"slices"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/backoff"
)

const (
	// maxReadWait is how long after its start a client's read may be repeated. It leaves time for the last
	// attempt within the clients' timeout.
	maxReadWait = 7 * time.Second
	// readPause is the time between two attempts.
	readPause = 100 * time.Millisecond
)

// hedgeBackoff is how long a request waits before each of its copies is sent. Each copy may reach the frozen
// replica again, so the limit is low enough for eleven copies within the request's timeout.
var hedgeBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 200 * time.Millisecond}

// Repeat is called with the result of each attempt of a client's read, which began at the given time. If the stream is
// replicated and has failed, it can be expected to elect a leader, or the node to change its NATS server. Repeat then
// schedules the next attempt and returns true.
//
// After one read has waited in vain, reads are not repeated until one succeeds, so that a lasting failure
// is reported at once.
func (r *Reader) Repeat(s *Stream, began time.Time, err *status.Error, attempt func(), fail func(*status.Error)) bool {
	switch {
	case err == nil:
		s.isUnreadable.Store(false)
		return false
	case !isOutage(err) || !s.IsReplicated() || s.isUnreadable.Load():
		return false
	case r.Now().Sub(began) >= maxReadWait:
		s.isUnreadable.Store(true)
		return false
	}
	time.AfterFunc(readPause, func() {
		if !r.Do(attempt) {
			fail(status.ErrStopping)
		}
	})
	return true
}

func isOutage(err *status.Error) bool {
	return slices.Contains([]*status.Error{
		status.ErrDown, status.ErrNoStream, status.ErrUnusable, status.ErrReadTimeout, status.ErrReadBroken,
	}, err)
}

func (r *Reader) isRouteStalled() bool { return r.hasStalledRoute != nil && r.hasStalledRoute() }

// hedgeUnanswered is called after an election, because the stream's previous leader may have taken requests with it.
func (r *Reader) hedgeUnanswered(s *Stream) {
	for _, g := range r.started {
		if g.stream == s && !g.ended && !g.isAnswered && !g.isHedged {
			r.hedgeIfCheap(g)
		}
	}
}

// hedgeIfCheap calls hedge unless the request may keep a replica busy.
func (r *Reader) hedgeIfCheap(g *get) {
	// A lookup names one subject more than it needs; see lastBatcher.knownSubject and lookupBatcher.sendNext.
	isSmall := g.request.NextFor != "" || g.request.Batch == 1 || g.request.MultiLast != nil && len(g.request.MultiLast) <= 2
	switch {
	case g.isForTable:
		r.hedge(g, hedgeBackoff.First)
	case g.pace != nil && isSmall && !g.pace.isSlow():
		r.hedge(g, max(hedgeBackoff.First, min(2*g.pace.latency, slowReadTime)))
	}
}

// A sentCopy is one copy of a request.
type sentCopy struct {
	id   uint64
	sent time.Time
}

// sentAt returns when the copy with the given ID was sent.
func (g *get) sentAt(id uint64) time.Time {
	if i := slices.IndexFunc(g.copies, func(a sentCopy) bool { return a.id == id }); i >= 0 {
		return g.copies[i].sent
	}
	return g.sent
}

// hedge sends copies of a request until a response begins or the request times out. NATS chooses a replica
// at random, so a copy is likely to reach one that responds. The first response is used.
func (r *Reader) hedge(g *get, wait time.Duration) {
	g.isHedged = true
	r.After(wait, func() {
		if g.ended || g.isAnswered {
			return
		}
		if r.limiter.AllowN(r.Now(), 1) {
			r.next++
			g.copies = append(g.copies, sentCopy{g.id, g.sent})
			g.id, g.sent, r.inFlight[r.next] = r.next, r.Now(), g
			_ = r.request(g) // otherwise the request times out
		}
		r.hedge(g, max(wait, hedgeBackoff.Next(wait)))
	})
}

func (r *Reader) dropCopies(g *get) {
	for _, a := range g.copies {
		delete(r.inFlight, a.id)
	}
	g.copies = nil
}
