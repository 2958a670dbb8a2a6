package access

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// blocksPage is the maximum number of entries in one message between nodes. It keeps a
// message under 600 KB.
const blocksPage = 1000

// maxRemovalBytes limits the size that the details of removals add to such a message.
const maxRemovalBytes = 100 << 10

// blockList is a replicated list of blocked users, revoked subscriptions or kicked
// sessions. Every node stores a full copy. If two entries have the same key, the newer
// entry wins. All nodes therefore converge, even if they receive entries in different
// orders. The types that embed blockList decide which entries are valid and enforce the
// size limits.
type blockList struct {
	// Immutable after construction.
	name                string // name of the list in log messages
	perTenant, capacity int    // maximum number of entries per tenant and in total
	file                listFile
	keepsBoth           bool // two entries with the same key merge into one with the higher value of each time

	mu       sync.Mutex
	tenants  map[string]*tenantEntries // guarded by mu, as are all fields below
	size     int                       // number of entries across all tenants
	sum      [sha256.Size]byte         // XOR of the hashes of all entries
	newest   int64                     // latest timestamp (SinceMs) of any entry that the list has ever held
	unsaved  []*clusterv1.Block        // entries added since the last save
	overflow overflowLog
}

// tenantEntries holds the entries of one tenant.
type tenantEntries struct {
	byKey  map[string]entry // keyed by the result of keyInTenant
	lifted int              // number of entries for users who have been unblocked
	newest int64            // latest timestamp (entry.since) among the entries
	sorted []string         // sorted keys, cached while another node fetches the list page by page
}

// entry holds the fields of a clusterv1.Block that are not part of its key. Times are Unix
// milliseconds.
type entry struct {
	since, until int64
	lifted       bool
	removal      *clusterv1.Removal // nil except in the list of removals; never modified
}

func listEntryOf(b *clusterv1.Block) entry {
	return entry{b.GetSinceMs(), b.GetUntilMs(), b.GetLifted(), b.GetRemoval()}
}

// isReplacementFor reports whether e should replace the given entry, which has the same key.
func (e entry) isReplacementFor(known entry) bool {
	switch {
	case e.since != known.since:
		return e.since > known.since
	case e.lifted != known.lifted:
		return e.lifted
	}
	return e.until > known.until
}

// keyInTenant returns the key of an entry within its tenant. The separator is safe because
// names never contain a zero byte.
func keyInTenant(user, session, channel string) string {
	if session == "" && channel == "" {
		return user
	}
	return user + "\x00" + session + "\x00" + channel
}

func splitKey(key string) (user, session, channel string) {
	user, rest, _ := strings.Cut(key, "\x00")
	session, channel, _ = strings.Cut(rest, "\x00")
	return user, session, channel
}

func keyOfEntry(b *clusterv1.Block) string {
	return keyInTenant(b.GetUser(), b.GetSession(), b.GetChannel())
}

// keyOfBlock returns a key that orders entries across all tenants. It is used as the cursor
// in BlocksAsk.After.
func keyOfBlock(b *clusterv1.Block) string { return b.GetTenant() + "/" + keyOfEntry(b) }

func blockOf(tenant, key string, e entry) *clusterv1.Block {
	user, session, channel := splitKey(key)
	return &clusterv1.Block{
		Tenant:  tenant,
		User:    user,
		Session: session,
		Channel: channel,
		SinceMs: e.since,
		UntilMs: e.until,
		Lifted:  e.lifted,
		Removal: e.removal,
	}
}

// get returns the entry for the given key, or the zero entry if there is none. The caller
// holds mu.
func (l *blockList) get(tenant, key string) (e entry, found bool) {
	if t := l.tenants[tenant]; t != nil {
		e, found = t.byKey[key]
	}
	return e, found
}

// put stores b unless the list already contains a newer entry with the same key. It reports
// whether b was stored. The caller holds mu.
func (l *blockList) put(b *clusterv1.Block) bool {
	tenant, key, e := b.GetTenant(), keyOfEntry(b), listEntryOf(b)
	if known, found := l.get(tenant, key); found {
		if l.keepsBoth {
			e.since, e.until = max(e.since, known.since), max(e.until, known.until)
			b = blockOf(tenant, key, e)
		}
		if !e.isReplacementFor(known) {
			return false
		}
		l.updateTotals(tenant, key, known, -1)
	}
	if l.tenants[tenant] == nil {
		if l.tenants == nil {
			l.tenants = make(map[string]*tenantEntries)
		}
		l.tenants[tenant] = &tenantEntries{byKey: make(map[string]entry)}
	}
	t := l.tenants[tenant]
	t.byKey[key] = e
	t.newest, l.newest = max(t.newest, e.since), max(l.newest, e.since)
	l.updateTotals(tenant, key, e, 1)
	l.unsaved = append(l.unsaved, b)
	return true
}

