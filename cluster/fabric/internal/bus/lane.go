package bus

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// settleRetry is how long the interest loop waits after a round trip that
// failed although the link still looks connected.
const settleRetry = 100 * time.Millisecond

// interestWait is how long subscribers wait for a silent NATS: well below the
// 10s that clients give a command.
const interestWait = 5 * time.Second

// Lane is one data link with its channel. InterestLoop and the fabric's
// dispatchLoop are its only goroutines; Fabric.Close waits for both.
type Lane struct {
	// Immutable after NewLane.
	Link       *Link
	linger     time.Duration
	wait       time.Duration // interestWait
	now        func() time.Time
	count      *InterestCount  // shared by all lanes of the fabric
	In         chan *nats.Msg  // never closed; a nil message ends dispatchLoop
	kick       chan struct{}   // capacity 1; work for InterestLoop, never closed
	LastCanary atomic.Int64    // when the last canary came back, after the fabric's start
	ctx        context.Context // the life of InterestLoop
	posts      posts           // for dispatchLoop

	Follower Follower // nil without history; immutable once messages come

	// Owned by InterestLoop.
	sent      []*interest // NATS has the SUB, the round trip is missing
	due       time.Time   // of the round trip for sent
	confirmed uint64      // the last session that was confirmed

	mu        sync.Mutex
	interests map[string]*interest // by subject
	fresh     []*interest          // to be sent by InterestLoop; at most len(interests)
	idle      []lingering          // oldest first; one entry an interest at most
	slow      map[*nats.Subscription]uint64
	dropped   uint64 // by subscriptions that are gone, or already counted from slow
	closed    bool
}

// LaneConfig tunes a lane.
type LaneConfig struct {
	Linger  time.Duration // how long an interest is kept without a holder
	Wait    time.Duration // how long a subscriber waits for a silent NATS; 0: interestWait
	Pending int           // messages that may wait in the lane
	Now     func() time.Time
}

// Follower is the part of a lane that knows its channels with history. It is called
// on the lane's dispatch goroutine.
type Follower interface {
	// Receive takes a message of a live subject. Both are false for a channel that
	// is not followed any more; foreign: the message is from no stream of hawser.
	Receive(m *nats.Msg) (taken, foreign bool)
	// CheckAll compares all channels with their streams: messages may be missing.
	CheckAll()
	// End answers all that wait: the lane has ended.
	End()
}

// Followed is a channel with history. It is called on the lane's dispatch goroutine.
type Followed interface {
	// Track begins to follow it: its interest is about to be sent.
	Track()
	// Forget ends that: the interest is gone.
	Forget()
}

// interest is one NATS subscription and its holders. All fields but sub
// are guarded by lane.mu.
type interest struct {
	subject string
	channel Followed           // with history; nil: none
	sub     *nats.Subscription // owned by InterestLoop
	refs    int
	live    bool // the server has it
	queued  bool // in lane.idle
	idle    time.Time
	waiting []func(error) // until live
}

// lingering is an interest that may be due for removal.
type lingering struct {
	interest *interest
	due      time.Time
}

// InterestCount bounds the interests of all lanes together.
type InterestCount struct {
	Max     int64
	now     atomic.Int64
	Refused atomic.Uint64
}

// Lanes are those of one node.
type Lanes []*Lane

// IndexOf returns which lane a subject takes. FNV-1a: all messages of a channel must
// take the same lane, for their order; which one does not matter.
func (ls Lanes) IndexOf(subject string) int {
	const offset, prime = 2166136261, 16777619
	hash := uint32(offset)
	for i := range len(subject) {
		hash = (hash ^ uint32(subject[i])) * prime
	}
	return int(hash % uint32(len(ls)))
}

// Of returns the lane of a subject.
func (ls Lanes) Of(subject string) *Lane { return ls[ls.IndexOf(subject)] }

// NewLane returns the lane of a link that is not open yet; count is shared by all
// lanes of a node, and ctx ends InterestLoop.
func NewLane(ctx context.Context, cfg LaneConfig, l *Link, count *InterestCount) *Lane {
	n := &Lane{
		Link:      l,
		linger:    cfg.Linger,
		wait:      cmp.Or(cfg.Wait, interestWait),
		now:       cfg.Now,
		count:     count,
		In:        make(chan *nats.Msg, cfg.Pending),
		kick:      make(chan struct{}, 1),
		ctx:       ctx,
		interests: make(map[string]*interest),
		slow:      make(map[*nats.Subscription]uint64),
	}
	l.OnConnect = n.wake
	l.OnSlow = n.markSlow
	return n
}

