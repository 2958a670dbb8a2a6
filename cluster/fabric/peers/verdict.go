package peers

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/proto/support/lateness"
)

var (
	errNoNATS = errors.New("this node's heartbeats are not passing through NATS")
	errNoRing = errors.New("this node does not know the cluster's other nodes yet")
	errDisk   = errors.New("the disk of this node has stalled, so the other nodes have taken over its work")
)

// evaluate brings the State up to date.
func (t *Table) evaluate(now time.Time) {
	t.expire(now)
	t.state.Delayed = t.findDelayed(now)
	t.state.Cores, t.state.IsCoreLate = t.findCores(), t.isCoreLate(now)
	t.state.HasStalledRoute = t.findStalledRoute(now)
	t.state.AwaitsCatchUp = t.findAwaited(now)
	t.state.Failed, t.state.Running = t.findFailed(now), t.findRunning(now)
	t.state.Broken = nil
	var broken []*peer
	for _, p := range t.peers {
		isBetweenCores := !t.around.IsClient && !p.latest().IsClient // a client node follows its core node
		if t.checkLink(p, now) && isBetweenCores && !p.isSuspended() {
			broken, t.state.Broken = append(broken, p), append(t.state.Broken, p.id.Node)
		}
	}
	t.state.Unheard = t.findUnheard()
	var winner *peer
	for _, p := range broken {
		if s := p.latest(); s.Accepting && s.outranks(t.status(now)) && t.hasNoticed(p, now) {
			winner = p
		}
	}
	t.state.Broken = slices.Compact(t.state.Broken)
	err := t.checkConnection(now)
	switch {
	case err != nil:
	case t.state.Err != nil:
		err = t.checkPeers(now)
	case winner != nil:
		err = t.brokenError(winner)
	}
	t.setErr(err, now)
	isConnectedClient := t.around.IsClient && t.around.Connected
	hasServers := len(t.around.Routes) > 0 || isConnectedClient
	t.state.Exchanging = !t.state.Started && hasServers && t.state.Broken == nil && t.uptime(now) < maxExchange
	t.state.Lease = time.Time{}
	if t.needsLease() {
		t.state.Lease = t.leaseEnd()
	}
}

// hasNoticed reports whether the latest Status of a peer no longer counts its link with this node.
// If both ends compared stale link counts, both would stop accepting. It also returns true after
// two timeouts, because a peer with other broken links may never notice.
func (t *Table) hasNoticed(p *peer, now time.Time) bool {
	return p.heard || !p.everLinked || slices.Contains(p.latest().Unlinked, t.cfg.Self.Node) ||
		now.Sub(p.unlinkedAt) >= 2*t.cfg.Timeout
}

func (t *Table) setErr(err error, now time.Time) {
	if (err == nil) != (t.state.Err == nil) {
		t.state.Since, t.changed = now, true
	}
	t.state.Err, t.state.Started = err, t.state.Started || err == nil
}

// expire handles the peers that have fallen silent.
func (t *Table) expire(now time.Time) {
	for _, p := range t.peers {
		if !p.expired && now.Sub(p.heardAt) > t.timeoutFor(p) {
			p.expired, p.excused = true, true
			if p.heard && t.isFellowCore(p) {
				t.changed = true // see findFailed
			}
			p.loseContact()
		}
		t.judgeSilence(p, now)
	}
	if heard, all := t.count(); 2*heard <= all && t.cfg.Clustered {
		for _, p := range t.peers {
			p.excused = false // this node may be the one that is cut off
		}
	}
}

// isFellowCore reports whether both this node and the peer are core nodes.
func (t *Table) isFellowCore(p *peer) bool { return !t.around.IsClient && !p.last.IsClient }

// noteSilence records that a peer's publications may be delayed. If this node's move to another core node has stalled,
// they may be delayed even though the peer's heartbeats arrive, because the two can pass through different servers.
func (t *Table) noteSilence(p *peer, now time.Time) {
	isMoveStalled := t.around.IsMoving && now.Sub(t.movingSince) > t.cfg.Timeout
	if !p.startedBy.IsZero() && (isMoveStalled || now.Sub(p.heardAt) > t.cfg.Timeout) {
		p.silentAt = now
	}
}

