package peers

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"hawser/proto/support/lateness"
)

var errNoCore = errors.New("this node is not connected to a core node")

// isFellowClient reports whether both this node and the peer are client nodes. Such nodes do not list each other in
// their heartbeats, because every node would then read a number of entries that grows with the square of the
// cluster's size. They are linked if they hear each other, since their core nodes are linked.
func (t *Table) isFellowClient(p *peer) bool { return t.around.IsClient && p.last.IsClient }

// IsLateClient reports whether the sender is a late client node. Both ends of its links then use a longer timeout.
// Its heartbeats would otherwise lapse all the time, and returning costs more CPU time than staying.
func (h *Heartbeat) IsLateClient() bool { return h.IsClient && h.IsLate }

// IsLateClient is like Heartbeat.IsLateClient for this node.
func (s *Surroundings) IsLateClient() bool { return s.IsClient && s.IsLate }

// timeoutFor returns how long a peer counts as heard after a heartbeat.
func (t *Table) timeoutFor(p *peer) time.Duration {
	return lateness.Extend(t.cfg.Timeout, p.last.IsLateClient() || t.around.IsLateClient())
}

// receiveRoles handles the parts of a heartbeat that concern client nodes. It must be called before the
// heartbeat replaces p.last.
func (t *Table) receiveRoles(p *peer, h Heartbeat, now time.Time) {
	if h.IsClient && h.Breaks != p.last.Breaks && !p.heardAt.IsZero() {
		t.changed = t.changed || !t.around.IsClient // the client node waits for the core nodes before it accepts again
	}
	if h.Node != t.around.Core || h.Leaving {
		return
	}
	if h.RouteLosses != p.last.RouteLosses && !p.heardAt.IsZero() {
		t.recordLoss(now)
	}
	for _, other := range t.peers {
		isHeard := func(s Heard) bool { return s.ID == other.id }
		if other != p && other.linked && !other.last.IsClient && !slices.ContainsFunc(h.Hears, isHeard) {
			other.loseContact()
		}
	}
}

// checkCore returns an error unless the core node of this client node is accepting.
func (t *Table) checkCore() error {
	core, isLinked := t.state.Cores[t.around.Core]
	switch {
	case t.around.Core == "":
		return errNoCore
	case !isLinked:
		return fmt.Errorf("this node's core node %s is not sending heartbeats", t.around.Core)
	case !core.Accepting:
		return fmt.Errorf("this node's core node %s cannot deliver publications", t.around.Core)
	}
	return nil
}

// isCoreLate returns the value of State.IsCoreLate.
func (t *Table) isCoreLate(now time.Time) bool {
	if t.around.Core == "" {
		return slices.ContainsFunc(t.peers, func(p *peer) bool {
			return t.cfg.Clustered && t.isFellowCore(p) && p.last.IsLate && !p.last.Leaving && now.Sub(p.heardAt) <= lateness.Factor*t.cfg.Timeout
		})
	}
	var newest *peer
	for _, p := range t.peers {
		if p.id.Node == t.around.Core && (newest == nil || p.heardAt.After(newest.heardAt)) {
			newest = p
		}
	}
	return newest != nil && newest.last.IsLate
}

// findCores returns the value of State.Cores. It allocates only if that value has changed.
func (t *Table) findCores() map[string]Core {
	each := func(yield func(string, Core) bool) {
		for _, p := range t.peers {
			core := Core{Accepting: p.last.Accepting, TurnsAway: p.last.TurnsAway, HasNoStreams: p.hasNoStreams(), IsLate: p.last.IsLate}
			if p.linked && !p.last.IsClient && !yield(p.id.Node, core) {
				return
			}
		}
	}
	count, isSame := 0, true
	for node, core := range each {
		known, exists := t.state.Cores[node]
		count, isSame = count+1, isSame && exists && known == core
	}
	if isSame && count == len(t.state.Cores) {
		return t.state.Cores
	}
	return maps.Collect(each)
}
