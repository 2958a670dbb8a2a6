package presence

import (
	"time"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// A backend can learn of a join from a client or a webhook while the claim is still waiting for its node's next flush.
// Before the owner responds to a backend, it therefore polls all nodes: each sends its pending claims, and then a
// confirmation. Requests that arrive during a poll share the next one.
//
// A request that has no response after Config.Batch is served like that of a client. By then the claims have
// normally arrived anyway. This covers lost messages, failed nodes, nodes of release 0.7.0 and an exhausted budget.

const (
	// pollCost limits the polls. Each node that is polled costs this time for each node of the cluster, so that all
	// owners together send at most 40,000 messages per second for polls. An owner can be up to pollCredit ahead.
	pollCost, pollCredit = 25 * time.Microsecond, time.Second
	// maxPollWaiters limits the requests that wait for an owner's next poll.
	maxPollWaiters = 4096
)

// polls holds the requests that an owner has yet to respond to. It is owned by the loop.
type polls struct {
	number    uint64 // of the latest poll
	startedAt time.Time
	awaited   map[string]bool // the nodes that have not confirmed the latest poll
	covered   []pollWaiter    // the requests that preceded the latest poll
	later     []pollWaiter
	paidUntil time.Time // see pollCost

	askedUntil time.Time // the latest membersRequest.pollUntil of this node
}

// A pollWaiter is the request of a node, which may be this one.
type pollWaiter struct {
	*clusterv1.RollGet
	countOnly bool
}

// CurrentMembers is like Members, but for a backend. Unless a node is slow, the result includes every change that any
// node of the region has made before the call. It is not ordered with respect to the Sink's events.
func (s *Service) CurrentMembers(
	tenant, channel string,
	done func(members []*clientv1.Member, total, users int, err error),
) {
	s.addRequest(&membersRequest{key: key{tenant: tenant, channel: channel}, isCurrent: true, done: done})
}

// Count is like CurrentMembers, but does not build the list.
func (s *Service) Count(tenant, channel string, done func(total, users int, err error)) {
	s.addRequest(&membersRequest{
		key:       key{tenant: tenant, channel: channel},
		isCurrent: true,
		countOnly: true,
		done:      func(_ []*clientv1.Member, total, users int, err error) { done(total, users, err) },
	})
}

// askForCurrent passes a backend's request to the owner.
func (s *Service) askForCurrent(now time.Time, id uint64, q *membersRequest) {
	q.pollUntil = now.Add(s.config.Batch)
	s.polls.askedUntil = q.pollUntil
	m, subject := s.newGet(id, q), onGetCurrent
	if q.countOnly {
		subject = onGetCount
	}
	if owner := s.registry.owners.owner(q.key); owner != s.config.NodeID {
		s.sendToNode(owner, subject, m)
	} else {
		s.handleGetCurrent(now, pollWaiter{m, q.countOnly})
	}
}

// handleGetCurrent responds to a request after the next poll.
func (s *Service) handleGetCurrent(now time.Time, w pollWaiter) {
	p := &s.polls
	if len(p.awaited) > 0 && now.Sub(p.startedAt) >= s.config.Batch { // the requesters have stopped waiting
		p.awaited, p.covered = nil, nil
	}
	if len(p.later) < maxPollWaiters {
		p.later = append(p.later, w)
	}
	if len(p.awaited) == 0 {
		s.startPoll(now)
	}
}

// startPoll starts a poll for the requests that are waiting, if the budget allows it.
func (s *Service) startPoll(now time.Time) {
	p, nodes := &s.polls, s.registry.owners.live
	p.covered, p.later = p.later, nil
	if p.paidUntil.Before(now) {
		p.paidUntil = now
	}
	if len(p.covered) == 0 || p.paidUntil.Sub(now) > pollCredit {
		p.covered = nil
		return
	}
	p.number, p.startedAt, p.awaited = p.number+1, now, map[string]bool{s.config.NodeID: true}
	for _, node := range nodes {
		if node != s.config.NodeID {
			p.awaited[node], p.paidUntil = true, p.paidUntil.Add(time.Duration(len(nodes))*pollCost)
			s.sendToNode(node, onPoll, s.newPollMessage(p.number))
		}
	}
	s.flushTo(now, s.config.NodeID)
	s.handleConfirmation(now, s.config.NodeID, p.number)
}

// newPollMessage returns a poll or its confirmation, which needs only a sender and a number.
func (s *Service) newPollMessage(number uint64) *clusterv1.RollGet {
	cluster, _ := s.deps.Self()
	return &clusterv1.RollGet{ClusterId: cluster, Node: s.config.NodeID, Id: number}
}

// handlePoll sends the pending claims to an owner. The confirmation takes the same path, so it arrives after them.
func (s *Service) handlePoll(now time.Time, m *clusterv1.RollGet) {
	s.flushTo(now, m.GetNode())
	s.sendToNode(m.GetNode(), onConfirmation, s.newPollMessage(m.GetId()))
}

// flushTo sends the pending changes for one owner, if there are any.
func (s *Service) flushTo(now time.Time, owner string) {
	s.mu.Lock()
	var claims []envelope[*clusterv1.Claims]
	if f := s.local.feeds[owner]; f != nil && (f.resendAll || len(f.claims) > 0) {
		claims = s.local.flushFeeds(now, func(other *feed) bool { return other == f })
	}
	s.mu.Unlock()
	s.sendAllClaims(now, claims)
}

// handleConfirmation responds to the requests of a poll when its last confirmation has arrived.
func (s *Service) handleConfirmation(now time.Time, node string, number uint64) {
	p := &s.polls
	if number != p.number || !p.awaited[node] {
		return
	}
	if delete(p.awaited, node); len(p.awaited) > 0 {
		return
	}
	for _, w := range p.covered {
		s.handleGet(w.RollGet, w.countOnly)
	}
	s.startPoll(now)
}
