package webhook

import (
	"context"
	"encoding/json"
	"time"
)

// maxScans limits the passes over the journal that read events for receivers that have fallen behind.
const maxScans = 4

// tenantTerm is the policy for the receivers of tenants. They share one journal reader, which never
// waits for them, and one checkpoint, which holds at most one batch number for each of them.
type tenantTerm struct {
	*term

	// Immutable after load.
	tenants *tenantSender
	scans   chan struct{} // holds one element for each pass that is reading; never closed
	stream  string
	start   uint64 // the first undelivered batch, except for the receivers in the "resume" field

	// Guarded by mu.
	resume  map[string]uint64        // tenantCheckpoint.Pending; nil after the reader has reached the "start" field
	read    uint64                   // the next batch that readLoop will read
	outlets map[string]*tenantOutlet // the receivers that have had events recently, keyed by tenantReceiver.id
	queued  int                      // events in all outlets
}

// serveTenants runs one term for all receivers of ts.
func (ts *tenantSender) serveTenants(ctx context.Context) error {
	t := &tenantTerm{
		tenants: ts,
		scans:   make(chan struct{}, maxScans),
		outlets: make(map[string]*tenantOutlet),
	}
	t.term = newTerm(ts.sender, t)
	t.alwaysSaveLast = true // the checkpoint must record that the last receiver was removed
	return t.serve(ctx)
}

// load implements policy. It saves the checkpoint again, so that a former leader notices its replacement.
func (t *tenantTerm) load(ctx context.Context, extent Extent) error {
	m, number, err := t.tenants.loadCheckpoint(ctx)
	if err != nil {
		return err
	}
	t.stream, t.number = extent.Stream, number
	switch {
	case number == 0 || m.Unused:
		t.mu.Lock()
		began := t.tenants.began
		t.mu.Unlock()
		t.start, err = t.findFirstBatch(ctx, extent, began)
		if err != nil {
			return err
		}
	case m.Stream != extent.Stream && extent.Restored > 0:
		t.start = extent.Restored + 1 // the backup lacks this checkpoint, so its events predate the receivers
	case m.Stream != extent.Stream:
		t.log.Warn("the journal was recreated; sending all of its events to the webhook", "webhook", t.receiver.Name)
		t.start = 1
	default:
		t.start, t.resume = min(m.Next[0], extent.Last+1), m.Pending
	}
	return t.save(ctx)
}

// addBatch implements policy. It never waits for a receiver.
func (t *tenantTerm) addBatch(ctx context.Context, b eventBatch) error {
	if b.expected < b.number {
		needed := t.start
		for _, first := range t.resume {
			needed = min(needed, first)
		}
		t.countLost(max(b.expected, needed), b.number)
	}
	for c := range b.events {
		for _, r := range t.tenants.byTenant[c.tenant] {
			first, pending := t.resume[r.id]
			resumed := pending && b.number >= first
			undelivered := resumed || b.number >= t.start
			if undelivered && r.accepts(c) {
				t.offer(ctx, r, c)
			}
		}
	}
	t.read = b.number + 1
	if t.read >= t.start {
		t.resume = nil
		t.changed = true
	}
	return nil
}

// encodeCheckpoint implements policy.
func (t *tenantTerm) encodeCheckpoint(now time.Time) []byte {
	text, _ := json.Marshal(t.snapshot(now)) // cannot fail for numbers, strings and recent times
	return text
}

// addGauges implements policy.
func (t *tenantTerm) addGauges(all *Stats) { all.Waiting += t.queued }