// findDelayed returns the value of State.Delayed, which is nil in a healthy cluster.
func (t *Table) findDelayed(now time.Time) (starts map[string]time.Time) {
	for _, p := range t.peers {
		t.noteSilence(p, now)
		if now.Sub(p.silentAt) <= maxBacklogTime {
			if starts == nil {
				starts = make(map[string]time.Time)
			}
			starts[cmp.Or(p.last.Origin, p.id.Process)] = p.startedBy.Add(-p.last.Inherited)
		}
	}
	return starts
}

// findFailed returns the value of State.Failed, which is nil in a healthy cluster. A node that another core node
// still hears has only a broken link.
func (t *Table) findFailed(now time.Time) (nodes []string) {
	if t.around.IsClient {
		return nil
	}
	for _, p := range t.peers {
		mayBeDelayed := t.mayBeDelayed(p) && now.Sub(p.heardAt) <= lateness.Factor*t.cfg.Timeout
		isLost := p.everLinked && !p.heard && !mayBeDelayed && !t.isHeardByAnyCore(p.id.Node)
		if !p.last.IsClient && (isLost || p.hasNoStreams()) {
			nodes = append(nodes, p.id.Node)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	if heard, all := t.count(); 2*heard <= all {
		return nil
	}
	return slices.Compact(nodes)
}

// mayBeDelayed reports whether an overload of either node can explain the silence of a peer.
func (t *Table) mayBeDelayed(p *peer) bool {
	return (t.around.IsLate || p.last.IsLate) && !p.interrupted && !p.last.Leaving
}

func (t *Table) isHeardByAnyCore(node string) bool {
	return node == t.cfg.Self.Node || slices.ContainsFunc(t.peers, func(p *peer) bool {
		if !p.heard {
			return false
		}
		return p.id.Node == node || slices.ContainsFunc(p.hears, func(h Heard) bool { return h.Node == node })
	})
}

// findStalledRoute returns the value of State.HasStalledRoute. The route can outlast the silence, because a node
// that has restarted connects new ones.
func (t *Table) findStalledRoute(now time.Time) bool {
	if t.around.IsClient {
		return slices.ContainsFunc(t.peers, func(p *peer) bool {
			return p.heard && p.id.Node == t.around.Core && p.last.HasStalledRoute
		})
	}
	if slices.ContainsFunc(t.peers, func(p *peer) bool {
		hasFallenSilent := p.everLinked && !p.heard && !p.last.Leaving
		hasOpenRoute := p.route != 0 && !p.interrupted
		return hasFallenSilent && hasOpenRoute
	}) {
		t.stalledAt = now
	}
	return now.Sub(t.stalledAt) < routeTimeout
}

// findAwaited returns the value of State.AwaitsCatchUp.
func (t *Table) findAwaited(now time.Time) bool {
	return slices.ContainsFunc(t.peers, func(p *peer) bool {
		isReplacement := func(other *peer) bool { return other.id.Node == p.id.Node && other.heardAt.After(p.heardAt) }
		return p.last.IsBehind && now.Sub(p.heardAt) < pauseTimeouts*t.cfg.Timeout &&
			!slices.ContainsFunc(t.peers, isReplacement)
	})
}

// isSuspended reports whether a running peer has announced that its disk has stalled.
func (p *peer) isSuspended() bool { return p.heard && p.last.Disk == DiskSuspended }

// hasNoStreams reports whether a running peer has announced that its JetStream is out of service. A full disk does not
// count, because JetStream then runs at times to free space.
func (p *peer) hasNoStreams() bool { return p.isSuspended() || p.heard && p.last.Disk == DiskFailed }

// loseContact records that a peer is no longer heard.
func (p *peer) loseContact() { p.heard, p.linked, p.echo = false, false, 0 }

// judgeSilence records a risk if a peer that was publishing has been gone for at least Config.Timeout. A core node's
// last publications may then be lost. Those of a client node had reached its core node, so only a node that had missed them
// at that time can lack them.
func (t *Table) judgeSilence(p *peer, now time.Time) {
	if p.isJudged || now.Sub(p.heardAt) <= t.cfg.Timeout+t.cfg.Interval {
		return
	}
	p.isJudged = true
	wasBehind := p.heardAt.Sub(t.lostAt) < t.cfg.Timeout
	mayHaveLost := p.last.isPublishing() && (!p.last.IsClient || wasBehind)
	if mayHaveLost && t.state.Started {
		t.state.AtRiskUntil = now.Add(t.cfg.Timeout)
	}
}

// findUnheard returns the value of State.Unheard, which is nil in a healthy cluster.
func (t *Table) findUnheard() (uptimes map[string]time.Duration) {
	for _, p := range t.peers {
		if p.missed == 0 {
			continue
		}
		if uptimes == nil {
			uptimes = make(map[string]time.Duration)
		}
		uptimes[cmp.Or(p.last.Origin, p.id.Process)] = p.last.Inherited + p.missed
	}
	return uptimes
}

// count returns the number of nodes that are heard, and the number of all nodes that may be
// running. Both include this node, but no client nodes.
func (t *Table) count() (heard, all int) {
	isHeard, hasLeft := make(map[string]bool), make(map[string]time.Time)
	for _, p := range t.peers {
		if p.heard && p.id.Node != t.cfg.Self.Node && !p.last.IsClient {
			isHeard[p.id.Node] = true
		}
		if p.last.Leaving && p.heardAt.After(hasLeft[p.id.Node]) {
			hasLeft[p.id.Node] = p.heardAt
		}
	}
	for _, p := range t.peers {
		if !p.last.Leaving && p.heardAt.After(hasLeft[p.id.Node]) {
			delete(hasLeft, p.id.Node) // a later process of that node may be running
		}
	}
	heard = len(isHeard)
	if !t.around.IsClient {
		heard++
	}
	all = heard
	for node, isActive := range t.around.Members {
		if _, left := hasLeft[node]; isActive && !isHeard[node] && !left {
			all++
		}
	}
	return heard, all
}

// latest returns the newest Status of the peer from any source.
func (p *peer) latest() Status {
	if p.relayed.Uptime > p.last.Uptime || p.heardAt.IsZero() {
		return p.relayed
	}
	return p.last.Status
}

// findRunning returns the value of State.Running.
func (t *Table) findRunning(now time.Time) []string {
	running := make([]string, 0, len(t.peers))
	for _, p := range t.peers {
		isRecent := now.Sub(p.heardAt) <= t.cfg.Timeout || p.heardAt.IsZero() && now.Sub(p.relayedAt) <= t.cfg.Timeout
		if !p.last.Leaving && (isRecent || t.isRunning(p, now)) {
			running = append(running, p.id.Process)
		}
	}
	return running
}

// isRunning reports whether there is recent evidence that a peer is running. The last heartbeat of
// a process that has died may have reached only some nodes, so it is not evidence.
func (t *Table) isRunning(p *peer, now time.Time) bool {
	if p.heard {
		return true
	}
	isNewer := p.relayed.Uptime-p.last.Uptime > t.cfg.Interval*3/2
	return !p.last.Leaving && isNewer && now.Sub(p.relayedAt) <= t.cfg.Timeout
}

// checkLink reports whether the link with a peer is broken, and records what the node may have missed.
func (t *Table) checkLink(p *peer, now time.Time) (broken bool) {
	if p.linked || !t.isRunning(p, now) {
		p.unlinkedAt, p.hasAccepted = time.Time{}, false
	} else if p.unlinkedAt.IsZero() {
		p.unlinkedAt = now
		if p.everLinked && t.isFellowCore(p) {
			t.changed = true
		}
	}
	isUnlinked := !p.unlinkedAt.IsZero()
	wait := lateness.Extend(t.cfg.Timeout*2/3, t.mayBeDelayed(p))
	if !p.everLinked && t.around.Routes[p.id.Node] != 0 && !(t.state.Started && p.latest().Accepting) {
		wait = maxExchange
	}
	broken = isUnlinked && now.Sub(p.unlinkedAt) >= wait
	if s := p.latest(); isUnlinked {
		p.hasAccepted = p.hasAccepted || s.Accepting && !s.IsClient
		// The peer may have stopped accepting before this node has noticed the link.
		if !p.heard && !s.IsQuiet && (s.Accepting || p.missed == 0) {
			p.missed = s.Uptime
		}
	}
	// A loss is counted when it has ended, so that clients do not reconnect into it, or at intervals.
	// The peer may have found the link broken first, and may already have stopped accepting.
	isLosing := broken && p.hasAccepted
	p.hasAccepted = p.hasAccepted && !broken
	hasWaitEnded := !isLosing || !now.Before(p.lossDue)
	if !p.lossDue.IsZero() && hasWaitEnded {
		p.lossDue = time.Time{}
		t.recordLoss(now)
	}
	if isLosing && p.lossDue.IsZero() {
		p.lossDue = now.Add(t.cfg.Timeout)
	}
	return broken
}

// needsLease reports whether the node must stop accepting when its own heartbeats stop returning. By
// then, its peers have stopped waiting for it to learn of their subscriptions.
func (t *Table) needsLease() bool {
	mayHavePeers := !t.cfg.Clustered || t.around.IsClient || len(t.around.Members) > 0
	return !t.cfg.Standalone && mayHavePeers
}

func (t *Table) leaseEnd() time.Time {
	timeout := lateness.Extend(t.cfg.Timeout, t.around.IsLateClient())
	if t.returned == 0 {
		return t.since.Add(timeout)
	}
	return t.start.Add(t.returned + timeout)
}

// checkConnection returns an error if the node cannot deliver publications to most other nodes.
// Half of the nodes may keep accepting, because the other half is degraded too.
func (t *Table) checkConnection(now time.Time) error {
	if t.around.Disk == DiskSuspended {
		return errDisk
	}
	hasLeaseExpired := t.needsLease() && now.After(t.leaseEnd())
	if !t.around.Connected || hasLeaseExpired {
		return errNoNATS
	}
	if t.around.IsClient {
		return t.checkCore()
	}
	if heard, all := t.count(); t.cfg.Clustered && 2*heard < all {
		return fmt.Errorf("only %d of %d nodes are reachable through NATS (including this node); "+
			"check the other nodes and the network", heard, all)
	}
	return nil
}

// checkPeers returns nil if the node may start accepting.
func (t *Table) checkPeers(now time.Time) error {
	var missing []string
	hasWitness := false // an accepting peer has listed all nodes that are accepting
	for _, p := range t.peers {
		sentAt := t.start.Add(p.echo)
		isOnlyRelayed := p.heardAt.IsZero() && now.Sub(p.relayedAt) <= t.cfg.Timeout
		switch {
		case p.echo != 0 && now.Sub(sentAt) <= t.timeoutFor(p) && !sentAt.Before(t.since):
			hasWitness = hasWitness || p.last.Accepting
		case t.isFellowClient(p) && p.heard: // it sends no echo
		case !t.isRunning(p, now) && !isOnlyRelayed: // it has failed, as far as any node knows
		case p.latest().Accepting && slices.Contains(t.state.Broken, p.id.Node):
			return t.brokenError(p)
		case p.latest().Accepting, now.Sub(p.foundAt) < t.cfg.Timeout:
			// A peer that is starting too will be linked soon.
			missing = append(missing, p.id.Node)
		}
	}
	if !hasWitness {
		if t.around.Members == nil {
			return errNoRing
		}
		missing = append(missing, t.unheardMembers(now)...)
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return fmt.Errorf("this node is still exchanging subscriptions with %s through NATS",
		strings.Join(slices.Compact(missing), ", "))
}

// unheardMembers returns the members that are not heard but may be soon. A node's first heartbeat
// follows all of its subscriptions on a new route, which can take many seconds.
func (t *Table) unheardMembers(now time.Time) (nodes []string) {
	wait := t.cfg.Interval
	if t.cfg.Clustered {
		wait = t.cfg.Timeout // the routes may not be connected yet
	}
	for node := range t.around.Members {
		isHeard := slices.ContainsFunc(t.peers, func(p *peer) bool { return p.id.Node == node && p.heard })
		isExchanging := t.around.Routes[node] != 0 && !t.state.Started
		isExpected := now.Sub(t.since) < wait || isExchanging
		if !isHeard && isExpected {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (t *Table) brokenError(p *peer) error {
	return fmt.Errorf("%w, so %s does not serve clients; check the network between them",
		LinkError(t.cfg.Self.Node, p.id.Node), t.cfg.Self.Node)
}

// LinkError describes a broken link in the same words at both of its ends.
func LinkError(a, b string) error {
	return fmt.Errorf("the NATS link between %s and %s is broken", min(a, b), max(a, b))
}
