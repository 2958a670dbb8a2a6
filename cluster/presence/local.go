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
	claimCost = 32 // overhead of a claim in addition to its names
)

// local holds this node's claims and watches, and tracks what has been sent to each owner.
// It performs no I/O and does not read the clock.
type local struct {
	config  Config
	chart   *chart
	held    map[entry]*holding
	watched map[key]int // number of watchers per key
	streams map[string]*stream
	figures func(key) figures // returns the mirror's checksum for a watched channel
}

// A localClaim is one session's claim and the connections that hold it. A session that
// reconnects to the same node briefly has two connections.
type holding struct {
	person
	since       int64 // Unix ms; newest connection for a user key, otherwise the first
	generations []uint64
}

// A feed holds the state of the updates sent to one owner.
type stream struct {
	figures // the owner's expected checksum after the pending changes
	claims  []*clusterv1.Claim
	watches []*clusterv1.Watch
	all     bool      // a full resend is due
	index   uint64    // ring index in the last message
	told    time.Time // when the last message was sent
	repeat  bool      // the last message had changes, so repeat its checksum once
}

func newLocal(c Config, ch *chart, of func(key) figures) *local {
	l := &local{config: c, held: map[entry]*holding{}, watched: map[key]int{}, streams: map[string]*stream{}, figures: of}
	l.follow(ch)
	return l
}

// setOwnership switches to a new view of the ring. If the owners or the nodes have changed,
// it schedules a full resend.
func (l *local) follow(ch *chart) {
	same := l.chart != nil && l.chart.print == ch.print
	l.chart = ch
	if same {
		return
	}
	before := l.streams
	l.streams = make(map[string]*stream, len(ch.live))
	for _, node := range ch.live {
		l.streams[node] = &stream{all: true}
		if s := before[node]; s != nil {
			l.streams[node].told = s.told
		}
	}
	for e, h := range l.held {
		l.to(e.key).add(e.digest(h.since))
	}
	for k := range l.watched {
		l.to(k).add(k.digest())
	}
}

// feedFor returns the feed to the owner of k. If the owner is down, changes are discarded
// until the ring changes.
func (l *local) to(k key) *stream {
	if s := l.streams[l.chart.owner(k)]; s != nil {
		return s
	}
	return new(stream)
}

// enter records a connection's claim. For a user key, each new connection makes the session
// the user's newest, even if an older connection still exists.
func (l *local) enter(e entry, id person, generation uint64, now time.Time) {
	h, s := l.held[e], l.to(e.key)
	switch {
	case h == nil:
		h = &holding{person: id}
		l.held[e] = h
	case e.channel != "": // the order of a channel's members does not matter
		if !slices.Contains(h.generations, generation) {
			h.generations = append(h.generations, generation)
		}
		if h.person != id {
			h.person = id
			s.claim(claimOf(e, h, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED))
		}
		return
	case slices.Contains(h.generations, generation):
		return
	default:
		s.remove(e.digest(h.since))
	}
	h.since, h.generations = now.UnixMilli(), append(h.generations, generation)
	s.add(e.digest(h.since))
	s.claim(claimOf(e, h, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED))
}

// leave removes a connection's claim. state says whether the session left deliberately or
// was lost.
func (l *local) leave(e entry, generation uint64, state clusterv1.ClaimState) {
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
	delete(l.held, e)
	s := l.to(e.key)
	s.remove(e.digest(h.since))
	s.claim(claimOf(e, h, state))
}

// watch adds a watcher of k on this node, and reports whether it is the first.
func (l *local) watch(k key) (first bool) {
	l.watched[k]++
	if first = l.watched[k] == 1; first {
		s := l.to(k)
		s.add(k.digest())
		s.watch(l.watchOf(k))
	}
	return first
}

// unwatch removes a watcher of k, and reports whether it was the last.
func (l *local) unwatch(k key) (last bool) {
	l.watched[k]--
	if last = l.watched[k] == 0; last {
		delete(l.watched, k)
		s := l.to(k)
		s.remove(k.digest())
		s.watch(&clusterv1.Watch{Tenant: k.tenant, Channel: k.channel, Stop: true})
	}
	return last
}

// rewatch requests the full member list of a watched channel from its owner.
func (l *local) rewatch(k key) {
	if l.watched[k] > 0 {
		l.to(k).watch(l.watchOf(k))
	}
}

