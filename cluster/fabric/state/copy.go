package state

import (
	"sync"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// apply applies a record that follows the copy or is a base, and reports the change.
func (c *channel) apply(r *record) {
	if !c.log.isFollowedBy(r) {
		c.replace(newLog(r), c.epoch)
		return
	}
	c.view.Lock()
	ops := c.log.apply(r)
	if len(ops) > 0 {
		c.resetSnapshot()
	}
	c.view.Unlock()
	c.turns.handleRecord(r)
	if len(ops) > 0 && c.isWatched() {
		c.store.cfg.OnChange(c.tenant, &clientv1.State{Channel: c.name, Incarnation: c.epoch, Seq: r.seq, Ops: ops, Applied: c.log.keys.AppliedSince(r.seq - 1)})
	}
}

// replace replaces the copy, and reports a snapshot if its position has changed.
func (c *channel) replace(l *channelLog, epoch string) {
	changed := c.log != nil && (epoch != c.epoch || l.keys.Version() != c.log.keys.Version())
	c.view.Lock()
	c.log, c.epoch = l, epoch
	c.resetSnapshot()
	c.view.Unlock()
	c.turns.waitingSince = time.Time{}
	if changed && c.isWatched() {
		c.store.cfg.OnChange(c.tenant, c.changesSince(nil))
	}
}

func (c *channel) isWatched() bool {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.watchers > 0
}

// resetSnapshot discards the snapshot message. The caller must hold view for writing.
func (c *channel) resetSnapshot() {
	c.snapshot = sync.OnceValue(func() *clientv1.State {
		return c.log.keys.Message(c.name, c.epoch)
	})
}

// changesSince returns nil if the channel is not loaded. It may be called on any goroutine.
func (c *channel) changesSince(since *clientv1.Position) *clientv1.State {
	c.view.RLock()
	defer c.view.RUnlock()
	if c.log == nil {
		return nil
	}
	if since.GetIncarnation() == c.epoch {
		if ops, ok := c.log.keys.ChangesSince(since.Seq); ok {
			return &clientv1.State{Channel: c.name, Incarnation: c.epoch, Seq: c.log.keys.Version(), Ops: ops, Applied: c.log.keys.AppliedSince(since.Seq)}
		}
	}
	return c.snapshot()
}

// hasOwner reports whether a session has ephemeral keys. It may be called on any goroutine.
func (c *channel) hasOwner(session string) bool {
	c.view.RLock()
	defer c.view.RUnlock()
	return c.log != nil && c.log.keys.HasOwner(session)
}

func (c *channel) position() *clientv1.Position {
	return &clientv1.Position{Incarnation: c.epoch, Seq: c.log.keys.Version()}
}
