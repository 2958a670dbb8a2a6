package bus

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/wakeup"
)

// confirmRetry is how long InterestLoop waits before it retries a failed round trip to the
// NATS server.
const confirmRetry = 100 * time.Millisecond

// interestWait is how long a subscriber waits for an unresponsive NATS server. It is well
// below the clients' 10s command timeout.
const interestWait = 5 * time.Second

// A Lane is a NATS connection that receives messages, together with its message queue and
// its subscriptions. It is used by three goroutines: InterestLoop, BarrierLoop and the
// fabric's dispatchLoop. Fabric.Close waits for them to exit.
type Lane struct {
	// Immutable after NewLane.
	Link       *Link
	linger     time.Duration
	wait       time.Duration // timeout for subscribing; normally interestWait
	now        func() time.Time
	start      time.Time
	count      *InterestCount // shared by all lanes of the fabric
	In         chan *nats.Msg // never closed; a nil message stops dispatchLoop
	kick       chan struct{}  // wakes InterestLoop; capacity 1, never closed
	LastCanary atomic.Int64   // when the last test message arrived, in nanoseconds since the fabric started
	// LastCanarySent is when that message was sent, in the same unit.
	LastCanarySent atomic.Int64
	ctx            context.Context // stops InterestLoop when canceled
	posts          taskQueue       // functions to run on dispatchLoop

	History HistoryHandler // nil if no channel has history; must be set before messages arrive
	// Barrier, if set, delays each subscription until the other nodes know of it. OnDrop, if set, is
	// called when messages on a subject are dropped, and must not block. OnReconnect, if set, runs on
	// dispatchLoop when the server has confirmed the subscriptions again. All three must be set before the
	// lane's goroutines start.
	Barrier     *Barrier
	OnDrop      func(subject string)
	OnReconnect func()
	kickBarrier chan struct{} // wakes BarrierLoop; capacity 1, never closed

	// Owned by InterestLoop.
	sent      []*interest // subscriptions sent to NATS but not yet confirmed
	due       time.Time   // deadline for the server to confirm the subscriptions already sent
	confirmed uint64      // value of Link.session when the server last confirmed the subscriptions

	mu         sync.Mutex
	interests  map[string]*interest // keyed by subject
	unsent     []*interest          // subscriptions that InterestLoop has not sent yet; at most len(interests)
	unpassed   []*interest          // subscriptions that wait for the next barrier; at most len(interests)
	unpassedAt time.Time            // when the oldest of them was added
	idle       []idleEntry          // unused subscriptions, oldest first; each appears at most once
	slow       map[*nats.Subscription]uint64
	dropped    uint64 // number of dropped messages counted so far
	closed     bool
}

// LaneConfig configures a Lane.
type LaneConfig struct {
	Linger  time.Duration // how long a NATS subscription is kept after its last subscriber leaves
	Wait    time.Duration // timeout for subscribing; if 0, interestWait is used
	Pending int           // capacity of the message queue
	Now     func() time.Time
}

// A HistoryHandler handles the channels with history on one lane. Its methods are called on
// the lane's dispatch goroutine.
type HistoryHandler interface {
	// Receive handles a live message for a channel with history. The second result is true
	// if the message did not come from one of hawser's streams. Both results are false if
	// the channel is no longer tracked.
	Receive(m *nats.Msg) (taken, foreign bool)
	// CheckAll compares every channel with its stream. It is called when messages may have
	// been missed.
	CheckAll()
	// End returns an error to all pending subscribers. It is called when the lane stops.
	End()
}

// A HistoryChannel is a channel with history. Its methods are called on the lane's dispatch
// goroutine.
type HistoryChannel interface {
	// Track starts tracking the channel. It is called when the channel's NATS subscription
	// is created.
	Track()
	// Untrack stops tracking the channel. It is called after the channel's NATS
	// subscription has been removed.
	Untrack()
}

