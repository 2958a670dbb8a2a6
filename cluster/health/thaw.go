package health

import (
	"strings"
	"time"
)

// thawDelay is how long a freeze must be unnecessary before the leader ends it. In this time, a new leader probes the
// suspected nodes, and the remaining nodes return from a network failure that has ended.
const thawDelay = 3 * time.Second

// thaw holds the state that decides when a freeze ends, and who has ended it.
type thaw struct {
	// neededAt is the time of the last Tick that found the ring frozen, if too many nodes were suspect then.
	neededAt time.Time
	// unneededSince is when this voter, as the leader, first found the freeze unnecessary, or zero.
	unneededSince time.Time
	isRequested   bool      // this voter has asked to end the current freeze
	endedAt       time.Time // when a freeze last ended at this voter's request
}

// trackFreeze records whether the nodes that are suspect now would cause a freeze.
func (d *Detector) trackFreeze(now time.Time) {
	t := &d.thaw
	if !d.isFrozen {
		if t.isRequested {
			t.endedAt = now
		}
		t.unneededSince, t.isRequested = time.Time{}, false
		return
	}
	_, isNeeded := d.tooManySuspects(nil, func(*member) bool { return false })
	t.neededAt = time.Time{}
	if isNeeded && !t.isRequested {
		t.neededAt = now
	}
	switch {
	case isNeeded || !d.leading || !d.verdict.Evict:
		t.isRequested = t.isRequested && now.Sub(d.freezeAt) < SettleTime // or the request has failed
		t.unneededSince = time.Time{}
	case t.unneededSince.IsZero():
		t.unneededSince = now
	}
}

// requestThaw ends an automatic freeze that has become unnecessary. It ends at most one freeze per FreezeWindow, so
// that nodes that fail again and again cannot make the ring flap.
func (d *Detector) requestThaw(now time.Time, s TickInput) []Effect {
	t := &d.thaw
	isDue := !t.unneededSince.IsZero() && now.Sub(t.unneededSince) >= thawDelay && now.Sub(t.endedAt) >= FreezeWindow
	if !isDue || !strings.HasPrefix(s.Frozen, AutoReason) {
		return nil
	}
	t.isRequested = true
	return d.requestFreeze(now, SetFrozen{On: false, Reason: AutoReason + "enough suspect nodes have recovered"})
}

// isAcknowledged reports whether an operator has acknowledged the failure of m. It returns true if a freeze was still
// necessary when it ended, and m had been suspect for FreezeWindow by then. The leader never ends such a freeze, so an
// operator must have done so to allow the evictions.
func (d *Detector) isAcknowledged(m *member) bool {
	return d.thaw.neededAt.Sub(m.suspectAt) > FreezeWindow
}
