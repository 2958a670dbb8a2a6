package ordered

import (
	"context"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// markerBackoff spaces the checks of AwaitMarker.
var markerBackoff = backoff.Policy{First: time.Millisecond, Max: 100 * time.Millisecond}

// AwaitMarker blocks until the Receiver has been told of a purge marker in s, or of a gap that includes the marker. It
// returns at once if the node does not subscribe to the channel.
func (cs *Channels) AwaitMarker(ctx context.Context, s *history.Stream, tenant, name, epoch string, marker uint64) error {
	asked := cs.newChannel(s, tenant, name)
	l, results := asked.tracker, make(chan bool, 1)
	for attempt := 0; ; attempt++ {
		if !l.lane.Post(func() { results <- l.reachMarker(l.channels[asked.subject], epoch, marker) }) {
			return status.ErrStopping
		}
		select {
		case isReached := <-results:
			if isReached {
				return nil
			}
		case <-ctx.Done():
		}
		if ctx.Err() != nil || !ticks.Sleep(ctx, markerBackoff.Delay(attempt)) {
			return ctx.Err()
		}
	}
}

// reachMarker reports whether a channel, which may be nil, has passed a marker. Otherwise, it makes sure that the
// marker is read from the stream if its live copy is lost.
func (l *tracker) reachMarker(c *channel, epoch string, marker uint64) bool {
	switch {
	case c == nil || c.state == stateIdle:
		return true
	case !c.hasPosition || c.epoch != epoch:
		return false
	case c.chain.last >= marker || c.chain.through >= marker:
		return true
	}
	c.target = max(c.target, marker)
	l.awaitTarget(c, checkGrace)
	return false
}
