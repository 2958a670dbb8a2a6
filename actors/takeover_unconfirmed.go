package actors

import (
	"slices"
	"sync"
	"time"

	"hawser/actors/ports"
)

// This file decides which of two connections has a session, and remembers what
// other nodes have yet to hear of that. It has no clock, and sends nothing itself.

const (
	// RepeatAfter is when a takeover that its node has not confirmed is sent again.
	RepeatAfter = 5 * time.Second
	// maxRepeats bounds what one node is sent again with one Tick.
	maxRepeats = 4096
	// maxUnconfirmed bounds the takeovers that one node has not confirmed. Overflow:
	// the oldest is forgotten, and the older connection of its session stays until
	// it ends.
	maxUnconfirmed = 1 << 16
	// unconfirmedTime is how long a takeover is sent again.
	unconfirmedTime = time.Hour
)

// unconfirmedTakeovers are the takeovers that other nodes have not confirmed. NATS may lose
// the message about one, and a client that holds both sockets of its session, such
// as a duplicated browser tab, would then be served on both for good.
type unconfirmedTakeovers struct {
	mu    sync.Mutex
	nodes []*nodeQueue // guarded by mu; those that are not empty
}

func keyOf(t ports.Takeover) sessionKey { return sessionKey{t.Tenant, t.Session} }

// nodeQueue has the takeovers that one node has not confirmed.
type nodeQueue struct {
	node      string
	bySession map[sessionKey]*sentTakeover
	order     []*sentTakeover // by age; those that are not in bySession any more are confirmed
	answers   bool            // it has confirmed something since the last repeat
	next      time.Time       // of the next repeat while it does not answer
}

// sentTakeover is a takeover on its way to a node.
type sentTakeover struct {
	ports.Takeover
	To          string
	first, last time.Time // that it was sent
}

// Len is how many there are.
func (u *unconfirmedTakeovers) Len() (n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, q := range u.nodes {
		n += len(q.bySession)
	}
	return n
}

func (u *unconfirmedTakeovers) find(node string) *nodeQueue {
	i := slices.IndexFunc(u.nodes, func(q *nodeQueue) bool { return q.node == node })
	if i < 0 {
		return nil
	}
	return u.nodes[i]
}

// Add notes that a takeover is being sent to a node.
func (u *unconfirmedTakeovers) Add(to string, t ports.Takeover, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q := u.find(to)
	if q == nil {
		q = &nodeQueue{node: to, bySession: make(map[sessionKey]*sentTakeover), next: now.Add(RepeatAfter)}
		u.nodes = append(u.nodes, q)
	}
	sent := &sentTakeover{t, to, now, now}
	q.bySession[keyOf(t)] = sent
	q.order = append(q.order, sent)
	for len(q.bySession) > maxUnconfirmed {
		q.dropOldest()
	}
}

// dropOldest drops the oldest takeover, or one that is confirmed.
func (q *nodeQueue) dropOldest() {
	oldest := q.order[0]
	q.order = q.order[1:]
	if q.bySession[keyOf(oldest.Takeover)] == oldest {
		delete(q.bySession, keyOf(oldest.Takeover))
	}
}

// Confirm notes that a node knows of a takeover.
func (u *unconfirmedTakeovers) Confirm(by string, t ports.Takeover) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q := u.find(by)
	if q == nil {
		return
	}
	q.answers = true
	if sent := q.bySession[keyOf(t)]; sent != nil && !takeoverRankOf(t).Below(takeoverRankOf(sent.Takeover)) {
		delete(q.bySession, keyOf(t))
	}
}

// Due returns what is to be sent again: one takeover to a node that does not
// answer, and all to one that has begun to.
func (u *unconfirmedTakeovers) Due(now time.Time) (all []sentTakeover) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.nodes = slices.DeleteFunc(u.nodes, func(q *nodeQueue) bool {
		q.order = slices.DeleteFunc(q.order, func(t *sentTakeover) bool { return q.bySession[keyOf(t.Takeover)] != t })
		for len(q.order) > 0 && now.Sub(q.order[0].first) > unconfirmedTime {
			q.dropOldest()
		}
		most := maxRepeats
		switch {
		case q.answers:
		case now.Before(q.next):
			most = 0
		default:
			most = 1
		}
		for _, t := range q.order {
			if most == 0 {
				break
			}
			if now.Sub(t.last) < RepeatAfter {
				continue
			}
			t.last, most = now, most-1
			all = append(all, *t)
			q.answers, q.next = false, now.Add(RepeatAfter)
		}
		return len(q.order) == 0
	})
	return all
}