// An interest is a reference-counted NATS subscription. Except for interest.sub, all fields
// are guarded by Lane.mu. A node has one interest per channel, so the struct is kept within
// 64 bytes.
type interest struct {
	subject string
	channel HistoryChannel     // nil if history is not enabled for the channel
	sub     *nats.Subscription // owned by InterestLoop
	refs    int32
	live    bool           // true once the server has confirmed the subscription
	queued  bool           // true if the subscription has an entry in Lane.idle
	since   time.Duration  // when the subscription last became used or unused, relative to Lane.start
	waiting *[]func(error) // callbacks waiting for the server to confirm the subscription; nil if there are none
}

// addWaiting queues a callback until the server confirms or rejects the subscription.
func (it *interest) addWaiting(ready func(error)) {
	all := append(it.takeWaiting(), ready)
	it.waiting = &all
}

// takeWaiting removes and returns the queued callbacks.
func (it *interest) takeWaiting() (all []func(error)) {
	if it.waiting != nil {
		all, it.waiting = *it.waiting, nil
	}
	return all
}

// An idleEntry schedules an unused NATS subscription for removal.
type idleEntry struct {
	interest *interest
	due      time.Time
}

// InterestCount limits the total number of channel subscriptions across all lanes.
type InterestCount struct {
	Max     int64
	current atomic.Int64
	stored  atomic.Int64 // the part of current that is for channels with history
	Refused atomic.Uint64
}

// Lanes holds a node's receiving NATS connections and their queues.
type Lanes []*Lane

// IndexOf returns the index of the lane that carries subject. It hashes the subject with
// FNV-1a, so that all messages of a channel use the same lane and stay in order.
func (ls Lanes) IndexOf(subject string) int {
	const offset, prime = 2166136261, 16777619
	hash := uint32(offset)
	for i := range len(subject) {
		hash = (hash ^ uint32(subject[i])) * prime
	}
	return int(hash % uint32(len(ls)))
}

// Of returns the lane that carries subject.
func (ls Lanes) Of(subject string) *Lane { return ls[ls.IndexOf(subject)] }

// NewLane returns a lane for the given connection. The connection must not be open yet. All lanes of a
// node must share the same InterestCount. Canceling ctx stops InterestLoop.
func NewLane(ctx context.Context, cfg LaneConfig, l *Link, count *InterestCount) *Lane {
	n := &Lane{
		Link:        l,
		linger:      cfg.Linger,
		wait:        cmp.Or(cfg.Wait, interestWait),
		now:         cfg.Now,
		start:       cfg.Now(),
		count:       count,
		In:          make(chan *nats.Msg, cfg.Pending),
		kick:        make(chan struct{}, 1),
		kickBarrier: make(chan struct{}, 1),
		ctx:         ctx,
		interests:   make(map[string]*interest),
		slow:        make(map[*nats.Subscription]uint64),
	}
	l.OnConnect = n.wake
	l.OnSlow = n.markSlow
	return n
}

