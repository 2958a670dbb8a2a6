package check

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/sim/event"
)

// streamDeleted is the ID of the only fault that may destroy confirmed updates.
const streamDeleted = "F55"

// channelKey identifies a key of a state channel.
type channelKey struct{ channel, key string }

// An update is a client's update of a state channel.
type update struct {
	event.Update
	id       string
	at       position // zero until the update is confirmed
	rejected bool
}

// An increment identifies the conditional update that gave a counter a value.
type increment struct {
	channelEpoch
	value int
}

// updates checks invariant I19: each confirmed update is applied exactly once.
type updates struct {
	*runState
	*verdict
	// recent holds the updates of each channel, until their writer deletes their trail.
	recent     map[string][]*update
	increments map[increment]string // the IDs of confirmed conditional updates
	wasDeleted bool                 // a fault has deleted the stream
}

func newUpdates(s *runState, v *verdict) Checker {
	return &updates{runState: s, verdict: v, recent: map[string][]*update{}, increments: map[increment]string{}}
}

func (c *updates) Observe(e *event.Event) {
	switch e.Kind {
	case event.FaultBegan:
		c.wasDeleted = c.wasDeleted || e.Fault == streamDeleted
	case event.UpdateSent:
		if sent := event.Decode[event.Update](e.Text); strings.HasPrefix(sent.Key, event.TrailPrefix) {
			kept := slices.DeleteFunc(c.recent[e.Channel], func(u *update) bool { return slices.Contains(sent.Deletes, u.Key) })
			c.recent[e.Channel] = append(kept, &update{Update: sent, id: e.ID})
		}
	case event.UpdateConfirmed, event.UpdateFailed:
		if i := slices.IndexFunc(c.recent[e.Channel], func(u *update) bool { return u.id == e.ID }); i >= 0 {
			c.recordOutcome(c.recent[e.Channel][i], e)
		}
	}
	// The stored view is always examined, because it follows all outcomes.
	if v := c.copies.view; v != nil && (!c.copies.known || e.Kind == event.KeysStored) {
		c.checkAtomic(v)
		c.checkTrails(v, e.Kind == event.KeysStored && !c.wasDeleted)
	}
}

func (c *updates) recordOutcome(u *update, e *event.Event) {
	u.at, u.rejected = position{e.Epoch, e.Seq}, e.Kind == event.UpdateFailed && e.OK
	if e.Kind != event.UpdateConfirmed || u.Counter == 0 {
		return
	}
	c.countChecks(1)
	step := increment{channelEpoch{e.Channel, e.Epoch}, u.Counter}
	if other := c.increments[step]; other != "" {
		c.recordViolation("the conditional updates %s and %s both incremented the counter of %s to %d", other, u.id, e.Channel, u.Counter)
	}
	c.increments[step] = u.id
}

func (c *updates) checkAtomic(v *view) {
	if left, right := v.value(event.LeftKey), v.value(event.RightKey); left != right {
		c.recordViolation("%s has part of an update at position %s of %s: %s and %s were written separately", v.holder, v.position, v.channel, left, right)
	}
}

// checkTrails compares a view with the outcomes that are known so far. If allEpochs is true,
// the view must also include the updates that were confirmed in other epochs.
func (c *updates) checkTrails(v *view, allEpochs bool) {
	applied := map[string]int{}
	for key, e := range v.keys {
		if strings.HasPrefix(key, event.TrailPrefix) {
			for id := range strings.FieldsSeq(e.Value) {
				applied[id]++
			}
		}
	}
	counter, _ := strconv.Atoi(v.value(event.CounterKey)) // a missing counter is 0
	for _, u := range c.recent[v.channel] {
		due := u.at.epoch == v.epoch && u.at.seq <= v.seq || allEpochs && u.at.epoch != ""
		if due {
			c.countChecks(1)
		}
		switch n := applied[u.id]; {
		case n > 1:
			c.recordViolation("update %s was applied %d times, according to %s at position %s of %s", u.id, n, v.holder, v.position, v.channel)
		case n == 1 && u.rejected:
			c.recordViolation("update %s was rejected, but %s has it at position %s of %s", u.id, v.holder, v.position, v.channel)
		case n == 0 && due:
			c.recordViolation("update %s was confirmed at position %s of %s, but %s lacks it at %s", u.id, u.at, v.channel, v.holder, v.position)
		case n == 1 && counter < u.Counter:
			c.recordViolation("update %s incremented the counter of %s to %d, but %s has %d at position %s", u.id, v.channel, u.Counter, v.holder, counter, v.position)
		}
	}
}

// Finish implements Checker.
func (*updates) Finish(time.Duration) {}
