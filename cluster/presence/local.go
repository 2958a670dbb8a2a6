package presence

import (
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// Size limits for messages between nodes, in bytes. They are well below the default NATS
// limit of 1 MiB.
const (
	maxPart   = 256 << 10
	claimCost = 32 // size of an encoded membership report, excluding the names in it
)

// local holds this node's memberships (claims) and watched channels. It tracks which of
// them have been sent to each node that owns a member list. It does not perform I/O or read
// the clock.
type local struct {
	config         Config
	owners         *ownership
	held           map[entry]*localClaim
	updates        map[entry]*recentUpdate // members in held that have changed recently
	watched        map[key]int             // number of local watchers per channel
	feeds          map[string]*feed
	observer       func(Membership)   // see Service.Observe; may be nil
	mirrorChecksum func(key) checksum // returns the checksum of this node's copy of a watched channel's member list

	shared  map[entry]*localClaim // the elements of held that belong to shared channels
	regions map[string]*local     // the feeds to each linked region whose ring is known; each uses "shared" as its "held" map
	// withheld is set only in an element of regions. It holds the elements of held that the feeds omit.
	withheld map[entry]bool
}

// A localClaim records one membership of a local session and the connections that hold that
// membership. A session that reconnects to the same node briefly has two connections.
type localClaim struct {
	identity
	since       int64 // start time in Unix ms of the newest connection (user lists) or the first connection (channel lists)
	generations []uint64
	isEvicted   bool // the newest connection has been counted as evicted
}

// A feed tracks the updates that this node sends to one owner of member lists.
type feed struct {
	checksum  // checksum that the receiving node should compute after applying the pending changes
	claims    []*clusterv1.Claim
	watches   []*clusterv1.Watch
	resendAll bool      // true if all memberships and watched channels must be sent again
	index     uint64    // ring index included in the last message
	sentAt    time.Time // when the last message was sent
	repeat    bool      // true if the checksum must be resent once, because the last message contained changes
	blocked   bool      // true while the owner is in another region and cannot receive messages
	silent    bool      // true if the owner's lease has expired, so its updates to this node's mirrors may have been lost
}

func newLocal(c Config, ch *ownership, of func(key) checksum) *local {
	l := &local{config: c, held: map[entry]*localClaim{}, updates: map[entry]*recentUpdate{}, watched: map[key]int{}, feeds: map[string]*feed{}, mirrorChecksum: of,
		shared: map[entry]*localClaim{}, regions: map[string]*local{}}
	l.setOwnership(ch)
	return l
}

// setOwnership switches to a new view of the ring. If the owners of the member lists or the
// set of nodes have changed, it schedules a resend of this node's full state.
func (l *local) setOwnership(ch *ownership) {
	same := l.owners != nil && l.owners.fingerprint == ch.fingerprint
	l.owners = ch
	if same {
		return
	}
	before := l.feeds
	l.feeds = make(map[string]*feed, len(ch.live))
	for _, node := range ch.live {
		l.feeds[node] = &feed{resendAll: true}
		if s := before[node]; s != nil {
			l.feeds[node].sentAt = s.sentAt
		}
	}
	for e, h := range l.held {
		if l.withheld[e] {
			continue
		}
		s := l.feedFor(e.key)
		s.add(e.digest(h.since))
		s.data += h.dataDigest(e)
	}
	for k := range l.watched {
		l.feedFor(k).add(k.digest())
	}
}

// feedFor returns the update feed for the node that owns k. If that node is down, changes
// are discarded until the ring changes.
func (l *local) feedFor(k key) *feed {
	if s := l.feeds[l.owners.owner(k)]; s != nil {
		return s
	}
	return new(feed)
}

// addClaim records a connection's membership in a channel or in a user's session list. In a
// user's list, each new connection makes its session the user's newest session, even if an
// older connection still exists.
func (l *local) addClaim(e entry, id identity, generation uint64, now time.Time) {
	h := l.held[e]
	switch {
	case h == nil:
		h = &localClaim{identity: id}
		l.held[e] = h
		if l.config.isShared(e.channel) {
			l.addShared(e, h)
		}
		l.feedsFor(e, func(s *feed) { s.data += id.dataDigest(e) })
	case e.channel != "": // the order of a channel's members does not matter
		l.updateClaim(e, h, id, generation, now)
		return
	case slices.Contains(h.generations, generation):
		return
	default:
		l.feedFor(e.key).remove(e.digest(h.since))
	}
	h.since, h.generations, h.isEvicted = now.UnixMilli(), append(h.generations, generation), false
	c := claimOf(e, h, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED)
	l.feedsFor(e, func(s *feed) {
		s.add(e.digest(h.since))
		s.queueClaim(c)
	})
	l.notifyObserver(e, id, h.generations, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED)
}

// removeClaim removes a connection's membership. The state parameter indicates whether the
// session left deliberately or lost its connection.
func (l *local) removeClaim(e entry, generation uint64, state clusterv1.ClaimState) {
	h := l.held[e]
	if h == nil {
		return
	}
	i := slices.Index(h.generations, generation)
	if i < 0 {
		return
	}
	if h.generations = slices.Delete(h.generations, i, i+1); len(h.generations) > 0 {
		return
	}
	l.notifyObserver(e, l.latestIdentity(e, h), []uint64{generation}, state)
	delete(l.held, e)
	delete(l.updates, e)
	c := claimOf(e, h, state)
	l.feedsFor(e, func(s *feed) {
		s.data -= h.dataDigest(e)
		s.remove(e.digest(h.since))
		s.queueClaim(c)
	})
	l.removeShared(e)
}

// watch adds a local watcher for the channel k and reports whether it is the first watcher.
func (l *local) watch(k key) (first bool) {
	l.watched[k]++
	if first = l.watched[k] == 1; first {
		s := l.feedFor(k)
		s.add(k.digest())
		s.queueWatch(l.watchOf(k))
	}
	return first
}

// unwatch removes a local watcher for the channel k and reports whether it was the last
// watcher.
func (l *local) unwatch(k key) (last bool) {
	l.watched[k]--
	if last = l.watched[k] == 0; last {
		delete(l.watched, k)
		s := l.feedFor(k)
		s.remove(k.digest())
		s.queueWatch(&clusterv1.Watch{Tenant: k.tenant, Channel: k.channel, Stop: true})
	}
	return last
}

// requestFullList requests the full member list of a watched channel from the node that
// owns the list.
func (l *local) requestFullList(k key) {
	if l.watched[k] > 0 {
		l.feedFor(k).queueWatch(l.watchOf(k))
	}
}

// scheduleResend arranges for this node's memberships and watched channels to be sent again
// to the given owner node.
func (l *local) scheduleResend(owner string) {
	if s := l.feeds[owner]; s != nil {
		s.resendAll = true
	}
}

// queueClaim queues a membership change, unless a pending resend of the full state makes it
// unnecessary.
func (s *feed) queueClaim(c *clusterv1.Claim) {
	if !s.resendAll || c.GetState() == clusterv1.ClaimState_CLAIM_STATE_LEFT { // in a full resend, a deliberate leave would look like a lost connection
		s.claims = append(s.claims, c)
	}
}

func (s *feed) queueWatch(w *clusterv1.Watch) {
	if !s.resendAll {
		s.watches = append(s.watches, w)
	}
}

// isDue reports whether it is time to send a message to the feed's owner node.
func (s *feed) isDue(now time.Time, index uint64, c Config) bool {
	since := now.Sub(s.sentAt)
	return s.resendAll || len(s.claims)+len(s.watches) > 0 || s.index < index || s.repeat && since >= retryInterval || since >= c.Refresh
}

// An envelope is a message and its destination node.
type envelope[M any] struct {
	to      string
	message M
}

// flush returns the messages that are due to be sent to the nodes that own member lists.
func (l *local) flush(now time.Time) (out []envelope[*clusterv1.Claims]) {
	l.releaseUpdates(now)
	return l.flushFeeds(now, func(s *feed) bool { return s.isDue(now, l.owners.index(), l.config) })
}

// flushFeeds returns the pending messages of the selected feeds.
func (l *local) flushFeeds(now time.Time, selected func(*feed) bool) (out []envelope[*clusterv1.Claims]) {
	var everything map[string]*feed
	for _, node := range l.owners.live {
		s := l.feeds[node]
		if s.blocked || !selected(s) {
			continue
		}
		if s.resendAll && everything == nil {
			everything = l.fullState()
		}
		parts := splitIntoMessages(s.claims, s.watches)
		if s.resendAll {
			left := slices.DeleteFunc(s.claims, func(c *clusterv1.Claim) bool { return c.GetState() != clusterv1.ClaimState_CLAIM_STATE_LEFT })
			first := len(splitIntoMessages(left, nil))
			if len(left) == 0 {
				first = 0
			}
			all := everything[node]
			parts = append(splitIntoMessages(left, nil)[:first], splitIntoMessages(all.claims, all.watches)...)
			parts[first].Begin = true
		}
		s.repeat = s.resendAll || len(s.claims)+len(s.watches) > 0
		s.resendAll, s.claims, s.watches, s.sentAt, s.index = false, nil, nil, now, l.owners.index()
		for i, part := range parts {
			part.More = i < len(parts)-1
			part.Count, part.Sum, part.DataSum, part.ModifyIndex = s.count, s.sum, s.data, s.index
			out = append(out, envelope[*clusterv1.Claims]{node, part})
		}
	}
	return out
}

// fullState returns this node's memberships and watched channels for each owner node that
// needs them all again.
func (l *local) fullState() map[string]*feed {
	all := map[string]*feed{}
	for node, s := range l.feeds {
		if s.resendAll && !s.blocked {
			all[node] = new(feed)
		}
	}
	if len(all) == 0 {
		return nil
	}
	for e, h := range l.held {
		if s := all[l.owners.owner(e.key)]; s != nil && !l.withheld[e] {
			s.claims = append(s.claims, claimOf(e, h, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED))
		}
	}
	for k := range l.watched {
		if s := all[l.owners.owner(k)]; s != nil {
			s.watches = append(s.watches, l.watchOf(k))
		}
	}
	return all
}

// splitIntoMessages divides the given memberships and watched channels among as many
// messages as necessary. It returns at least one message.
func splitIntoMessages(claims []*clusterv1.Claim, watches []*clusterv1.Watch) []*clusterv1.Claims {
	part, bytes := new(clusterv1.Claims), 0
	parts := []*clusterv1.Claims{part}
	room := func(size int) {
		if bytes += size + claimCost; bytes > maxPart {
			part, bytes = new(clusterv1.Claims), size+claimCost
			parts = append(parts, part)
		}
	}
	for _, c := range claims {
		room(len(c.GetTenant()) + len(c.GetChannel()) + len(c.GetSession()) + len(c.GetUser()) + len(c.GetClaims()) + len(c.GetData()))
		part.Claims = append(part.Claims, c)
	}
	for _, w := range watches {
		room(len(w.GetTenant()) + len(w.GetChannel()))
		part.Watches = append(part.Watches, w)
	}
	return parts
}

func claimOf(e entry, h *localClaim, state clusterv1.ClaimState) *clusterv1.Claim {
	c := &clusterv1.Claim{Tenant: e.tenant, Channel: e.channel, Session: e.session, User: h.user(), State: state, SinceMs: h.since}
	if state == clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED {
		c.Claims, c.Data, c.Unsigned, c.Generation = h.publicClaims(), bytesOrNil(h.memberData()), h.isUnsigned(), slices.Max(h.generations)
	}
	return c
}

func (l *local) watchOf(k key) *clusterv1.Watch {
	have := l.mirrorChecksum(k)
	return &clusterv1.Watch{Tenant: k.tenant, Channel: k.channel, Total: have.count, Sum: have.sum, DataSum: have.data}
}
