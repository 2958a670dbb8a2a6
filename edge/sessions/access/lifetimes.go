package access

import (
	"context"
	"math"
	"math/bits"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"hawser/actors/session"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

const (
	lifetimesFile = "lifetimes.jsonl" // in node.data_dir
	// maxLifetimes limits the entries. Beyond it, a new entry counts for all tenants.
	maxLifetimes = 100_000
	// lifetimeMemory is how long an entry outlasts its last token.
	lifetimeMemory = 30 * 24 * time.Hour
	// expiryStep is the precision of an entry's expiry, so that most tokens change no entry.
	expiryStep = 24 * time.Hour
	// lifetimeTolerance is the growth of a lifetime that rounding and slow clients explain.
	lifetimeTolerance = 5 * time.Second
	// unlimited is the lifetime of a token that never expires.
	unlimited = math.MaxUint32 * time.Second
)

// The groups of tokens whose lifetimes are recorded separately. An undated token has no iat claim.
const (
	groupDated = iota
	groupUndatedConnection
	groupUndatedSubscription
)

// groupNames take the place of the session in an entry, and the class takes that of the channel.
var groupNames = [...]string{"dated", "connection", "subscription"}

// lifetimeKeys holds the key for each group and each class. The class of a lifetime is the bit length of its seconds,
// so a single long-lived token counts only until it has expired.
var lifetimeKeys = func() (keys [len(groupNames)][33]string) {
	for group, name := range groupNames {
		for class := range keys[group] {
			keys[group][class] = keyInTenant("", name, strconv.Itoa(class))
		}
	}
	return keys
}()

// lifetimeList records the lifetimes of the tokens that the cluster has accepted. An entry's SinceMs is the longest
// lifetime of its class in milliseconds, and its UntilMs is when the last of these tokens expires.
type lifetimeList struct {
	blockList
	learned map[lifetimeGroup]learnedLifetime // guarded by mu; only for the groups of undated tokens
}

type lifetimeGroup struct {
	tenant string
	group  int
}

// learnedLifetime records when this node learned the longest lifetime of a group.
type learnedLifetime struct {
	longest time.Duration
	at      time.Time
}

func newLifetimeList(dir string) *lifetimeList {
	return &lifetimeList{learned: map[lifetimeGroup]learnedLifetime{}, blockList: blockList{
		name:      "token lifetimes",
		file:      listFile{path: filepath.Join(dir, lifetimesFile)},
		keepsBoth: true,
	}}
}

func isLifetime(b *clusterv1.Block) bool {
	hasTenant := names.CheckTenant(b.GetTenant()) == nil || b.GetTenant() == allTenants
	return hasTenant && b.GetUser() == "" && isSessionID(b.GetSession()) && names.CheckChannel(b.GetChannel()) == nil
}

func undatedGroup(kind session.CredentialKind) int {
	if kind == session.SubscriptionToken {
		return groupUndatedSubscription
	}
	return groupUndatedConnection
}

// record notes a token that this node has accepted. The life of an undated token counts from now.
func (l *lifetimeList) record(tenant string, c session.Credential, now time.Time) {
	group, issued := groupDated, c.IssuedMs/1000
	if c.IssuedMs == 0 {
		group, issued = undatedGroup(c.Kind), now.Unix()
	}
	lifetime, expires := unlimited, time.Unix(math.MaxUint32, 0)
	if c.Expires != 0 {
		lifetime = time.Duration(min(max(int64(c.Expires)-issued, 0), math.MaxUint32)) * time.Second
		expires = time.Unix(int64(c.Expires), 0)
	}
	e := entry{since: lifetime.Milliseconds(), until: expires.Truncate(expiryStep).Add(expiryStep).UnixMilli()}
	key := lifetimeKeys[group][bits.Len32(uint32(lifetime/time.Second))]
	l.mu.Lock()
	defer l.mu.Unlock()
	known, found := l.get(tenant, key)
	if !found && l.size >= maxLifetimes {
		tenant = allTenants
		known, _ = l.get(tenant, key)
	}
	if e.since <= known.since && e.until <= known.until {
		return
	}
	l.put(blockOf(tenant, key, e))
	if group != groupDated {
		l.learn(lifetimeGroup{tenant, group}, now)
	}
}

// learn notes a change of the longest lifetime of a group. The caller holds mu.
func (l *lifetimeList) learn(g lifetimeGroup, now time.Time) {
	switch longest, before := l.longest(g.tenant, g.group, now, false), l.learned[g]; {
	case longest == 0:
		delete(l.learned, g)
	case before.at.IsZero() || longest > before.longest+lifetimeTolerance:
		l.learned[g] = learnedLifetime{longest, now}
	case longest < before.longest:
		l.learned[g] = learnedLifetime{longest, before.at}
	}
}

// learnFrom is like learn for the group of an entry that this node has not recorded itself. The caller holds mu.
func (l *lifetimeList) learnFrom(b *clusterv1.Block, now time.Time) {
	if group := slices.Index(groupNames[:], b.GetSession()); group > groupDated {
		l.learn(lifetimeGroup{b.GetTenant(), group}, now)
	}
}

// load reads the list's file.
func (l *lifetimeList) load(now time.Time) error {
	err := l.readFile(isLifetime)
	all := l.entries()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range all {
		l.learnFrom(b, now)
	}
	return err
}

// longest returns the longest lifetime of a group's tokens that were still valid at the given time. The caller holds mu.
func (l *lifetimeList) longest(tenant string, group int, at time.Time, countsUnlimited bool) (longest time.Duration) {
	for _, key := range lifetimeKeys[group] {
		for _, name := range [...]string{tenant, allTenants} {
			e, _ := l.get(name, key)
			lifetime := time.Duration(e.since) * time.Millisecond
			if e.until > at.UnixMilli() && (countsUnlimited || lifetime < unlimited) {
				longest = max(longest, lifetime)
			}
		}
	}
	return longest
}

// longestUndated returns the longest limited lifetime of the undated tokens that were valid at the given time or
// later. It also returns when this node learned that lifetime, or the zero time.
func (l *lifetimeList) longestUndated(
	tenant string,
	kind session.CredentialKind,
	at time.Time,
) (longest time.Duration, knownAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	group := undatedGroup(kind)
	longest = l.longest(tenant, group, at, false)
	if learned := l.learned[lifetimeGroup{tenant, group}]; longest <= learned.longest+lifetimeTolerance {
		return longest, learned.at
	}
	return longest, time.Time{}
}

// longestOf returns the longest lifetime of a tenant's valid tokens.
func (l *lifetimeList) longestOf(tenant string, now time.Time) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for group := range groupNames {
		longest = max(longest, l.longest(tenant, group, now, true))
	}
	return longest
}

// hasUndatedLogins reports whether the tenant has recently used connection tokens without iat.
func (l *lifetimeList) hasUndatedLogins(tenant string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.longest(tenant, groupUndatedConnection, now.Add(-lifetimeMemory), true) > 0
}

// applyLifetimes merges another node's list of lifetimes.
func (a *Lists) applyLifetimes(_ context.Context, blocks []*clusterv1.Block) {
	l, now := a.Grants.lifetimes, time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range blocks {
		if isLifetime(b) && !isForgotten(listEntryOf(b), now) && l.put(b) {
			l.learnFrom(b, now)
		}
	}
}

func isForgotten(e entry, now time.Time) bool { return e.until <= now.Add(-lifetimeMemory).UnixMilli() }

// expire removes the entries whose tokens have expired long ago.
func (l *lifetimeList) expire(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for tenant := range l.tenants {
		l.removeIf(tenant, func(_ string, e entry) bool { return isForgotten(e, now) })
	}
	for g := range l.learned {
		l.learn(g, now)
	}
}
