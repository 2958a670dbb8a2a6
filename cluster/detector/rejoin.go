package detector

import (
	"fmt"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// How long an evicted node waits before it registers anew. It doubles with
// each eviction that follows another within rejoinWindow: a node that comes
// and goes moves sessions each time.
const (
	rejoinLeast  = time.Second
	rejoinMost   = 5 * time.Minute
	rejoinWindow = 10 * time.Minute
	rejoinRetry  = 5 * time.Second // after a registration that failed
)

// replacedFor is how long the ring must have a later start of this node until
// that counts as another process with its id. Before that, it may be this
// process, whose own registration is on the way.
const replacedFor = 5 * time.Second

// selfWatch is what watchLoop remembers of this node's own record.
type selfWatch struct {
	evicted  uint64    // incarnation for which OnEvicted was called
	later    time.Time // since when the ring has a later start; zero: it has not
	replaced bool      // and OnReplaced was called
}

// watchSelf looks at this node's own record in the ring.
func (c *Control) watchSelf(w *selfWatch, now time.Time) {
	own, record := c.own.Load(), c.deps.View().Node(c.cfg.NodeID)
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
		select {
		case c.out <- struct{}{}:
		default:
		}
	}
	w.later = time.Time{}
}

// isEvicted reports whether the ring has this start of the node as DOWN.
func isEvicted(record *clusterv1.Node, own uint64) bool {
	return record.GetIncarnation() == own && record.GetState() == clusterv1.NodeState_NODE_STATE_DOWN
}

func (c *Control) watchReplaced(w *selfWatch, theirs, own uint64, now time.Time) {
	if w.later.IsZero() {
		w.later = now
	}
	if w.replaced || now.Sub(w.later) < replacedFor {
		return
	}
	w.replaced = true
	c.emit(Replaced, c.cfg.NodeID, fmt.Sprintf("the ring has start %d of this node, and this is start %d: another process has its id or its data directory; stop one", theirs, own))
	if c.deps.OnReplaced != nil {
		c.deps.OnReplaced(theirs)
	}
}

// rejoinLoop registers this node anew each time it was evicted, until Close.
func (c *Control) rejoinLoop() {
	var last time.Time
	wait := rejoinLeast
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.out:
		}
		if c.deps.Register == nil {
			continue
		}
		wait = min(2*wait, rejoinMost)
		if last.IsZero() || time.Since(last) > rejoinWindow {
			wait = rejoinLeast
		}
		last = time.Now()
		if !sleep(c.ctx, last.Add(c.spread(wait))) {
			return
		}
		c.rejoin()
	}
}

// rejoin tries until the node is in the ring again, or Close. Without NATS it waits, as
// the node would be evicted again.
func (c *Control) rejoin() {
	for c.isOut() {
		if c.deps.Gossip.Connected() {
			if err := c.deps.Register(c.ctx); err != nil {
				c.outside.Report(err)
			} else {
				c.outside.Report(nil)
				c.emit(Rejoined, c.cfg.NodeID, "registered anew")
				return
			}
		}
		if !sleep(c.ctx, time.Now().Add(c.spread(rejoinRetry))) {
			return
		}
	}
}

// isOut reports whether this process is still the one that was evicted.
func (c *Control) isOut() bool {
	return isEvicted(c.deps.View().Node(c.cfg.NodeID), c.own.Load())
}
