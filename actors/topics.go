package actors

import (
	"slices"
	"sync"
	"sync/atomic"

	"hawser/actors/internal/recent"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// channelKey names a channel of a tenant.
type channelKey struct{ tenant, channel string }

// topic is the hub entry of one channel: its listeners on this node, by shard.
type topic struct {
	key    channelKey
	shards []listeners // by shard number; listeners.conns is owned by that shard

	// Of the channel's rule; changed under topics.mu, read by Deliver.
	slow   atomic.Uint32 // SlowPolicy
	sender atomic.Bool   // publications carry their sender

	// tail is nil for a channel without history. Until the broker has said
	// which it is, there is one. Changed by finishSubscribe before the first join.
	tail atomic.Pointer[recent.Tail]
	// Made with the tail, before the first join; by shard number.
	progress []progress

	view  *view                    // nil: the listeners want the whole channel
	views atomic.Pointer[[]*topic] // for those that want a part; changed under topics.mu

	// How many listeners take each wire form, so that a publication is encoded
	// once for each that is used. Changed by count, read by Deliver.
	wires [ports.WireCount]atomic.Int32

	pace recent.Pace

	// Guarded by topics.mu.
	refs    int  // connections that hold or await the interest
	ready   bool // the NATS server has the interest
	waiters []waiter
	queued  bool   // in lingering.queue
	idle    uint32 // System.millis when the last listener left
}

// listeners are the listeners of one shard. live is len(conns) plus the joins
// under way; changed by topic.count, read by Deliver.
type listeners struct {
	conns []*Conn
	live  atomic.Int32
}

// count counts a listener in (1) or out (-1) for Deliver: in before its join
// is sent, out when the shard has let it go. So a listener that gets one
// publication gets the next. Were it counted in by the shard, a publication behind the
// join in the mailbox could be delivered, and the next one be dropped by a
// Deliver that looked before the join was done: a hole.
func (t *topic) count(c *Conn, by int32) {
	t.shards[c.shard.number].live.Add(by)
	t.wires[c.wire.Index()].Add(by)
	if by < 0 && t.view != nil {
		c.system.topics.releaseView(t)
	}
}

// enter lists c in its shard; the shard actor calls it.
func (t *topic) enter(c *Conn) {
	here := &t.shards[c.shard.number]
	c.hubs = append(c.hubs, hubSlot{topic: t, index: int32(len(here.conns))})
	here.conns = append(here.conns, c)
}

// remove takes the listener at index off a shard's list; the last one moves
// into the gap. The shard actor calls it.
func (t *topic) remove(shard int, index int32) {
	here := &t.shards[shard]
	last := int32(len(here.conns) - 1)
	if index != last { // the last may be listed a second time: see fanout.remove
		t.move(shard, last, index)
	}
	here.conns[last] = nil
	here.conns = here.conns[:last]
}

// move puts the listener at from in the place to as well.
func (t *topic) move(shard int, from, to int32) {
	here := &t.shards[shard]
	moved := here.conns[from]
	here.conns[to] = moved
	moved.place(t, to)
}

// waiter is a connection that waits for ready.
type waiter struct {
	conn *Conn
	session.Acquire
}

// topics is the node's table of channels with local subscribers. It turns the
// subscriptions of all sessions into one interest per channel. A topic whose
// interest is under way stays in the table even when no session holds it any more,
// so that the broker's late answer cannot be taken for that of a new one.
type topics struct {
	// Immutable after newTopics.
	broker ports.Broker
	hot    *recent.Hot
	config *settings

	mu        sync.RWMutex
	byKey     map[channelKey]*topic // guarded by mu
	lingering lingering             // guarded by mu
}

func newTopics(broker ports.Broker, hot *recent.Hot, config *settings) *topics {
	return &topics{broker: broker, hot: hot, config: config, byKey: make(map[channelKey]*topic),
		lingering: lingering{wait: uint32(config.Linger.Milliseconds()), limit: maxLingering}}
}

// acquire counts c in. c gets an Acquired event, maybe before acquire returns.
// fresh reports that the interest is new: the caller notes down that it holds
// the topic, and then calls subscribe.
func (ts *topics) acquire(key channelKey, c *Conn, e session.Acquire) (t *topic, fresh bool) {
	ts.mu.Lock()
	t = ts.byKey[key]
	if fresh = t == nil; fresh {
		t = ts.create(key)
	}
	t.refs++
	ready := t.ready
	if !ready {
		t.waiters = append(t.waiters, waiter{c, e})
	}
	ts.mu.Unlock()
	if ready {
		c.send(t.interest(e, nil))
	}
	return t, fresh
}

// create lists a topic. The caller has mu.
func (ts *topics) create(key channelKey) *topic {
	t := &topic{key: key, shards: make([]listeners, ts.config.Shards)}
	t.applyRule(ts.config)
	t.tail.Store(recent.NewTail(key.channel, ts.config.tailLimits()))
	ts.byKey[key] = t
	return t
}

func (t *topic) interest(e session.Acquire, err error) session.Acquired {
	return session.Acquired{Channel: t.key.channel, Attempt: e.Attempt, Since: e.Since, Want: e.Want, Err: err}
}

// subscribe asks the broker for the interest of a fresh topic.
func (ts *topics) subscribe(t *topic) {
	ts.broker.Subscribe(t.key.tenant, t.key.channel, func(p *clientv1.Position, err error) { ts.finishSubscribe(t, p, err) })
}

// finishSubscribe answers all waiters. A failed interest is gone, so that the next
// subscriber tries again; one that no session wants any more is given back.
func (ts *topics) finishSubscribe(t *topic, p *clientv1.Position, err error) {
	if tail := t.tail.Load(); err == nil && p != nil {
		tail.Anchor(p)
		t.progress = make([]progress, len(t.shards))
		defer ts.hot.Note(tail, false, 0) // it may be less than before
	} else {
		t.tail.Store(nil)
		ts.hot.Retire(tail)
	}
	ts.mu.Lock()
	waiters := t.waiters
	t.waiters = nil
	t.ready = err == nil
	unwanted := t.ready && t.refs == 0
	if err != nil || unwanted {
		delete(ts.byKey, t.key)
	}
	ts.mu.Unlock()
	if unwanted {
		ts.giveBack(t)
	}
	for _, w := range waiters {
		w.conn.send(t.interest(w.Acquire, err))
	}
}

// giveBack ends the interest of a topic that is out of the table.
func (ts *topics) giveBack(t *topic) {
	if tail := t.tail.Load(); tail != nil {
		ts.hot.Retire(tail)
	}
	ts.broker.Unsubscribe(t.key.tenant, t.key.channel)
}

// release counts c out again. The last one gives the interest back, or leaves
// that to finishSubscribe; a channel with history lingers first.
func (ts *topics) release(t *topic, c *Conn, now uint32) {
	ts.mu.Lock()
	t.waiters = slices.DeleteFunc(t.waiters, func(w waiter) bool { return w.conn == c })
	t.refs--
	var gone []*topic
	switch {
	case t.refs > 0 || !t.ready: // one that failed is not ready, and out of the table
	case t.tail.Load() == nil || ts.lingering.wait == 0:
		gone = []*topic{t}
	default:
		gone = ts.lingering.admit(t, now)
	}
	ts.drop(gone)
}

// expire gives back the interests that have lingered long enough. Tick calls
// it.
func (ts *topics) expire(now uint32) {
	ts.mu.Lock()
	gone := ts.lingering.due(now)
	ts.drop(gone)
}

// close gives back all that linger; from then on none does.
func (ts *topics) close() {
	ts.mu.Lock()
	ts.lingering.wait = 0
	ts.drop(ts.lingering.all())
}

// drop ends topics that no session holds. The caller has mu, which drop releases.
func (ts *topics) drop(gone []*topic) {
	for _, t := range gone {
		delete(ts.byKey, t.key)
	}
	ts.mu.Unlock()
	for _, t := range gone {
		ts.giveBack(t)
	}
}

// applyRule takes over what the channel's rule says now. The caller has topics.mu.
func (t *topic) applyRule(config *settings) {
	rule, _ := config.rule(t.key.channel) // without one it has no subscribers left
	t.slow.Store(uint32(rule.Slow))
	t.sender.Store(rule.Sender)
}

// applyRules has every channel follow its rule again.
func (ts *topics) applyRules() {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, t := range ts.byKey {
		t.applyRule(ts.config)
	}
}

// find returns the topic of a channel with local subscribers, or nil.
func (ts *topics) find(key channelKey) *topic {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.byKey[key]
}

// count is the number of channels with local subscribers.
func (ts *topics) count() int {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return len(ts.byKey)
}
