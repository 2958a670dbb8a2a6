package ring

import clusterv1 "hawser/proto/cluster/v1"

// MinDrainRate is the lower bound of the default drain rate, in sessions per second. It
// lets a node with few clients drain quickly.
const MinDrainRate = 50

// DrainRate returns the rate of a drain, in sessions per second. The sessions parameter is
// the node's session count when the drain started. If the drain does not specify a rate,
// the node moves 2% of that count per second, or MinDrainRate sessions per second if that
// is more. By default, a drain therefore takes no more than about 50 seconds, regardless of
// the node's size.
//
// DrainRate is used to pace drains and to estimate their remaining time. Apply does not
// call it.
func DrainRate(d *clusterv1.Drain, sessions int) int {
	if configured := d.GetRate(); configured != 0 {
		return int(configured)
	}
	return max(MinDrainRate, sessions/50)
}
