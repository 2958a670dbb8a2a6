package actors

import (
	"hash/maphash"
	"maps"
	"strings"
	"sync"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/support/status"
)

// maxInvalidations is the capacity of each of the two maps in invalidations.
const maxInvalidations = 1 << 15

var errApprovalOutdated = status.Temporary(status.Unavailable, "the user's permissions changed during login; try again")

// invalidations records when the backend last changed the permissions of a user or a
// session. A client that is still logging in does not have a session yet, so the change
// cannot be applied to that client directly. Time is measured in epochs, and each change
// starts a new epoch.
type invalidations struct {
	mu              sync.Mutex        // guards all other fields
	count           uint64            // total number of changes
	recent, earlier map[uint64]uint64 // maps a hashSubject result to the value of count after that subject's latest change
	rotated         uint64            // value of count when the recent map was created
	dropped         uint64            // records of changes up to this value of count have been discarded
}

var subjectSeed = maphash.MakeSeed()

// hashSubject returns a hash that identifies a user or an anonymous session.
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

// isOutdated reports whether the permissions of the given user or session may have changed
// since an approval was requested in the given epoch. An epoch of 0 indicates that no
// approval was requested.
func (v *invalidations) isOutdated(subject, epoch uint64) bool {
	if epoch == 0 {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return max(v.recent[subject], v.earlier[subject], v.dropped) >= epoch
}

// InvalidateApprovals invalidates the connect hook's approval of any login that the user
// still has in progress. If user is "", the call applies to the given anonymous session
// instead. Call InvalidateApprovals after clearing the Decider's cache and before looking
// up the sessions to change.
func (s *System) InvalidateApprovals(tenant, user, sessionID string) {
	s.logins.invalidations.add(hashSubject(tenant, user, sessionID))
}

// AuthenticatesByRPC reports whether anonymous clients must log in by calling an RPC on a
// route that authenticates clients.
func (s *System) AuthenticatesByRPC() bool { return s.router != nil && s.router.Authenticates() }

// isApprovalOutdated reports whether the backend's approval of c's login has been
// invalidated since the given epoch. Pass the epoch in which the approval was requested.
func (c *Conn) isApprovalOutdated(epoch uint64) bool {
	return c.system.logins.invalidations.isOutdated(hashSubject(c.tenant, c.user, c.sessionID), epoch)
}

// requestApproval calls the connect or refresh hook. If the approval is invalidated during
// the call, requestApproval calls the hook once more. The second decision is final.
// Otherwise, a hook that disconnects the user's older sessions would invalidate its own
// approval every time. The done callback receives the epoch to use in later checks for
// invalidation.
func (s *System) requestApproval(l ports.LoginRequest, sessionID string, done func(ports.Identity, uint64, error)) {
	v := &s.logins.invalidations
	epoch := v.epoch()
	s.approveLogin(l, func(id ports.Identity, err error) {
		if err != nil || !v.isOutdated(hashSubject(l.Tenant, id.User, sessionID), epoch) {
			done(id, epoch, err)
			return
		}
		s.approveLogin(l, func(id ports.Identity, err error) { done(id, v.epoch(), err) })
	})
}

// credentialHeader returns the header in which the connect hook receives e's token, or "" if the
// node must verify the token.
func (c *Conn) credentialHeader(e session.Authenticate) string {
	headers, ok := c.system.tenants.(ports.CredentialHeaders)
	isSignIn := e.Refresh && c.system.dialects.listsUsers(c.wire.Protocol)
	isOpaque := e.Token != "" && !ports.IsJWT(e.Token)
	if !ok || !isOpaque || isSignIn {
		return ""
	}
	if c.system.connectHookOf(c.tenant, c.rawPath()) != ports.ConnectHookIdentifies {
		return ""
	}
	return headers.CredentialHeader(c.tenant, c.rawPath())
}

// authenticateByCredential lets the connect hook identify a client by an opaque token. A refresh
// also goes to the connect hook, because the refresh hook expects a verified user.
func (c *Conn) authenticateByCredential(
	e session.Authenticate,
	changes uint64,
	login ports.LoginRequest,
	header string,
) {
	s, user := c.system, c.user
	if l := s.logins.find(c); l != nil && !l.request.ByProxy {
		login = l.request
	}
	login.Refresh = false
	if e.Token != login.Token || login.Header[header] == "" {
		headers := make(map[string]string, len(login.Header)+1)
		maps.Copy(headers, login.Header)
		headers[header] = "Bearer " + strings.ToValidUTF8(e.Token, "\uFFFD")
		login.Header, login.Token = headers, ""
	}
	s.requestApproval(login, c.sessionID, func(id ports.Identity, epoch uint64, err error) {
		if err == nil && e.Refresh && id.User != user {
			err = session.ErrOtherUser
		}
		c.finishLogin(e, changes, session.Verified{Identity: id, Epoch: epoch, Err: err}, &login)
	})
}
