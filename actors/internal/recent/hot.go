package recent

import "sync"

// Hot bounds the hot buffers of all channels together. Overflow: the channel
// that has been quiet longest gives its buffer up, which costs its clients no
// more than a Broker.Fetch when they come back. hot.mu is taken before a
// tail's mu, never after.
type Hot struct {
	Limit int // bytes; immutable

	mu             sync.Mutex
	total          int   // guarded by mu
	oldest, newest *Tail // guarded by mu; tails with something in them
}

// Note brings the books up to date with t. fresh says that something was
// published there at now. It returns how many other channels had to give way.
func (h *Hot) Note(t *Tail, fresh bool, now uint32) (evicted int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recount(t)
	if fresh && t.counted > 0 {
		t.touched = now
		h.unlink(t)
		h.push(t)
	}
	for ; h.total > h.Limit && h.oldest != nil; evicted++ {
		h.evict(h.oldest)
	}
	return evicted
}

// Expire gives up the buffers of channels that were quiet since before.
func (h *Hot) Expire(before uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.oldest != nil && int32(h.oldest.touched-before) < 0 {
		h.evict(h.oldest)
	}
}

// Retire takes a tail off the list for good.
func (h *Hot) Retire(t *Tail) {
	t.close()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recount(t)
	h.unlink(t)
}

// Bytes is what all hot buffers hold.
func (h *Hot) Bytes() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}

func (h *Hot) evict(t *Tail) {
	t.forget()
	h.recount(t)
	h.unlink(t)
}

func (h *Hot) recount(t *Tail) {
	size := t.size()
	h.total += size - t.counted
	t.counted = size
}

func (h *Hot) push(t *Tail) {
	t.older, t.newer, t.listed = h.newest, nil, true
	if h.newest != nil {
		h.newest.newer = t
	} else {
		h.oldest = t
	}
	h.newest = t
}

func (h *Hot) unlink(t *Tail) {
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
