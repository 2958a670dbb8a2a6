package detector

import (
	"slices"
	"time"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxClockTrip is the longest heartbeat round-trip time that is accepted for comparing
// clocks. The limit exists because the comparison is only as precise as the round-trip
// time.
const maxClockTrip = time.Second

// clockOffset is the offset of this node's clock from the leader's clock, measured with a
// heartbeat. The leader's own clock may be wrong, so the leader collects the offsets of all
// nodes and distributes the median as the reference.
type clockOffset struct {
	ahead time.Duration // how far this node's clock is ahead of the leader's
	of    string        // ID of the leader whose clock was compared; empty before the first acknowledgment
}

// compareClock updates the clock offset from an acknowledgment. The "trip" parameter is the
// round-trip time, and "middle" is the local time halfway through the round trip.
func (c *Monitor) compareClock(ack *clusterv1.HeartbeatAck, middle time.Time, trip time.Duration) {
	if ack.GetTimeUs() == 0 || trip > maxClockTrip {
		return
	}
	ahead := middle.Sub(time.UnixMicro(ack.GetTimeUs()))
	c.mu.Lock()
	c.clock = clockOffset{ahead, ack.GetLeader()}
	c.mu.Unlock()
	if ack.MiddleAheadUs != nil && c.deps.OnClock != nil {
		c.deps.OnClock(ahead - time.Duration(ack.GetMiddleAheadUs())*time.Microsecond)
	}
}

// medianClockOffset returns how far the median of all clocks is ahead of the leader's
// clock, in microseconds. It returns nil if the offset is unknown. For an even number of
// nodes, it averages the two middle values, so in a two-node cluster neither clock is
// assumed to be correct.
func (c *Monitor) medianClockOffset(fleet []health.Status) *int64 {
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

func (c *Monitor) setMedianOffset(ahead *int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.medianOffset = ahead
}
