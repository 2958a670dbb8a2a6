package host

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// clockMost is how far this node's clock may be from the others'. What heartbeats
// say is good to half a second; tokens forgive auth.leeway, 30 s by default.
const clockMost = 5 * time.Second

// Clock is how far the clock of this machine is from those of the other nodes.
type Clock struct {
	ahead atomic.Pointer[time.Duration] // nil: not known
	wrong *conditions.Condition
}

// NewClock returns a clock of which nothing is known yet.
func NewClock(node string, log *conditions.Log) *Clock {
	return &Clock{wrong: log.New(conditions.Kind{Began: "the clock of this machine differs from the others': see chronyc tracking", Over: "the clock is right again",
		Grace: conditions.DefaultGrace}, "node", node)}
}

// Take has the offset that the answer to each heartbeat brings.
func (c *Clock) Take(ahead time.Duration) {
	c.ahead.Store(&ahead)
	if text := c.text(); text != "" {
		c.wrong.Report(fmt.Errorf("it is %s", text))
	} else {
		c.wrong.Report(nil)
	}
}

// text is "20s ahead", or empty while the clock is right or nothing is known.
func (c *Clock) text() string {
	ahead := c.ahead.Load()
	switch {
	case ahead == nil || ahead.Abs() <= clockMost:
		return ""
	case *ahead > 0:
		return ahead.Round(time.Second).String() + " ahead"
	}
	return ahead.Abs().Round(time.Second).String() + " behind"
}

// Seconds is the offset for the metric, NaN while it is not known.
func (c *Clock) Seconds() float64 {
	if ahead := c.ahead.Load(); ahead != nil {
		return ahead.Seconds()
	}
	return math.NaN()
}

// Troubles returns that the clock is wrong, or nothing.
func (c *Clock) Troubles() []*clusterv1.Trouble {
	if text := c.text(); text != "" {
		return []*clusterv1.Trouble{{What: "its clock is " + text + " of the others'", Runbook: "a-clock-is-wrong"}}
	}
	return nil
}
