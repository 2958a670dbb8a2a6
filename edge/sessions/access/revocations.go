package access

import (
	"cmp"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// Size limits of a revocationList. When a limit is exceeded, the oldest entries are
// replaced by a single cutoff time that covers all of them.
const (
	maxRevocationsPerTenant = 50_000
	maxRevocations          = 200_000
	// minShare is the minimum number of entries that each tenant retains when the list is
	// full. There may be too many tenants to allow this minimum. In that case, the entries
	// of the least recently active tenants are replaced by cutoff times that apply to all
	// tenants.
	minShare = 4
)

// maxSessionBytes is the maximum length of a session ID in a resume token.
const maxSessionBytes = 64

// A cutoff is a list entry that stands in for all entries older than a given time. It does
// not name a user or session, and its SinceMs value never decreases. Cutoffs are stored and
// replicated like other entries.
const (
	// grantCutoff is the key of the entry that replaces all subscription revocations up to
	// a given time. All of the tenant's grants from before that time are rejected.
	grantCutoff = "\x00\x00>"
	// resumeCutoff is the key of the entry that replaces the individual entries for
	// sessions that ended before a given time. A resume token from before that time is
	// accepted only if a node still has a record of the session.
	resumeCutoff = "\x00\x00*"
	// allTenants is the tenant name for cutoffs that apply to every tenant.
	allTenants = "*"
)

// revocationList holds revoked subscriptions or kicked sessions.
//
// Entries do not expire, because resume tokens of any age are accepted for a short time
// after the issuing node restarts or fails. An entry is removed only when a cutoff makes it
// redundant.
//
// An entry's UntilMs is the latest possible issue time of a resume token for
// an affected session. Nodes keep extending UntilMs as long as such a session exists. An
// entry is active if it revokes a subscription and its UntilMs is still in the future.
//
// A token demand is active forever.
type revocationList struct {
	blockList
	// admit reports whether an entry is valid, and may correct it. It is immutable.
	admit func(*clusterv1.Block) bool
}

func newRevocationList(name, dir, file string) *revocationList {
	return &revocationList{admit: isRevocation, blockList: blockList{
		name:      name,
		perTenant: maxRevocationsPerTenant,
		capacity:  maxRevocations,
		file:      listFile{path: filepath.Join(dir, file)},
	}}
}

func isCutoff(key string) bool { return key == grantCutoff || key == resumeCutoff }

// isActive reports whether a session affected by the entry may still be in use.
func isActive(key string, e entry, now time.Time) bool {
	return !strings.HasSuffix(key, "\x00") && e.until > now.UnixMilli() // kicks have no channel, so their keys end with the separator
}

// isRevocation reports whether b is a valid entry. An entry with an invalid name can safely
// be ignored, because no grant or token is ever issued for such a name.
func isRevocation(b *clusterv1.Block) bool {
	session, validTenant := b.GetSession(), names.CheckTenant(b.GetTenant()) == nil
	switch {
	case b.GetUser() != "":
		return validTenant && session == "" && names.CheckUser(b.GetUser()) == nil && names.CheckChannel(b.GetChannel()) == nil
	case session != "":
		return validTenant && isSessionID(session) && (b.GetChannel() == "" || names.CheckChannel(b.GetChannel()) == nil)
	}
	return (validTenant || b.GetTenant() == allTenants) && isCutoff(keyOfEntry(b))
}

func isSessionID(session string) bool {
	return len(session) <= maxSessionBytes && utf8.ValidString(session) && !strings.Contains(session, "\x00")
}

// load reads the list's file and enforces the size limits.
func (l *revocationList) load(now time.Time) error {
	err := l.readFile(l.admit)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeCovered(allTenants, now)
	for tenant := range l.tenants {
		l.enforceLimits(tenant, now)
	}
	return err
}

// merge stores the entries that are new and returns the new revocations. The result omits
// entries that merely extend an existing entry, and it also omits cutoffs.
func (l *revocationList) merge(blocks []*clusterv1.Block, now time.Time) (revoked []*clusterv1.Block) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range blocks {
		tenant, key := b.GetTenant(), keyOfEntry(b)
		known, _ := l.get(tenant, key)
		if !l.admit(b) || l.cutoffsOf(tenant).isRedundant(key, listEntryOf(b), now) || !l.put(b) {
			continue
		}
		if isCutoff(key) {
			l.removeCovered(tenant, now)
		} else if b.GetSinceMs() > known.since {
			revoked = append(revoked, b)
		}
		l.enforceLimits(tenant, now)
	}
	return revoked
}

// cutoffs holds the times up to which a tenant's individual revocations have been replaced
// by a single entry. The times are in Unix milliseconds, and zero means that nothing has
// been replaced.
type cutoffs struct{ grant, resume int64 }

// cutoffsOf returns the cutoffs that apply to a tenant. The caller holds mu.
func (l *revocationList) cutoffsOf(tenant string) cutoffs {
	timeOf := func(key string) int64 {
		own, _ := l.get(tenant, key)
		shared, _ := l.get(allTenants, key)
		return max(own.since, shared.since)
	}
	return cutoffs{grant: timeOf(grantCutoff), resume: timeOf(resumeCutoff)}
}

// isRedundant reports whether the cutoffs make the given entry redundant.
func (c cutoffs) isRedundant(key string, e entry, now time.Time) bool {
	return !isCutoff(key) && (e.since <= c.grant || e.until <= c.resume && !isActive(key, e, now))
}

