package pgoutbox

import (
	"net/http"
	"time"

	"hawser/edge/backend/api"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/fair"
)

const (
	// batchRows is well below statemap.MaxWriters, so that a state channel remembers all unsettled rows.
	batchRows  = 128
	batchBytes = 64 << 10
	maxLanes   = 50_000
	maxLocked  = 50_000 // rows that have run and cannot be settled
	// restTime is how long the surveys skip a tenant with many lanes that is suspended or over its rate limit.
	restTime = 250 * time.Millisecond
)

// laneBackoff is how long a lane waits after a failure.
var laneBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: 2 * time.Second}

var tenantShare = fair.Share{Num: 1, Den: 2}

// lane is what a term remembers about a lane.
type lane struct {
	laneID

	// Owned by term.run.
	isRunning bool
	backoff   time.Duration // 0 unless the last batch has failed
	readyAt   time.Time
	stall     string // why the last batch has failed or was slow

	// Owned by the running batch.
	channel   knownEnd
	failedID  int64 // the highest ID of a row that has failed temporarily, and may have taken effect
	unknownID int64 // the waiting row that was sent without a clear result, or 0
	// unknownPurgeID is the highest ID of a waiting purge that may have taken effect, or 0. It is separate from
	// unknownID, because a row with a lower ID can commit later and replace that value.
	unknownPurgeID int64
}

// knownEnd is what a lane knows about its channel.
type knownEnd struct {
	isKnown     bool
	position    *clientv1.Position // nil if the channel stores nothing
	retained    int
	progress    map[string]uint32 // from the stamps that have been read
	isScanned   bool              // progress covers all retained publications
	scannedAt   time.Time
	reach       time.Time // the scan would have found a row that ran after this time
	startedUnix float64   // when the position's epoch replaced another, by the database's clock
	trustedAt   time.Time // when the lease was last known to cover the position
}

// rowLimit returns the maximum size of a batch. History must retain the stamps of all unsettled rows.
func (l *lane) rowLimit() int {
	switch {
	case l.backoff > laneBackoff.First:
		return 1
	case l.channel.retained > 0:
		return min(batchRows, (l.channel.retained+1)/2)
	}
	return batchRows
}

// cursor is the position of a pass over the lanes of a tenant that needs several surveys.
type cursor struct {
	after            string
	oldest, previous head // of this pass and of the previous one
	restUntil        time.Time
}

func (c cursor) isResting() bool { return time.Now().Before(c.restUntil) }

func older(a, b head) head {
	if a.age > b.age {
		return a
	}
	return b
}

// schedule returns empty batches for the lanes that can run, and updates the cursors and the lag.
// isComplete is false if another survey could find more of them.
func (t *term) schedule(found map[string]page, now time.Time) (batches []*batch, isComplete bool) {
	var oldest head
	isComplete = true
	room := t.fetchBytes
	for tenant, p := range found { // the random order is fair to the tenants
		c, isFull := t.cursors[tenant], false
		isFirst := c.after == ""
		for _, h := range p.heads {
			c.oldest = older(c.oldest, h)
			if t.isReady(h.laneID, now) {
				if room <= 0 {
					isFull, isComplete = true, false
					break
				}
				b := t.reserve(h)
				isFull = b == nil
				if isFull {
					break
				}
				batches, room = append(batches, b), room-b.cost
			}
			c.after = h.name
		}
		switch {
		case isFull:
			t.cursors[tenant] = c
		case p.next != "":
			c.after = p.next
			t.cursors[tenant], isComplete = c, false
		case isFirst:
			oldest = older(oldest, c.oldest)
			delete(t.cursors, tenant)
		default:
			t.cursors[tenant] = cursor{previous: c.oldest}
		}
	}
	for _, c := range t.cursors { // includes the tenants that rest
		oldest = older(oldest, older(c.oldest, c.previous))
	}
	if !t.hasCaughtUp {
		t.hasCaughtUp = len(t.cursors) == 0 && oldest.age < now.Sub(t.beganAt)
	}
	t.status.update(func(s *status) {
		s.Lag, s.oldest, s.stall = oldest.age, oldest.laneID, ""
		if l := t.lanes[oldest.laneID]; l != nil {
			s.stall = l.stall
		}
		if t.lockedLanes[oldest.laneID] {
			s.stall = lockedText
		}
	})
	return batches, isComplete
}

// isReady reports whether a batch may start in a lane.
func (t *term) isReady(id laneID, now time.Time) bool {
	if t.lockedLanes[id] || len(t.locked) >= maxLocked {
		return false
	}
	l := t.lanes[id]
	if l == nil {
		return true
	}
	return !l.isRunning && !now.Before(l.readyAt)
}

// reserve returns a batch for a lane, or nil if its tenant has used up its share of the memory.
func (t *term) reserve(h head) *batch {
	cost := min(max(h.bytes, batchBytes), api.MaxRequestBytes)
	if !t.memory.Admits(h.tenant, cost, tenantShare) {
		t.status.update(func(s *status) { s.Deferred++ })
		return nil
	}
	t.memory.Add(cost, h.tenant)
	l := t.lanes[h.laneID]
	if l == nil {
		l = &lane{laneID: h.laneID}
		t.lanes[h.laneID] = l
	}
	l.isRunning = true
	return &batch{lane: l, term: t, cost: cost, floor: h.floor}
}

// collect takes a lane back from its batch. The rows are settled before the next survey.
func (t *term) collect(b *batch) {
	t.memory.Add(-b.cost, b.tenant)
	t.unsettled = append(t.unsettled, b.rows[:b.done]...)
	if b.done > 0 {
		t.progressAt = time.Now()
	}
	if b.done > 0 || b.conflicts >= maxConflicts { // waiting longer does not help against other publishers
		b.backoff = 0
	}
	if b.failure != nil {
		b.backoff = laneBackoff.Next(b.backoff)
	}
	b.isRunning, b.readyAt, b.stall = false, time.Now().Add(b.backoff), b.failure.GetMessage()
	if b.failure == nil && 2*b.conflicts > b.done {
		b.stall = contended
	}
	code := b.failure.GetCode()
	isTenantRefused := code == http.StatusForbidden || code == http.StatusTooManyRequests
	if c, ok := t.cursors[b.tenant]; ok && isTenantRefused {
		c.restUntil = time.Now().Add(restTime)
		t.cursors[b.tenant] = c
	}
	if len(t.lanes) > maxLanes {
		delete(t.lanes, b.laneID)
		t.forgottenID = max(t.forgottenID, b.failedID)
	}
	t.status.update(func(s *status) {
		s.Applied, s.SetAside = s.Applied+uint64(b.done-b.refused), s.SetAside+uint64(b.refused)
		s.Conflicts += uint64(b.conflicts)
		if b.failure != nil {
			s.Retries++
		}
	})
}

// forgetLanes forgets the lanes that have been idle for so long that any row that they have tried is suspect.
func (t *term) forgetLanes(now time.Time) {
	for id, l := range t.lanes {
		if !l.isRunning && now.Sub(l.readyAt) > suspectAge {
			delete(t.lanes, id)
			t.forgottenID = max(t.forgottenID, l.unknownPurgeID)
		}
	}
}
