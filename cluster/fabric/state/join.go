package state

import (
	"time"

	"hawser/proto/support/statemap"
)

const (
	joinWindow = 40 * time.Millisecond // shortest interval between records that only append
	maxJoined  = 256                   // appends that are written without waiting for more
	// maxJoinedBytes is the amount of text beside which the cost of a further change is negligible.
	maxJoinedBytes = 4 << 10
	// minSkip and maxSkip bound the number of writes that are not delayed after a delay has
	// joined nothing.
	minSkip, maxSkip = 4, 512
)

// A joiner delays appends so that several become one change. A writer that awaits each
// append gains nothing from a delay, so the joiner tries less and less often while delays
// join nothing.
type joiner struct {
	lastWrite     time.Time
	held          bool // the current write has been delayed
	skip, backoff int
}

// holdUntil returns the time until which the waiting requests are delayed, or the zero time.
func (j *joiner) holdUntil(waiting []*request, now time.Time) time.Time {
	until := j.lastWrite.Add(joinWindow)
	if j.skip > 0 || !now.Before(until) || len(waiting) >= maxJoined || !areAppends(waiting) || areLong(waiting) {
		return time.Time{}
	}
	j.held = true
	return until
}

func (j *joiner) recordWrite(written []*request, now time.Time) {
	held := j.held
	if j.held = false; !areAppends(written) {
		return
	}
	if j.lastWrite = now; areLong(written) {
		j.lastWrite = time.Time{} // the next append may be the short rest of a long text
		return
	}
	keys := map[string]bool{}
	for _, r := range written {
		keys[r.update.Ops[0].Key] = true
	}
	switch {
	case len(keys) < len(written):
		j.skip, j.backoff = 0, 0
	case held:
		j.backoff = min(max(2*j.backoff, minSkip), maxSkip)
		j.skip = j.backoff
	default:
		j.skip = max(j.skip-1, 0)
	}
}

// areAppends reports whether there are requests and each is a single, unconditional append.
func areAppends(requests []*request) bool {
	for _, r := range requests {
		if ops := r.update.GetOps(); len(ops) != 1 || ops[0].Op != statemap.OpAppend || r.update.IfPosition != nil {
			return false
		}
	}
	return len(requests) > 0
}

// areLong reports whether appends have at least maxJoinedBytes of text.
func areLong(appends []*request) bool {
	size := 0
	for _, r := range appends {
		size += len(r.update.Ops[0].Text)
	}
	return size >= maxJoinedBytes
}
