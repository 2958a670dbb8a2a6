package absence

import (
	"errors"
	"time"

	"hawser/proto/support/ticks"
)

const (
	// MaxHold limits the wait of a command. It allows for a link whose two directions recover at different times,
	// and for a client node that must connect to another core node.
	MaxHold = 10 * time.Second
	// holdPoll is how often a waiting caller checks the node's state. An overloaded node has many such callers.
	holdPoll = 25 * time.Millisecond
)

// ErrBehind is the reason why a node that is behind is not ready.
var ErrBehind = errors.New(
	"node: waiting for the removals of users and keys that this node may have missed, " +
		"which requires contact with a majority of the core nodes",
)

// A verdict says what a node does with its clients' commands.
type verdict uint8

const (
	serving verdict = iota
	holding
	refusing
)

// Serves reports whether the node may serve its clients. It does not block.
func (w *Watch) Serves() bool { return w.judge() == serving }

// Refuses reports whether the node has not served for so long that logins and commands must fail instead of waiting.
// It does not block.
func (w *Watch) Refuses() bool { return w.judge() == refusing }

// HasServed reports whether the node has served since it started, so that it may have sessions.
func (w *Watch) HasServed() bool { return w.hasServed.Load() }

// AwaitDelivery blocks until a publication, a state update, a presence event or a direct message may be delivered.
// It returns false if the node has stopped first. An actor must not call it.
func (w *Watch) AwaitDelivery() bool {
	for !w.Serves() && w.HasServed() {
		if w.isStopped.Load() || !ticks.Sleep(w.ctx, holdPoll) {
			w.hasDropped.Store(true)
			return false
		}
	}
	return true
}

// HasDropped reports whether AwaitDelivery has ever returned false.
func (w *Watch) HasDropped() bool { return w.hasDropped.Load() }

// AwaitCommand blocks while the node is holding commands. It returns true if the command may run, and false if it
// must be refused. An actor must not call it.
func (w *Watch) AwaitCommand() bool {
	for {
		if v := w.judge(); v != holding || !ticks.Sleep(w.ctx, holdPoll) {
			return v == serving
		}
	}
}

// Outage returns how long the node has not been serving, including any time that it was stalled.
func (w *Watch) Outage() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if w.judgeAt(now) == serving {
		return 0
	}
	return now.Sub(w.servedAt)
}

func (w *Watch) judge() verdict {
	if w.IsCurrent() {
		return serving
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.judgeAt(time.Now())
}

// judgeAt returns the verdict, and records its changes. The caller holds mu.
func (w *Watch) judgeAt(now time.Time) verdict {
	hasLease := w.checkLease(now)
	if w.behindSince.IsZero() || w.servesAlone(now) || now.Before(w.exemptUntil) {
		w.hasServed.Store(true)
		w.verdict, w.servedAt = serving, now
		return serving
	}
	if w.verdict == serving { // time spent in a stall does not count toward the timeout
		w.verdict, w.holdingSince = holding, now
	}
	limit := w.term
	if hasLease || w.isClient {
		limit = MaxHold
	}
	if w.verdict == holding && now.Sub(w.holdingSince) >= limit {
		w.verdict = refusing
		if w.HasServed() {
			w.stats.Timeouts++
		}
	}
	return w.verdict
}

// servesAlone implements rule 3 of the package documentation. The caller holds mu.
func (w *Watch) servesAlone(now time.Time) bool {
	isAttached := w.isIntact && w.isHeard(w.contacts[w.cfg.Self.Node], now) && now.Before(w.confirmedUntil)
	return isAttached && w.hasFetched && !now.Before(w.expectUntil)
}

// NeedsConfirmation reports whether a node with external NATS should check that NATS is not partitioned.
func (w *Watch) NeedsConfirmation() bool {
	if w.IsCurrent() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	return !w.checkLease(now) && w.confirmedUntil.Sub(now) < w.term-w.cfg.Interval
}

// Confirm records that external NATS was not partitioned at the given time or later.
func (w *Watch) Confirm(at time.Time) {
	w.update(func(now time.Time) {
		if at.Sub(w.confirmedUntil) > w.term && at.Sub(w.behindSince) > w.term {
			w.expectUntil = now.Add(w.term) // a partition may have ended, and the peers are not heard yet
		}
		w.confirmedUntil = at.Add(w.term)
	})
}
