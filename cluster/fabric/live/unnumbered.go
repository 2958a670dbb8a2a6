package live

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// unnumberedMemory is how long a node expects further messages without a number on a subject that has had one.
const unnumberedMemory = time.Minute

// unnumberedSubjects remembers where messages without a number have recently arrived. On embedded servers,
// they come from a backend's own stream, because nats-server does not map what JetStream republishes.
type unnumberedSubjects struct {
	mu           sync.Mutex
	seenAt       map[string]time.Time // at most maxDroppedChannels; guarded by mu
	overflowedAt time.Time            // when a subject last did not fit; guarded by mu
}

func (u *unnumberedSubjects) record(subject string, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.seenAt) >= maxDroppedChannels && u.seenAt[subject].IsZero() {
		u.overflowedAt, u.seenAt = now, nil // no list is needed for the next minute
	}
	if u.seenAt == nil {
		u.seenAt = make(map[string]time.Time)
	}
	u.seenAt[subject] = now
}

// recent returns the subjects. If isComplete is false, there were too many to list.
func (u *unnumberedSubjects) recent(now time.Time) (subjects []string, isComplete bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.seenAt, func(_ string, at time.Time) bool { return now.Sub(at) > unnumberedMemory })
	return slices.Collect(maps.Keys(u.seenAt)), now.Sub(u.overflowedAt) > unnumberedMemory
}

// mayInclude reports whether a subject may have had such a message recently.
func (u *unnumberedSubjects) mayInclude(subject string, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return now.Sub(u.seenAt[subject]) <= unnumberedMemory || now.Sub(u.overflowedAt) <= unnumberedMemory
}

// repairsNothing reports whether unnumbered messages, which cannot be fetched again, may arrive on every subject.
func (d *Delivery) repairsNothing() bool {
	return d.sender == nil || d.cfg.IsExternal
}

// unrepairable returns the subjects whose missed messages cannot be fetched. isAll is true if no subject
// can be repaired.
func (d *Delivery) unrepairable() (subjects []string, isAll bool) {
	if d.repairsNothing() {
		return nil, true
	}
	subjects, isComplete := d.unnumbered.recent(time.Now())
	return subjects, !isComplete
}

// RepairsAll reports whether every message that may have been sent to this node can be fetched again.
func (d *Delivery) RepairsAll() bool {
	subjects, isAll := d.unrepairable()
	return !isAll && len(subjects) == 0
}

// handleBreak is called when a broken connection may have dropped messages on any subject.
func (d *Delivery) handleBreak() {
	subjects, isAll := d.unrepairable()
	if isAll {
		d.RecordLossOfAll()
	}
	for _, subject := range subjects {
		d.RecordLoss(subject)
	}
}

// handleOverflow is called when a full lane drops messages on a subject.
func (d *Delivery) handleOverflow(subject string) {
	if d.repairsNothing() || d.unnumbered.mayInclude(subject, time.Now()) {
		d.RecordLoss(subject)
	}
}
