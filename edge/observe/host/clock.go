package host

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// maxClockOffset is the largest acceptable difference between this node's clock and the
// clocks of the other nodes. Heartbeats measure the offset to within half a second. For
// comparison, token validation tolerates an offset of up to auth.leeway, which is 30
// seconds by default.
const maxClockOffset = 5 * time.Second

// Clock tracks the offset between this machine's clock and the clocks of the other nodes.
type Clock struct {
	ahead     atomic.Pointer[time.Duration] // how far this clock is ahead of the other nodes' clocks; nil if unknown
	outOfSync *conditions.Condition
}

// NewClock returns a Clock whose offset is not known yet.
func NewClock(node string, log *conditions.Log) *Clock {
	return &Clock{outOfSync: log.New(conditions.Kind{Began: "this machine's clock is out of sync with the other nodes; check time synchronization, for example with \"chronyc tracking\"", Over: "this machine's clock is in sync again",
		Grace: conditions.DefaultGrace}, "node", node)}
}

// SetOffset records the clock offset that was reported in a heartbeat response. A positive
// value means that this node's clock is ahead.
func (c *Clock) SetOffset(ahead time.Duration) {
	c.ahead.Store(&ahead)
	if text := c.describe(); text != "" {
		c.outOfSync.Report(fmt.Errorf("the clock is %s", text))
	} else {
		c.outOfSync.Report(nil)
	}
}

// describe returns a phrase such as "20s ahead". It returns "" if the offset is unknown or
// within maxClockOffset.
func (c *Clock) describe() string {
	ahead := c.ahead.Load()
	switch {
	case ahead == nil || ahead.Abs() <= maxClockOffset:
		return ""
	case *ahead > 0:
		return ahead.Round(time.Second).String() + " ahead"
	}
	return ahead.Abs().Round(time.Second).String() + " behind"
}

// Seconds returns the offset in seconds, or NaN if it is unknown.
func (c *Clock) Seconds() float64 {
	if ahead := c.ahead.Load(); ahead != nil {
		return ahead.Seconds()
	}
	return math.NaN()
}

// Troubles returns a problem report if the clock is out of sync.
func (c *Clock) Troubles() []*clusterv1.Trouble {
	if text := c.describe(); text != "" {
		return []*clusterv1.Trouble{{What: "the node's clock is " + text + " compared with the other nodes", Runbook: "a-clock-is-wrong"}}
	}
	return nil
}