// Subscribe adds one holder of subject and calls ready once: now when the
// answer is known, else from InterestLoop. A refusal while NATS is down comes
// before Subscribe returns, so no caller can mistake it for a later one. A
// subscription that is waiting when NATS goes down becomes ready when NATS is
// back, or is refused after interestWait. c is followed from then on, unless
// subject has an interest; nil: the channel has no history.
func (n *Lane) Subscribe(subject string, c Followed, ready func(error)) {
	n.mu.Lock()
	answered, err := n.hold(subject, c, ready)
	n.mu.Unlock()
	if !answered {
		n.wake()
		return
	}
	if err != nil {
		ready(err)
		return
	}
	ready(nil)
}

// hold is Subscribe under the lock; answered is false when ready has to wait.
func (n *Lane) hold(subject string, c Followed, ready func(error)) (answered bool, err error) {
	if n.closed {
		return true, status.ErrStopping
	}
	if !n.Link.IsConfirmed() {
		return true, status.ErrDown
	}
	it := n.interests[subject]
	if it == nil {
		if !n.count.add() {
			return true, status.ErrInterestFull
		}
		it = &interest{subject: subject, channel: c}
		n.interests[subject] = it
		n.track(it)
		n.fresh = append(n.fresh, it)
	}
	it.refs++
	if it.live {
		return true, nil
	}
	it.waiting = append(it.waiting, ready)
	return false, nil
}

// track has dispatchLoop follow the channel of a new interest, before NATS
// knows of it; mu is held.
func (n *Lane) track(it *interest) {
	if it.channel != nil {
		n.Post(it.channel.Track)
	}
}

// Unsubscribe drops one holder. A subject without holders is ignored: its
// interest may just have been refused.
func (n *Lane) Unsubscribe(subject string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	it := n.interests[subject]
	if it == nil || it.refs == 0 {
		return
	}
	it.refs--
	if it.refs > 0 {
		return
	}
	it.idle = n.now()
	if it.queued {
		return // its entry finds out when it is due
	}
	it.queued = true
	n.idle = append(n.idle, lingering{it, it.idle.Add(n.linger)})
	if len(n.idle) == 1 {
		n.wake()
	}
}

// wake has InterestLoop look for work. It never blocks.
func (n *Lane) wake() {
	select {
	case n.kick <- struct{}{}:
	default:
	}
}

// InterestLoop is the only goroutine that subscribes and unsubscribes at
// NATS, which may block on the socket. Being one, it also keeps the order: an
// old SUB of a subject is gone before a new one is made.
func (n *Lane) InterestLoop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-n.ctx.Done():
			n.refuseAll()
			return
		case <-n.kick:
		case <-timer.C:
		}
		next := n.expire(time.Now())
		if !n.Settle() {
			next = min(next, settleRetry)
		}
		timer.Reset(next)
	}
}

// Settle sends fresh interests and waits one round trip for all that were
// sent. It returns false when it has to be called again soon.
func (n *Lane) Settle() bool {
	before := n.Link.Connection.LastError()
	n.sendFresh()
	session, connected := n.Link.state()
	if !connected {
		n.giveUp()
		return len(n.sent) == 0 // the reconnect wakes us
	}
	if len(n.sent) == 0 && n.Link.IsConfirmed() {
		return true
	}
	if n.roundTrip() != nil {
		n.giveUp()
		return n.ctx.Err() != nil
	}
	sent := n.sent
	n.sent = nil
	if n.denied(before) || n.isFull() {
		sent = n.sendEach(sent)
	}
	n.Link.confirm(session)
	n.complete(sent)
	n.compare(session)
	return true
}

// roundTrip returns when the server has handled all that was sent, or when due.
func (n *Lane) roundTrip() error {
	ctx, cancel := context.WithDeadline(n.ctx, n.due)
	defer cancel()
	return n.Link.Flush(ctx)
}

// giveUp refuses all subscribers that wait once the server has not answered in time: it is
// silent, or away.
func (n *Lane) giveUp() {
	if len(n.sent) == 0 || time.Now().Before(n.due) {
		return
	}
	n.mu.Lock()
	waiting := append(n.sent, n.fresh...)
	n.sent, n.fresh = nil, nil
	n.mu.Unlock()
	for _, it := range waiting {
		n.refuse(it, status.ErrSilent)
	}
}

// compare has the channels with history compared with their streams after a
// reconnect, when every interest is back.
func (n *Lane) compare(session uint64) {
	again := n.confirmed != 0 && n.confirmed != session
	n.confirmed = session
	if again && n.Follower != nil {
		n.Post(n.Follower.CheckAll)
	}
}