// removeIf removes the matching entries of a tenant. The caller holds mu.
func (l *blockList) removeIf(tenant string, match func(key string, e entry) bool) {
	t := l.tenants[tenant]
	if t == nil {
		return
	}
	for key, e := range t.byKey {
		if match(key, e) {
			l.updateTotals(tenant, key, e, -1)
			delete(t.byKey, key)
		}
	}
	if len(t.byKey) == 0 {
		delete(l.tenants, tenant)
	}
}

// updateTotals updates the counts and the digest when an entry is added (change is 1) or
// removed (change is -1).
func (l *blockList) updateTotals(tenant, key string, e entry, change int) {
	if l.size += change; e.lifted {
		l.tenants[tenant].lifted += change
	}
	e.removal = nil // its time differs between the nodes
	// Marshal fails only on invalid UTF-8, which is never admitted to a list.
	text, _ := proto.MarshalOptions{Deterministic: true}.Marshal(blockOf(tenant, key, e))
	for i, part := range sha256.Sum256(text) {
		l.sum[i] ^= part
	}
}

// sizeOf returns the number of entries for the given tenant. The caller holds mu.
func (l *blockList) sizeOf(tenant string) int {
	if t := l.tenants[tenant]; t != nil {
		return len(t.byKey)
	}
	return 0
}

// nextTimestamp returns a timestamp that is later than all timestamps in the list, even if
// the nodes' clocks differ.
func (l *blockList) nextTimestamp(now time.Time) (sinceMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(now.UnixMilli(), l.newest+1)
}

// digest returns a hash of the list. Lists with the same entries have the same digest.
func (l *blockList) digest() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.sum[:])
}

// page returns the entries that follow the given cursor, for sending to another node. A
// tenant's keys are sorted only once, so an entry that is added between two pages may be
// missed until the next sync.
func (l *blockList) page(after string) (blocks []*clusterv1.Block, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var prefixes []string
	for tenant := range l.tenants {
		if prefix := tenant + "/"; prefix > after || strings.HasPrefix(after, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	slices.Sort(prefixes)
	removalBytes := 0
	for _, prefix := range prefixes {
		tenant := strings.TrimSuffix(prefix, "/")
		t, first := l.tenants[tenant], 0
		last, continues := strings.CutPrefix(after, prefix)
		if !continues || t.sorted == nil {
			t.sorted = slices.Sorted(maps.Keys(t.byKey))
		}
		if continues {
			first, _ = slices.BinarySearch(t.sorted, last+"\x00")
		}
		for _, key := range t.sorted[first:] {
			if e, found := t.byKey[key]; found {
				if len(blocks) == blocksPage || removalBytes > maxRemovalBytes {
					return blocks, true
				}
				blocks = append(blocks, blockOf(tenant, key, e))
				removalBytes += proto.Size(e.removal)
			}
		}
		t.sorted = nil
	}
	return blocks, false
}

// overflowLog counts the entries that did not fit in a list. It allows at most one overflow
// warning per minute.
type overflowLog struct {
	entries uint64
	tenant  string // tenant whose entries most recently did not fit; empty once the warning has been logged
	logged  time.Time
}

func (o *overflowLog) add(tenant string, entries int) {
	o.entries, o.tenant = o.entries+uint64(entries), tenant
}

// takeOverflow returns the tenant to name in a warning that the list is full, or "" if no
// warning is due.
func (l *blockList) takeOverflow(now time.Time) (tenant string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := &l.overflow
	if o.tenant != "" && now.Sub(o.logged) >= time.Minute {
		tenant, o.tenant, o.logged = o.tenant, "", now
	}
	return tenant
}

// entryCounts returns the number of entries in the list and the number that did not fit.
func (l *blockList) entryCounts() (entries int, overflowed uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.size, l.overflow.entries
}
