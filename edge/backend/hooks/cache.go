package hooks

import (
	"container/list"
	"crypto/sha256"
	"hash/maphash"
	"strconv"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
)

const (
	maxCacheBytes = 16 << 20
	// maxCacheTime is the longest time that a decision is cached, regardless of its
	// cache_ms field.
	maxCacheTime = time.Hour
	// maxOwnerEntries is the maximum number of cache entries for one user or one anonymous
	// session.
	maxOwnerEntries = 512
	// entryBytes is the estimated memory overhead of a cache entry, excluding the hook
	// response that it stores.
	entryBytes = 512
)

// cache stores the decisions whose cache_ms field is set. When the cache is full, it evicts
// the oldest entry of the tenant that uses the most memory. When a user exceeds
// maxOwnerEntries, the cache evicts one of that user's entries.
//
// Evicting an approval costs only an extra request. Evicting a denial is riskier, because
// the hooks.outage policy could then approve a request that the backend has denied. The
// cache therefore reports each evicted denial through a callback.
type cache struct {
	// Immutable after New.
	maxBytes int
	seed     maphash.Seed
	evicted  func(from requester, until time.Time)

	mu      sync.Mutex // guards all other fields
	entries map[cacheKey]*entry
	tenants map[string]*tenantCache
	bytes   int
	// epochs counts the calls to invalidate. It is indexed by a hash of the tenant.
	epochs [64]uint64
}

type cacheKey [sha256.Size]byte

// cacheSlot identifies where the backend's response to a hook request may be cached.
type cacheSlot struct {
	key       cacheKey
	epoch     uint64
	cacheable bool
}

type tenantCache struct {
	bytes  int
	order  list.List // list of *entry, oldest first
	owners map[owner]map[*entry]struct{}
}

// owner is the user or anonymous session that a cache entry belongs to. If a connect hook's
// response does not specify a user, its entry belongs to the zero value of this type.
type owner struct{ user, session string }

type entry struct {
	key       cacheKey
	tenant    string
	requester requester
	owners    []owner // has two elements if the connect hook's response and the token specify different users
	decision  decision
	at, until time.Time
	bytes     int
	element   *list.Element
}

func newCache(evicted func(requester, time.Time)) *cache {
	return &cache{
		maxBytes: maxCacheBytes,
		seed:     maphash.MakeSeed(),
		evicted:  evicted,
		entries:  make(map[cacheKey]*entry),
		tenants:  make(map[string]*tenantCache),
	}
}

// keyOf returns the cache key of a connect or subscribe request. For a subscribe request,
// all sessions of a user share the same key.
func keyOf(r *request) (key cacheKey, cacheable bool) {
	message := r.message
	switch m := message.(type) {
	case *appv1.ConnectHook:
	case *appv1.SubscribeHook:
		if m.User != "" {
			shared := proto.CloneOf(m)
			shared.Session = ""
			message = shared
		}
	default:
		return key, false
	}
	prefix := strconv.AppendBool([]byte(r.hook), r.isRaw) // a reload can change whether a path is raw
	encoded, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(prefix, message)
	return sha256.Sum256(encoded), err == nil
}

func (c *cache) epochOf(tenant string) *uint64 {
	return &c.epochs[maphash.String(c.seed, tenant)%uint64(len(c.epochs))]
}

