package actors

import (
	"container/list"
	"sync"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/fair"
	"hawser/proto/support/status"
)

const (
	// smallReplyBytes is the backlog up to which a connection's replies are not charged, so that large
	// replies cannot make ordinary ones fail.
	smallReplyBytes = 32 << 10
	// publicationOverheadBytes approximates the frame of a publication apart from its data.
	publicationOverheadBytes = 96
	// overdueMillis is how long a client may take to read a charged reply while other replies are refused.
	// It allows for 1 MiB at about 400 kbit/s, because a client that is closed may have to start again.
	overdueMillis = 20_000
)

// replyShare is a tenant's share of a replyBudget.
var replyShare = fair.Share{Num: 7, Den: 8}

var errNoReplyMemory = status.Temporary(status.Unavailable, "the node is sending too much history to other clients; try again later")

// replyBudget limits the frames that are built for a single client: recoveries from the broker, history
// pages and presence lists. They are charged before they are encoded, and until they have been written.
// A reply that does not fit is refused instead of delayed, because it would keep its data in memory
// while it waited. Frames from a hot buffer or a state channel are shared, and have their own limits.
//
// An outbox calls release while it holds its lock, so no outbox may be used while mu is held.
type replyBudget struct {
	mu         sync.Mutex
	frames     fair.Counter[string] // guarded by mu; by tenant
	queued     list.List            // guarded by mu; each *replyCharge whose frames are in an outbox, oldest first
	hasRefused bool                 // guarded by mu; frames have been refused since the last Tick

	// Publications that the broker has fetched and that wait in the shards' mailboxes. Concurrent
	// fetches of a channel share their publications, so the last publication identifies a result.
	fetched fair.Counter[string]                     // guarded by mu; by tenant
	results map[*clientv1.Publication]*fetchedCharge // guarded by mu
}

// replyCharge is the part of a replyBudget that one reply holds. Its fields change only while
// replyBudget.mu is held.
type replyCharge struct {
	conn     *Conn
	bytes    int
	queuedAt uint32        // value of System.millis
	place    *list.Element // in replyBudget.queued; may be nil
}

// fetchedCharge is the part of a replyBudget that the recoveries with the same fetch result hold.
type fetchedCharge struct {
	tenant       string
	last         *clientv1.Publication
	bytes, users int
}

func newReplyBudget(capacity int) *replyBudget {
	return &replyBudget{
		frames:  fair.Counter[string]{Capacity: capacity},
		fetched: fair.Counter[string]{Capacity: capacity},
		results: make(map[*clientv1.Publication]*fetchedCharge),
	}
}

// admitsReply reports whether a tenant may add the given bytes. An idle node admits a reply of any size.
func admitsReply(c *fair.Counter[string], tenant string, bytes int) bool {
	return c.Used() == 0 || c.Admits(tenant, bytes, replyShare)
}

// reserve adds the estimated size of frames to a reply's charge, and returns the new charge. A nil
// charge holds nothing. If there is no room, reserve returns the old charge and false.
func (b *replyBudget) reserve(c *Conn, charge *replyCharge, bytes int) (*replyCharge, bool) {
	if bytes == 0 || charge == nil && c.out.Queued()+bytes <= smallReplyBytes {
		return charge, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !admitsReply(&b.frames, c.tenant, bytes) {
		b.hasRefused = true
		return charge, false
	}
	if charge == nil {
		charge = &replyCharge{conn: c}
	}
	b.resize(charge, charge.bytes+bytes)
	return charge, true
}

// resize sets the size of a charge. The caller must hold mu.
func (b *replyBudget) resize(charge *replyCharge, bytes int) {
	b.frames.Add(bytes-charge.bytes, charge.conn.tenant)
	charge.bytes = bytes
	if bytes == 0 && charge.place != nil {
		b.queued.Remove(charge.place)
		charge.place = nil
	}
}

// release ends a charge, which may be nil or may have ended already.
func (b *replyBudget) release(charge *replyCharge) {
	if charge == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resize(charge, 0)
}

// holdUntilWritten replaces the estimate of a charge with the size of the frames that have been queued,
// and ends the charge when they have left the outbox. The charge may be nil.
func (b *replyBudget) holdUntilWritten(charge *replyCharge, bytes int) {
	if charge == nil {
		return
	}
	c := charge.conn
	b.mu.Lock()
	charge.queuedAt, charge.place = c.system.millis.Load(), b.queued.PushBack(charge)
	b.resize(charge, bytes)
	b.mu.Unlock()
	if bytes > 0 && !c.out.AfterWritten(func() { b.release(charge) }) {
		b.release(charge)
	}
	c.flush() // a scheduled flush would run only after all other replies in the mailbox had been charged
}

// closeOverdue closes the clients that have held their charges longest, if replies have been refused.
// Otherwise, a few clients that do not read could keep all others from recovering. It spares a
// tenant that could still take an eighth of the budget. Tick calls it.
func (b *replyBudget) closeOverdue(now uint32) {
	var overdue []*Conn
	b.mu.Lock()
	for next := b.queued.Front(); b.hasRefused && next != nil; {
		charge := next.Value.(*replyCharge)
		if int32(now-charge.queuedAt) < overdueMillis {
			break
		}
		next = next.Next()
		if !admitsReply(&b.frames, charge.conn.tenant, b.frames.Capacity/8) {
			b.resize(charge, 0)
			overdue = append(overdue, charge.conn)
		}
	}
	b.hasRefused = false
	b.mu.Unlock()
	for _, c := range overdue {
		c.Kick(cause.SlowConsumer, c.system.config.RetryAfter)
	}
}

// admitFetched charges the publications of a result until releaseFetched is called. If there is no room,
// it replaces them with an error. It may be called from any goroutine.
func (b *replyBudget) admitFetched(tenant string, m fetchResult) fetchResult {
	bytes := 0
	for _, p := range m.pubs {
		bytes += estimateFrame(p)
	}
	if bytes <= smallReplyBytes {
		return m
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	last := m.pubs[len(m.pubs)-1]
	if b.results[last] == nil {
		if !admitsReply(&b.fetched, tenant, bytes) {
			return fetchResult{recovery: m.recovery, err: errNoReplyMemory}
		}
		b.fetched.Add(bytes, tenant)
		b.results[last] = &fetchedCharge{tenant: tenant, last: last, bytes: bytes}
	}
	m.charge = b.results[last]
	m.charge.users++
	return m
}

// releaseFetched ends one recovery's use of a charge, which may be nil.
func (b *replyBudget) releaseFetched(charge *fetchedCharge) {
	if charge == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if charge.users--; charge.users == 0 {
		b.fetched.Add(-charge.bytes, charge.tenant)
		delete(b.results, charge.last)
	}
}

func (b *replyBudget) used() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.frames.Used() + b.fetched.Used()
}

func estimateFrame(p *clientv1.Publication) int { return len(p.Data) + publicationOverheadBytes }
