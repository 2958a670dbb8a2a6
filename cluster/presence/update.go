package presence

import (
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// updateInterval is the minimum time between two reported changes to one member. It limits
// the load that a single client can put on a channel's owner and watchers.
const updateInterval = 100 * time.Millisecond

// A recentUpdate belongs to a member whose last change was reported less than
// updateInterval ago. Later changes overwrite each other here until the interval has ended.
type recentUpdate struct {
	latest identity
	due    time.Time
}

// updateClaim handles a call to Enter for a session that is already a member of the channel
// on this node.
func (l *local) updateClaim(e entry, h *localClaim, id identity, generation uint64, now time.Time) {
	recent, current := l.updates[e], l.latestIdentity(e, h)
	if !slices.Contains(h.generations, generation) {
		h.generations = append(h.generations, generation)
	}
	switch {
	case generation < slices.Max(h.generations): // a newer connection has taken over
	case recent != nil:
		recent.latest = id
	case id != current:
		l.updates[e] = &recentUpdate{id, now.Add(updateInterval)}
		l.reportUpdate(e, h, id)
	}
}

// dataOf returns the member data of a connection, or nil if the connection has not entered.
func (l *local) dataOf(e entry, generation uint64) []byte {
	h := l.held[e]
	if h == nil || !slices.Contains(h.generations, generation) {
		return nil
	}
	return []byte(l.latestIdentity(e, h).memberData())
}

// latestIdentity returns a member's identity, including a change that is not reported yet.
func (l *local) latestIdentity(e entry, h *localClaim) identity {
	if recent := l.updates[e]; recent != nil {
		return recent.latest
	}
	return h.identity
}

// reportUpdate changes the claims and data of a member and queues the change for the
// channel's owner.
func (l *local) reportUpdate(e entry, h *localClaim, id identity) {
	difference := id.dataDigest(e) - h.dataDigest(e)
	h.identity = id
	c := claimOf(e, h, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED)
	l.feedsFor(e, func(s *feed) {
		s.data += difference
		s.queueClaim(c)
	})
	l.notifyObserver(e, id, h.generations, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED)
}

// releaseUpdates reports the changes that have waited for the end of their interval.
func (l *local) releaseUpdates(now time.Time) {
	for e, recent := range l.updates { // the order of different members does not matter
		switch h := l.held[e]; {
		case now.Before(recent.due):
		case recent.latest == h.identity:
			delete(l.updates, e)
		default:
			recent.due = now.Add(updateInterval)
			l.reportUpdate(e, h, recent.latest)
		}
	}
}
