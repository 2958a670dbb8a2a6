package recent

import "sync"

// Cache limits the total size of all hot buffers. When the limit is exceeded, it evicts the
// buffer of the least recently active channel. Clients of that channel then recover through
// Broker.Fetch. Cache.mu must be acquired before Tail.mu.
type Cache struct {
	Limit int // maximum total size of the hot buffers, in bytes; immutable

	mu             sync.Mutex
	total          int   // guarded by mu
	oldest, newest *Tail // guarded by mu; the ends of a list of non-empty buffers, ordered by time of last publication
}

// Update records the current size of t's hot buffer and enforces h.Limit. If t has just
// received a publication, pass true for "fresh" and the publication's arrival time for
// "now". Update returns the number of buffers that it evicted.
func (h *Cache) Update(t *Tail, fresh bool, now uint32) (evicted int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.updateSize(t)
	if fresh && t.countedBytes > 0 {
		t.lastItemAt = now
		h.unlink(t)
		h.push(t)
	}
	for ; h.total > h.Limit && h.oldest != nil; evicted++ {
		h.evict(h.oldest)
	}
	return evicted
}

// Expire evicts the buffers of channels whose last publication arrived before the given
// time.
func (h *Cache) Expire(before uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.oldest != nil && int32(h.oldest.lastItemAt-before) < 0 {
		h.evict(h.oldest)
	}
}

// Clear evicts all buffers.
func (h *Cache) Clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.oldest != nil {
		h.evict(h.oldest)
	}
}

// Remove closes t and permanently removes it from the cache.
func (h *Cache) Remove(t *Tail) {
	t.close()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.updateSize(t)
	h.unlink(t)
}

// Bytes returns the total size of all hot buffers.
func (h *Cache) Bytes() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}

func (h *Cache) evict(t *Tail) {
	t.Evict()
	h.updateSize(t)
	h.unlink(t)
}

func (h *Cache) updateSize(t *Tail) {
	size := t.size()
	h.total += size - t.countedBytes
	t.countedBytes = size
}

func (h *Cache) push(t *Tail) {
	t.older, t.newer, t.listed = h.newest, nil, true
	if h.newest != nil {
		h.newest.newer = t
	} else {
		h.oldest = t
	}
	h.newest = t
}

func (h *Cache) unlink(t *Tail) {
	if !t.listed {
		return
	}
	if t.older != nil {
		t.older.newer = t.newer
	} else {
		h.oldest = t.newer
	}
	if t.newer != nil {
		t.newer.older = t.older
	} else {
		h.newest = t.older
	}
	t.older, t.newer, t.listed = nil, nil, false
}
