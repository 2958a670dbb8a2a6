package presence

import (
	"fmt"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/status"
	"hawser/proto/support/wakeup"
)

// maxMembers is the maximum number of members in a response, as specified in PROTOCOL.md.
const maxMembers = 1000

// maxPendingRequests is the maximum number of pending Members requests. The limit is high
// because reconnecting clients request the members of all their channels at the same time.
// Additional requests fail with code 503.
const maxPendingRequests = 16384

// unavailableError returns an error that wraps a temporary status.Error with code 503. The client
// receives the message without the package prefix.
func unavailableError(message string) error {
	return fmt.Errorf("presence: %w", status.Temporary(status.Unavailable, message))
}

// Predefined errors.
var (
	errTimeout = unavailableError("the node that tracks this channel's presence is not responding")
	errTooMany = unavailableError("too many pending presence requests")
	errClosing = unavailableError("the node is shutting down")
)

// A membersRequest is a pending request for the members of a channel.
type membersRequest struct {
	key
	byUser       bool      // true for a call to Users
	afterUser    *string   // the cursor of a call to UserIDs; otherwise nil
	isCurrent    bool      // true for a backend; see current.go
	countOnly    bool      // true if the list is not needed
	pollUntil    time.Time // until this time, the request waits for the owner's poll
	due          time.Time
	patientUntil time.Time // until this time, the request waits for a mirror that is behind
	// The session that this node had most recently added to the channel when the request was made.
	entered string
	done    func(members []*clientv1.Member, total, users int, err error)
	sentAt  time.Time // when the request was last sent to the node that owns the list; zero if it has not been sent
}

// Members requests the list of sessions in a channel. It calls done once with the list, the
// total number of members and the number of distinct users. The list is sorted by session
// ID. It contains up to 1000 members, or fewer if their claims and data are large. For a watched channel, the result is
// consistent with the PresenceChanged calls made so far.
//
// The callback runs on the same goroutine as the Sink methods and is ordered with respect
// to them. If the request is rejected immediately, the callback runs on the caller's
// goroutine instead. Every error wraps a temporary status.Error with code 503.
func (s *Service) Members(tenant, channel string, done func(members []*clientv1.Member, total, users int, err error)) {
	s.addRequest(&membersRequest{key: key{tenant: tenant, channel: channel}, done: done})
}

// addRequest passes a request to the loop, or rejects it.
func (s *Service) addRequest(q *membersRequest) {
	now := s.deps.Now()
	q.due, q.patientUntil = now.Add(s.config.RequestTimeout), now.Add(min(watchTimeout, s.config.RequestTimeout))
	s.mu.Lock()
	if r := s.mirror.channels[q.key]; r != nil {
		q.entered = r.lastEntered
	}
	full, closed := s.waiting.Load() >= maxPendingRequests, s.closed
	if !full && !closed {
		s.waiting.Add(1)
		s.newRequests = append(s.newRequests, q)
	}
	s.mu.Unlock()
	switch {
	case closed:
		q.done(nil, 0, 0, errClosing)
	case full:
		q.done(nil, 0, 0, errTooMany)
	default:
		wakeup.Send(s.newRequest)
	}
}

// startRequests takes over the new requests, and serves them without waiting for the next flush. A client's request
// still waits if this node has changes of the channel that have yet to reach its mirror.
func (s *Service) startRequests(now time.Time) {
	s.mu.Lock()
	fresh := s.newRequests
	s.newRequests = nil
	s.mu.Unlock()
	for _, q := range fresh {
		s.next++
		id := s.next
		s.requests[id] = q
		switch {
		case q.isCurrent:
			s.askForCurrent(now, id, q)
		case !s.hasUnsentChanges(q.key):
			if answer, ok := s.findMembers(now, id, q); ok {
				s.finishRequest(id, answer, nil)
			}
		}
	}
}

// hasUnsentChanges reports whether the next flush may send changes of a channel. It searches only a short queue.
func (s *Service) hasUnsentChanges(k key) bool {
	const maxSearched = 64
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.local.feedFor(k)
	return s.registry.dirty[k] != nil || f.resendAll || len(f.claims) > maxSearched ||
		slices.ContainsFunc(f.claims, func(c *clusterv1.Claim) bool { return keyOfClaim(c) == k })
}

