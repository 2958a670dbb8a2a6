package presence

import (
	"cmp"
	"maps"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// limits holds the settings that can change at run time. It is immutable.
type limits struct {
	grace      time.Duration
	sessions   int
	hasCounted bool // whether there has ever been a session limit, so that sessions may have to leave their users' lists
}

// SetLimits changes Config.Grace and Config.MaxSessionsPerUser. A lower session limit is enforced when a
// user's sessions next change. Connections that were opened without a limit are not counted.
func (s *Service) SetLimits(grace time.Duration, sessionsPerUser int) {
	s.updateLocal(func() {
		s.limits.Store(&limits{grace, sessionsPerUser, sessionsPerUser > 0 || s.limits.Load().hasCounted})
		s.mirror.config.Grace = grace
	})
}

// applyLimits passes the limits to the registry, which the loop owns.
func (s *Service) applyLimits() {
	l := s.limits.Load()
	s.registry.config.Grace, s.registry.config.MaxSessionsPerUser = l.grace, l.sessions
}

// A session holds the details that are needed to enforce the per-user session limit.
type session struct {
	id    string
	since int64 // start time of the session's newest connection
	nodes []string
}

// enforceLimit evicts a user's oldest sessions if the user exceeds the session limit.
// Sessions in their grace period are not counted, because they are not connected.
func (r *registry) enforceLimit(p *outbox, k key, ro *roll) {
	delete(r.overLimit, k)
	if r.config.MaxSessionsPerUser == 0 || k.user == "" {
		return
	}
	live := ro.connectedSessions()
	if len(live) <= r.config.MaxSessionsPerUser {
		return
	}
	r.overLimit[k] = ro // recheck until the sessions have ended
	for _, s := range live[:len(live)-r.config.MaxSessionsPerUser] {
		for _, node := range s.nodes {
			m := p.messageFor(node, len(k.tenant)+len(k.user)+len(s.id))
			m.Evict = append(m.Evict, &clusterv1.Claim{Tenant: k.tenant, User: k.user, Session: s.id})
		}
	}
}

// retryEvictions repeats the eviction requests for users who still exceed the session
// limit, in case a message was lost.
func (r *registry) retryEvictions(now time.Time, p *outbox) {
	if now.Sub(r.overLimitAt) < 2*retryInterval {
		return
	}
	r.overLimitAt = now
	for _, k := range slices.SortedFunc(maps.Keys(r.overLimit), key.compare) {
		if ro := r.overLimit[k]; ro.ready && r.isOwnerOf(k) {
			r.enforceLimit(p, k, ro)
		} else {
			delete(r.overLimit, k)
		}
	}
}

// countEviction counts the eviction of a local session once, although the owner repeats its request.
func (s *Service) countEviction(c *clusterv1.Claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.local.held[entry{keyOfClaim(c), c.GetSession()}]
	if h != nil && !h.isEvicted {
		h.isEvicted = true
		s.evictions.Add(1)
	}
}

// connectedSessions returns the sessions that are currently connected, oldest first. The
// order is approximate because the nodes' clocks may differ. Ties are broken by session ID,
// so that the order is the same on every node.
func (ro *roll) connectedSessions() []session {
	var all []session
	for id, p := range ro.members {
		s := session{id: id}
		for _, c := range p.claims {
			if c.lost.IsZero() {
				s.since, s.nodes = max(s.since, c.rank), append(s.nodes, c.node)
			}
		}
		if len(s.nodes) > 0 {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b session) int {
		return cmp.Or(cmp.Compare(a.since, b.since), cmp.Compare(a.id, b.id))
	})
	return all
}
