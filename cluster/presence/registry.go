package presence

import (
	"maps"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// A registry maintains the session lists (rolls) of the channels and users that this node
// owns. It builds the lists from the membership reports (claims) of all nodes. It does not
// perform I/O or read the clock.
//
// The registry also stores reports for lists that this node does not own, because the
// sender may be using a newer ring. If the sender's ring is actually older, those reports
// are removed when the sender next resends its full state.
type registry struct {
	config      Config
	owners      *ownership
	rolls       map[key]*roll
	nodes       map[string]*source
	views       []*ownership // the last fully reported ring view (nil at first), followed by all later views
	index       uint64       // index of the first ring version that assigned the lists to their current owners
	changedAt   time.Time    // when the assignment of lists to nodes last changed
	pausedAt    time.Time    // when a node that had not reported its sessions was last seen to be paused
	stable      bool         // true once all nodes have reported their sessions or Config.Settle has elapsed
	dirty       map[key]*roll
	losses      []loss // memberships in their grace period, oldest first, which is also the order of expiry
	overLimit   map[key]*roll
	overLimitAt time.Time     // when the users over the session limit were last rechecked
	recent      map[key]*roll // recently changed lists whose checksums are still being resent
	repeatedAt  time.Time     // when the checksums of recently changed lists were last resent

	transfers map[string]transfer // keyed by the new owner
	departed  map[entry]time.Time // deliberate leaves that a transfer must not undo
	unsorted  bool                // true if a transfer has added losses out of order

	// The owner of a shared channel also waits for the nodes of other regions.
	sharedViews []*ownership // like views, but reset only after those nodes have reported
	awaited     []string     // the source names of those nodes
	rejected    uint64       // number of claims that admitsRemote has rejected
}

// A roll lists the sessions of one channel or one user.
type roll struct {
	members  map[string]*member // keyed by session ID
	checksum                    // checksum of the member list
	users    userCounts         // nil for a user's list, and until a channel has two members
	// The "was" map holds the previous state of each session that has changed since the
	// last flush.
	was      map[string]priorState
	watchers map[string]*watcher
	ready    bool // true if this node owns the list and all nodes have reported their sessions
	complete bool // true if the list is known to include all members in their grace period; see isComplete
	// The checksum is resent with exponential backoff, because the last update may be lost,
	// and there may not be a later update to reveal the loss.
	repeats  int
	repeatAt time.Time
}

type priorState struct {
	wasMember bool
	identity
}

// A watcher is a node that receives the changes to a member list.
type watcher struct {
	has     checksum // checksum of the watching node's copy when it started watching
	current bool     // true if the watching node has been sent the full list and all later changes
}

// A member is one session in the list of a channel or a user.
type member struct {
	identity
	claims []claim
}

// A claim is a node's report that the session is connected to that node.
type claim struct {
	node string
	// The rank orders connections from old to new. In a user's list, it is the start time in
	// Unix milliseconds. In a channel's list, it is the generation, or 0 if the node does not
	// report generations.
	rank int64
	lost time.Time // when the connection or its node was lost; zero if the session is still connected
}

// A loss is a membership whose connection or node has failed. The membership expires unless
// it is renewed within the grace period.
type loss struct {
	entry
	node string
	at   time.Time
}

// A source holds the memberships and watched channels that one node has reported.
type source struct {
	incarnation uint64
	checksum                     // checksum of the node's memberships and watched channels
	held        map[entry]int64  // start time of each membership
	dataDigests map[entry]uint64 // see identity.dataDigest; contains only the memberships that have data
	watched     map[key]struct{}
	index       uint64    // index of the ring that the node uses
	lastMessage time.Time // when the node's last message arrived
	inSync      bool      // true if the node's last checksum matched the local checksum
	requestedAt time.Time // when the node was last asked to resend its full state
	// While the node resends its full state, these sets hold the memberships and watched
	// channels received so far.
	resentClaims  map[entry]struct{}
	resentWatches map[key]struct{}
}

func newRegistry(c Config, ch *ownership, now time.Time) *registry {
	return &registry{
		config:      c,
		owners:      ch,
		views:       []*ownership{nil, ch},
		sharedViews: []*ownership{nil, ch},
		index:       ch.index(),
		changedAt:   now,
		rolls:       map[key]*roll{},
		nodes:       map[string]*source{},
		dirty:       map[key]*roll{},
		overLimit:   map[key]*roll{},
		recent:      map[key]*roll{},
		transfers:   map[string]transfer{},
		departed:    map[entry]time.Time{},
	}
}

// ensureRoll returns the session list for a key. It creates the list if necessary.
func (r *registry) ensureRoll(k key) *roll {
	ro := r.rolls[k]
	if ro == nil {
		ro = &roll{
			members:  map[string]*member{},
			was:      map[string]priorState{},
			watchers: map[string]*watcher{},
			ready:    r.hasOwnedSinceSettled(k),
		}
		r.rolls[k] = ro
	}
	return ro
}

// hasOwnedSinceSettled reports whether this node has owned k continuously since the last
// time that all nodes had reported their sessions.
func (r *registry) hasOwnedSinceSettled(k key) bool {
	views := r.views
	if len(r.sharedViews) > 1 && r.config.isShared(k.channel) {
		views = r.sharedViews
	}
	for _, c := range views {
		if c == nil || c.owner(k) != c.self {
			return false
		}
	}
	return true
}

func (r *registry) isOwnerOf(k key) bool { return r.owners.owner(k) == r.owners.self }

// applyClaims applies a node's report of its sessions. It returns true if the caller should
// ask that node to resend its full state.
func (r *registry) applyClaims(now time.Time, m *clusterv1.Claims) (lacks bool) {
	r.applyTransfer(now, m.GetTransferred()) // also valid if the sender has just left the cluster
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
	s.inSync = s.checksum == (checksum{m.GetCount(), m.GetSum(), m.GetDataSum()})
	if s.inSync {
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
	return &source{
		incarnation: incarnation,
		held:        map[entry]int64{},
		dataDigests: map[entry]uint64{},
		watched:     map[key]struct{}{},
	}
}

// setDataDigest updates the node's checksum for a membership's new data. A digest of 0
// means that the membership has no data or has ended.
func (s *source) setDataDigest(e entry, digest uint64) {
	s.data += digest - s.dataDigests[e]
	if digest == 0 {
		delete(s.dataDigests, e)
	} else {
		s.dataDigests[e] = digest
	}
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
		id, rank := identityIn(c), c.GetSinceMs()
		if e.channel != "" {
			rank = int64(c.GetGeneration())
		}
		s.setDataDigest(e, id.dataDigest(e))
		if !isRemote(node) || r.admitsRemote(node, c) {
			r.addClaim(node, e, id, rank)
		}
		return
	}
	s.setDataDigest(e, 0)
	delete(s.held, e)
	if isRemote(node) && !r.config.isShared(e.channel) {
		return
	}
	if c.GetState() == clusterv1.ClaimState_CLAIM_STATE_LEFT {
		r.removeClaim(node, e)
		r.noteDeparture(now, e)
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
	ro.watchers[node] = &watcher{has: checksum{w.GetTotal(), w.GetSum(), w.GetDataSum()}}
	r.dirty[k] = ro
}

func (r *registry) unwatch(node string, k key) {
	if ro := r.rolls[k]; ro != nil {
		delete(ro.watchers, node)
		r.dirty[k] = ro // flush deletes the list if it is now unused
	}
}

// finishResend is called after a node has resent its full state. Memberships that the node
// did not resend start their grace period. Watches that it did not resend are removed.
func (r *registry) finishResend(now time.Time, node string, s *source) {
	if s.resentClaims == nil {
		return
	}
	for e, since := range s.held {
		if _, told := s.resentClaims[e]; !told {
			delete(s.held, e)
			s.remove(e.digest(since))
			s.setDataDigest(e, 0)
			if e.channel != "" && !r.isOwnerOf(e.key) { // see startTransfer
				r.removeClaim(node, e)
			} else {
				r.markLost(now, node, e)
			}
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

// addClaim adds a membership, or renews one that is in its grace period. The reported
// public claims and member data replace any earlier values, unless the session has a newer
// connection on another node.
func (r *registry) addClaim(node string, e entry, id identity, rank int64) {
	ro := r.ensureRoll(e.key)
	r.markChanged(e.key, ro, e.session)
	p := ro.members[e.session]
	if p == nil {
		p = &member{identity: id}
		ro.members[e.session] = p
		ro.add(memberDigest(e.session, id.user()))
		ro.data += id.dataDigest(e)
		if e.channel != "" {
			ro.countUser(id.user())
		}
	}
	isNewer := func(c claim) bool { return c.node != node && c.lost.IsZero() && c.rank > rank }
	isSuperseded := func() bool { return rank != 0 && slices.ContainsFunc(p.claims, isNewer) }
	if p.identity != id && !isSuperseded() {
		ro.data += id.dataDigest(e) - p.dataDigest(e)
		ro.replaceUser(e.session, p.user(), id.user())
		p.identity = id
	}
	i := slices.IndexFunc(p.claims, func(c claim) bool { return c.node == node })
	if i < 0 {
		p.claims = append(p.claims, claim{node: node, rank: rank})
		return
	}
	p.claims[i] = claim{node: node, rank: rank}
}

// removeClaim removes the membership of a session that has left deliberately. It also
// removes the session's entries for other nodes if they are in their grace period.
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
	p.claims = slices.DeleteFunc(p.claims, which)
	if len(p.claims) == 0 {
		delete(ro.members, e.session)
		ro.checksum.remove(memberDigest(e.session, p.user()))
		ro.data -= p.dataDigest(e)
		if ro.users != nil {
			ro.users.remove(p.user())
		}
	}
}

// markLost starts the grace period of a membership whose connection or node has failed.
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

// dropNode starts the grace period of every membership that a node reported. It also stops
// sending updates to that node.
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
	before, same := r.owners, ch.fingerprint == r.owners.fingerprint
	r.owners = ch
	for _, node := range slices.Sorted(maps.Keys(r.nodes)) {
		if ch.hasEnded(node, r.nodes[node].incarnation) {
			r.dropNode(now, node)
		}
	}
	if same {
		r.views[len(r.views)-1], r.sharedViews[len(r.sharedViews)-1] = ch, ch
		return
	}
	r.views = append(r.views, ch)
	if len(r.views) > maxViews {
		r.views = []*ownership{nil, ch}
	}
	r.sharedViews = append(r.sharedViews, ch)
	if len(r.sharedViews) > maxViews {
		r.sharedViews = []*ownership{nil, ch}
	}
	for k, ro := range r.rolls {
		ro.complete = r.isComplete(now, ro)
		if !r.isOwnerOf(k) {
			if k.channel != "" && before.owner(k) == before.self {
				r.startTransfer(now, k, ro)
			}
			ro.ready, ro.complete = false, false
			clear(ro.watchers) // the watching nodes switch to the list's new owner
			r.dirty[k] = ro
		}
	}
	r.changedAt, r.index, r.stable = now, ch.index(), false
}

// maxViews is the maximum number of ring views that are retained during a rapid series of
// ring changes. If there are more views, this node treats all of its lists as newly
// assigned.
const maxViews = 8

// isSettled reports whether every live node has reported its sessions for the current ring,
// or Config.Settle has elapsed.
func (r *registry) isSettled(now time.Time) bool {
	return min(now.Sub(r.changedAt), now.Sub(r.pausedAt)) >= r.config.Settle || r.haveReported(r.owners.live)
}

// haveReported reports whether the given nodes have reported their sessions for the current ring.
func (r *registry) haveReported(nodes []string) bool {
	for _, node := range nodes {
		if s := r.nodes[node]; s == nil || !s.inSync || s.index < r.index {
			return false
		}
	}
	return true
}

// tick removes unresponsive nodes and the memberships whose grace period has ended. It
// marks the session lists as ready once the wait for other nodes' reports is over. It returns
// the unresponsive nodes.
func (r *registry) tick(now time.Time) (silent []string) {
	for _, node := range slices.Sorted(maps.Keys(r.nodes)) {
		if node != r.owners.self && now.Sub(r.nodes[node].lastMessage) > r.config.lease(node) {
			r.dropNode(now, node)
			silent = append(silent, node)
		}
	}
	r.expireTransfers(now)
	r.expireLost(now)
	settled := !r.stable && r.isSettled(now)
	if settled {
		r.stable, r.views = true, []*ownership{r.owners}
	}
	if r.stable && len(r.sharedViews) > 1 && r.haveRegionsReported(now) {
		settled, r.sharedViews = true, []*ownership{r.owners}
	}
	if !settled {
		return silent
	}
	for k, ro := range r.rolls {
		if !ro.ready && r.hasOwnedSinceSettled(k) {
			ro.ready = true
			r.dirty[k] = ro
		}
	}
	return silent
}

// renewLeases treats every node as if it had just sent a message. It also starts resending
// checksums, because the nodes that watch member lists may have missed updates.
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

// expireLost removes the memberships whose grace period has ended.
func (r *registry) expireLost(now time.Time) {
	n := 0
	for ; n < len(r.losses) && now.Sub(r.losses[n].at) >= r.config.Grace; n++ {
		l := r.losses[n]
		r.removeMatching(l.entry, func(c claim) bool { return c.node == l.node && c.lost.Equal(l.at) })
	}
	r.losses = slices.Delete(r.losses, 0, n)
}

// listMembers returns the members of k, sorted by session ID and truncated to the given
// limit. The counts include all members. The boolean result is false if this
// node does not own the list or is still waiting for other nodes to report their sessions.
func (r *registry) listMembers(k key, most int) (answer memberList, ok bool) {
	if !r.hasOwnedSinceSettled(k) {
		return answer, false
	}
	ro := r.rolls[k]
	if ro == nil {
		return answer, true
	}
	answer.total, answer.users = len(ro.members), ro.distinctUsers()
	if most == 0 {
		return answer, true
	}
	for _, session := range slices.Sorted(maps.Keys(ro.members)) {
		if !answer.add(session, ro.members[session].identity, most) {
			break
		}
	}
	return answer, true
}
