package actors

import (
	"hash/maphash"
	"sync"

	"hawser/actors/ports"
	"hawser/actors/session"
)

// maxInvalidations is the size of each of the two generations of invalidations.
const maxInvalidations = 1 << 15

var errApprovalOutdated = session.Refused(503, "the application changed the user's access during the login: try again", true)

// invalidations records when the application last changed the access of a user or a session. A
// client that is logging in has no session yet, so the change itself cannot reach it. Time is
// counted in epochs: each change begins a new one.
type invalidations struct {
	mu              sync.Mutex        // guards all other fields
	count           uint64            // of all changes
	recent, earlier map[uint64]uint64 // the count after the last change, by hash of the subject
	rotated         uint64            // the count when recent was begun
	dropped         uint64            // the changes up to this count are no longer recorded
}

var subjectSeed = maphash.MakeSeed()

// hashSubject identifies a user, or an anonymous session.
func hashSubject(tenant, user, sessionID string) uint64 {
	if user != "" {
		sessionID = ""
	}
	return maphash.Comparable(subjectSeed, [3]string{tenant, user, sessionID})
}

// epoch returns the current epoch, which is never 0.
func (v *invalidations) epoch() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.count + 1
}

func (v *invalidations) add(subject uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.recent == nil || len(v.recent) == maxInvalidations {
		v.dropped, v.rotated = v.rotated, v.count
		v.earlier, v.recent = v.recent, make(map[uint64]uint64)
	}
	v.count++
	v.recent[subject] = v.count
}

// isOutdated reports whether the access of a subject may have changed since an approval was
// requested in epoch. The epoch 0 means that the application was not asked.
func (v *invalidations) isOutdated(subject, epoch uint64) bool {
	if epoch == 0 {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return max(v.recent[subject], v.earlier[subject], v.dropped) >= epoch
}

// InvalidateApprovals discards the approvals of a user's logins that have been requested but have
// not taken effect yet. If user is "", it applies to an anonymous session. Call it after clearing
// the cache of the Decider, and before looking for the sessions to change.
func (s *System) InvalidateApprovals(tenant, user, sessionID string) {
	s.logins.invalidations.add(hashSubject(tenant, user, sessionID))
}

// AuthenticatesByRPC reports whether a service authenticates the clients that have no user.
func (s *System) AuthenticatesByRPC() bool { return s.router != nil && s.router.Authenticates() }

// isApprovalOutdated reports whether an approval of c that was requested in epoch is invalid.
func (c *Conn) isApprovalOutdated(epoch uint64) bool {
	return c.system.logins.invalidations.isOutdated(hashSubject(c.tenant, c.user, c.sessionID), epoch)
}

// requestApproval calls the connect or refresh hook, and calls it once more if its approval was
// invalidated meanwhile. The second decision counts in any case, because a hook that disconnects
// the user's older sessions invalidates each of its own approvals. done receives the epoch from
// which a further change invalidates the approval.
func (s *System) requestApproval(l ports.Login, sessionID string, done func(ports.Identity, uint64, error)) {
	v := &s.logins.invalidations
	epoch := v.epoch()
	s.decider.Connect(l, func(id ports.Identity, err error) {
		if err != nil || !v.isOutdated(hashSubject(l.Tenant, id.User, sessionID), epoch) {
			done(id, epoch, err)
			return
		}
		s.decider.Connect(l, func(id ports.Identity, err error) { done(id, v.epoch(), err) })
	})
}
