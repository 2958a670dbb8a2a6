package home

import "time"

// RestoreAfter is how long a node waits after rejoining the cluster before it records its
// connections as open again. The other nodes repeat their takeover notices every 5 seconds.
// By the end of the wait, this node has therefore closed the connections of any sessions
// that resumed elsewhere.
const RestoreAfter = 7 * time.Second

// CatchUp decides what a node must do after it regains contact with its cluster. The node's
// client connections stay open. The zero value is ready to use. A CatchUp is not safe for
// concurrent use.
type CatchUp struct {
	incarnation uint64
	contact     time.Time // when Step last found that the node was a member and NATS was available
	missed      bool      // NATS has been unavailable at some point since the access lists were last fetched
	wasEvicted  bool
	absence     time.Duration // the longest recent period without contact with the cluster
	absentUntil time.Time     // when the period measured by "absence" ended
	restoreAt   time.Time     // when to record the open connections in the journal again; zero if not scheduled
}

// CatchUpTasks lists the tasks that are due after a call to CatchUp.Step.
type CatchUpTasks struct {
	// FetchAccessLists is true if the node must fetch the kicks, blocks and revocations
	// from another node.
	FetchAccessLists bool
	// RestoreConnections is true if the node must record its open connections in the
	// journal again.
	RestoreConnections bool
	// Reauthorize is true if all clients must reconnect. This is necessary after a long
	// loss of contact. The kicks and revocations that the node missed may have expired from
	// the access lists by then.
	Reauthorize bool
}

// With returns the tasks that are in t or in other.
func (t CatchUpTasks) With(other CatchUpTasks) CatchUpTasks {
	return CatchUpTasks{
		FetchAccessLists:   t.FetchAccessLists || other.FetchAccessLists,
		RestoreConnections: t.RestoreConnections || other.RestoreConnections,
		Reauthorize:        t.Reauthorize || other.Reauthorize,
	}
}

// Step returns the tasks that are due. The "works" parameter is true if NATS is available,
// and "evicted" is true if the ring marks the node as down. The "retention" parameter is
// how long the other nodes retain a kick.
func (c *CatchUp) Step(now time.Time, works, evicted bool, incarnation uint64, retention time.Duration) (due CatchUpTasks) {
	if c.contact.IsZero() { // a starting node fetches the access lists when it registers
		if c.incarnation = incarnation; works && !evicted {
			c.contact = now
		}
		return due
	}
	if !works {
		c.missed = true
		return due
	}
	due.FetchAccessLists = c.missed || evicted && !c.wasEvicted
	c.missed, c.wasEvicted = false, evicted
	if evicted {
		return due
	}
	// A node may learn of its eviction shortly after NATS recovers, so remember for a while
	// how long the node was out of contact.
	if gap := now.Sub(c.contact); gap > c.absence || c.restoreAt.IsZero() && now.Sub(c.absentUntil) > RestoreAfter {
		c.absence, c.absentUntil = gap, now
	}
	c.contact = now
	if incarnation != c.incarnation {
		c.incarnation, c.restoreAt, due.FetchAccessLists = incarnation, now.Add(RestoreAfter), true
	}
	if !c.restoreAt.IsZero() && !now.Before(c.restoreAt) {
		due = CatchUpTasks{FetchAccessLists: true, RestoreConnections: true, Reauthorize: c.absence > retention}
		c.restoreAt, c.absence = time.Time{}, 0
	}
	return due
}
