package journal

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// holdKey identifies a channel of a tenant.
type holdKey struct{ tenant, channel string }

// holds tracks the channels that this node subscribes to on behalf of its clients. Each
// such subscription is called a hold. Sealing a segment implicitly ends all of its holds,
// so per-channel records are unnecessary when a node fails. If a change is reverted before
// it is written, it is never recorded. The fields are guarded by Journal.mu.
type holds struct {
	current map[holdKey]bool     // channels currently subscribed
	written map[holdKey]bool     // channels recorded as subscribed in the current segment
	due     map[holdKey]struct{} // channels whose recorded state may be out of date
	since   uint64               // no subscription record has a stream sequence number lower than this

	existing map[holdKey]bool // unwritten subscriptions from RecordExistingSubscription

	// The previous process's subscriptions that this process has not made yet; see Continue.
	inherited      map[holdKey]struct{}
	inheritedUntil time.Time
}

// RecordSubscription records that this node has subscribed to or unsubscribed from a
// channel on behalf of its clients. It is needed only for channels that trigger webhooks.
// It does not block.
func (j *Journal) RecordSubscription(tenant, channel string, follows bool) {
	j.mu.Lock()
	changed := j.holds.record(holdKey{tenant, channel}, follows)
	j.mu.Unlock()
	if changed {
		wakeup.Send(j.kick)
	}
}

// RecordExistingSubscription records a subscription that began before a webhook watched the
// channel, so that readers can report its end without reporting its start. It does nothing if
// the subscription is already recorded. It does not block.
func (j *Journal) RecordExistingSubscription(tenant, channel string) {
	key, h := holdKey{tenant, channel}, &j.holds
	j.mu.Lock()
	defer j.mu.Unlock()
	if h.current[key] {
		return
	}
	h.record(key, true)
	if h.existing == nil {
		h.existing = make(map[holdKey]bool)
	}
	h.existing[key] = true
	wakeup.Send(j.kick)
}

// record applies a change. It returns false for the end of a subscription that is not recorded.
func (h *holds) record(key holdKey, follows bool) bool {
	if !follows && !h.current[key] {
		return false
	}
	if h.current == nil {
		*h = holds{current: make(map[holdKey]bool), written: make(map[holdKey]bool), due: make(map[holdKey]struct{})}
	}
	delete(h.inherited, key)
	delete(h.existing, key)
	if follows {
		h.current[key] = true
	} else {
		delete(h.current, key)
	}
	if h.current[key] != h.written[key] {
		h.due[key] = struct{}{}
	} else {
		delete(h.due, key)
	}
	return true
}

// startSegment schedules all current subscriptions to be written to a new segment.
func (h *holds) startSegment() {
	clear(h.written)
	clear(h.due)
	h.rewriteAll()
}

// rewriteAll schedules all current subscriptions to be written again.
func (h *holds) rewriteAll() {
	for key := range h.current {
		delete(h.written, key)
		h.due[key] = struct{}{}
	}
}

// takeDue returns pending subscription changes, up to the given limit, and marks them as
// written.
func (h *holds) takeDue(most int) (all []*clusterv1.JournalHold) {
	for key := range h.due {
		if len(all) == most {
			break
		}
		delete(h.due, key)
		all = append(all, &clusterv1.JournalHold{
			Tenant:   key.tenant,
			Channel:  key.channel,
			Ended:    !h.current[key],
			Existing: h.existing[key],
		})
		delete(h.existing, key)
		if h.current[key] {
			h.written[key] = true
		} else {
			delete(h.written, key)
		}
	}
	return all
}

// undoTakeDue reverts takeDue for changes that could not be written.
func (h *holds) undoTakeDue(all []*clusterv1.JournalHold) {
	for _, one := range all {
		key := holdKey{one.GetTenant(), one.GetChannel()}
		if one.GetEnded() {
			h.written[key] = true
		} else {
			delete(h.written, key)
		}
		if h.current[key] != h.written[key] {
			h.due[key] = struct{}{}
		} else {
			delete(h.due, key)
		}
	}
}

// refreshHolds rewrites the records of the current subscriptions to prevent the records
// from expiring. It does so only if the stream has started to remove old batches and the
// records are in the older half of the stream.
func (j *Journal) refreshHolds(first, last uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.holds.endInherited(time.Now()) {
		wakeup.Send(j.kick)
	}
	if len(j.holds.current) > 0 && first > 1 && j.holds.since < first+(last-first)/2 {
		j.holds.rewriteAll()
		j.holds.since = last
		wakeup.Send(j.kick)
	}
}
