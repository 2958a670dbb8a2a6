package fabric

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"hawser/cluster/fabric/routing"
	"hawser/proto/support/ticks"
)

// Time limits of the steps of a change. When one expires, the change continues, and checkRoute refuses
// the writes that are still unsafe.
const (
	drainWait      = time.Second      // for the writes that are in flight
	versionWait    = 4 * time.Second  // for the other nodes to receive the version; a failed node is noticed sooner
	streamWait     = 30 * time.Second // for the leader node, which may have to be elected first
	subscriberWait = 10 * time.Second // longer than any call to Subscribe

	// poll waits for an eighth of the time that it has already waited, within these limits.
	minPoll, maxPoll = 2 * time.Millisecond, 250 * time.Millisecond
	catchUpPoll      = 20 * time.Millisecond
)

var (
	errDraining = errors.New("publications are still being delivered under the earlier channel rules")
	errMoving   = errors.New("subscriptions are still being moved to their new channel rules")
)

// changeLoop applies the rules that SetRules receives, and announces whether the node is catching up.
func (f *Fabric) changeLoop() {
	for wasCatchingUp := false; f.ctx.Err() == nil; {
		isCatchingUp := f.isCatchingUp() // read first, because it ends after SetRules
		if f.changes.isRunning() {
			(&change{Fabric: f, old: f.changes.active.Load(), next: f.changes.target.Load()}).run()
			continue
		}
		f.announce(routing.Progress{Version: f.changes.settled.Load().Version, IsCatchingUp: isCatchingUp})
		pause := ticks.Within(f.cfg.CanaryInterval)
		if isCatchingUp {
			pause = catchUpPoll
		} else if wasCatchingUp {
			f.reconcileStreams(nil)
			signal(f.strays.kick)
		}
		wasCatchingUp = isCatchingUp
		select {
		case <-f.ctx.Done():
		case <-f.changes.kick:
		case <-time.After(pause):
		}
	}
}

// A change takes this node from one version of the rules to another.
type change struct {
	*Fabric
	old, next *Rules
}

// run performs the steps. No node begins a step before all running nodes have finished the previous
// one, so later releases must keep their numbers. A newer version takes over after the current step.
func (c *change) run() {
	if slices.Equal(c.old.Classes, c.next.Classes) && c.old == c.changes.settled.Load() {
		c.suspend() // the class of a channel that another region stores may still have changed
		c.activate()
		c.changes.mapped.Store(c.next)
		c.cfg.Subscribers.Resume()
		c.finish()
		return
	}
	began := time.Now()
	p := routing.Progress{Version: c.next.Version, Step: 1, IsCatchingUp: c.next.isCatchingUp}
	c.announce(p)
	for _, step := range []func(){c.drain, c.switchClasses, c.configureStreams, c.completeMappings, c.resume} {
		if step(); c.isSuperseded() {
			return
		}
		p.Step++
		c.announce(p)
		if p.Step == 2 {
			c.await(versionWait, func() error { return c.checkProgress(p, 0) })
		}
		c.await(streamWait, func() error { return c.checkProgress(p, p.Version) })
	}
	c.finish()
	c.log.Info("the storage of channels has changed", "version", p.Version, "took", time.Since(began).Round(time.Millisecond))
}

func (c *change) isSuperseded() bool { return c.changes.target.Load() != c.next || c.ctx.Err() != nil }

// drain waits for the writes that began before SetRules.
func (c *change) drain() {
	c.refreshForwarding(c.ctx)
	h, since := c.historyClient, time.Now()
	if h == nil {
		return
	}
	c.awaitTrue(drainWait, errDraining, func() bool { return !h.outboxes.hasOlder(since) })
	since = time.Now()
	c.awaitTrue(drainWait, errDraining, func() bool { return !h.hasOlderWrite(since) })
}