// resend schedules a full resend to an owner.
func (l *local) resend(owner string) {
	if s := l.streams[owner]; s != nil {
		s.all = true
	}
}

// queueClaim queues a change, unless a full resend makes it unnecessary.
func (s *stream) claim(c *clusterv1.Claim) {
	if !s.all || c.GetState() == clusterv1.ClaimState_CLAIM_STATE_LEFT { // a full list would make a deliberate leave look like a loss
		s.claims = append(s.claims, c)
	}
}

func (s *stream) watch(w *clusterv1.Watch) {
	if !s.all {
		s.watches = append(s.watches, w)
	}
}

// due reports whether a message to the owner is due.
func (s *stream) due(now time.Time, index uint64, c Config) bool {
	since := now.Sub(s.told)
	return s.all || len(s.claims)+len(s.watches) > 0 || s.index < index || s.repeat && since >= again || since >= c.Refresh
}

// An envelope is a message and its destination node.
type letter[M any] struct {
	to      string
	message M
}

// flush returns the messages that are due to be sent to owners.
func (l *local) flush(now time.Time) (out []letter[*clusterv1.Claims]) {
	everything := l.everything()
	for _, node := range l.chart.live {
		s := l.streams[node]
		if !s.due(now, l.chart.index(), l.config) {
			continue
		}
		parts := pack(s.claims, s.watches)
		if s.all {
			left := slices.DeleteFunc(s.claims, func(c *clusterv1.Claim) bool { return c.GetState() != clusterv1.ClaimState_CLAIM_STATE_LEFT })
			first := len(pack(left, nil))
			if len(left) == 0 {
				first = 0
			}
			all := everything[node]
			parts = append(pack(left, nil)[:first], pack(all.claims, all.watches)...)
			parts[first].Begin = true
		}
		s.repeat = s.all || len(s.claims)+len(s.watches) > 0
		s.all, s.claims, s.watches, s.told, s.index = false, nil, nil, now, l.chart.index()
		for i, part := range parts {
			part.More = i < len(parts)-1
			part.Count, part.Sum, part.ModifyIndex = s.count, s.sum, s.index
			out = append(out, letter[*clusterv1.Claims]{node, part})
		}
	}
	return out
}

// fullState returns all claims and watches for each owner that needs a full resend.
func (l *local) everything() map[string]*stream {
	all := map[string]*stream{}
	for node, s := range l.streams {
		if s.all {
			all[node] = new(stream)
		}
	}
	if len(all) == 0 {
		return nil
	}
	for e, h := range l.held {
		if s := all[l.chart.owner(e.key)]; s != nil {
			s.claims = append(s.claims, claimOf(e, h, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED))
		}
	}
	for k := range l.watched {
		if s := all[l.chart.owner(k)]; s != nil {
			s.watches = append(s.watches, l.watchOf(k))
		}
	}
	return all
}

// pack splits claims and watches into messages. It returns at least one message.
func pack(claims []*clusterv1.Claim, watches []*clusterv1.Watch) []*clusterv1.Claims {
	part, bytes := new(clusterv1.Claims), 0
	parts := []*clusterv1.Claims{part}
	room := func(size int) {
		if bytes += size + claimCost; bytes > maxPart {
			part, bytes = new(clusterv1.Claims), size+claimCost
			parts = append(parts, part)
		}
	}
	for _, c := range claims {
		room(len(c.GetTenant()) + len(c.GetChannel()) + len(c.GetSession()) + len(c.GetUser()) + len(c.GetClaims()))
		part.Claims = append(part.Claims, c)
	}
	for _, w := range watches {
		room(len(w.GetTenant()) + len(w.GetChannel()))
		part.Watches = append(part.Watches, w)
	}
	return parts
}

func claimOf(e entry, h *holding, state clusterv1.ClaimState) *clusterv1.Claim {
	c := &clusterv1.Claim{Tenant: e.tenant, Channel: e.channel, Session: e.session, User: h.user(), State: state, SinceMs: h.since}
	if state == clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED {
		c.Claims = h.public()
	}
	return c
}

func (l *local) watchOf(k key) *clusterv1.Watch {
	have := l.figures(k)
	return &clusterv1.Watch{Tenant: k.tenant, Channel: k.channel, Total: have.count, Sum: have.sum}
}
