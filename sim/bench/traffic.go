package bench

import (
	"context"
	"fmt"

	"hawser/sim/bench/server"
)

// trafficBursts lists the burst sizes that the idle scenario publishes before its second
// measurement.
var trafficBursts = []int{1, 16, 1, 16, 1, 16}

// measureAfterTraffic delivers publications to every connection of s and returns the server's
// usage immediately afterwards. It does not force a garbage collection, so the result includes
// any buffers and caches that the traffic has left behind.
func measureAfterTraffic(ctx context.Context, t *target, o options, s *swarm, channel string) (server.Usage, error) {
	publisher, err := t.publisher(ctx, o, channel)
	if err != nil {
		return server.Usage{}, err
	}
	defer publisher.close()
	f := &fanout{target: t, options: o, swarm: s, publisher: publisher, payload: newStampedPayload(o.payload)}
	for _, burst := range trafficBursts {
		complete, err := f.runRound(ctx, burst)
		if err != nil {
			return server.Usage{}, err
		}
		if !complete {
			return server.Usage{}, fmt.Errorf("bench: publications were not delivered within %v", o.tolerance)
		}
		s.takeCounts()
	}
	return t.meter.Read(ctx)
}
