package detector

import (
	"fmt"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/wakeup"
)

// rejoinBackoff is the delay before an evicted node registers again. It doubles whenever the
// node is evicted again within rejoinWindow, because every eviction of a flapping node forces
// sessions to move.
var rejoinBackoff = backoff.Policy{First: time.Second, Max: 5 * time.Minute}

const (
	rejoinWindow = 10 * time.Minute
	rejoinRetry  = 5 * time.Second // delay after a failed registration
)

// replacedAfter is how long the ring must show a later incarnation before this node
// concludes that another process has taken its ID. The delay is needed because the later
// incarnation may come from this process's own recent registration.
const replacedAfter = 5 * time.Second

// selfWatch is the state that watchLoop uses to monitor this node's own record in the ring.
type selfWatch struct {
	evicted  uint64    // this node's incarnation number when OnEvicted was last called
	later    time.Time // when a later incarnation first appeared in the ring; zero if there is none
	replaced bool      // OnReplaced has been called
}

// watchSelf checks the ring to see whether this node has been evicted or replaced by
// another process.
func (c *Monitor) watchSelf(w *selfWatch, now time.Time) {
	own, record := c.ownIncarnation.Load(), c.deps.View().Node(c.cfg.NodeID)
	if own == 0 || record == nil {
		return
	}
	switch {
	case record.GetIncarnation() > own:
		c.watchReplaced(w, record.GetIncarnation(), own, now)
		return
	case isEvicted(record, own) && w.evicted != own:
		w.evicted = own
		c.emit(Evicted, c.cfg.NodeID, record.GetReason())
		if c.deps.OnEvicted != nil {
			c.deps.OnEvicted(record.GetReason())
		}
		wakeup.Send(c.evictedSignal)
	}
	w.later = time.Time{}
}

// isEvicted reports whether record marks the given incarnation as DOWN.
func isEvicted(record *clusterv1.Node, own uint64) bool {
	return record.GetIncarnation() == own && record.GetState() == clusterv1.NodeState_NODE_STATE_DOWN
}

func (c *Monitor) watchReplaced(w *selfWatch, theirs, own uint64, now time.Time) {
	if w.later.IsZero() {
		w.later = now
	}
	if w.replaced || now.Sub(w.later) < replacedAfter {
		return
	}
	w.replaced = true
	c.emit(Replaced, c.cfg.NodeID,
		fmt.Sprintf("the ring has incarnation %d of this node, but this process is incarnation %d: "+
			"another process uses the same node ID or data directory; stop one of the two processes", theirs, own))
	if c.deps.OnReplaced != nil {
		c.deps.OnReplaced(theirs)
	}
}

// rejoinLoop registers this node again after each eviction, until Close is called.
func (c *Monitor) rejoinLoop() {
	var last time.Time
	wait := rejoinBackoff.First
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.evictedSignal:
		}
		if c.deps.Register == nil {
			continue
		}
		wait = rejoinBackoff.Next(wait)
		if last.IsZero() || time.Since(last) > rejoinWindow {
			wait = rejoinBackoff.First
		}
		last = time.Now()
		if !sleepUntil(c.ctx, last.Add(c.withJitter(wait))) {
			return
		}
		c.rejoin()
	}
}

// rejoin retries the registration until it succeeds or the Monitor is closed. No attempt is
// made while NATS is disconnected, because the node would just be evicted again.
func (c *Monitor) rejoin() {
	for c.isStillEvicted() {
		if c.deps.Gossip.Connected() {
			if err := c.deps.Register(c.ctx); err != nil {
				c.rejoinFailure.Report(err)
			} else {
				c.rejoinFailure.Report(nil)
				c.emit(Rejoined, c.cfg.NodeID, "registered again")
				return
			}
		}
		if !sleepUntil(c.ctx, time.Now().Add(c.withJitter(rejoinRetry))) {
			return
		}
	}
}

// isStillEvicted reports whether the ring still marks this process's incarnation as DOWN.
func (c *Monitor) isStillEvicted() bool {
	return isEvicted(c.deps.View().Node(c.cfg.NodeID), c.ownIncarnation.Load())
}
