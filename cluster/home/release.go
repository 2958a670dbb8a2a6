package home

import (
	"time"

	"hawser/proto/support/backoff"
)

// This file has the rules for clients without an SDK. They cannot try another node while they stay connected,
// so the node closes them in waves, even if it has no evidence of a healthy node.

const (
	// The first wave begins waveAfter after the start of the fault, and closes its clients within waveSpread.
	// That outlasts brief faults, and leaves two of the guaranteed 15 seconds for reconnecting.
	waveAfter, waveSpread = 11 * time.Second, 2 * time.Second
	// releaseWithin is the guaranteed time from the start of a fault until these clients are disconnected.
	releaseWithin = 15 * time.Second
	// waveLatest is the latest start of a first wave that meets releaseWithin, with a margin for late steps.
	waveLatest = releaseWithin - waveSpread - 500*time.Millisecond
	// waveNotice is the least time from the first invitations to a wave. It allows for a second invitation.
	waveNotice = 2500 * time.Millisecond
	// refuseFor is how long the node refuses new connections from the start of a wave. A closed client that
	// returns to this node therefore tries again, and can reach another node.
	refuseFor = 10 * time.Second
	// Without evidence of a healthy node, a wave requires that the node has been cut off for cutOffFor, or that the
	// other nodes have been stalled for stalledFor. A stall is usually an overload, which a wave would prolong. It
	// can also be a partition behind a proxy that accepts every connection.
	cutOffFor, stalledFor = 5 * time.Second, time.Minute
)

// waveBackoff is the time between the starts of two waves. It grows only while there is no evidence of a
// healthy node, because the clients that have returned then suggest that there is none.
var waveBackoff = backoff.Policy{First: time.Minute, Max: 5 * time.Minute}

// waves holds the state of the waves of one Evacuation.
type waves struct {
	cutOffSince time.Time // zero unless the latest Survey has found the node cut off
	start       time.Time // of the latest wave; zero before the first
	pause       time.Duration
}

func (w *waves) observe(now time.Time, s Survey) {
	if !s.IsCutOff {
		w.cutOffSince = time.Time{}
	} else if w.cutOffSince.IsZero() {
		w.cutOffSince = now
	}
}

func (w *waves) isRunning(now time.Time) bool {
	return !w.start.IsZero() && now.Sub(w.start) < refuseFor
}

// quota returns how many of the remaining clients one step must close to finish the wave in time.
func (w *waves) quota(now time.Time, remaining int) int {
	steps := max(1, int(w.start.Add(waveSpread).Sub(now)/EvacuationStep))
	return (remaining + steps - 1) / steps
}

// RefusesClient reports whether the node must refuse a new connection. canMove is false if the client's protocol has
// no move requests. Such a client would receive nothing, without being told, so it is also refused
// between the waves if a healthy node exists.
func (e *Evacuation[C]) RefusesClient(now time.Time, canMove bool) bool {
	return e.Active() && (e.waves.isRunning(now) || !canMove && e.isProven(now))
}

// limitPostponement returns the start of the grace period in which a node may recover after a partition. That is
// normally healedAt, but the start is moved back if the first wave would otherwise miss releaseWithin. If that
// deadline has already passed, the node gets the full grace period.
func limitPostponement(healedAt, faultAt time.Time) time.Time {
	latest := faultAt.Add(waveLatest - waveNotice - evacuateAfter)
	if healedAt.After(latest) && healedAt.Sub(faultAt) < releaseWithin {
		return latest
	}
	return healedAt
}

// isWaveDue reports whether a wave may begin.
func (e *Evacuation[C]) isWaveDue(now, faultAt time.Time) bool {
	w := &e.waves
	if now.Sub(faultAt) < waveAfter || now.Sub(e.since) < evacuateAfter+waveNotice {
		return false
	}
	if e.isProven(now) {
		return now.Sub(w.start) >= waveBackoff.First
	}
	isCutOff := !w.cutOffSince.IsZero() && now.Sub(w.cutOffSince) >= cutOffFor
	return (isCutOff || now.Sub(e.since) >= stalledFor) && now.Sub(w.start) >= w.pause
}

// planWave returns the connections that the current wave closes in this step. It begins a wave if one is due and
// there is a client to close.
func (e *Evacuation[C]) planWave(now, faultAt time.Time, s Survey, conns func() []C) (orders []Order[C]) {
	w := &e.waves
	if !w.isRunning(now) && !e.isWaveDue(now, faultAt) {
		return nil
	}
	var remaining []C
	for _, c := range conns() {
		state := e.evacueeFor(now, c)
		if state != nil && !state.isClosed && !c.UsesSDK() && !e.returned[state.session] {
			remaining = append(remaining, c)
		}
	}
	if len(remaining) > 0 && !w.isRunning(now) {
		w.start, w.pause = now, waveBackoff.Next(w.pause)
	}
	for _, c := range remaining[:w.quota(now, len(remaining))] {
		orders = append(orders, e.close(s, c))
	}
	return orders
}
