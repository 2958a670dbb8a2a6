package presence

import (
	"maps"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// A registry maintains the session lists (rolls) for the keys that this node owns. It
// builds the lists from the claims of all nodes. It does not perform I/O or read the clock.
//
// The registry also stores claims for keys that this node does not own, because the sender
// may be using a newer ring. If the sender's ring is actually older, those claims are
// removed when the sender next resends its full state.
type registry struct {
	config      Config
	owners      *ownership
	rolls       map[key]*roll
	nodes       map[string]*source
	views       []*ownership // the last settled view (nil at first) and all later views
	index       uint64       // index of the first ring with the current owners
	changedAt   time.Time    // when the owners last changed
	stable      bool         // all nodes have sent their claims, or Config.Settle has elapsed
	dirty       map[key]*roll
	losses      []loss // lost claims, oldest first; they expire in this order
	overLimit   map[key]*roll
	overLimitAt time.Time     // when overLimit was last processed
	recent      map[key]*roll // recently changed rolls whose checksum is still being repeated
	repeatedAt  time.Time     // when recent was last processed
}

// A roll holds the sessions under one key.
type roll struct {
	members  map[string]*member // keyed by session
	checksum                    // checksum of members
	// The "was" map holds the previous state of each session that has changed since the
	// last flush.
	was      map[string]priorState
	watchers map[string]*watcher
	ready    bool // this node owns the key, and all nodes have sent their claims
	// The checksum is resent with exponential backoff, because the last update may be lost,
	// and there may not be a later update to reveal the loss.
	repeats  int
	repeatAt time.Time
}

type priorState struct {
	wasMember bool
	identity
}

// A watcher is a node that watches a roll.
type watcher struct {
	has     checksum // checksum that the watcher reported when it started watching
	current bool     // the watcher has been sent the full list and all later changes
}

// A member is one session in a roll.
type member struct {
	identity
	claims []claim
}

// A claim is a node's report that the session is connected to that node.
type claim struct {
	node  string
	since int64     // start time of the connection, in Unix milliseconds
	lost  time.Time // when the claim was lost; zero if it is still active
}

// A loss is a lost claim that expires unless it is renewed within the grace period.
type loss struct {
	entry
	node string
	at   time.Time
}

// A source holds the claims and watches received from one node.
type source struct {
	incarnation uint64
	checksum                    // checksum of the node's claims and watches
	held        map[entry]int64 // start time of each claim
	watched     map[key]struct{}
	index       uint64    // index of the ring that the node uses
	lastMessage time.Time // when the node's last message arrived
	inSync      bool      // the node's last checksum matched
	requestedAt time.Time // when a full resend was last requested
	// During a full resend, these sets hold the claims and watches received so far.
	resentClaims  map[entry]struct{}
	resentWatches map[key]struct{}
}

func newRegistry(c Config, ch *ownership, now time.Time) *registry {
	return &registry{config: c, owners: ch, views: []*ownership{nil, ch}, index: ch.index(), changedAt: now, rolls: map[key]*roll{}, nodes: map[string]*source{},
		dirty: map[key]*roll{}, overLimit: map[key]*roll{}, recent: map[key]*roll{}}
}

// ensureRoll returns the roll for a key, creating it if necessary.
func (r *registry) ensureRoll(k key) *roll {
	ro := r.rolls[k]
	if ro == nil {
		ro = &roll{members: map[string]*member{}, was: map[string]priorState{}, watchers: map[string]*watcher{}, ready: r.hasOwnedSinceSettled(k)}
		r.rolls[k] = ro
	}
	return ro
}

// hasOwnedSinceSettled reports whether this node has owned k continuously since the last
// time that all nodes had sent their claims.
func (r *registry) hasOwnedSinceSettled(k key) bool {
	for _, c := range r.views {
		if c == nil || c.owner(k) != c.self {
			return false
		}
	}
	return true
}

func (r *registry) isOwnerOf(k key) bool { return r.owners.owner(k) == r.owners.self }

// applyClaims applies a message from a node and reports whether the caller should request a
// full resend.
func (r *registry) applyClaims(now time.Time, m *clusterv1.Claims) (lacks bool) {
	node := m.GetNode()
	if r.owners.hasEnded(node, m.GetIncarnation()) {
		return false
	}
	s := r.nodes[node]
	switch {
	case s == nil:
		s = newSource(m.GetIncarnation())
		r.nodes[node] = s
	case s.incarnation > m.GetIncarnation() && r.owners.view.Node(node).GetIncarnation() != m.GetIncarnation():
		return false
	case s.incarnation != m.GetIncarnation(): // the incarnation can decrease if a new node reuses a removed node's ID
		r.dropNode(now, node)
		s = newSource(m.GetIncarnation())
		r.nodes[node] = s
	}
	s.lastMessage = now
	if m.GetBegin() {
		s.resentClaims, s.resentWatches = map[entry]struct{}{}, map[key]struct{}{}
	}
	for _, c := range m.GetClaims() {
		r.applyClaim(now, node, s, c)
	}
	for _, w := range m.GetWatches() {
		r.applyWatch(node, s, w)
	}
	if m.GetMore() {
		return false
	}
	r.finishResend(now, node, s)
	if s.inSync = s.checksum == (checksum{m.GetCount(), m.GetSum()}); s.inSync {
		s.index = m.GetModifyIndex()
		return false
	}
	if now.Sub(s.requestedAt) < retryInterval {
		return false
	}
	s.requestedAt = now
	return true
}

func newSource(incarnation uint64) *source {
	return &source{incarnation: incarnation, held: map[entry]int64{}, watched: map[key]struct{}{}}
}

func (r *registry) applyClaim(now time.Time, node string, s *source, c *clusterv1.Claim) {
	e := entry{keyOfClaim(c), c.GetSession()}
	since, held := s.held[e]
	if held {
		s.remove(e.digest(since))
	}
	if c.GetState() == clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED {
		s.held[e] = c.GetSinceMs()
		s.add(e.digest(c.GetSinceMs()))
		if s.resentClaims != nil {
			s.resentClaims[e] = struct{}{}
		}
		r.addClaim(node, e, identityOf(c.GetUser(), c.GetClaims()), c.GetSinceMs())
		return
	}
	delete(s.held, e)
	if c.GetState() == clusterv1.ClaimState_CLAIM_STATE_LEFT {
		r.removeClaim(node, e)
	} else if held {
		r.markLost(now, node, e)
	}
}

func (r *registry) applyWatch(node string, s *source, w *clusterv1.Watch) {
	k := key{tenant: w.GetTenant(), channel: w.GetChannel()}
	_, known := s.watched[k]
	switch {
	case w.GetStop() && known:
		delete(s.watched, k)
		s.remove(k.digest())
		r.unwatch(node, k)
		return
	case w.GetStop():
		return
	case !known:
		s.watched[k] = struct{}{}
		s.add(k.digest())
	}
	if s.resentWatches != nil {
		s.resentWatches[k] = struct{}{}
	}
	ro := r.ensureRoll(k)
	ro.watchers[node] = &watcher{has: checksum{w.GetTotal(), w.GetSum()}}
	r.dirty[k] = ro
}

func (r *registry) unwatch(node string, k key) {
	if ro := r.rolls[k]; ro != nil {
		delete(ro.watchers, node)
		r.dirty[k] = ro // flush deletes the roll if it is now unused
	}
}

// finishResend completes a full resend. Claims that were missing from the resend are marked
// as lost. Watches that were missing are removed.
func (r *registry) finishResend(now time.Time, node string, s *source) {
	if s.resentClaims == nil {
		return
	}
	for e, since := range s.held {
		if _, told := s.resentClaims[e]; !told {
			delete(s.held, e)
			s.remove(e.digest(since))
			r.markLost(now, node, e)
		}
	}
	for k := range s.watched {
		if _, told := s.resentWatches[k]; !told {
			delete(s.watched, k)
			s.remove(k.digest())
			r.unwatch(node, k)
		}
	}
	s.resentClaims, s.resentWatches = nil, nil
}

// markChanged saves a session's state before its first change since the last flush.
func (r *registry) markChanged(k key, ro *roll, session string) {
	if _, noted := ro.was[session]; !noted {
		p := ro.members[session]
		f := priorState{wasMember: p != nil}
		if p != nil {
			f.identity = p.identity
		}
		ro.was[session] = f
	}
	r.dirty[k] = ro
}

// addClaim adds a claim or renews a lost claim. The user's most recently reported public
// claims replace any earlier values.
func (r *registry) addClaim(node string, e entry, id identity, since int64) {
	ro := r.ensureRoll(e.key)
	r.markChanged(e.key, ro, e.session)
	p := ro.members[e.session]
	if p == nil {
		p = new(member)
		ro.members[e.session] = p
		ro.add(memberDigest(e.session, id.user()))
	}
	p.identity = id
	i := slices.IndexFunc(p.claims, func(c claim) bool { return c.node == node })
	if i < 0 {
		p.claims = append(p.claims, claim{node: node, since: since})
		return
	}
	p.claims[i] = claim{node: node, since: since}
}

// removeClaim removes the claim of a session that has left deliberately. It also removes
// the session's lost claims on other nodes.
func (r *registry) removeClaim(node string, e entry) {
	r.removeMatching(e, func(c claim) bool { return c.node == node || !c.lost.IsZero() })
}

func (r *registry) removeMatching(e entry, which func(claim) bool) {
	ro := r.rolls[e.key]
	if ro == nil {
		return
	}
	p := ro.members[e.session]
	if p == nil {
		return
	}
	r.markChanged(e.key, ro, e.session)
	if p.claims = slices.DeleteFunc(p.claims, which); len(p.claims) == 0 {
		delete(ro.members, e.session)
		ro.checksum.remove(memberDigest(e.session, p.user()))
	}
}

// markLost starts the grace period of a claim.
func (r *registry) markLost(now time.Time, node string, e entry) {
	ro := r.rolls[e.key]
	if ro == nil || ro.members[e.session] == nil {
		return
	}
	claims := ro.members[e.session].claims
	for i := range claims {
		if claims[i].node == node && claims[i].lost.IsZero() {
			claims[i].lost = now
			r.losses = append(r.losses, loss{e, node, now})
		}
	}
}

// dropNode marks all claims of a node as lost and removes its watches.
func (r *registry) dropNode(now time.Time, node string) {
	s := r.nodes[node]
	for e := range s.held {
		r.markLost(now, node, e)
	}
	for k := range s.watched {
		r.unwatch(node, k)
	}
	delete(r.nodes, node)
}

// setOwnership switches to a new view of the ring.
func (r *registry) setOwnership(now time.Time, ch *ownership) {
	same := ch.fingerprint == r.owners.fingerprint
	r.owners = ch
	for _, node := range slices.Sorted(maps.Keys(r.nodes)) {
		if ch.hasEnded(node, r.nodes[node].incarnation) {
			r.dropNode(now, node)
		}
	}
	if same {
		r.views[len(r.views)-1] = ch
		return
	}
	if r.views = append(r.views, ch); len(r.views) > maxViews {
		r.views = []*ownership{nil, ch}
	}
	r.changedAt, r.index, r.stable = now, ch.index(), false
	for k, ro := range r.rolls {
		if !r.isOwnerOf(k) {
			ro.ready = false
			clear(ro.watchers) // the watchers switch to the new owner
			r.dirty[k] = ro
		}
	}
}

// maxViews is the maximum number of ring views that are retained during a rapid series of
// ring changes. If there are more views, all keys are treated as newly owned.
const maxViews = 8

// isSettled reports whether every live node has sent its claims for the current ring, or
// Config.Settle has elapsed.
func (r *registry) isSettled(now time.Time) bool {
	if now.Sub(r.changedAt) >= r.config.Settle {
		return true
	}
	for _, node := range r.owners.live {
		if s := r.nodes[node]; s == nil || !s.inSync || s.index < r.index {
			return false
		}
	}
	return true
}

// tick expires lost claims and unresponsive nodes. Once the ring has settled, it marks
// rolls as ready.
func (r *registry) tick(now time.Time) {
	for _, node := range slices.Sorted(maps.Keys(r.nodes)) {
		if node != r.owners.self && now.Sub(r.nodes[node].lastMessage) > r.config.lease() {
			r.dropNode(now, node)
		}
	}
	r.expireLost(now)
	if !r.stable && r.isSettled(now) {
		r.stable, r.views = true, []*ownership{r.owners}
		for k, ro := range r.rolls {
			if !ro.ready && r.isOwnerOf(k) {
				ro.ready = true
				r.dirty[k] = ro
			}
		}
	}
}

// renewLeases treats every node as if it had just sent a message. It also restarts the
// resending of checksums, because watchers may have missed updates.
func (r *registry) renewLeases(now time.Time) {
	for _, s := range r.nodes {
		s.lastMessage = now
	}
	for k, ro := range r.rolls {
		if len(ro.watchers) > 0 {
			ro.repeats, ro.repeatAt, r.recent[k] = 0, now, ro
		}
	}
}

// expireLost removes the lost claims whose grace period has ended.
func (r *registry) expireLost(now time.Time) {
	n := 0
	for ; n < len(r.losses) && now.Sub(r.losses[n].at) >= r.config.Grace; n++ {
		l := r.losses[n]
		r.removeMatching(l.entry, func(c claim) bool { return c.node == l.node && c.lost.Equal(l.at) })
	}
	r.losses = slices.Delete(r.losses, 0, n)
}

// listMembers returns the total member count of k and at most the given number of members,
// sorted by session ID. The boolean result is false if this node does not own the key or is
// still waiting for other nodes' claims.
func (r *registry) listMembers(k key, most int) (first []*clusterv1.RollMember, total int, ok bool) {
	if !r.hasOwnedSinceSettled(k) {
		return nil, 0, false
	}
	ro := r.rolls[k]
	if ro == nil {
		return nil, 0, true
	}
	var answer memberList
	for _, session := range slices.Sorted(maps.Keys(ro.members)) {
		if !answer.add(session, ro.members[session].identity, most) {
			break
		}
	}
	return answer.list, len(ro.members), true
}
