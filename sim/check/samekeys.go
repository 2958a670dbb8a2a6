package check

import (
	"time"

	"hawser/sim/event"
)

// sameKeys checks invariant I18: a position of a state channel identifies one map.
type sameKeys struct {
	*runState
	*verdict
}

func newSameKeys(s *runState, v *verdict) Checker { return &sameKeys{s, v} }

func (c *sameKeys) Observe(*event.Event) {
	v, previous := c.copies.view, c.copies.previous
	if v == nil {
		return
	}
	if c.copies.known {
		c.countChecks(1)
	}
	if c.copies.rival != "" {
		detail := ""
		if newest := c.copies.newest[channelEpoch{v.channel, v.epoch}]; newest.seq == v.seq {
			detail = ": " + differenceOf(v, newest)
		}
		c.recordViolation("%s and %s have different maps at position %s of %s%s", v.holder, c.copies.rival, v.position, v.channel, detail)
	}
	if previous != nil && previous.epoch == v.epoch && previous.seq > v.seq {
		c.recordViolation("%s went back from position %s to %s of %s", v.holder, previous.position, v.position, v.channel)
	}
}

// Finish implements Checker.
func (*sameKeys) Finish(time.Duration) {}

// convergedKeys checks invariant L7: every connected client ends with the stored map.
type convergedKeys struct {
	*runState
	*verdict
}

func newConvergedKeys(s *runState, v *verdict) Checker { return &convergedKeys{s, v} }

func (c *convergedKeys) Observe(e *event.Event) {
	if e.Kind != event.KeysStored || !c.isStateQuiet() {
		return
	}
	if !e.OK {
		c.countChecks(1)
		c.recordViolation("%s could not be read from its stream: %s", e.Channel, e.Text)
		return
	}
	stored := c.copies.view
	for _, name := range sortedKeys(c.copies.clients) {
		v := c.copies.clients[name][e.Channel]
		if v == nil || !c.Client(name).Online {
			continue
		}
		c.countChecks(1)
		if v.position != stored.position {
			c.recordViolation("%s ended at position %s of %s, but the stream is at %s", name, v.position, e.Channel, stored.position)
		} else if difference := differenceOf(v, stored); difference != "" {
			c.recordViolation("%s ended with the wrong map of %s: %s", name, e.Channel, difference)
		}
	}
}

// Finish implements Checker.
func (*convergedKeys) Finish(time.Duration) {}

// isStateQuiet reports whether state channels have had time to recover from the last fault.
func (s *runState) isStateQuiet() bool {
	return s.Healed.Happened && s.Now >= s.Healed.At+s.times.stateLimit()
}
