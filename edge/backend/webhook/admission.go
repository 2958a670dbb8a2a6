package webhook

import (
	"crypto/sha256"
	"encoding/base64"
	"time"

	"hawser/proto/support/fair"
)

// stalledAfter is how long a user or tenant may block the journal reader while none of its
// events are being delivered. The limit applies once that user or tenant has used up its
// share of the queue.
const stalledAfter = 2 * time.Second

// Shares of the queue. userShare also applies to a tenant's request slots.
var (
	tenantShare      = fair.Share{Num: 9, Den: 10}
	userShare        = fair.Share{Num: 1, Den: 2}
	failingUserShare = fair.Share{Num: 1, Den: 5}
)

// Names of the pseudo-users that represent a tenant's anonymous sessions and its channels.
// These names cannot collide with real user IDs.
const (
	anonymousUser = ""
	channelsUser  = "\x00channels"
)

// origin identifies the tenant, the user and the lane (a session or channel) that an event
// belongs to.
type origin struct{ tenant, user, lane string }

// scope is a level of the queue's hierarchy. A tenant contains users. A user contains
// lanes, each of which holds the events of one session or channel.
type scope int

const (
	tenantScope scope = iota
	userScope
	laneScope
	noScope
)

// idOf returns the ID of the origin's tenant, user or lane, depending on s. Checkpoints
// store this ID. It is a hash, so its length is fixed.
func (o origin) idOf(s scope) string {
	sum := sha256.Sum256([]byte([...]string{"t" + o.tenant, "u" + o.tenant + "/" + o.user, "l" + o.lane}[s]))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// checkRoom reports whether the queue can accept the next event from the given origin. If
// "fits" is false and "overflowing" is noScope, the caller should wait for deliveries to
// free up room. Any other value of "overflowing" identifies a scope that is failing and has
// used up its share of the queue. That scope's events should stay in the journal.
//
// Scopes below the "narrowest" scope are not checked. Each scope's size is multiplied by
// "factor" before it is compared with the scope's share.
func (q *queue) checkRoom(o origin, narrowest scope, factor int, now time.Time) (fits bool, overflowing scope) {
	free := q.capacity - q.len()
	t := q.tenants[o.tenant]
	if t == nil {
		return free > 0, noScope
	}
	if l := q.lanes[o.lane]; l != nil && narrowest >= laneScope && l.failed && factor*len(l.events) >= q.capacity/50 {
		return false, laneScope
	}
	if u := t.users[o.user]; u != nil && narrowest >= userScope {
		// A user whose deliveries are failing gets a smaller share of the queue, so that
		// there is room for several such users. This does not apply to the pseudo-users
		// that represent anonymous sessions and channels.
		fails := !u.isShared() && (u.breaker.isOpen() || u.failedLanes >= openAfter)
		full := !userShare.Admits(factor*u.size, free, 1)
		if fails && !failingUserShare.Admits(factor*u.size, free, 1) || full && q.isStuck(&u.group, now) {
			return false, userScope
		} else if full {
			return false, noScope
		}
	}
	switch {
	case tenantShare.Admits(factor*t.size, free, 1):
		return true, noScope
	case q.isStuck(&t.group, now):
		return false, tenantScope
	}
	return false, noScope
}

// isStuck reports whether deliveries for a user or tenant have stopped making progress.
// Waiting for those deliveries would delay other events that can be delivered.
func (q *queue) isStuck(g *group, now time.Time) bool {
	return !q.unreachable && (g.breaker.isOpen() || now.Sub(g.progress) >= stalledAfter)
}
