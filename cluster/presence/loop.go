package presence

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// tickEvery is how often the loop checks the ring and its deadlines.
const tickEvery = 200 * time.Millisecond

// Each message of a flush delays the next flush by messagePause, up to maxBatchFactor times Config.Batch in total. A
// busy node has changes for every other node, so its messages per second would otherwise grow with the cluster.
const messagePause, maxBatchFactor = 5 * time.Millisecond, 5

// pauseAfter returns the time that must pass after a flush of the given number of messages.
func (c Config) pauseAfter(messages int) time.Duration {
	return min(time.Duration(messages)*messagePause, maxBatchFactor*c.Batch)
}

// loop runs the service until ctx is canceled. It is the service's only goroutine and makes
// all calls to the Sink.
func (s *Service) loop(ctx context.Context) {
	defer close(s.done)
	ticker := ticks.New(tickEvery)
	defer ticker.Stop()
	batch := time.NewTimer(0) // send the full state immediately at startup
	defer batch.Stop()
	armed := true
	var pausedUntil time.Time // see messagePause
	arm := func() {
		if !armed {
			armed = true
			batch.Reset(max(s.config.Batch, time.Until(pausedUntil)))
		}
	}
	watchPause := time.NewTimer(watchInterval)
	defer watchPause.Stop()
	var newWatch <-chan struct{} // nil until watchPause expires
	for {
		select {
		case <-newWatch:
			newWatch = nil
			watchPause.Reset(s.flushWatches(s.deps.Now()))
			arm()
		case <-s.newRequest:
			s.startRequests(s.deps.Now())
			arm()
		case <-watchPause.C:
			newWatch = s.newWatch
		case <-ctx.Done():
			s.shutdown()
			return
		case m := <-s.in:
			s.receive(s.deps.Now(), m)
			arm()
		case m := <-s.fromRegions:
			s.handleRegion(s.deps.Now(), m)
			arm()
		case suspended := <-s.suspend:
			s.setSuspended(suspended)
			arm()
		case <-s.kick:
			s.applyLimits()
			s.applyEndedTenants()
			arm()
		case <-batch.C:
			armed = false
			now := s.deps.Now()
			messages := s.flush(now)
			pausedUntil = time.Now().Add(s.config.pauseAfter(messages))
			if s.hasRecentUpdates() || now.Before(s.polls.askedUntil) {
				arm()
			}
		case <-ticker.C:
			s.tick(s.deps.Now())
		}
	}
}

// hasRecentUpdates reports whether a member's change may be waiting for updateInterval to
// end.
func (s *Service) hasRecentUpdates() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.local.updates) > 0
}

// shutdown sends the pending changes and fails the pending requests.
func (s *Service) shutdown() {
	now := s.deps.Now()
	s.flush(now)
	s.expireWatches(now, true)
	for id := range s.requests {
		s.finishRequest(id, memberList{}, errClosing)
	}
}

// tick performs the periodic work.
func (s *Service) tick(now time.Time) {
	s.refreshRing(now)
	connected := s.deps.Gossip.Connected()
	if connected && !s.connected {
		s.handleReconnect(now)
	}
	s.connected = connected
	if !connected { // do not consider other nodes lost while NATS is down
		s.registry.renewLeases(now)
	}
	s.requestMissingClaims()
	s.awaitPausedNodes(now)
	s.followRegions(now)
	s.markSilent(s.registry.tick(now))
	if s.suspended {
		s.flush(now)
		return
	}
	s.expireWatches(now, false)
	s.mu.Lock()
	changes, lacking := s.mirror.tick(now)
	for _, k := range lacking {
		s.local.requestFullList(k)
	}
	s.mu.Unlock()
	for _, c := range changes {
		s.deliver(c)
	}
	s.flush(now)
}

// markSilent records that the leases of the given nodes have expired. An owner repeats the checksum
// of a changed list only for about as long as a lease, so this node renews its watches when the
// owner's messages arrive again. See handleClaims.
func (s *Service) markSilent(nodes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range nodes {
		if f := s.local.feeds[node]; f != nil {
			f.silent = true
		}
	}
}