// find returns a copy of the cached decision for a request. On a cache miss, it returns nil
// and a slot to pass to store.
func (c *cache) find(r *request, now time.Time) (decision, cacheSlot) {
	key, cacheable := keyOf(r)
	if !cacheable {
		return nil, cacheSlot{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	isUsable := e != nil && !r.fresh && now.Before(e.until)
	if e != nil && !isUsable {
		c.remove(e)
		e = nil
	}
	if e == nil {
		return nil, cacheSlot{key, *c.epochOf(r.tenant), true}
	}
	d := proto.Clone(e.decision).(decision)
	if connect, ok := d.(*appv1.ConnectDecision); ok && connect.ExpiresMs > 0 {
		connect.ExpiresMs -= min(connect.ExpiresMs-1, uint64(max(now.Sub(e.at).Milliseconds(), 0)))
	}
	return d, cacheSlot{}
}

// store caches a decision whose cache_ms field is set. It does nothing if the tenant's
// entries have been invalidated since the call to find, because the decision may then be
// out of date.
func (c *cache) store(slot cacheSlot, r *request, d decision, now time.Time) {
	if !slot.cacheable {
		return
	}
	e := newEntry(slot.key, r, d, now)
	if e == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if *c.epochOf(r.tenant) != slot.epoch || e.bytes > maxCacheBytes/maxOwnerEntries {
		return
	}
	if old := c.entries[e.key]; old != nil {
		c.remove(old)
	}
	t := c.insert(e)
	if own := t.owners[e.owners[0]]; len(own) > maxOwnerEntries {
		c.evict(leastValuable(own, now), now)
	}
	for c.bytes > c.maxBytes {
		c.evict(c.largestTenant().order.Front().Value.(*entry), now)
	}
}

// newEntry returns a cache entry for a decision, or nil if the decision must not be cached.
func newEntry(key cacheKey, r *request, d decision, now time.Time) *entry {
	cacheMs := d.(interface{ GetCacheMs() uint64 }).GetCacheMs()
	life := time.Duration(min(cacheMs, uint64(maxCacheTime.Milliseconds()))) * time.Millisecond
	connect, _ := d.(*appv1.ConnectDecision)
	if connect.GetExpiresMs() > 0 {
		life = min(life, LifetimeOf(connect.ExpiresMs))
	}
	if life == 0 {
		return nil
	}
	e := &entry{
		key:       key,
		tenant:    r.tenant,
		requester: r.requester,
		decision:  proto.Clone(d).(decision),
		at:        now,
		until:     now.Add(life),
		bytes:     entryBytes + proto.Size(d),
	}
	if user := connect.GetUser(); user != "" && user != r.requester.user {
		e.owners = append(e.owners, owner{user: user})
	}
	if user := r.requester.user; user != "" {
		e.owners = append(e.owners, owner{user: user})
	}
	if e.owners == nil {
		e.owners = []owner{{session: r.session}}
	}
	return e
}

func (c *cache) insert(e *entry) *tenantCache {
	t := c.tenants[e.tenant]
	if t == nil {
		t = &tenantCache{owners: make(map[owner]map[*entry]struct{})}
		c.tenants[e.tenant] = t
	}
	for _, o := range e.owners {
		if t.owners[o] == nil {
			t.owners[o] = make(map[*entry]struct{})
		}
		t.owners[o][e] = struct{}{}
	}
	c.entries[e.key], e.element = e, t.order.PushBack(e)
	c.bytes, t.bytes = c.bytes+e.bytes, t.bytes+e.bytes
	return t
}

func (c *cache) remove(e *entry) {
	t := c.tenants[e.tenant]
	for _, o := range e.owners {
		delete(t.owners[o], e)
		if len(t.owners[o]) == 0 {
			delete(t.owners, o)
		}
	}
	delete(c.entries, e.key)
	t.order.Remove(e.element)
	c.bytes, t.bytes = c.bytes-e.bytes, t.bytes-e.bytes
	if t.bytes == 0 {
		delete(c.tenants, e.tenant)
	}
}

func (c *cache) evict(e *entry, now time.Time) {
	c.remove(e)
	if e.decision.GetError() != nil && now.Before(e.until) {
		c.evicted(e.requester, e.until)
	}
}

// leastValuable chooses the entry to evict. It returns an expired entry if possible, and
// the oldest entry otherwise.
func leastValuable(entries map[*entry]struct{}, now time.Time) (oldest *entry) {
	for e := range entries {
		if !now.Before(e.until) {
			return e
		}
		if oldest == nil || e.at.Before(oldest.at) {
			oldest = e
		}
	}
	return oldest
}

// largestTenant returns the tenant whose entries use the most memory.
func (c *cache) largestTenant() (largest *tenantCache) {
	for _, t := range c.tenants {
		if largest == nil || t.bytes > largest.bytes {
			largest = t
		}
	}
	return largest
}

// invalidate implements Client.Invalidate.
func (c *cache) invalidate(tenant, user, session string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*c.epochOf(tenant)++
	t := c.tenants[tenant]
	if t == nil {
		return
	}
	removeAll := func(o owner) {
		for e := range t.owners[o] {
			c.remove(e)
		}
	}
	switch {
	case user != "":
		removeAll(owner{user: user})
	case session != "" && t.owners[owner{session: session}] != nil:
		removeAll(owner{session: session})
		removeAll(owner{}) // also removes the connect hook's response that admitted the session
	default: // the session's user is unknown, so it could be any user
		for _, entries := range t.owners {
			for e := range entries {
				if e.decision.GetError() == nil {
					c.remove(e)
				}
			}
		}
	}
}
