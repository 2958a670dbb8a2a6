package webhook

import (
	"crypto/sha256"
	"encoding/base64"
	"time"
)

// stalledAfter is how long a user or a tenant that has used up its share of the queue can
// delay the journal reader without delivering an event.
const stalledAfter = 2 * time.Second

// Names of the users that several lanes share. No real user has these names.
const (
	anonymousUser = ""
	channelsUser  = "\x00channels"
)

// origin says where an event belongs in the queue.
type origin struct{ tenant, user, lane string }

// scope is a tenant, a user or a lane. Each scope contains the next one.
type scope int

const (
	tenantScope scope = iota
	userScope
	laneScope
	noScope
)

// idOf identifies a scope of o in a mark. It is a hash, so that its length is fixed.
func (o origin) idOf(s scope) string {
	sum := sha256.Sum256([]byte([...]string{"t" + o.tenant, "u" + o.tenant + "/" + o.user, "l" + o.lane}[s]))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// checkRoom decides about the next event of an origin. If fits is false and overflowing is
// a scope, that scope fails and has used up its share, so its events should stay in the
// journal. If overflowing is noScope, the caller should wait for deliveries.
//
// The shares depend on the free room, so that no scope can fill the queue: a user may have
// as many events as there are free places, and a tenant nine times as many. Scopes narrower
// than narrowest are not checked. The sizes of the scopes are multiplied by factor.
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
		// A named user who fails gets a smaller share, which leaves room for several of them.
		fails := !u.isShared() && (u.breaker.isOpen() || u.failedLanes >= openAfter)
		if size := factor * u.size; fails && 4*size >= free || size >= free && q.isStuck(&u.group, now) {
			return false, userScope
		} else if size >= free {
			return false, noScope
		}
	}
	switch {
	case factor*t.size < 9*free:
		return true, noScope
	case q.isStuck(&t.group, now):
		return false, tenantScope
	}
	return false, noScope
}

// isStuck reports whether waiting for a group would delay events that could be delivered.
func (q *queue) isStuck(g *group, now time.Time) bool {
	return !q.unreachable && (g.breaker.isOpen() || now.Sub(g.progress) >= stalledAfter)
}