// extendToCover advances the cutoffs far enough to make the given entry redundant.
func (c *cutoffs) extendToCover(key string, e entry, now time.Time) {
	switch {
	case key == resumeCutoff:
		c.resume = max(c.resume, e.since)
	case key == grantCutoff, isActive(key, e, now):
		c.grant = max(c.grant, e.since)
	default:
		c.resume = max(c.resume, e.until)
	}
}

// putCutoffs stores the nonzero cutoffs in c. The caller holds mu.
func (l *revocationList) putCutoffs(tenant string, c cutoffs) {
	for key, at := range map[string]int64{grantCutoff: c.grant, resumeCutoff: c.resume} {
		if at > 0 {
			l.put(blockOf(tenant, key, entry{since: at, until: math.MaxInt64}))
		}
	}
}

// removeCovered removes the entries that are made redundant by the tenant's cutoffs. If
// tenant is allTenants, it does this for every tenant. The caller holds mu.
func (l *revocationList) removeCovered(tenant string, now time.Time) {
	affected := []string{tenant}
	if tenant == allTenants {
		affected = slices.Collect(maps.Keys(l.tenants))
	}
	for _, name := range affected {
		c := l.cutoffsOf(name)
		l.removeIf(name, func(key string, e entry) bool { return c.isRedundant(key, e, now) })
	}
}

// enforceLimits checks the size limits of the tenant and of the whole list. For each
// exceeded limit, it removes entries until the size drops to 95% of the limit. When the
// whole list is full, entries are removed only from tenants that use more than an equal
// share. The caller holds mu.
func (l *revocationList) enforceLimits(tenant string, now time.Time) {
	if l.sizeOf(tenant) > l.perTenant {
		l.shrink(tenant, l.perTenant-l.perTenant/20, now)
	}
	if l.size <= l.capacity {
		return
	}
	target := l.capacity - l.capacity/20
	share := l.equalShare(target)
	for name := range l.tenants {
		l.shrink(name, max(share, minShare), now)
	}
	if share < minShare {
		l.removeIdleTenants(target, now)
	}
}

// equalShare returns the largest per-tenant limit that keeps the size of the whole list
// within the given total.
func (l *revocationList) equalShare(total int) int {
	var sizes []int
	for _, t := range l.tenants {
		sizes = append(sizes, len(t.byKey))
	}
	slices.Sort(sizes)
	for i, size := range sizes {
		if share := total / (len(sizes) - i); size > share {
			return share
		}
		total -= size
	}
	return l.perTenant
}

// shrink replaces a tenant's oldest entries with cutoffs until at most "keep" entries
// remain. Inactive entries are replaced first.
func (l *revocationList) shrink(tenant string, keep int, now time.Time) {
	if l.sizeOf(tenant) <= keep {
		return
	}
	var inactive, active []int64
	for key, e := range l.tenants[tenant].byKey {
		switch {
		case isCutoff(key):
		case isActive(key, e, now):
			active = append(active, e.since)
		default:
			inactive = append(inactive, e.until)
		}
	}
	slices.Sort(inactive)
	slices.Sort(active)
	var c cutoffs
	excess := len(inactive) + len(active) + 2 - keep // leave room for the grantCutoff and resumeCutoff entries
	if n := min(excess, len(inactive)); n > 0 {
		c.resume = inactive[n-1]
	}
	if n := excess - len(inactive); n > 0 {
		c.grant = active[n-1]
	}
	l.putCutoffs(tenant, c)
	before := l.size
	l.removeCovered(tenant, now)
	if c.grant > 0 || c.resume > now.Add(-recentCutoff).UnixMilli() {
		l.overflow.add(tenant, before-l.size)
	}
}

// recentCutoff is the age below which replacing entries with a resumeCutoff entry is
// reported as an overflow. Replacing older entries is routine and affects only connections
// that have been open for at least that long.
const recentCutoff = 24 * time.Hour

// removeIdleTenants removes the least recently active tenants until the list has shrunk to
// the target size. It replaces their entries with cutoffs that apply to all tenants.
func (l *revocationList) removeIdleTenants(target int, now time.Time) {
	idle := slices.SortedFunc(maps.Keys(l.tenants), func(a, b string) int { return cmp.Compare(l.tenants[a].newest, l.tenants[b].newest) })
	var c cutoffs
	before := l.size
	for _, tenant := range idle {
		if l.size+2 <= target {
			break
		}
		l.removeIf(tenant, func(key string, e entry) bool {
			c.extendToCover(key, e, now)
			return true
		})
	}
	l.overflow.add(allTenants, before-l.size)
	l.putCutoffs(allTenants, c)
	l.removeCovered(allTenants, now)
}

// revocationOf returns the time of the latest entry that ends a subscription, or 0. The caller holds mu.
func (l *revocationList) revocationOf(s ports.GrantScope) int64 {
	ofSession, _ := l.get(s.Tenant, keyInTenant("", s.Session, s.Channel))
	ofUser, _ := l.get(s.Tenant, keyInTenant(s.User, "", s.Channel))
	return max(ofSession.since, ofUser.since)
}

// findIf returns the matching entries of all tenants in no particular order. It skips
// cutoffs.
func (l *revocationList) findIf(match func(entry) bool) (blocks []*clusterv1.Block) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for tenant, t := range l.tenants {
		for key, e := range t.byKey {
			if match(e) && !isCutoff(key) {
				blocks = append(blocks, blockOf(tenant, key, e))
			}
		}
	}
	return blocks
}
