package access

import (
	"slices"
	"time"

	"hawser/actors/ports"
)

// A removal that ends a user's sessions does not know their IDs, so it rejects the user's resume tokens up to its
// UntilMs. That time allows for an issuer whose clock is ahead. A node that has the entry dates new tokens after it.

// endsOf returns the entries that may have ended a session. The caller holds mu.
func (l *revocationList) endsOf(s ports.ResumeState) (ends [3]entry) {
	ends[0], _ = l.get(s.Tenant, keyInTenant(s.User, "", kindEnd))
	ends[1], _ = l.get(s.Tenant, keyInTenant(s.User, "", kindEnd+withExceptions))
	ends[2], _ = l.get(s.Tenant, keyInTenant(s.User, s.Session, kindEnd))
	return ends
}

// checkRemovals is like revocationList.checkSession for the list of removals. endedAt is zero if none has ended the session.
func (g *Grants) checkRemovals(s ports.ResumeState) (endedAt time.Time, cutoff int64) {
	l := g.removals
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return time.Time{}, 0
	}
	for _, e := range l.endsOf(s) {
		if e.removal != nil && s.Issued.UnixMilli() <= e.until && !slices.Contains(e.removal.GetExcept(), s.Session) {
			return time.UnixMilli(e.removal.GetLocalMs()), 0
		}
	}
	c := l.cutoffsOf(s.Tenant)
	return time.Time{}, max(c.resume, c.grant)
}

// issueTimeOf returns the time for a new resume token, which none of the known removals rejects.
func (g *Grants) issueTimeOf(s ports.ResumeState) time.Time {
	l := g.removals
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return s.Issued
	}
	for _, e := range l.endsOf(s) {
		if s.Issued.UnixMilli() <= e.until {
			s.Issued = time.UnixMilli(e.until + 1)
		}
	}
	return s.Issued
}
