package fair

// Counter counts how much of a resource each key holds. It has no entry for a key that holds
// nothing.
type Counter[K comparable] struct {
	// Capacity is the size of the resource. It may be changed at any time.
	Capacity int

	used int
	held map[K]int
}

// Admits reports whether an item fits into both the free capacity and the key's share.
func (c *Counter[K]) Admits(key K, cost int, s Share) bool {
	return cost <= c.Free() && s.Admits(c.held[key], c.Free(), cost)
}

// Add charges n to the resource once, and to each of the keys. An item has several keys if it
// counts toward nested groups, such as a user and a tenant. A negative n releases the amount.
// Add does not check any limit.
func (c *Counter[K]) Add(n int, keys ...K) {
	if c.held == nil {
		c.held = make(map[K]int)
	}
	c.used += n
	for _, key := range keys {
		if held := c.held[key] + n; held == 0 {
			delete(c.held, key)
		} else {
			c.held[key] = held
		}
	}
}

// Held returns the amount that a key holds.
func (c *Counter[K]) Held(key K) int { return c.held[key] }

// Used returns the amount that all keys hold together.
func (c *Counter[K]) Used() int { return c.used }

// Free returns the unused capacity. It is negative if the capacity has been exceeded.
func (c *Counter[K]) Free() int { return c.Capacity - c.used }

// Keys returns the number of keys that hold something.
func (c *Counter[K]) Keys() int { return len(c.held) }