// Subscribe adds a subscriber to subject and calls the ready callback once. The call is
// made immediately if the result is already known, and otherwise from InterestLoop.
//
// If NATS is down, the callback receives an error before Subscribe returns. If NATS goes
// down while the subscription is pending, the subscription succeeds when NATS recovers. The
// subscription fails if the outage lasts longer than interestWait.
//
// If this is the first subscription to subject, the lane starts tracking the channel c. For
// a channel without history, c is nil.
func (n *Lane) Subscribe(subject string, c HistoryChannel, ready func(error)) {
	n.mu.Lock()
	answered, err := n.addSubscriber(subject, c, ready)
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

// addSubscriber is the part of Subscribe that runs with mu held. It returns false if the
// ready callback was queued to be called later.
func (n *Lane) addSubscriber(subject string, c HistoryChannel, ready func(error)) (answered bool, err error) {
	if n.closed {
		return true, status.ErrStopping
	}
	if !n.Link.IsConfirmed() {
		return true, status.ErrDown
	}
	it := n.interests[subject]
	if it == nil {
		if !n.count.tryReserve() {
			return true, status.ErrInterestFull
		}
		it = &interest{subject: subject, channel: c}
		n.interests[subject] = it
		if c != nil {
			n.count.stored.Add(1)
		}
		n.startTracking(it)
		n.unsent = append(n.unsent, it)
	}
	it.refs++
	if it.refs == 1 {
		it.since = n.now().Sub(n.start)
	}
	if it.live {
		return true, nil
	}
	it.addWaiting(ready)
	return false, nil
}

// startTracking makes dispatchLoop track the channel of a new subscription. Tracking starts
// before the subscription is sent to NATS. The caller must hold mu.
func (n *Lane) startTracking(it *interest) {
	if it.channel != nil {
		n.Post(it.channel.Track)
	}
}

// Unsubscribe removes one subscriber from subject. It does nothing if there are no
// subscribers, which can happen just after NATS has rejected the subscription.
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
	now := n.now()
	it.since = now.Sub(n.start)
	if it.queued {
		return // the existing entry is rescheduled when it expires
	}
	it.queued = true
	n.idle = append(n.idle, idleEntry{it, now.Add(n.linger)})
	if len(n.idle) == 1 {
		n.wake()
	}
}

// wake wakes InterestLoop. It never blocks.
func (n *Lane) wake() {
	wakeup.Send(n.kick)
}

// InterestLoop creates and removes the lane's NATS subscriptions. These operations may
// block on the socket. Running them on a single goroutine ensures that an old subscription
// to a subject is removed before a new subscription is created.
func (n *Lane) InterestLoop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-n.ctx.Done():
			n.rejectAll()
			return
		case <-n.kick:
		case <-timer.C:
		}
		next := n.expireIdle(time.Now())
		if !n.ConfirmInterests() {
			next = min(next, confirmRetry)
		}
		timer.Reset(next)
	}
}

// ConfirmInterests sends the new subscriptions to NATS and confirms all pending
// subscriptions with a single round trip. If it returns false, the caller must retry soon.
func (n *Lane) ConfirmInterests() bool {
	before := n.Link.Connection.LastError()
	n.sendNew()
	session, connected := n.Link.state()
	if !connected {
		n.failOverdue()
		return len(n.sent) == 0 // InterestLoop is woken again after a reconnect
	}
	if len(n.sent) == 0 && n.Link.IsConfirmed() {
		return true
	}
	if n.roundTrip() != nil {
		n.failOverdue()
		return n.ctx.Err() != nil
	}
	sent := n.sent
	n.sent = nil
	if n.wasDenied(before) || n.isAtSubscriptionLimit() {
		sent = n.sendEach(sent)
	}
	n.Link.confirmRoundTrip(session)
	n.markLive(n.queueForBarrier(sent))
	n.checkAfterReconnect(session)
	return true
}

// roundTrip waits until the server has processed everything sent so far, or until the
// deadline in n.due.
func (n *Lane) roundTrip() error {
	ctx, cancel := context.WithDeadline(n.ctx, n.due)
	defer cancel()
	return n.Link.Flush(ctx)
}

// failOverdue fails all pending subscriptions if the server has not confirmed them by their
// deadline.
func (n *Lane) failOverdue() {
	if len(n.sent) == 0 || time.Now().Before(n.due) {
		return
	}
	n.mu.Lock()
	waiting := append(n.sent, n.unsent...)
	n.sent, n.unsent = nil, nil
	n.mu.Unlock()
	for _, it := range waiting {
		n.rejectInterest(it, status.ErrSilent)
	}
}

// checkAfterReconnect schedules a check of all channels with history if the connection has
// reconnected. It is called after the server has reconfirmed the subscriptions.
func (n *Lane) checkAfterReconnect(session uint64) {
	again := n.confirmed != 0 && n.confirmed != session
	n.confirmed = session
	if again && n.History != nil {
		n.Post(n.History.CheckAll)
	}
	if again && n.OnReconnect != nil {
		n.Post(n.OnReconnect)
	}
}