// sendFresh makes the NATS subscriptions. While disconnected nats.go only
// notes them, and sends them on reconnect.
func (n *Lane) sendFresh() {
	n.mu.Lock()
	fresh := n.fresh
	n.fresh = nil
	n.mu.Unlock()
	first := len(n.sent) == 0
	for _, it := range fresh {
		if err := n.send(it); err != nil {
			n.refuse(it, status.ErrDown)
			continue
		}
		n.sent = append(n.sent, it)
	}
	if first {
		n.due = time.Now().Add(n.wait)
	}
}

func (n *Lane) send(it *interest) (err error) {
	it.sub, err = n.Link.Connection.ChanSubscribe(it.subject, n.In)
	return err
}

// complete marks interests live and calls their subscribers back.
func (n *Lane) complete(sent []*interest) {
	for _, it := range sent {
		n.mu.Lock()
		waiting := it.waiting
		it.live, it.waiting = true, nil
		n.mu.Unlock()
		for _, ready := range waiting {
			ready(nil)
		}
	}
}

// refuse removes an interest that was never live, with all its holders, and
// tells them why.
func (n *Lane) refuse(it *interest, why *status.Error) {
	if it.sub != nil {
		_ = it.sub.Unsubscribe()
	}
	n.mu.Lock()
	waiting := it.waiting
	it.waiting, it.refs = nil, 0
	n.remove(it)
	n.mu.Unlock()
	for _, ready := range waiting {
		ready(why)
	}
}

// refuseAll ends the lane for subscribers.
func (n *Lane) refuseAll() {
	n.mu.Lock()
	n.closed = true
	var waiting []func(error)
	for _, it := range n.interests {
		waiting = append(waiting, it.waiting...)
		it.waiting = nil
	}
	n.mu.Unlock()
	for _, ready := range waiting {
		ready(status.ErrStopping)
	}
}

// expire drops the interests that lingered long enough, and returns when to
// look again.
func (n *Lane) expire(now time.Time) time.Duration {
	const later = time.Hour
	for {
		n.mu.Lock()
		if len(n.idle) == 0 {
			n.idle = nil // lets a large array go
			n.mu.Unlock()
			return later
		}
		head := n.idle[0]
		if wait := head.due.Sub(now); wait > 0 {
			n.mu.Unlock()
			return wait
		}
		n.idle[0] = lingering{}
		n.idle = n.idle[1:]
		gone := n.retire(head.interest, now)
		n.mu.Unlock()
		if gone {
			// A closed connection has dropped it already.
			_ = head.interest.sub.Unsubscribe()
		}
	}
}

// retire decides on one interest whose linger is due; mu is held. It returns
// true when the interest is out of the table.
func (n *Lane) retire(it *interest, now time.Time) bool {
	it.queued = false
	if it.refs > 0 || n.interests[it.subject] != it {
		return false
	}
	due := it.idle.Add(n.linger)
	if due.After(now) || !it.live {
		// It was wanted again meanwhile, or the server has yet to answer.
		if !due.After(now) {
			due = now.Add(settleRetry)
		}
		it.queued = true
		n.idle = append(n.idle, lingering{it, due})
		return false
	}
	n.remove(it)
	return true
}

// remove takes an interest out of the table; mu is held.
func (n *Lane) remove(it *interest) {
	if n.interests[it.subject] != it {
		return
	}
	delete(n.interests, it.subject)
	n.count.now.Add(-1)
	if it.channel != nil {
		n.Post(it.channel.Forget)
	}
	if _, slow := n.slow[it.sub]; slow {
		n.collect(it.sub)
		delete(n.slow, it.sub)
	}
}

// markSlow notes a subscription that began to drop; nats.go says so once per
// spell, so the count is read later.
func (n *Lane) markSlow(sub *nats.Subscription) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.slow[sub]; !known {
		n.slow[sub] = 0
	}
	n.collect(sub)
	if n.Follower != nil {
		n.Post(n.Follower.CheckAll) // what was dropped may have been a channel's last
	}
}

// collect adds what sub dropped since the last time; mu is held.
func (n *Lane) collect(sub *nats.Subscription) {
	count, err := sub.Dropped()
	if err != nil || count < 0 {
		return // unsubscribed meanwhile
	}
	n.dropped += uint64(count) - n.slow[sub]
	n.slow[sub] = uint64(count)
}

// Drops returns how many messages NATS dropped at this lane so far.
func (n *Lane) Drops() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	for sub := range n.slow {
		n.collect(sub)
	}
	return n.dropped
}

// Sizes returns how many interests there are, and how many have no holder.
func (n *Lane) Sizes() (interests, lingering int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.idle {
		if l.interest.refs == 0 {
			lingering++
		}
	}
	return len(n.interests), lingering
}

// add takes one place, or counts a refusal.
func (c *InterestCount) add() bool {
	if c.now.Add(1) <= c.Max {
		return true
	}
	c.now.Add(-1)
	c.Refused.Add(1)
	return false
}
