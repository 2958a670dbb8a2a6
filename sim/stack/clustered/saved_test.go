//go:build slow

package clustered

import (
	"maps"
	"math/rand/v2"
)

// This file keeps the positions of the clients that have left.

// loadCursors returns a copy of a saved or parked position for each channel, or a new cursor if the channel has none.
func (r *record) loadCursors(rng *rand.Rand, channels []*channel, isParked bool) (cursors []*cursor) {
	defer r.lock()()
	for _, c := range channels {
		switch {
		case isParked && c.parked != nil:
			cursors = append(cursors, c.parked.clone())
		case len(c.saved) > 0:
			cursors = append(cursors, pick(rng, c.saved).clone())
		default:
			cursors = append(cursors, &cursor{channel: c})
		}
	}
	return cursors
}

// saveCursors keeps the positions of a client that has left. Each replaces a random one, so some grow old.
func (r *record) saveCursors(cursors []*cursor) {
	const kept = 2
	defer r.lock()()
	for _, left := range cursors {
		if left.at.epoch == "" {
			continue
		}
		c := left.channel
		c.newest = left.clone()
		if len(c.saved) < kept {
			c.saved = append(c.saved, c.newest)
		} else {
			c.saved[rand.N(kept)] = c.newest
		}
	}
}

// parkCursors keeps the newest position of each channel until the next call.
func (r *record) parkCursors() {
	defer r.lock()()
	for _, c := range r.subscribable() {
		c.parked = c.newest
	}
}

func (c *cursor) clone() *cursor {
	copied := *c
	copied.received, copied.keys = maps.Clone(c.received), maps.Clone(c.keys)
	return &copied
}
