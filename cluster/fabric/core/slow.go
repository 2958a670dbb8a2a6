package core

import (
	"context"
	"slices"
	"time"
)

// slowMoveTimeout is how long a client node without channels tries to leave a slow core node without a reconnect. A move
// waits for barriers that pass through that node.
const slowMoveTimeout = 4 * time.Second

// A Reason tells Manager.Avoid what is wrong with a core node.
type Reason int

const (
	// WasSlow means that the node may become slow again if client nodes use it.
	WasSlow Reason = iota
	// IsSlow makes the client nodes leave that node, even if they have to reconnect.
	IsSlow
	// IsSilent means that no other core node hears the node. A client node that misses its peer heartbeats too does
	// not stay merely because other data still arrives.
	IsSilent
)

// An avoidance is the argument of Manager.Avoid.
type avoidance struct {
	node   string
	reason Reason
	until  time.Time
}

// Avoid keeps client nodes away from a core node, which may be this one, until the given time. It replaces the previous
// call.
func (m *Manager) Avoid(node string, reason Reason, until time.Time) {
	m.avoidance.Store(&avoidance{node, reason, until})
}

// avoided returns the avoidance that is in effect, or the zero value.
func (m *Manager) avoided(now time.Time) avoidance {
	if a := m.avoidance.Load(); a != nil && now.Before(a.until) {
		return *a
	}
	return avoidance{}
}

func (m *Manager) isAvoided(node string) bool {
	return node != "" && m.avoided(time.Now()).node == node
}

// putAvoidedLast returns the core nodes in the order in which they should be tried. It does not modify its argument.
func (m *Manager) putAvoidedLast(cores []string) []string {
	if i := slices.IndexFunc(cores, m.isAvoided); i >= 0 {
		return slices.Concat(cores[:i], cores[i+1:], cores[i:i+1])
	}
	return cores
}

// leaveSlowCore tries to move the NATS connections to another core node, and reconnects them if that takes too long.
func (w *coreWatch) leaveSlowCore(ctx context.Context, now time.Time) {
	if w.slowSince.IsZero() {
		w.slowSince = now
	}
	s := w.cfg.Peers.State()
	cost := time.Duration(w.cfg.Interests.WithoutHistory()) * waitPerChannel
	patience := min(slowMoveTimeout+cost, maxCoreOutage)
	remaining, target := patience-now.Sub(w.slowSince), w.findOpenCore(s)
	// The peer heartbeats of the other core nodes arrive through the slow one. Without them, no move can succeed.
	if remaining > 0 && target != "" && s.Cores[w.core].Accepting {
		if !now.Before(w.moveAt) {
			ctx, cancel := context.WithTimeout(ctx, remaining)
			defer cancel()
			w.moveTo(ctx, target)
		}
		return
	}
	if now.Sub(w.slowSince) >= w.failoverBackoff(cost) && !now.Before(w.retryAt) {
		w.switchCore(ctx, w.uplink.Abandon, "switching to another core node because the current one is slow")
	}
}

// isCoreSilent reports whether the other core nodes have lost contact with the one in use.
func (w *coreWatch) isCoreSilent() bool {
	a := w.avoided(time.Now())
	return a.reason == IsSilent && a.node == w.core
}
