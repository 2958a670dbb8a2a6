package absence

import (
	"time"

	"hawser/proto/support/ticks"
)

const (
	// MaxHold limits the wait of a delivery or a command. It allows for a link whose two directions recover at different times.
	MaxHold = 10 * time.Second
	// muteTime is how long no delivery waits after a timeout, unless the node becomes current.
	muteTime = 30 * time.Second
	// holdPoll is how often a waiting delivery checks the node's state.
	holdPoll = 5 * time.Millisecond
	// maxCommandPoll is the longest time between two calls of HoldsCommands that belong to the same wait.
	maxCommandPoll = 3 * time.Second
)

// HoldMessage blocks until a publication, a state update or a direct message may be delivered. An actor must not call it.
func (w *Watch) HoldMessage() {
	if !w.IsCurrent() {
		w.hold(w.cfg.IsAccepting)
	}
}

// HoldPresence is like HoldMessage for a presence event. A node that is cut off still has such events of its own.
func (w *Watch) HoldPresence() {
	if !w.IsCurrent() {
		w.hold(func() bool { return true })
	}
}

// HoldsCommands reports whether the clients' commands must wait. It does not block. While a command is waiting, the
// caller must ask again at least once a second.
func (w *Watch) HoldsCommands() bool {
	if w.IsCurrent() {
		return false
	}
	isAccepting := w.cfg.IsAccepting()
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.commandHeldAt) > maxCommandPoll {
		w.commandDeadline = now.Add(MaxHold)
	}
	// Right after a stall, a node hears nobody and seems to be cut off.
	worksAlone := isAccepting || now.Sub(w.fetchedAt) >= w.term
	if w.mayContinue(now, w.commandDeadline, worksAlone) {
		w.commandHeldAt = time.Time{}
		return false
	}
	w.commandHeldAt = now
	return true
}

// IsCutOff reports whether the node has lost its lease and accepts no publications. It does not block.
func (w *Watch) IsCutOff() bool {
	if w.IsCurrent() || w.cfg.IsAccepting() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.checkLease(time.Now()) && !w.isDisabled
}

// hold waits until the node is current. If worksAlone returns true, a round without a lease is enough.
func (w *Watch) hold(worksAlone func() bool) {
	deadline := time.Now().Add(MaxHold)
	for !w.mayDeliver(deadline, worksAlone()) && ticks.Sleep(w.ctx, holdPoll) {
	}
}

func (w *Watch) mayDeliver(deadline time.Time, worksAlone bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mayContinue(time.Now(), deadline, worksAlone)
}

// mayContinue reports whether a wait has ended, and records a timeout. The caller holds mu.
func (w *Watch) mayContinue(now, deadline time.Time, worksAlone bool) bool {
	w.checkLease(now)
	isAlone := w.hasFetched && !now.Before(w.expectUntil)
	switch {
	case w.behindSince.IsZero(), isAlone && worksAlone, w.hasTimedOut, now.Before(w.mutedUntil), w.isDisabled:
		return true
	case now.Before(deadline):
		return false
	}
	w.hasTimedOut, w.mutedUntil = true, now.Add(muteTime)
	w.stats.Timeouts++
	return true
}