// sendNew sends the newly requested subscriptions to NATS. While the connection is down, nats.go
// records the subscriptions and sends them after it reconnects.
func (n *Lane) sendNew() {
	n.mu.Lock()
	fresh := n.unsent
	n.unsent = nil
	n.mu.Unlock()
	first := len(n.sent) == 0
	for _, it := range fresh {
		if err := n.subscribeInterest(it); err != nil {
			n.rejectInterest(it, status.ErrDown)
			continue
		}
		n.sent = append(n.sent, it)
	}
	if first {
		n.due = time.Now().Add(n.wait)
	}
}

func (n *Lane) subscribeInterest(it *interest) (err error) {
	it.sub, err = n.Link.Connection.ChanSubscribe(it.subject, n.In)
	return err
}

// markLive marks the given subscriptions as confirmed and notifies their subscribers.
func (n *Lane) markLive(sent []*interest) {
	for _, it := range sent {
		n.mu.Lock()
		waiting := it.takeWaiting()
		it.live = true
		if it.refs > 0 {
			it.since = n.now().Sub(n.start)
		}
		n.mu.Unlock()
		for _, ready := range waiting {
			ready(nil)
		}
	}
}

// rejectInterest removes a NATS subscription that the server never confirmed, and reports
// the error to the local subscribers.
func (n *Lane) rejectInterest(it *interest, why *status.Error) {
	if it.sub != nil {
		_ = it.sub.Unsubscribe()
	}
	n.mu.Lock()
	waiting := it.takeWaiting()
	it.refs = 0
	n.removeInterest(it)
	n.mu.Unlock()
	for _, ready := range waiting {
		ready(why)
	}
}

// rejectAll fails all pending subscriptions and rejects further subscriptions.
func (n *Lane) rejectAll() {
	n.mu.Lock()
	n.closed = true
	var waiting []func(error)
	for _, it := range n.interests {
		waiting = append(waiting, it.takeWaiting()...)
	}
	n.mu.Unlock()
	for _, ready := range waiting {
		ready(status.ErrStopping)
	}
}

// expireIdle removes the subscriptions that have been unused for the linger time. It
// returns the time until the next subscription expires.
func (n *Lane) expireIdle(now time.Time) time.Duration {
	const later = time.Hour
	for {
		n.mu.Lock()
		if len(n.idle) == 0 {
			n.idle = nil // release the backing array
			n.mu.Unlock()
			return later
		}
		head := n.idle[0]
		if wait := head.due.Sub(now); wait > 0 {
			n.mu.Unlock()
			return wait
		}
		n.idle[0] = idleEntry{}
		n.idle = n.idle[1:]
		gone := n.removeIfIdle(head.interest, now)
		n.mu.Unlock()
		if gone {
			// Unsubscribe fails only if the connection is closed, which also ends the
			// subscription.
			_ = head.interest.sub.Unsubscribe()
		}
	}
}

// removeIfIdle is called when a subscription's entry in the idle queue expires. It removes
// the subscription or reschedules its removal, and reports whether the subscription was
// removed. The caller must hold mu.
func (n *Lane) removeIfIdle(it *interest, now time.Time) bool {
	it.queued = false
	if it.refs > 0 || n.interests[it.subject] != it {
		return false
	}
	due := n.start.Add(it.since + n.linger)
	if due.After(now) || !it.live {
		// The subscription was used again in the meantime, or the server has not confirmed
		// it yet.
		if !due.After(now) {
			due = now.Add(confirmRetry)
		}
		it.queued = true
		n.idle = append(n.idle, idleEntry{it, due})
		return false
	}
	n.removeInterest(it)
	return true
}

