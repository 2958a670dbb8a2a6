package actors

import (
	"math"

	"hawser/actors/internal/recent"
	clientv1 "hawser/proto/client/v1"
)

// exclusion identifies the subscribers that must not receive a publication. The publication's
// frames are still shared by all other subscribers.
type exclusion struct {
	session     string             // may be empty
	openedAfter int64              // excludes the connections that opened after this value of System.clockMillis
	position    *clientv1.Position // the publication's position; nil if the channel has no history
}

// exclusionOf returns the exclusion for p, or nil if p excludes no session. The tail is nil
// if the channel has no history.
func exclusionOf(p *clientv1.Publication, tail *recent.Tail) *exclusion {
	if p.ExcludeSession == "" {
		return nil
	}
	e := &exclusion{session: p.ExcludeSession, openedAfter: math.MaxInt64}
	if tail != nil && p.Seq != 0 {
		e.position = &clientv1.Position{Incarnation: tail.SnapshotSince(nil).Position.GetIncarnation(), Seq: p.Seq}
	}
	return e
}

func (e *exclusion) excludes(c *Conn) bool {
	return e.session == c.sessionID || c.opened > e.openedAfter
}

// skipExcluded sends the excluded subscriber the publication's position instead of the
// publication. Otherwise a client that only publishes would keep its first position, and
// would see a gap when it reconnects after the history has dropped that position.
func (s *shard) skipExcluded(d *delivery, c *Conn) {
	if p := d.excluded.position; p != nil {
		_ = s.put(c, s.system.positionFrame(d.topic, c.wire, p, true)) // if the outbox overflows, put closes the connection
	}
}

// isExcluded reports whether a publication that excludes the given session must be withheld
// from the recovering client.
func (r *recovery) isExcluded(session string) bool {
	if session == "" || session != r.conn.sessionID {
		return false
	}
	r.skipped = true
	return true
}