// processRequests completes the pending requests that have a result or have timed out.
func (s *Service) processRequests(now time.Time) {
	s.startRequests(now)
	for id, q := range s.requests { // the order of independent requests does not matter
		if now.Before(q.pollUntil) {
			continue
		}
		if answer, ok := s.findMembers(now, id, q); ok {
			s.finishRequest(id, answer, nil)
		} else if !now.Before(q.due) {
			s.finishRequest(id, memberList{}, errTimeout)
		}
	}
}

func (s *Service) finishRequest(id uint64, answer memberList, err error) {
	q := s.requests[id]
	delete(s.requests, id)
	s.waiting.Add(-1)
	switch {
	case !q.byUser:
		q.done(forClients(answer.list), answer.total, answer.users, err)
	case answer.byUser != nil:
		q.done(answer.byUser.head(), len(answer.byUser.members), len(answer.byUser.members), err)
	default:
		members, users := answer.groupByUser()
		q.done(members, users, users, err)
	}
}

// findMembers returns a channel's members if they are available locally. Otherwise it sends
// a request to the node that owns the list, unless a request was sent recently.
func (s *Service) findMembers(now time.Time, id uint64, q *membersRequest) (answer memberList, ok bool) {
	s.mu.Lock()
	watched := s.mirror.channels[q.key] != nil && q.afterUser == nil
	if watched && q.byUser {
		answer.byUser = s.mirror.listUsers(q.key) // only the loop modifies the list
		ok = answer.byUser != nil
	} else if watched && !s.shouldAwaitMirror(now, q) {
		answer, ok = s.mirror.list(q.key, maxMembers)
	}
	s.mu.Unlock()
	if watched {
		return answer, ok
	}
	owner := s.registry.owners.owner(q.key)
	if owner == s.config.NodeID {
		return s.registry.answerRequest(q.key, q.afterUser, q.countOnly)
	}
	if q.sentAt.IsZero() || now.Sub(q.sentAt) >= retryInterval {
		q.sentAt = now
		s.sendToNode(owner, onGet, s.newGet(id, q))
	}
	return answer, false
}

// newGet returns the message that passes a request to the node that owns the list.
func (s *Service) newGet(id uint64, q *membersRequest) *clusterv1.RollGet {
	cluster, _ := s.deps.Self()
	return &clusterv1.RollGet{
		ClusterId: cluster,
		Node:      s.config.NodeID,
		Id:        id,
		Tenant:    q.tenant,
		Channel:   q.channel,
		AfterUser: q.afterUser,
	}
}

// shouldAwaitMirror reports whether a request should wait for a watched channel's mirror to
// catch up. The caller must hold mu.
func (s *Service) shouldAwaitMirror(now time.Time, q *membersRequest) bool {
	return !s.suspended && now.Before(q.patientUntil) && s.isMirrorBehind(q)
}

// isMirrorBehind reports whether a watched channel's mirror is being repaired, or lacks a session that
// entered on this node before the request. The client would then see members that it has already
// seen leave on another node, or would not see itself. The caller must hold mu.
func (s *Service) isMirrorBehind(q *membersRequest) bool {
	r := s.mirror.channels[q.key]
	if !r.current {
		return true
	}
	_, listed := r.members[q.entered]
	return !listed && s.local.held[entry{q.key, q.entered}] != nil
}

// handleGet responds to a node's request for the members of a channel.
func (s *Service) handleGet(m *clusterv1.RollGet, countOnly bool) {
	k := key{tenant: m.GetTenant(), channel: m.GetChannel()}
	answer, ok := s.registry.answerRequest(k, m.AfterUser, countOnly)
	r := &clusterv1.Roll{Answer: m.GetId()}
	if ok {
		r.Channels = []*clusterv1.RollChannel{{
			Tenant:  k.tenant,
			Channel: k.channel,
			Joined:  answer.list,
			Total:   uint32(answer.total),
			Users:   uint32(answer.users),
		}}
	} else {
		r.Refused = "the member list is not available on this node yet"
	}
	s.sendRoll(envelope[*clusterv1.Roll]{m.GetNode(), r})
}

// handleResponse completes a Members request with the response from the node that owns the
// list. If that node is not ready, the request stays pending and is retried.
func (s *Service) handleResponse(r *clusterv1.Roll) {
	if s.requests[r.GetAnswer()] == nil || r.GetRefused() != "" || len(r.GetChannels()) != 1 {
		return
	}
	c := r.GetChannels()[0]
	answer := memberList{list: c.GetJoined(), total: int(c.GetTotal()), users: int(c.GetUsers())}
	s.finishRequest(r.GetAnswer(), answer, nil)
}