// Evict removes the confirmed subscriptions to the selected subjects, even if they have subscribers.
// It may block on the socket.
func (n *Lane) Evict(selects func(subject string) bool) {
	n.mu.Lock()
	all := slices.Collect(maps.Values(n.interests))
	n.mu.Unlock()
	for _, it := range all {
		if !selects(it.subject) {
			continue
		}
		n.mu.Lock()
		isLive := it.live
		if isLive {
			n.removeInterest(it)
		}
		n.mu.Unlock()
		if isLive {
			_ = it.sub.Unsubscribe() // fails only if the subscription has already ended
		}
	}
}

// removeInterest deletes a subscription from the lane's table. The caller must hold mu.
func (n *Lane) removeInterest(it *interest) {
	if n.interests[it.subject] != it {
		return
	}
	delete(n.interests, it.subject)
	n.count.current.Add(-1)
	if it.channel != nil {
		n.count.stored.Add(-1)
		n.Post(it.channel.Untrack)
	}
	if _, slow := n.slow[it.sub]; slow {
		n.collectDrops(it.sub)
		delete(n.slow, it.sub)
	}
}

// markSlow records that a subscription has started to drop messages. nats.go reports only
// the first drop in a series, so the drop count is read again later.
func (n *Lane) markSlow(sub *nats.Subscription) {
	if n.OnDrop != nil {
		n.OnDrop(sub.Subject)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.slow[sub]; !known {
		n.slow[sub] = 0
	}
	n.collectDrops(sub)
	if n.History != nil {
		n.Post(n.History.CheckAll) // there may be no later message to reveal the gap
	}
}

// collectDrops adds to the lane's count of dropped messages. It adds the messages that sub
// has dropped since the previous call. The caller must hold mu.
func (n *Lane) collectDrops(sub *nats.Subscription) {
	count, err := sub.Dropped()
	if err != nil || count < 0 {
		return // already unsubscribed
	}
	n.dropped += uint64(count) - n.slow[sub]
	n.slow[sub] = uint64(count)
}

// Drops returns the total number of messages that nats.go has dropped on this lane.
func (n *Lane) Drops() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	for sub := range n.slow {
		n.collectDrops(sub)
	}
	return n.dropped
}

// HasInterest reports whether the lane has a subscription for a subject.
func (n *Lane) HasInterest(subject string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.interests[subject] != nil
}

// UsedFor returns for how long a subject has had a confirmed subscriber without interruption, or 0 if it has none.
func (n *Lane) UsedFor(subject string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if it := n.interests[subject]; it != nil && it.live && it.refs > 0 {
		return n.now().Sub(n.start) - it.since + time.Microsecond // rounded up
	}
	return 0
}

// UsedLessThan returns the result of UsedFor for each subject for which it is positive and below the limit.
func (n *Lane) UsedLessThan(limit time.Duration) map[string]time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	recent, now := make(map[string]time.Duration), n.now().Sub(n.start)
	for subject, it := range n.interests {
		if it.live && it.refs > 0 && now-it.since < limit {
			recent[subject] = now - it.since + time.Microsecond
		}
	}
	return recent
}

// Subjects returns the subjects of the lane's channel subscriptions.
func (n *Lane) Subjects() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.interests))
}

// Forget ends a subscription that the caller has made directly on the lane's connection.
func (n *Lane) Forget(sub *nats.Subscription) {
	_ = sub.Unsubscribe() // fails only if the connection is closed
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.slow, sub)
}

// Sizes returns the lane's total number of channel subscriptions, and how many of them have
// no local subscribers.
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

// tryReserve reserves capacity for one channel subscription. If the subscription limit has
// been reached, it counts a rejection and returns false.
func (c *InterestCount) tryReserve() bool {
	if c.current.Add(1) <= c.Max {
		return true
	}
	c.current.Add(-1)
	c.Refused.Add(1)
	return false
}

// WithoutHistory returns the number of subscriptions to channels without history.
func (c *InterestCount) WithoutHistory() int64 { return max(c.current.Load()-c.stored.Load(), 0) }
