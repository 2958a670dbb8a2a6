package history

import (
	"slices"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
)

// NATS cannot cancel a read, and a stream's writes wait for its reads. See "Overload" in DESIGN.md.

const (
	// slowReadTime is the time until the start of a response from which a read counts as slow. NATS needs
	// about 10ms for each block that it loads.
	slowReadTime = 500 * time.Millisecond
	slowFor      = 30 * time.Second // how long a stream counts as slow if no prompt read follows
	// Limits on the reads of one stream that are in progress.
	minWindow, firstWindow, maxWindow = 4, 16, maxRounds
	paceTick                          = 100 * time.Millisecond // how often waiting and overdue reads are reviewed
)

// overdueBackoff is how long after its start an unanswered read is assumed to be in progress. The first value leaves
// time to repeat a lost read within maxReadWait.
var overdueBackoff = backoff.Policy{First: 6 * time.Second, Max: 30 * time.Second}

// A pace decides when this node reads the stored messages of one stream. It is owned by readLoop.
// Silence does not shrink its window, because a frozen replica would then throttle the others.
type pace struct {
	reader *Reader
	stream *Stream

	window  int    // limit on running and overdue reads together
	running int    // reads that have been released and have not ended
	waiting []*get // reads without room in the window; at most one per fetch, page, proof or channel
	overdue []*get // reads that have timed out, and on which a server may still be working
	repeats []*get // reads that wait for an equal read in overdue

	patience    time.Duration // see overdueBackoff
	latency     time.Duration // of the last response
	answeredAt  time.Time     // when that response began
	shrunkAt    time.Time
	isReviewing bool // a call to review is scheduled

	tableAt, tableDue time.Time // when a table last responded, and when to ask one again; see askTable
}

func (r *Reader) paceOf(s *Stream) *pace {
	p := r.paces[s]
	if p == nil {
		p = &pace{reader: r, stream: s, window: firstWindow, patience: overdueBackoff.First}
		r.paces[s] = p
	}
	return p
}

// SlowReads returns the number of reads that NATS answered slowly or after their timeout. A timeout alone does not
// count, because a missing server causes timeouts too.
func (r *Reader) SlowReads() uint64 { return r.slowReads.Load() }

// ReportLoss tells the Reader that the reads in progress may never be answered, so that they can be repeated.
func (r *Reader) ReportLoss() { r.Do(func() { r.lostThrough = r.next }) }

// add queues a read. A lookup does not wait for the window, because its batcher sends only one at a time.
func (p *pace) add(g *get) {
	g.pace, g.queuedAt = p, p.reader.Now()
	if g.request.MultiLast != nil {
		p.start(g)
	} else {
		p.waiting = append(p.waiting, g)
	}
	p.release()
}

// release starts as many waiting reads as the window allows.
func (p *pace) release() {
	for len(p.waiting) > 0 && p.running+len(p.overdue) < p.window {
		g := p.waiting[0]
		p.waiting[0] = nil
		p.waiting = p.waiting[1:]
		p.start(g)
	}
	if !p.isReviewing && len(p.waiting)+len(p.overdue)+len(p.repeats) > 0 {
		p.isReviewing = true
		p.reader.After(paceTick, p.review)
	}
}

func (p *pace) start(g *get) {
	if slices.ContainsFunc(p.overdue, g.repeats) {
		p.repeats = append(p.repeats, g)
		return
	}
	p.running++
	g.isRunning, p.reader.queue = true, append(p.reader.queue, g)
}

// repeats reports whether g asks for the same work as an earlier read. All lookups in one stream count as equal,
// because a retry has a smaller batch.
func (g *get) repeats(earlier *get) bool {
	a, b := &g.request, &earlier.request
	return g.subject == earlier.subject && a.Seq == b.Seq && a.NextFor == b.NextFor
}

// recordResponse is called when the response to a read begins, even after its timeout.
func (p *pace) recordResponse(g *get) {
	now := p.reader.Now()
	p.answeredAt, p.patience = now, overdueBackoff.First
	p.overdue = slices.DeleteFunc(p.overdue, func(other *get) bool { return other == g })
	if g.id <= p.reader.lostThrough { // the failure explains any delay
		return
	}
	p.latency = now.Sub(g.sent)
	if p.latency < slowReadTime {
		if len(p.waiting) > 0 { // only a window that is in use is known to be safe
			p.window = min(p.window+1, maxWindow)
		}
		return
	}
	p.reader.slowReads.Add(1)
	if !g.sent.Before(p.shrunkAt) { // the reads of one window halve it once
		p.window, p.shrunkAt = max(p.window/2, minWindow), now
	}
}

// recordEnd is called when a read that has been released ends.
func (p *pace) recordEnd(g *get, err *status.Error) {
	p.running--
	if r := p.reader; err == status.ErrReadTimeout && !g.isAnswered {
		r.timedOut[g.id] = g
		r.After(overdueBackoff.Max, func() { delete(r.timedOut, g.id) })
		if !p.mayBeLost(g) {
			p.overdue = append(p.overdue, g)
		}
	}
	p.release()
}

// isSlow depends only on the last response, because a server that was frozen sends slow ones too.
func (p *pace) isSlow() bool {
	return p.latency >= slowReadTime && p.reader.Now().Sub(p.answeredAt) < slowFor
}

// mayBeLost reports whether a failure is a likelier reason for the silence of a read than an overload.
func (p *pace) mayBeLost(g *get) bool {
	r := p.reader
	hidesFailures := !r.IsEmbedded() && p.stream.IsReplicated()
	return g.id <= r.lostThrough || r.isRouteStalled() || hidesFailures && !p.isSlow()
}

// review gives up on overdue reads, and fails the reads that have waited for them too long.
func (p *pace) review() {
	r := p.reader
	now, patience := r.Now(), p.patience
	if p.isSlow() {
		patience = overdueBackoff.Max
	}
	p.overdue = slices.DeleteFunc(p.overdue, func(g *get) bool {
		isExpired := now.Sub(g.sent) >= patience
		if isExpired {
			p.patience = overdueBackoff.Next(patience)
		}
		return isExpired || p.mayBeLost(g)
	})
	var failed []*get
	hasExpired := func(g *get) bool {
		if now.Sub(g.queuedAt) < streams.ReadTimeout {
			return false
		}
		failed = append(failed, g)
		return true
	}
	if now.Sub(p.answeredAt) >= streams.ReadTimeout {
		p.waiting = slices.DeleteFunc(p.waiting, hasExpired)
	}
	repeats := slices.DeleteFunc(p.repeats, hasExpired)
	p.repeats, p.isReviewing = nil, false
	for _, g := range repeats {
		p.start(g)
	}
	p.release()
	for _, g := range failed {
		r.finishGet(g, streams.Response{Err: status.ErrReadTimeout})
	}
}

// takeUnsent removes and returns the reads that have not been released, and forgets the overdue ones.
func (p *pace) takeUnsent() []*get {
	all := append(p.repeats, p.waiting...)
	p.waiting, p.repeats, p.overdue = nil, nil, nil
	return all
}
