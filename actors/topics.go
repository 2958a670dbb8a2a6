package actors

import (
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hawser/actors/internal/recent"
	"hawser/actors/internal/sorted"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// channelKey identifies a channel within a tenant.
type channelKey struct{ tenant, channel string }

// topic is this node's entry for one channel. It lists the local subscribers by shard.
// Connections hold topics by pointer. If topics were released by name, a connection that leaves a failed topic
// could release its successor.
type topic struct {
	key    channelKey
	shards perShard[subscriberList] // each shard owns its own conns list

	// These fields are copied from the channel's rule. They are written while holding
	// topics.mu and read by Deliver.
	slow   atomic.Uint32 // SlowPolicy
	sender atomic.Bool   // subscribers see the sender of each publication

	// tail holds the channel's position and recent publications. It is nil if the channel
	// does not have history. Except on a state channel, it starts out non-nil. If the broker
	// reports that the channel does not have history, finishSubscribe clears this field before
	// the first subscriber joins. A change of the channel's class also sets or clears it.
	tail atomic.Pointer[recent.Tail]
	// progress records how far each shard has processed the channel's publications. For a
	// channel with history, it is allocated before the first subscriber joins.
	progress *perShard[progress]

	state *stateTopic // nil unless the channel is a state channel; immutable

	view *view // nil for the channel's main topic
	// The channel's additional topics (see view); set only on the main topic; written under topics.mu.
	views atomic.Pointer[[]*topic]

	rate recent.RateCounter

	// wires counts the subscribers that use each wire format, so that a publication is
	// encoded only in the formats in use. It is written by adjustCount and read by Deliver.
	wires ports.PerWire[atomic.Int32]

	// Guarded by topics.mu.
	refs      int32  // number of connections that have acquired the topic
	idleSince uint32 // value of System.millis when the last subscriber left
	ready     bool   // the NATS server has registered the subscription
	queued    bool   // the topic is in the linger queue
	isLate    bool   // an attempt to attach it to its new source has failed, so writes may have resumed without it
	source    sourceState
}

// subscriberList holds a topic's subscribers in one shard. The "live" field is len(conns)
// plus the number of connections that are still joining. That field is written by
// topic.adjustCount and read by Deliver.
type subscriberList struct {
	conns []*Conn
	live  atomic.Int32
}

// hasWire reports whether a subscriber of t uses the wire format with index i.
func (t *topic) hasWire(i int) bool {
	count := t.wires.Find(i)
	return count != nil && count.Load() > 0
}

// adjustCount adds 1 or -1 to the subscriber counts that Deliver reads. The counts are
// incremented before a join is sent to the shard, and decremented after the shard has
// removed the subscriber.
//
// If the shard incremented the counts instead, a subscriber could see a gap. The subscriber
// would receive a publication that was queued after its join. However, Deliver could skip
// the shard for the next publication, because the join might not have been processed yet.
func (t *topic) adjustCount(c *Conn, by int32) {
	t.shards.at(c.shard.number).live.Add(by)
	t.wires.At(c.wire.Index()).Add(by)
	if changed := c.system.topics.observer.Load(); changed != nil {
		(*changed)(t.key.tenant, t.key.channel)
	}
	switch {
	case by < 0 && t.view != nil:
		c.system.topics.releaseView(t)
	case t.state == nil:
	case by > 0: // a state channel must stay watched until the shard has removed the subscriber
		c.system.topics.retain(t)
	default:
		c.system.topics.release(t, nil, 0)
	}
}

// liveIn returns the number of t's subscribers in a shard, including those that are still
// joining.
func (t *topic) liveIn(shard int) int {
	if here := t.shards.find(shard); here != nil {
		return int(here.live.Load())
	}
	return 0
}

// add appends c to its shard's subscriber list. Only the shard actor calls it.
func (t *topic) add(c *Conn) {
	here := t.shards.at(c.shard.number)
	c.slots = append(c.slots, topicSlot{topic: t, index: int32(len(here.conns))})
	here.conns = append(here.conns, c)
}

// remove removes the subscriber at index from a shard's list and moves the last subscriber
// into its place. Only the shard actor calls it.
func (t *topic) remove(shard int, index int32) {
	here := t.shards.at(shard)
	last := int32(len(here.conns) - 1)
	if index != last { // the last entry may be a duplicate; see fanout.remove
		t.copyEntry(shard, last, index)
	}
	here.conns[last] = nil
	here.conns = here.conns[:last]
}

// copyEntry copies a subscriber from one index of the shard's list to another and updates
// the subscriber's slot.
func (t *topic) copyEntry(shard int, from, to int32) {
	here := t.shards.at(shard)
	moved := here.conns[from]
	here.conns[to] = moved
	moved.setSlotIndex(t, to)
}

// waiter is a connection that is waiting for a topic's broker subscription to become ready.
type waiter struct {
	conn *Conn
	session.Acquire
}

// topics is the node's table of channels with local subscribers. All sessions on a channel
// share one broker subscription. A topic stays in the table while its Broker.Subscribe is
// pending, even if no session needs it anymore. Otherwise the broker's late response could
// be mistaken for the response to a newer request.
type topics struct {
	// Immutable after newTopics.
	broker ports.Broker
	states ports.States // may be nil
	hot    *recent.Cache
	// droppedMs is the argument of the last System.DropCachedData in Unix milliseconds, or 0.
	droppedMs atomic.Int64
	config    *settings

	observer atomic.Pointer[func(tenant, channel string)] // see System.ObserveSubscribers

	mu        sync.RWMutex
	byKey     topicTable          // guarded by mu
	waiters   map[*topic][]waiter // guarded by mu; has entries only for topics that are not ready; nil if empty
	lingering lingerQueue         // guarded by mu
	moves     topicMoves          // guarded by mu
}

func newTopics(broker ports.Broker, hot *recent.Cache, config *settings) *topics {
	return &topics{broker: broker, hot: hot, config: config,
		lingering: lingerQueue{wait: uint32(config.Linger.Milliseconds()), limit: maxLingering}}
}

// acquire takes a reference to a channel's topic on behalf of c. The connection receives a
// session.Acquired event, possibly before this method returns. If the topic is new and not suspended, the
// second result is true. The caller must then record its reference and call ts.subscribe.
func (ts *topics) acquire(key channelKey, c *Conn, e session.Acquire) (t *topic, fresh bool) {
	ts.mu.Lock()
	t = ts.byKey.get(key)
	fresh = t == nil
	if fresh {
		t = ts.create(key)
		fresh = !ts.moves.postpone(t)
	}
	t.refs++
	ready := t.ready
	if !ready {
		ts.setWaiters(t, append(ts.waiters[t], waiter{c, e}))
	}
	ts.mu.Unlock()
	if ready {
		c.send(t.acquiredEvent(e, nil))
	}
	return t, fresh
}

// setWaiters replaces the list of connections that are waiting for t. It discards an empty
// table, because a map does not shrink after a surge of subscriptions. The caller must hold
// ts.mu.
func (ts *topics) setWaiters(t *topic, waiters []waiter) {
	if len(waiters) == 0 {
		delete(ts.waiters, t)
		if len(ts.waiters) == 0 {
			ts.waiters = nil
		}
		return
	}
	if ts.waiters == nil {
		ts.waiters = make(map[*topic][]waiter)
	}
	ts.waiters[t] = waiters
}

// create adds a topic to the table. The caller must hold ts.mu.
func (ts *topics) create(key channelKey) *topic {
	t := &topic{key: key, shards: perShard[subscriberList]{count: int32(ts.config.Shards)}}
	t.applyRule(ts.config)
	if rule, _ := ts.config.tenantRule(key.tenant, key.channel); rule.IsState() {
		t.state = newStateTopic()
	} else {
		t.tail.Store(recent.NewTail(key.channel, ts.config.tailLimits()))
	}
	ts.byKey.add(t)
	return t
}

func (t *topic) acquiredEvent(e session.Acquire, err error) session.Acquired {
	return session.Acquired{
		Channel:   t.key.channel,
		Attempt:   e.Attempt,
		Since:     e.Since,
		Selection: e.Selection,
		Data:      e.Data,
		Err:       err,
	}
}

// subscribe starts the broker subscription for a new topic.
func (ts *topics) subscribe(t *topic) {
	if t.state != nil {
		ts.watchState(t)
		return
	}
	ts.broker.Subscribe(t.key.tenant, t.key.channel, func(p *clientv1.Position, err error) {
		ts.finishSubscribe(t, p, err)
	})
}

// finishSubscribe handles the result of Broker.Subscribe and notifies all waiting
// connections. On failure, it removes the topic so that the next subscriber tries again. If
// the topic is no longer in use, finishSubscribe unsubscribes from the broker.
func (ts *topics) finishSubscribe(t *topic, p *clientv1.Position, err error) {
	if tail := t.tail.Load(); err == nil && p != nil {
		tail.SetStart(p)
		t.progress = &perShard[progress]{count: t.shards.count}
		defer ts.hot.Update(tail, false, 0) // the channel's hot buffer may have shrunk
	} else if tail != nil {
		t.tail.Store(nil)
		ts.hot.Remove(tail)
	}
	ts.mu.Lock()
	waiters := ts.waiters[t]
	ts.setWaiters(t, nil)
	t.ready = err == nil
	unwanted := t.ready && t.refs == 0
	if err != nil || unwanted {
		ts.byKey.remove(t.key)
	}
	ts.mu.Unlock()
	if unwanted {
		ts.unsubscribe(t)
	}
	for _, w := range waiters {
		w.conn.send(t.acquiredEvent(w.Acquire, err))
	}
}

// unsubscribe ends the broker subscription of a topic that has been removed from the table.
func (ts *topics) unsubscribe(t *topic) {
	if t.state != nil {
		ts.states.Unwatch(t.key.tenant, t.key.channel)
		return
	}
	if tail := t.tail.Load(); tail != nil {
		ts.hot.Remove(tail)
	}
	ts.broker.Unsubscribe(t.key.tenant, t.key.channel)
}

// release drops c's reference to t. Dropping the last reference ends the broker
// subscription, after a delay of Config.Linger if the channel has history. If the
// subscription is still pending, finishSubscribe ends it later.
func (ts *topics) release(t *topic, c *Conn, now uint32) {
	ts.mu.Lock()
	ts.setWaiters(t, slices.DeleteFunc(ts.waiters[t], func(w waiter) bool { return w.conn == c }))
	t.refs--
	var gone []*topic
	switch {
	case t.refs > 0 || !t.ready: // a topic whose broker subscription failed is not ready and has already been removed
	case t.tail.Load() == nil || ts.lingering.wait == 0:
		gone = []*topic{t}
	default:
		gone = ts.lingering.add(t, now)
	}
	ts.removeAndUnlock(gone)
}

// expire releases the topics that have had no subscribers for Config.Linger. Tick calls it.
func (ts *topics) expire(now uint32) {
	ts.mu.Lock()
	gone := ts.lingering.popExpired(now)
	ts.removeAndUnlock(gone)
}

// close releases all topics that are being retained without subscribers, and stops
// retaining such topics.
func (ts *topics) close() {
	ts.mu.Lock()
	ts.lingering.wait = 0
	ts.removeAndUnlock(ts.lingering.popAll())
}

// removeAndUnlock removes unused topics from the table, releases ts.mu, and then ends their
// broker subscriptions. The caller must hold ts.mu.
func (ts *topics) removeAndUnlock(gone []*topic) {
	// A topic whose source has ended has stayed in the linger queue.
	gone = slices.DeleteFunc(gone, func(t *topic) bool { return t.source == sourceEnded })
	for _, t := range gone {
		t.source = sourceEnded
		ts.byKey.remove(t.key)
		delete(ts.moves.dormant, t)
	}
	ts.mu.Unlock()
	for _, t := range gone {
		ts.unsubscribe(t)
	}
}

// applyRule copies the settings from the channel's current rule into t. The caller must
// hold topics.mu.
func (t *topic) applyRule(config *settings) {
	// If no rule matches the channel anymore, the zero Rule applies.
	rule, _ := config.tenantRule(t.key.tenant, t.key.channel)
	t.slow.Store(uint32(outbox.SlowPolicyOf(rule)))
	t.sender.Store(rule.Sender)
}

// applyRules updates every topic after the channel rules have changed.
func (ts *topics) applyRules() {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, t := range ts.byKey.all {
		t.applyRule(ts.config)
	}
}

// find returns the topic of the given channel, or nil if this node has none.
func (ts *topics) find(key channelKey) *topic {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.byKey.get(key)
}

// findFed is like find, but returns nil while the topic is moving to another broker subscription.
func (ts *topics) findFed(key channelKey) *topic {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if t := ts.byKey.get(key); t != nil && t.source == sourceCurrent {
		return t
	}
	return nil
}

// count returns the number of topics, including those that are being retained without
// subscribers.
func (ts *topics) count() int {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.byKey.len()
}

// EachBrokerSubscription calls fn for each channel for which Broker.Subscribe has succeeded.
// Broker.Unsubscribe is not called for a channel before fn has returned for it. The function
// must not block or call the System.
func (s *System) EachBrokerSubscription(fn func(tenant, channel string)) {
	s.topics.mu.RLock()
	defer s.topics.mu.RUnlock()
	for key, t := range s.topics.byKey.all {
		if t.ready && t.state == nil {
			fn(key.tenant, key.channel)
		}
	}
}

// A topicTable finds the topic of a channel. It has one map for each tenant, because a key that includes
// the tenant would take about 30 bytes more per channel, and would be slower to hash. The zero value is empty.
type topicTable struct {
	tenants map[string]map[string]*topic   // has no empty maps
	ordered sorted.Set[*topic, topicOrder] // the same topics
}

// topicOrder sorts topics by tenant and channel.
type topicOrder struct{}

// Compare implements sorted.Order.
func (topicOrder) Compare(a, b *topic) int { return a.key.compare(b.key) }

func (k channelKey) compare(other channelKey) int {
	if k.tenant != other.tenant {
		return strings.Compare(k.tenant, other.tenant)
	}
	return strings.Compare(k.channel, other.channel)
}

func (tt *topicTable) get(key channelKey) *topic { return tt.tenants[key.tenant][key.channel] }

func (tt *topicTable) add(t *topic) {
	if tt.tenants == nil {
		tt.tenants = make(map[string]map[string]*topic)
	}
	if tt.tenants[t.key.tenant] == nil {
		tt.tenants[t.key.tenant] = make(map[string]*topic)
	}
	tt.tenants[t.key.tenant][t.key.channel] = t
	tt.ordered.Put(t)
}

func (tt *topicTable) remove(key channelKey) {
	channels := tt.tenants[key.tenant]
	if t := channels[key.channel]; t != nil {
		tt.ordered.Delete(t)
	}
	delete(channels, key.channel)
	if len(channels) == 0 {
		delete(tt.tenants, key.tenant)
	}
}

func (tt *topicTable) len() (n int) {
	for _, channels := range tt.tenants {
		n += len(channels)
	}
	return n
}

// from yields the topics in order, starting at the given key. The table must not change meanwhile.
func (tt *topicTable) from(start channelKey) iter.Seq[*topic] {
	return tt.ordered.From(func(t *topic) bool { return t.key.compare(start) >= 0 })
}

// all yields the topics in no particular order. The caller may remove topics meanwhile.
func (tt *topicTable) all(yield func(channelKey, *topic) bool) {
	for _, channels := range tt.tenants {
		for _, t := range channels {
			if !yield(t.key, t) {
				return
			}
		}
	}
}
