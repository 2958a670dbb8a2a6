package actors

import (
	"slices"
	"sync"
	"time"

	"hawser/actors/ports"
)

const (
	// takeoverRetryInterval is the delay before an unconfirmed takeover notification is
	// sent again.
	takeoverRetryInterval = 5 * time.Second
	// maxRetriesPerTick limits the number of takeover notifications that are resent to one
	// node in one Tick.
	maxRetriesPerTick = 4096
	// maxUnconfirmed limits the number of unconfirmed takeover notifications for one node.
	// When the limit is exceeded, the oldest notification is discarded. The connection that
	// it should have closed then stays open until something else closes it.
	maxUnconfirmed = 1 << 16
	// takeoverRetryTimeout is how long the node keeps resending a takeover notification.
	takeoverRetryTimeout = time.Hour
)

// unconfirmedTakeovers tracks the takeovers that other nodes have not confirmed, so that
// they can be resent. NATS may lose a takeover message. Without retries, a client that
// keeps its old and new sockets open would be served on both indefinitely. This can happen
// when a user duplicates a browser tab, for example.
type unconfirmedTakeovers struct {
	mu    sync.Mutex
	nodes []*nodeQueue // guarded by mu; only non-empty queues
}

func takeoverKey(t ports.Takeover) sessionKey { return sessionKey{t.Tenant, t.Session} }

// nodeQueue holds the takeover notifications that one node has not yet confirmed.
type nodeQueue struct {
	node       string
	bySession  map[sessionKey]*sentTakeover
	order      []*sentTakeover // oldest first; entries that are no longer in bySession are obsolete
	responsive bool            // the receiving node has confirmed a takeover since the last retry
	nextRetry  time.Time       // time of the next retry while the receiving node is unresponsive
}

// sentTakeover is a session takeover notification that has been sent to another node.
type sentTakeover struct {
	ports.Takeover
	to          string
	first, last time.Time // when the notification was first and last sent
}

// count returns the number of takeover notifications that have not been confirmed.
func (u *unconfirmedTakeovers) count() (n int) {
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

// add records that a takeover notification is being sent to the given node.
func (u *unconfirmedTakeovers) add(to string, t ports.Takeover, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q := u.find(to)
	if q == nil {
		q = &nodeQueue{node: to, bySession: make(map[sessionKey]*sentTakeover), nextRetry: now.Add(takeoverRetryInterval)}
		u.nodes = append(u.nodes, q)
	}
	sent := &sentTakeover{t, to, now, now}
	q.bySession[takeoverKey(t)] = sent
	q.order = append(q.order, sent)
	for len(q.bySession) > maxUnconfirmed {
		q.dropOldest()
	}
}

// dropOldest removes the oldest notification from the queue. That notification may already
// be obsolete.
func (q *nodeQueue) dropOldest() {
	oldest := q.order[0]
	q.order = q.order[1:]
	if q.bySession[takeoverKey(oldest.Takeover)] == oldest {
		delete(q.bySession, takeoverKey(oldest.Takeover))
	}
}

// confirm records that the given node has acknowledged a takeover notification.
func (u *unconfirmedTakeovers) confirm(by string, t ports.Takeover) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q := u.find(by)
	if q == nil {
		return
	}
	q.responsive = true
	if sent := q.bySession[takeoverKey(t)]; sent != nil && !takeoverRankOf(t).isBelow(takeoverRankOf(sent.Takeover)) {
		delete(q.bySession, takeoverKey(t))
	}
}

// dueRetries returns the takeover notifications to resend now. An unresponsive node is sent
// one notification per retry interval. Once the node responds, it is sent all notifications
// that are due, up to maxRetriesPerTick.
func (u *unconfirmedTakeovers) dueRetries(now time.Time) (all []sentTakeover) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.nodes = slices.DeleteFunc(u.nodes, func(q *nodeQueue) bool {
		q.order = slices.DeleteFunc(q.order, func(t *sentTakeover) bool { return q.bySession[takeoverKey(t.Takeover)] != t })
		for len(q.order) > 0 && now.Sub(q.order[0].first) > takeoverRetryTimeout {
			q.dropOldest()
		}
		budget := maxRetriesPerTick
		switch {
		case q.responsive:
		case now.Before(q.nextRetry):
			budget = 0
		default:
			budget = 1
		}
		for _, t := range q.order {
			if budget == 0 {
				break
			}
			if now.Sub(t.last) < takeoverRetryInterval {
				continue
			}
			t.last, budget = now, budget-1
			all = append(all, *t)
			q.responsive, q.nextRetry = false, now.Add(takeoverRetryInterval)
		}
		return len(q.order) == 0
	})
	return all
}