// switchClasses delivers the last publications on the old routes and starts to use the new ones.
func (c *change) switchClasses() {
	c.deliverArrived()
	c.suspend()
	for _, n := range c.lanes {
		n.Evict(func(subject string) bool {
			if rest, isLive := strings.CutPrefix(subject, c.subjects.Live); isLive {
				subject = c.subjects.Fire + rest
			}
			_, _, channel := c.subjects.Parse(subject)
			return c.isMoving(channel)
		})
	}
	c.changes.hasObsolete = c.history.SetClasses(c.next.Classes) || c.changes.hasObsolete
	c.activate()
	c.states.MoveChannels()
	c.handleRouting()
	c.await(streamWait, c.history.CheckOverlap)
	c.drain() // publications may still be on their way to the subjects that the next step removes
}

func (c *change) isMoving(channel string) bool {
	return c.old.table.SourceOf(channel) != c.next.table.SourceOf(channel)
}

func (c *change) suspend() {
	c.awaitTrue(subscriberWait, errMoving, func() bool { return c.cfg.Subscribers.Suspend(c.isMoving) })
}

func (c *change) activate() {
	c.changes.active.Store(c.next)
	if c.next.Activate != nil {
		c.next.Activate()
	}
	c.updateConflicts(c.compareRoutes)
}

// configureStreams waits until the leader node has created, updated and retired the streams.
func (c *change) configureStreams() {
	c.history.EndOverlap()
	c.await(streamWait, func() error {
		err := c.history.CheckApplied()
		if err == nil && c.changes.hasObsolete {
			err = c.history.RetireObsolete(c.ctx)
			c.changes.hasObsolete = err != nil
		}
		return err
	})
	c.refreshForwarding(c.ctx)
}

func (c *change) completeMappings() {
	c.changes.mapped.Store(c.next)
	c.handleRouting()
	c.deliverArrived() // no message of an evicted subscription may reach its successor
}

func (c *change) resume() { c.awaitTrue(subscriberWait, errMoving, c.cfg.Subscribers.Resume) }

func (c *change) finish() {
	c.changes.mu.Lock()
	defer c.changes.mu.Unlock()
	if c.changes.settled.Store(c.next); !c.isSuperseded() {
		c.held.release()
		c.strays.obsolete.Store(true)
		signal(c.strays.kick)
	}
}

// deliverArrived waits until the Receiver has every message that was sent to this node before the call.
func (c *change) deliverArrived() {
	ctx, cancel := context.WithTimeout(c.ctx, versionWait)
	defer cancel()
	_ = c.flushLanes(ctx) // the subscribers are told of a gap in any case
	c.awaitTrue(versionWait, errDraining, func() bool { return c.unflushed.Load() == 0 })
}

// await waits for the other nodes or the streams, unless a newer version makes that pointless.
func (c *change) await(limit time.Duration, check func() error) {
	c.wait(limit, func() error {
		if c.isSuperseded() {
			return nil
		}
		return check()
	})
}

// awaitTrue waits for a condition on this node.
func (c *change) awaitTrue(limit time.Duration, obstacle error, isMet func() bool) {
	c.wait(limit, func() error {
		if isMet() {
			return nil
		}
		return obstacle
	})
}

func (c *change) wait(limit time.Duration, check func() error) {
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	err := poll(ctx, c.changes.kick, func() error {
		err := check()
		if err != nil {
			c.changes.obstacle.Store(&err)
		}
		return err
	})
	if err != nil && c.ctx.Err() == nil {
		c.log.Warn("a step in changing the channel rules has timed out; continuing with the next step", "version", c.next.Version, "err", err)
	}
}

// poll calls check until it returns nil or ctx is done, and returns its last result. A signal on wake ends a pause.
func poll(ctx context.Context, wake <-chan struct{}, check func() error) error {
	for began := time.Now(); ; {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-wake:
		case <-time.After(min(max(time.Since(began)/8, minPoll), maxPoll)):
		}
	}
}
