package recent

import (
	"hash/maphash"
	"sync/atomic"
)

var samplerSeed = maphash.MakeSeed()

// A Sampler keeps a hot path away from the lock of Notes. In each second, it accepts a name once, and
// about as many names as Notes can hold. A rejection only reads shared memory. The zero value is ready,
// and it is safe for concurrent use.
type Sampler struct {
	seen    [2048]atomic.Uint64 // the hash of an accepted name plus the second
	tenants [1024]secondCounter // by the hash of the tenant
	total   secondCounter
}

// Accept reports whether a name should be noted in the given second. It calls isWanted last, and only
// if it would otherwise accept the name.
func (s *Sampler) Accept(tenant, name string, second int64, isWanted func() bool) bool {
	owner := maphash.String(samplerSeed, tenant)
	hash, now := 31*owner+maphash.String(samplerSeed, name), uint32(second)
	seen, share := &s.seen[hash%uint64(len(s.seen))], &s.tenants[owner%uint64(len(s.tenants))]
	if seen.Load() == hash+uint64(now) || share.count(now) >= MaxNotedNames || s.total.count(now) >= MaxNotedTenants*MaxNotedNames || !isWanted() {
		return false
	}
	seen.Store(hash + uint64(now))
	share.add(now)
	s.total.add(now)
	return true
}

// A secondCounter counts the events of the latest second. It can miss simultaneous events.
type secondCounter struct {
	packed atomic.Uint64 // the second in the upper half, and the count in the lower half
}

func (c *secondCounter) count(second uint32) uint32 {
	if v := c.packed.Load(); uint32(v>>32) == second {
		return uint32(v)
	}
	return 0
}

func (c *secondCounter) add(second uint32) {
	c.packed.Store(uint64(second)<<32 | uint64(c.count(second)+1))
}
