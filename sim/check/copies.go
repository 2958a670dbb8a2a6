package check

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"hawser/sim/event"
)

// maxViews is the number of positions per state channel and epoch that are always retained.
const maxViews = 4096

// A view is the map of a state channel at one position. It is immutable.
type view struct {
	position
	holder  string // a client's name, or "the stream"
	channel string
	keys    event.Keys
}

// value returns the value of a key, or "" if the key does not exist.
func (v *view) value(key string) string {
	if e := v.keys[key]; e != nil {
		return e.Value
	}
	return ""
}

// A sighting summarizes the first view of a position.
type sighting struct {
	holder string
	hash   uint64
}

// channelEpoch identifies a range of comparable positions.
type channelEpoch struct{ channel, epoch string }

// copies tracks the maps of state channels for the checkers of guarantee P14.
type copies struct {
	clients map[string]map[string]*view // by client and channel
	seen    map[channelEpoch]map[uint64]sighting
	newest  map[channelEpoch]*view

	// These fields describe the current event. If it has no view, they are zero.
	view     *view
	previous *view  // the same client's previous view of the channel; may be nil
	known    bool   // the position has been seen before
	rival    string // the holder of an earlier view of the position that has different keys
	replaced *view  // the newest view of the epoch until now, if the view is newer; may be nil
}

func newCopies() *copies {
	return &copies{clients: map[string]map[string]*view{}, seen: map[channelEpoch]map[uint64]sighting{}, newest: map[channelEpoch]*view{}}
}

func (c *copies) observe(e *event.Event) {
	c.view, c.previous, c.known, c.rival, c.replaced = nil, nil, false, "", nil
	switch {
	case e.Kind == event.ClientEnded:
		delete(c.clients, e.Client)
	case e.Kind == event.KeysStored && e.OK:
		c.add(&view{position{e.Epoch, e.Seq}, "the stream", e.Channel, event.Decode[event.Keys](e.Text)})
	case e.Kind == event.KeysSeen:
		if c.clients[e.Client] == nil {
			c.clients[e.Client] = map[string]*view{}
		}
		keys := event.Keys{}
		if c.previous = c.clients[e.Client][e.Channel]; c.previous != nil && !e.OK {
			maps.Copy(keys, c.previous.keys)
		}
		maps.Copy(keys, event.Decode[event.Keys](e.Text))
		maps.DeleteFunc(keys, func(_ string, e *event.Entry) bool { return e == nil })
		c.add(&view{position{e.Epoch, e.Seq}, e.Client, e.Channel, keys})
		c.clients[e.Client][e.Channel] = c.view
	}
}

func (c *copies) add(v *view) {
	c.view = v
	id, hash := channelEpoch{v.channel, v.epoch}, hashKeys(v.keys)
	if c.seen[id] == nil {
		c.seen[id] = map[uint64]sighting{}
	}
	seen := c.seen[id]
	first, known := seen[v.seq]
	if c.known = known; known {
		if first.hash != hash {
			c.rival = first.holder
		}
		return
	}
	if seen[v.seq] = (sighting{v.holder, hash}); len(seen) > 2*maxViews {
		for _, seq := range slices.Sorted(maps.Keys(seen))[:maxViews] {
			delete(seen, seq)
		}
	}
	if newest := c.newest[id]; newest == nil || v.seq > newest.seq {
		c.replaced, c.newest[id] = newest, v
	}
}

// hashKeys returns a hash that does not depend on the order of iteration.
func hashKeys(keys event.Keys) (sum uint64) {
	h := fnv.New64a()
	for key, e := range keys {
		h.Reset()
		_, _ = h.Write([]byte(key + "\x00" + e.Value + "\x00" + e.Status + "\x00" + e.Session)) // a hash never fails
		sum += h.Sum64()
	}
	return sum
}

// differenceOf describes the first key in which two views differ, or returns "" if there is none.
func differenceOf(a, b *view) string {
	for _, key := range slices.Concat(sortedKeys(a.keys), sortedKeys(b.keys)) {
		if x, y := describeEntry(a.keys[key]), describeEntry(b.keys[key]); x != y {
			return fmt.Sprintf("key %q is %s for %s and %s for %s", key, x, a.holder, y, b.holder)
		}
	}
	return ""
}

func describeEntry(e *event.Entry) string {
	switch {
	case e == nil:
		return "missing"
	case e.Status+e.Session == "":
		return e.Value
	}
	return fmt.Sprintf("%q (%s)", e.Value, e.Status+e.Session)
}
