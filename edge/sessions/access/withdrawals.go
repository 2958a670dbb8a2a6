package access

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
)

var _ ports.Withdrawals = (*Grants)(nil)

// NewApproval implements ports.Withdrawals. Like the time in a grant, its time follows from the known revocations, so
// that clock skew cannot make it look older than one of them, or newer than the next one.
func (g *Grants) NewApproval() session.Credential {
	g.revoked.mu.Lock()
	defer g.revoked.mu.Unlock()
	return session.Credential{Kind: session.HookApproval, IssuedMs: g.revoked.newest + 1}
}

// NoteToken implements ports.Withdrawals.
func (g *Grants) NoteToken(tenant string, c session.Credential) {
	g.lifetimes.record(tenant, c, time.Now())
}

// WithdrawnAt implements ports.Withdrawals.
func (g *Grants) WithdrawnAt(s ports.GrantScope, c session.Credential) time.Time {
	atMs, cut := g.findWithdrawal(s)
	cutoffMs := max(cut.grant, cut.resume)
	switch c.Kind {
	case session.HookApproval: // the resume cutoff replaces only the entries of users without a connection
		cutoffMs = cut.grant
	case session.SubscriptionToken: // a connection token that precedes the demand opens no connection
		if demand := g.TokensRevokedAt(s.Tenant, s.User); !demand.IsZero() {
			cutoffMs = max(cutoffMs, demand.UnixMilli()-1)
		}
	}
	switch {
	case atMs > 0 && g.mayPrecede(s.Tenant, c, atMs):
		return time.UnixMilli(atMs)
	case cutoffMs > 0 && g.precedesCutoff(s.Tenant, c, cutoffMs):
		return time.UnixMilli(cutoffMs)
	}
	return time.Time{}
}

// findWithdrawal returns the time of the latest entry that ends a subscription, or 0, and the tenant's cutoffs.
func (g *Grants) findWithdrawal(s ports.GrantScope) (atMs int64, c cutoffs) {
	l := g.revoked
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return 0, c
	}
	return l.revocationOf(s), l.cutoffsOf(s.Tenant)
}

// mayPrecede reports whether a credential may have been issued at or before the given time. A token without iat is
// dated by its expiry and the longest lifetime of the tenant's tokens. If that lifetime has become known only since
// then, it may come from this very token, so every token is refused until the older ones have expired.
func (g *Grants) mayPrecede(tenant string, c session.Credential, atMs int64) bool {
	if c.IssuedMs != 0 {
		return c.IssuedMs <= atMs
	}
	if c.Expires == 0 {
		return true
	}
	longest, knownAt := g.lifetimes.longestUndated(tenant, c.Kind, time.UnixMilli(atMs))
	latest := time.Unix(int64(c.Expires), 0)
	if knownAt.IsZero() || knownAt.UnixMilli() > atMs {
		latest = time.Now()
	}
	return latest.Add(-longest).UnixMilli() <= atMs
}

// precedesCutoff is like mayPrecede for a time that applies to all channels. It always uses the current estimate of
// the lifetime, so that the tenant's new tokens are accepted.
func (g *Grants) precedesCutoff(tenant string, c session.Credential, atMs int64) bool {
	if c.IssuedMs != 0 || c.Expires == 0 {
		return c.IssuedMs <= atMs // a token with neither claim may be of any age
	}
	longest, _ := g.lifetimes.longestUndated(tenant, c.Kind, time.Now())
	return time.Unix(int64(c.Expires), 0).Add(-longest).UnixMilli() <= atMs
}
