package webhook

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// These limits keep a tenantCheckpoint below the 64 KiB that the store accepts.
const (
	maxPending         = 1200
	maxLate            = 32
	maxLateStatusBytes = 120
)

// lateAfter is the age of its oldest event from which a receiver is listed in the checkpoint's
// status, even if none of its requests has failed.
const lateAfter = 10 * time.Second

// tenantCheckpoint is the saved delivery state of the receivers of all tenants. It is stored as JSON.
type tenantCheckpoint struct {
	Stream string `json:"stream"`
	// Next is the position where delivery resumes. Its index is always 0.
	Next storedPosition `json:"next"`
	// Pending holds the batch of the first undelivered event of each receiver that has one before
	// Next, keyed by tenantReceiver.id.
	Pending map[string]uint64 `json:"pending,omitempty"`
	// Unused is true if no tenant had a receiver when the checkpoint was saved.
	Unused bool `json:"unused,omitempty"`

	// The remaining fields are status information for operators.
	Node  string         `json:"node"`
	Saved time.Time      `json:"saved"`
	Late  []lateReceiver `json:"late,omitempty"`
}

// lateReceiver is the status of a tenant's receiver that is failing or slow.
type lateReceiver struct {
	ID        string    `json:"id"`
	Waiting   int       `json:"waiting"`
	Oldest    time.Time `json:"oldest"`
	Down      string    `json:"down,omitempty"`
	DownSince time.Time `json:"down_since,omitzero"`
	Failing   string    `json:"failing,omitempty"`
}

// snapshot returns a checkpoint of the current state. The caller must hold mu.
func (t *tenantTerm) snapshot(now time.Time) tenantCheckpoint {
	m := tenantCheckpoint{
		Stream:  t.stream,
		Next:    storedPosition{max(t.start, t.read), 0},
		Pending: make(map[string]uint64),
		Unused:  len(t.tenants.byID) == 0,
		Node:    t.node,
		Saved:   now.UTC(),
	}
	for id, from := range t.resume {
		m.Pending[id] = max(from, t.read)
	}
	for id, o := range t.outlets {
		from, ok := o.firstUndelivered()
		if ok {
			m.Pending[id] = from
		}
		q := o.queue
		e := q.oldest()
		if e == nil {
			continue
		}
		failing := q.down != nil || len(q.failing) > 0
		if failing || now.Sub(e.time) > lateAfter {
			late := lateReceiver{
				ID:      id,
				Waiting: q.len(),
				Oldest:  e.time,
				Down:    clipStatus(q.down),
				Failing: clipStatus(q.failingError()),
			}
			if q.down != nil {
				late.DownSince = q.downSince.UTC()
			}
			m.Late = append(m.Late, late)
		}
	}
	slices.SortFunc(m.Late, func(a, b lateReceiver) int {
		return cmp.Or(a.Oldest.Compare(b.Oldest), cmp.Compare(a.ID, b.ID))
	})
	m.Late = m.Late[:min(len(m.Late), maxLate)]
	if len(m.Pending) > maxPending { // the next sender repeats some events instead
		m.Next[0] = min(m.Next[0], slices.Sorted(maps.Values(m.Pending))[maxPending])
	}
	maps.DeleteFunc(m.Pending, func(_ string, from uint64) bool { return from >= m.Next[0] })
	return m
}

// clipStatus shortens an error message. It replaces the characters that JSON would expand, because
// the message may contain text from a tenant.
func clipStatus(err error) string {
	text := strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' || strings.ContainsRune("<>&", r) {
			return '?'
		}
		return r
	}, statusText(err))
	return text[:min(len(text), maxLateStatusBytes)]
}
