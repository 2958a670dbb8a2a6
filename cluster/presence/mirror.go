package presence

import (
	"maps"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// A mirror holds the member lists of the channels that this node watches. The lists match
// what has been reported to the node's clients. A mirror does not perform I/O or read the
// clock.
type mirror struct {
	config   Config
	owners   *ownership
	channels map[key]*mirroredRoll
}

// A mirroredRoll is this node's copy of one channel's member list.
type mirroredRoll struct {
	members  map[string]identity // members as reported by the node that owns the list, keyed by session ID
	checksum                     // checksum of the member list
	// The "absent" map holds the members that were reported to clients but are still
	// missing from the list after it moved to a new owner node.
	absent      map[string]absentee
	users       userCounts // counts the sessions in both "members" and "absent"
	byUser      *userList  // nil until Service.Users is called for the channel
	owner       string     // the node that sent the last list or change
	current     bool       // true if this copy is in sync, so that incremental changes can be applied
	known       bool       // true once a full list has been received
	requestedAt time.Time
	// staged collects a full member list that arrives in several messages.
	staged map[string]identity

	addedAt     time.Time
	heldUntil   time.Time // when the reference of Service.PrepareWatch expires; zero if there is none
	waiters     []func()  // the callbacks of Service.PrepareWatch that wait for the first list
	announces   bool      // true if a subscriber is already listening, so the first list must be reported as joins
	lastEntered string    // the session that this node has most recently added to the channel
}

type absentee struct {
	identity
	expires time.Time
}

// A change lists the members that have joined a channel, left it or changed their data, for
// reporting to this node's clients.
type change struct {
	key
	joined, left, updated  []*clusterv1.RollMember
	usersJoined, usersLeft []*clientv1.Member // see mirroredRoll.updateUsers
}

func (c change) isEmpty() bool { return len(c.joined)+len(c.left)+len(c.updated) == 0 }

func newMirror(c Config, ch *ownership) *mirror {
	return &mirror{config: c, owners: ch, channels: map[key]*mirroredRoll{}}
}

// add starts mirroring a channel.
func (m *mirror) add(k key, now time.Time) {
	m.channels[k] = &mirroredRoll{
		members:     map[string]identity{},
		absent:      map[string]absentee{},
		users:       userCounts{},
		owner:       m.owners.owner(k),
		requestedAt: now,
		addedAt:     now,
	}
}

func (m *mirror) remove(k key) { delete(m.channels, k) }

// checksumOf returns the checksum of this node's copy of a channel's member list.
func (m *mirror) checksumOf(k key) checksum {
	if r := m.channels[k]; r != nil && r.known {
		return r.checksum
	}
	return checksum{count: ^uint32(0)} // this checksum matches no real list, so the owner node will send the full list
}

// setOwnership switches to a new view of the ring. If the member lists have new owners,
// this node resends all of its watch requests and every owner responds.
func (m *mirror) setOwnership(ch *ownership, now time.Time) {
	same := ch.fingerprint == m.owners.fingerprint
	m.owners = ch
	if same {
		return
	}
	for _, r := range m.channels {
		r.current, r.staged, r.requestedAt = false, nil, now
	}
}

// applyUpdate applies an update from the node that owns a channel's member list. The second
// result is true if the local copy is out of sync and the caller should request the full
// list.
func (m *mirror) applyUpdate(now time.Time, from string, c *clusterv1.RollChannel) (ch change, lacks bool) {
	k := key{tenant: c.GetTenant(), channel: c.GetChannel()}
	ch.key = k
	r := m.channels[k]
	if r == nil || m.owners.owner(k) != from {
		return ch, false
	}
	if c.GetBegin() {
		r.staged = map[string]identity{}
	}
	if r.staged != nil {
		for _, j := range c.GetJoined() {
			r.staged[j.GetSession()] = identityIn(j)
		}
		if c.GetMore() {
			return ch, false
		}
		m.installStaged(now, from, r, c.GetFresh(), &ch)
	} else if r.current {
		r.apply(c, &ch)
	}
	r.updateUsers(&ch)
	if c.GetMore() {
		return ch, false
	}
	hasList := r.current || r.known
	if r.checksum == (checksum{c.GetTotal(), c.GetSum(), c.GetDataSum()}) && hasList {
		r.owner, r.current = from, true
		return ch, false
	}
	r.current = false
	return ch, r.shouldRequest(now)
}

// shouldRequest reports whether it is time to request the full list again. If so, it
// records the request.
func (r *mirroredRoll) shouldRequest(now time.Time) bool {
	if now.Sub(r.requestedAt) < retryInterval {
		return false
	}
	r.requestedAt = now
	return true
}

// installStaged replaces a channel's members with the full list that has just been
// received. Members that are missing from the list are reported as having left. If the list
// has a new owner node, the missing members are first given a grace period, because their
// nodes may not have reported them to the new owner yet.
func (m *mirror) installStaged(now time.Time, from string, r *mirroredRoll, fresh bool, ch *change) {
	for _, session := range slices.Sorted(maps.Keys(r.members)) {
		id := r.members[session]
		if _, still := r.staged[session]; still {
			continue
		}
		if fresh {
			r.absent[session] = absentee{id, now.Add(m.config.Grace)}
		} else {
			r.reportLeave(session, id, ch)
		}
	}
	before, known := r.members, r.known
	r.members, r.checksum = map[string]identity{}, checksum{}
	for _, session := range slices.Sorted(maps.Keys(r.staged)) {
		was, had := before[session]
		r.put(session, r.staged[session], was, had, ch)
	}
	if !known && !r.announces {
		ch.joined = nil // the members of the first list joined before any subscriber received its reply
	}
	r.staged, r.current, r.known, r.owner = nil, true, true, from
}

func (r *mirroredRoll) apply(c *clusterv1.RollChannel, ch *change) {
	for _, j := range c.GetJoined() {
		was, had := r.members[j.GetSession()]
		if had {
			r.drop(entry{ch.key, j.GetSession()}, was)
		}
		r.put(j.GetSession(), identityIn(j), was, had, ch)
	}
	for _, session := range c.GetLeft() {
		if id, had := r.members[session]; had {
			r.drop(entry{ch.key, session}, id)
			r.reportLeave(session, id, ch)
		}
	}
}

// put adds a member to the list. If had is true, clients already know the member with the
// identity "was", so only a change to its data is reported. A change to the public claims
// is not reported.
func (r *mirroredRoll) put(session string, id, was identity, had bool, ch *change) {
	r.members[session] = id
	r.add(memberDigest(session, id.user()))
	r.data += id.dataDigest(entry{ch.key, session})
	if a, absent := r.absent[session]; absent {
		delete(r.absent, session)
		was, had = a.identity, true
	}
	if had && was.user() != id.user() { // the session has left and joined again as another user
		r.reportLeave(session, was, ch)
		had = false
	}
	switch {
	case !had:
		r.users.add(id.user())
		ch.joined = append(ch.joined, id.toRollMember(session))
	case id.memberData() != was.memberData():
		ch.updated = append(ch.updated, id.toRollMember(session))
	}
}

// drop removes a member from the list and its checksum without reporting a change.
func (r *mirroredRoll) drop(e entry, id identity) {
	delete(r.members, e.session)
	r.remove(memberDigest(e.session, id.user()))
	r.data -= id.dataDigest(e)
}

// reportLeave reports that a member has left.
func (r *mirroredRoll) reportLeave(session string, id identity, ch *change) {
	r.users.remove(id.user())
	ch.left = append(ch.left, id.toRollMember(session))
}

// tick reports each absent member as having left once its grace period has ended. It also
// returns the channels whose full list must be requested again.
func (m *mirror) tick(now time.Time) (changes []change, lacking []key) {
	var unsettled []key
	for k, r := range m.channels {
		if len(r.absent) > 0 || !r.current {
			unsettled = append(unsettled, k)
		}
	}
	slices.SortFunc(unsettled, key.compare)
	for _, k := range unsettled {
		r, ch := m.channels[k], change{key: k}
		for _, session := range slices.Sorted(maps.Keys(r.absent)) {
			if a := r.absent[session]; !now.Before(a.expires) && r.current {
				delete(r.absent, session)
				r.reportLeave(session, a.identity, &ch)
			}
		}
		r.updateUsers(&ch)
		if !ch.isEmpty() {
			changes = append(changes, ch)
		}
		if !r.current && now.Sub(r.requestedAt) >= 2*retryInterval {
			r.requestedAt = now
			lacking = append(lacking, k)
		}
	}
	return changes, lacking
}

// list returns a channel's members, sorted by session ID and truncated to the given limit.
// The counts include all members. The result matches what has been reported to
// this node's clients. The boolean result is false until the node that owns the list has
// sent it in full.
func (m *mirror) list(k key, most int) (answer memberList, ok bool) {
	r := m.channels[k]
	if r == nil || !r.known {
		return answer, false
	}
	all := make(map[string]identity, len(r.members)+len(r.absent))
	for session, a := range r.absent {
		all[session] = a.identity
	}
	maps.Copy(all, r.members)
	answer.total, answer.users = len(all), r.users.distinct()
	for _, session := range slices.Sorted(maps.Keys(all)) {
		if !answer.add(session, all[session], most) {
			break
		}
	}
	return answer, true
}
