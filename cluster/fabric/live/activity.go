package live

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// This file tells the other nodes whether this node is publishing, so that its failure causes a notice only if
// publications can have been lost.
//
// Invariant: a core node confirms a publication only while the other core nodes know that it is not quiet.

const (
	// quietTimeouts is the period without a publication after which a node is quiet, as a multiple of Config.Timeout.
	// It exceeds the time in which a broken link is noticed.
	quietTimeouts = 2
	// maxUnconfirmed limits the publications that wait for the announcement.
	maxUnconfirmed = 1 << 16
	// announceRetry is the pause after a failed announcement while the node expects to recover.
	announceRetry = 100 * time.Millisecond
)

type activity struct {
	kick chan struct{} // requests an announcement; capacity 1, never closed

	isUsed        atomic.Bool // a publication has been sent in the current period
	isQuiet       atomic.Bool // written by activityLoop
	isUnannounced atomic.Bool // the other nodes may still take this node for quiet; cleared while mu is held

	mu      sync.Mutex
	waiting []func(error) // guarded by mu
}

// IsQuiet reports whether the node's failure could not lose a confirmed publication. Its peer
// heartbeats must announce this.
func (d *Delivery) IsQuiet() bool { return d.activity.isQuiet.Load() }

// noteActivity records a publication, and reports whether the other nodes know that this node is publishing.
func (d *Delivery) noteActivity() (isAnnounced bool) {
	a := &d.activity
	if !a.isUsed.Load() {
		a.isUsed.Store(true)
	}
	if !a.isUnannounced.Load() {
		return true
	}
	wakeup.Send(a.kick)
	return false
}

// Confirm calls done when a core node may confirm a publication that it has queued. That is at once, except for the
// first publications after a quiet period. Neither function blocks.
func (d *Delivery) Confirm(done func(error)) {
	if d.noteActivity() {
		done(nil)
		return
	}
	a := &d.activity
	a.mu.Lock()
	mustWait, isFull := a.isUnannounced.Load(), len(a.waiting) >= maxUnconfirmed
	if mustWait && !isFull {
		a.waiting = append(a.waiting, done)
	}
	a.mu.Unlock()
	switch {
	case !mustWait:
		done(nil)
	case isFull:
		d.endpoint.Publisher.Full.Add(1)
		done(status.ErrUnannounced)
	default:
		wakeup.Send(a.kick) // the announcement that noteActivity requested may already have failed
	}
}

// activityLoop announces the first publication after a quiet period, until the node begins to stop. A node that
// stops delivers all its publications first.
func (d *Delivery) activityLoop() {
	a := &d.activity
	defer a.release(nil)
	ticker := ticks.New(quietTimeouts * d.cfg.Timeout)
	defer ticker.Stop()
	for {
		select {
		case <-d.ctx.Done():
			return
		case <-ticker.C:
			// The node does not see what a backend's stream on its server republishes.
			mayRepublish := !d.cfg.IsExternal && d.HasUnnumbered()
			if !a.isUsed.Swap(false) && !mayRepublish {
				a.isUnannounced.Store(true)
				a.isQuiet.Store(true)
			} else if a.isUnannounced.Load() {
				d.announceActivity()
			}
		case <-a.kick:
			if a.isUnannounced.Load() {
				d.announceActivity()
			}
		}
	}
}

func (d *Delivery) announceActivity() {
	a := &d.activity
	a.isQuiet.Store(false)
	// A node that has hung is awaited until its peer heartbeats time out.
	ctx, cancel := context.WithTimeout(d.ctx, 2*d.cfg.Timeout)
	defer cancel()
	var isAnnounced bool
	_ = ticks.Await(ctx, announceRetry, func() bool { // the node may be changing its external server
		isAnnounced = d.cfg.Peers.Broadcast(ctx) == nil && d.cfg.Peers.Err() == nil
		return isAnnounced || !d.MayRecover()
	})
	if isAnnounced || d.ctx.Err() != nil {
		a.release(nil)
	} else {
		a.release(status.ErrUnannounced)
	}
}

// release passes the result of an announcement to the waiting publications.
func (a *activity) release(err error) {
	a.mu.Lock()
	waiting := a.waiting
	a.waiting = nil
	if err == nil {
		a.isUnannounced.Store(false)
	}
	a.mu.Unlock()
	for _, done := range waiting {
		done(err)
	}
}
