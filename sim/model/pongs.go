package model

import (
	"context"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/latency"
	"hawser/sim/fault"
)

// usualPong is the round-trip time of a client ping on a healthy node.
const usualPong = 40 * time.Millisecond

// delayPongs switches the targeted nodes to a canary (trial) release that responds slowly
// to client pings.
func (w *world) delayPongs(_ context.Context, f *fault.Fault) error {
	return w.setPongDelay(f, time.Duration(f.Value("delay")*float64(time.Second)))
}

// restorePongs removes the ping delay. The nodes stay on the canary release.
func (w *world) restorePongs(_ context.Context, f *fault.Fault) error { return w.setPongDelay(f, 0) }

func (w *world) setPongDelay(f *fault.Fault, delay time.Duration) error {
	if w.pongDelays == nil {
		w.pongDelays = make(map[string]time.Duration)
	}
	return w.forEachTarget(f, func(n *member) error {
		w.pongDelays[n.id] = delay
		return nil
	})
}

// addRoundTrips adds two things to a heartbeat: the name of the node's release, and the
// ping latency samples for one second. Each session contributes one sample per ping
// interval. Nothing is added until the scenario introduces a second release.
func (n *member) addRoundTrips(b *clusterv1.Heartbeat) {
	if n.w.pongDelays == nil {
		return
	}
	delay, canary := n.w.pongDelays[n.id]
	if canary {
		b.Release = "canary"
	}
	var trips latency.Shared
	for range time.Duration(b.GetSessions()) * time.Second / n.w.cfg.Edge.PingInterval {
		trips.Add(usualPong + delay)
	}
	b.RoundTrips = []*clusterv1.RoundTrips{{Counts: trips.Since(new(latency.Mark))}}
}
