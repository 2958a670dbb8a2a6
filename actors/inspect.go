package actors

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"hawser/actors/outbox"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// ConnState is a snapshot of a connection. It helps to diagnose why a client is not
// receiving messages.
type ConnState struct {
	Channels    []string  // channels on which the client receives live publications, sorted
	CatchingUp  []string  // channels on which the client is still receiving missed publications, sorted
	OutboxBytes int       // bytes queued for the client
	Dropped     int       // number of publications dropped because the client was slow (see SlowPolicy)
	Refusals    []Refusal // the session's last refused commands on this node, newest first
}

// stateQuery asks a shard for the channels that one of its connections is subscribed to.
type stateQuery struct {
	conn   *Conn
	result chan<- ConnState // has capacity 1
}

// Inspect returns the state of the given session's connection. ok is false if the session
// is not connected to this node. Inspect blocks until the shard has processed the messages
// that are already in its mailbox.
func (s *System) Inspect(tenant, session string) (state ConnState, ok bool) {
	c := s.directory.session(tenant, session)
	if c == nil {
		return state, false
	}
	result := make(chan ConnState, 1)
	c.shard.send(stateQuery{c, result})
	select {
	case state = <-result:
	case <-c.shard.done:
		return state, false
	}
	state.OutboxBytes, state.Dropped = c.out.Queued(), int(c.dropped.Load())
	state.Refusals = s.refusalsOf(tenant, session)
	return state, true
}

// reportState responds to a stateQuery. It uses the shard's subscriber lists, because they
// determine what is actually delivered.
func (s *shard) reportState(m stateQuery) {
	var state ConnState
	for _, h := range m.conn.slots {
		state.Channels = append(state.Channels, h.topic.key.channel)
	}
	for _, r := range s.recoveries[m.conn] {
		state.CatchingUp = append(state.CatchingUp, r.topic.key.channel)
	}
	slices.Sort(state.Channels)
	slices.Sort(state.CatchingUp)
	m.result <- state
}

// Listeners returns the number of local subscribers of the given channel, including
// subscribers that are still recovering. It also returns this node's position in the
// channel. The position is nil if the channel has no history or the node is not subscribed
// to it.
func (s *System) Listeners(tenant, channel string) (n int, at *clientv1.Position) {
	t := s.topics.find(channelKey{tenant, channel})
	if t == nil {
		return 0, nil
	}
	n = t.subscriberCount()
	if tail := t.tail.Load(); tail != nil {
		at = tail.SnapshotSince(nil).Position
	}
	return n, at
}

// recordDrops counts the publications that were dropped because the client reads too
// slowly.
func (c *Conn) recordDrops(l outbox.Losses) {
	if n := l.Conflated + l.Oldest; n > 0 {
		c.dropped.Add(uint32(n))
		c.system.recordDrops(l)
	}
}

// ShardBacklog returns the number of publications waiting for the given shard, along with
// the maximum number allowed. Shards are numbered from 0. If the shard does not exist, both
// results are 0.
func (s *System) ShardBacklog(number int) (waiting, limit int) {
	if number < 0 || number >= len(s.shards) {
		return 0, 0
	}
	credits := s.shards[number].credits
	return len(credits), cap(credits)
}

// ChannelCount holds a channel's name and its number of local subscribers.
type ChannelCount struct {
	Channel     string
	Subscribers int
}

// Channels lists the tenant's channels that match pattern and have local subscribers,
// sorted by name. It returns up to limit entries, starting after the given name. The
// boolean result reports whether the list was truncated.
func (s *System) Channels(tenant, pattern, after string, limit int) (found []ChannelCount, more bool) {
	s.topics.mu.RLock()
	defer s.topics.mu.RUnlock()
	return listChannels(s.topics.byKey.from, tenant, pattern, after, limit)
}

// listChannels implements Channels. It visits only the topics from the start of the page to its end.
func listChannels(
	from func(channelKey) iter.Seq[*topic],
	tenant, pattern, after string,
	limit int,
) (found []ChannelCount, more bool) {
	prefix := pattern
	if i := strings.IndexAny(pattern, "*>{"); i >= 0 { // a wildcard or names.UserPlaceholder
		prefix = pattern[:i]
	}
	for t := range from(channelKey{tenant, max(after, prefix)}) {
		channel := t.key.channel
		if t.key.tenant != tenant || !strings.HasPrefix(channel, prefix) {
			break
		}
		n := t.subscriberCount()
		if n == 0 || channel == after || !names.Match(pattern, channel) {
			continue
		}
		if len(found) == limit {
			return found, true
		}
		found = append(found, ChannelCount{channel, n})
	}
	return found, false
}

// subscriberCount returns the number of subscribed connections, including those that are
// still receiving missed publications.
func (t *topic) subscriberCount() (n int) {
	for i := range int(t.shards.count) {
		n += t.subscribersIn(i)
	}
	return n
}

// BusyChannel describes the activity on a channel that has local subscribers.
type BusyChannel struct {
	Tenant, Channel string
	Subscribers     int
	Rate            float64 // publications per second
}

// Busiest returns up to limit channels, ordered by publication rate and then by number of
// subscribers. An empty tenant selects all tenants. Busiest scans every channel on the
// node, which takes about 10 ms per 100,000 channels.
func (s *System) Busiest(tenant string, limit int) (found []BusyChannel) {
	now := s.millis.Load()
	s.topics.mu.RLock()
	defer s.topics.mu.RUnlock()
	for key, t := range s.topics.byKey.all {
		if tenant != "" && key.tenant != tenant {
			continue
		}
		entry := BusyChannel{
			Tenant:      key.tenant,
			Channel:     key.channel,
			Rate:        t.rate.PerSecond(now),
			Subscribers: t.subscriberCount(),
		}
		if entry.Subscribers == 0 {
			continue
		}
		found = append(found, entry)
		if len(found) > 4*limit {
			found = topChannels(found, limit)
		}
	}
	return topChannels(found, limit)
}

// topChannels sorts the given channels by activity and returns the n busiest.
func topChannels(all []BusyChannel, n int) []BusyChannel {
	slices.SortFunc(all, func(a, b BusyChannel) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(b.Subscribers, a.Subscribers),
			cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Channel, b.Channel))
	})
	return all[:min(len(all), n)]
}
