package access

import (
	"fmt"
	"math"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/status"
)

// Token demands and ended subscriptions must outlast the tokens that they concern, and a cutoff in their place would
// also reject the older tokens of other users. Once one of these two lists is long, a cutoff therefore replaces only
// the entries that precede every token that the tenant is known to use. If a list fills up nevertheless, new demands
// are refused. An unsubscribe call must succeed, so that list then replaces its oldest entries anyway.
const (
	maxRetainedPerTenant = 500_000
	maxRetained          = 1_000_000
	// reservedDemands is the number of demands that a tenant can have even if the list is full, as long as
	// the list has at most twice maxRetained entries.
	reservedDemands = 1000
	// learningTime is how long a node collects lifetimes before it relies on them. A backup contains none.
	learningTime = time.Hour
)

// retentionLimits are the sizes at which a list is long and full.
type retentionLimits struct{ longPerTenant, long, fullPerTenant, full int }

var defaultRetention = retentionLimits{maxRevocationsPerTenant, maxRevocations, maxRetainedPerTenant, maxRetained}

// CheckDemand returns an error with code 429 if the list has no room for a demand of the user.
func (a *Lists) CheckDemand(tenant, user string) error {
	g := a.Grants
	if g == nil {
		return nil
	}
	l := g.tokens
	defer a.logOverflow(&l.blockList)
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, found := g.demandOf(tenant, user); found || g.hasRoom(l, tenant, 1) {
		return nil
	}
	l.overflow.add(tenant, 1)
	return status.Permanent(status.TooManyRequests, fmt.Sprintf("the tenant has %d users with revoked tokens that may "+
		`still be valid, which is the limit; use "block", and sign tokens with "iat" and a shorter lifetime`, l.sizeOf(tenant)))
}

// hasRoom reports whether a tenant may add n entries to a list. The caller holds l.mu.
func (g *Grants) hasRoom(l *revocationList, tenant string, n int) bool {
	limits, own, all := g.retention, l.sizeOf(tenant)+n, l.size+n
	isReserved := own <= reservedDemands && all <= 2*limits.full
	return own <= limits.fullPerTenant && (all <= limits.full || isReserved)
}

// replaceOldEntries replaces old entries of long lists with cutoffs, but only if that rejects no token in use.
func (g *Grants) replaceOldEntries(now time.Time) {
	if now.Sub(g.started) >= learningTime {
		g.shorten(g.tokens, now)
		g.shorten(g.revoked, now)
	}
}

func (g *Grants) shorten(l *revocationList, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	holdsDemands, share := l == g.tokens, g.retention.longPerTenant
	if l.size > g.retention.long {
		share = min(share, max(l.equalShare(g.retention.long), minShare))
	}
	for tenant, t := range l.tenants {
		if len(t.byKey) <= share || holdsDemands && g.lifetimes.hasUndatedLogins(tenant, now) { // a cutoff would reject them
			continue
		}
		age := g.lifetimes.longestOf(tenant, now) + kickMargin
		if g.hasRoom(l, tenant, g.retention.fullPerTenant/20) { // allow for tokens that no client has presented yet
			age = max(age, recentCutoff)
		}
		var old []int64
		for key, e := range t.byKey {
			at := e.until // an ended subscription also matters for as long as its user has a session
			if holdsDemands {
				at = e.since
			}
			if !isCutoff(key) && at <= now.Add(-age).UnixMilli() {
				old = append(old, at)
			}
		}
		n := min(len(old), len(t.byKey)+1-(share-share/20)) // the cutoff is an entry too
		if n == 0 {
			continue
		}
		slices.Sort(old)
		c := cutoffs{resume: old[n-1]}
		if holdsDemands {
			c = cutoffs{grant: old[n-1]}
		}
		l.putCutoffs(tenant, c)
		l.removeCovered(tenant, now)
	}
}

// newDemandList returns the list of token demands, to which the limits of a revocationList do not apply.
func newDemandList(dir string) *revocationList {
	l := newRevocationList("revoked tokens", dir, tokensFile)
	l.perTenant, l.capacity = math.MaxInt, math.MaxInt
	l.admit = func(b *clusterv1.Block) bool {
		b.UntilMs = math.MaxInt64 // release 0.7.0 stored an expiry that the caller estimated
		return isRevocation(b)
	}
	return l
}
