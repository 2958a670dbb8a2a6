package detector

import (
	"slices"
	"time"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxClockTrip is the longest round trip of a heartbeat that is used to compare clocks:
// the leader read its own at some moment in between.
const maxClockTrip = time.Second

// clock is what a node knows of its own clock. Each node compares it with the leader's
// by the round trip of a heartbeat. The leader learns from the heartbeats how the
// clocks lie around its own, and sends all nodes the middle: its own may be the wrong
// one.
type clock struct {
	ahead time.Duration // of the clock of of
	of    string        // a leader; empty before the first answer
}

// compare takes the leader's clock from an ack that came after trip. middle is
// what this node's clock showed half-way.
func (c *Control) compare(ack *clusterv1.HeartbeatAck, middle time.Time, trip time.Duration) {
	if ack.GetTimeUs() == 0 || trip > maxClockTrip {
		return
	}
	ahead := middle.Sub(time.UnixMicro(ack.GetTimeUs()))
	c.mu.Lock()
	c.clock = clock{ahead, ack.GetLeader()}
	c.mu.Unlock()
	if ack.MiddleAheadUs != nil && c.deps.OnClock != nil {
		c.deps.OnClock(ahead - time.Duration(ack.GetMiddleAheadUs())*time.Microsecond)
	}
}

// middleClock is how far the middle of the clocks is ahead of this leader's, by
// the last heartbeats; nil: not known. With an even number of nodes it is between
// the two in the middle, so of two nodes neither is right.
func (c *Control) middleClock(fleet []health.Status) *int64 {
	var all []int64
	for _, s := range fleet {
		if s.Heartbeat.GetClockOf() == c.cfg.NodeID && s.Silence < leaderLife {
			all = append(all, s.Heartbeat.GetClockAheadUs())
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.Sort(all)
	return new((all[(len(all)-1)/2] + all[len(all)/2]) / 2)
}

func (c *Control) setMiddle(ahead *int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.middle = ahead
}