// handleReconnect schedules a resend of this node's full state after a NATS outage.
func (s *Service) handleReconnect(now time.Time) {
	s.registry.renewLeases(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	for node := range s.local.feeds {
		s.local.scheduleResend(node)
	}
}

// refreshRing switches to the current view of the ring if it has changed.
func (s *Service) refreshRing(now time.Time) {
	v := s.deps.View()
	if v == s.view {
		return
	}
	s.view = v
	ch := newOwnership(s.config.NodeID, v)
	if ch.fingerprint != s.registry.owners.fingerprint {
		s.announceRing()
	}
	s.registry.setOwnership(now, ch)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mirror.setOwnership(ch, now)
	s.local.setOwnership(ch)
}

// flush sends pending changes to the nodes that own member lists and to the nodes that
// watch them. It also completes any requests whose results are available. It returns the number of
// messages within the region, counting the two directions of an exchange once.
func (s *Service) flush(now time.Time) (messages int) {
	s.refreshRing(now)
	s.mu.Lock()
	claims := s.local.flush(now)
	s.mu.Unlock()
	s.sendAllClaims(now, claims)
	rolls := s.registry.flush(now)
	for _, l := range rolls {
		s.sendRoll(l)
	}
	s.flushRegions(now)
	s.processRequests(now)
	s.updateSizes()
	return max(len(claims), len(rolls))
}

// sendAllClaims sends messages to their owners. A transfer precedes each full state.
func (s *Service) sendAllClaims(now time.Time, claims []envelope[*clusterv1.Claims]) {
	for _, l := range claims {
		if l.message.GetBegin() {
			for _, part := range s.registry.transferTo(now, l.to) {
				s.sendClaims(now, l.to, part)
			}
		}
		s.sendClaims(now, l.to, l.message)
	}
}

// sendClaims sends a Claims message to an owner, which may be this node.
func (s *Service) sendClaims(now time.Time, owner string, m *clusterv1.Claims) {
	m.Node = s.config.NodeID
	m.ClusterId, m.Incarnation = s.deps.Self()
	if owner == s.config.NodeID {
		s.handleClaims(now, m)
	} else {
		s.sendToNode(owner, onClaims, m)
	}
}

// sendRoll sends a member list message (a Roll) to a node, which may be this node.
func (s *Service) sendRoll(l envelope[*clusterv1.Roll]) {
	cluster, incarnation := s.deps.Self()
	l.message.ClusterId, l.message.Node, l.message.Incarnation = cluster, s.config.NodeID, incarnation
	if l.to == s.config.NodeID {
		s.handleRoll(s.deps.Now(), l.message)
	} else {
		s.sendToNode(l.to, onRoll, l.message)
	}
}

// sendToNode sends m to another node. A failure is treated like any other lost message.
func (s *Service) sendToNode(node string, subject int, m proto.Message) {
	data, err := proto.Marshal(m)
	if err == nil {
		err = s.deps.Gossip.Tell("node."+node+subjects[subject], data)
	}
	if err != nil {
		s.log.Debug("cannot send presence message", "peer", node, "err", err)
	}
}

// receive handles a message from another node.
func (s *Service) receive(now time.Time, h inbound) {
	switch h.subject {
	case onClaims:
		if m := new(clusterv1.Claims); s.decode(h, m) && s.isOwnCluster(m.GetClusterId()) {
			s.handleClaims(now, m)
		}
	case onRoll:
		if m := new(clusterv1.Roll); s.decode(h, m) && s.isOwnCluster(m.GetClusterId()) {
			s.handleRoll(now, m)
		}
	default:
		if m := new(clusterv1.RollGet); s.decode(h, m) && s.isOwnCluster(m.GetClusterId()) {
			s.handleQuestion(now, h.subject, m)
		}
	}
}

// handleQuestion handles the subjects whose message is a RollGet.
func (s *Service) handleQuestion(now time.Time, subject int, m *clusterv1.RollGet) {
	switch subject {
	case onGet:
		s.handleGet(m, false)
	case onGetCurrent, onGetCount:
		s.handleGetCurrent(now, pollWaiter{m, subject == onGetCount})
	case onPoll:
		s.handlePoll(now, m)
	case onConfirmation:
		s.handleConfirmation(now, m.GetNode(), m.GetId())
	}
}

func (s *Service) decode(h inbound, m proto.Message) bool {
	err := proto.Unmarshal(h.data, m)
	if err != nil {
		s.log.Warn("cannot decode presence message", "node", s.config.NodeID, "err", err)
	}
	return err == nil
}

// isOwnCluster reports whether the given ID identifies this node's cluster. Several hawser
// clusters may share one NATS cluster.
func (s *Service) isOwnCluster(cluster string) bool {
	own, _ := s.deps.Self()
	return own == cluster
}

func (s *Service) handleClaims(now time.Time, m *clusterv1.Claims) {
	if s.registry.applyClaims(now, m) {
		s.repairs.Add(1)
		s.sendRoll(envelope[*clusterv1.Roll]{m.GetNode(), &clusterv1.Roll{Again: true}})
	}
	for _, l := range s.registry.answerWatches(now, m.GetWatches()) {
		s.sendRoll(l)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.local.feeds[m.GetNode()]; f != nil && f.silent {
		f.silent, f.resendAll = false, true
	}
}

// handleRoll handles a message from a node that owns member lists.
func (s *Service) handleRoll(now time.Time, m *clusterv1.Roll) {
	if m.GetAnswer() != 0 {
		s.handleResponse(m)
		return
	}
	if m.GetAgain() {
		s.mu.Lock()
		s.local.scheduleResend(m.GetNode())
		s.mu.Unlock()
		s.wake()
	}
	for _, c := range m.GetChannels() {
		s.mu.Lock()
		if s.isFrozen(c) {
			s.mu.Unlock()
			continue
		}
		change, lacks := s.mirror.applyUpdate(now, m.GetNode(), c)
		if lacks {
			s.repairs.Add(1)
			s.local.requestFullList(change.key)
		}
		waiters := s.mirror.takeWaiters(change.key)
		s.mu.Unlock()
		if lacks {
			s.wake()
		}
		s.deliver(change)
		for _, ready := range waiters {
			ready()
		}
	}
	if s.suspended {
		return // the owner repeats its eviction requests
	}
	for _, e := range m.GetEvict() {
		s.countEviction(e)
		s.deps.Sink.Evict(e.GetTenant(), e.GetSession())
	}
}

// deliver reports a change in a channel's members to the Sink.
func (s *Service) deliver(c change) {
	if !c.isEmpty() {
		s.deps.Sink.PresenceChanged(c.tenant, c.channel, forClients(c.joined), forClients(c.left),
			forClients(c.updated))
	}
	if len(c.usersJoined)+len(c.usersLeft) > 0 {
		s.deps.Sink.UsersChanged(c.tenant, c.channel, c.usersJoined, c.usersLeft)
	}
}

// updateSizes records the current sizes of the service's tables for Stats.
func (s *Service) updateSizes() {
	st := Stats{Rolls: len(s.registry.rolls), Settling: !s.registry.stable}
	for _, n := range s.registry.nodes {
		st.Members += len(n.held)
	}
	byRegion := s.regionSizes()
	s.mu.Lock()
	s.sizes, s.regionStats = st, byRegion
	s.mu.Unlock()
}
