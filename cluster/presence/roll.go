package presence

import (
	"cmp"
	"maps"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
)

// An outbox collects the member list messages (Rolls) to send to other nodes.
type outbox struct {
	out   []envelope[*clusterv1.Roll]
	open  map[string]int // index in outbox.out of the message being built for each node
	bytes map[string]int // size of each node's current message
}

// messageFor returns a message addressed to node with enough room for size additional
// bytes.
func (p *outbox) messageFor(node string, size int) *clusterv1.Roll {
	i, found := p.open[node]
	if !found || p.bytes[node]+size > maxPart {
		i = len(p.out)
		p.out = append(p.out, envelope[*clusterv1.Roll]{node, new(clusterv1.Roll)})
		p.open[node], p.bytes[node] = i, 0
	}
	p.bytes[node] += size + claimCost
	return p.out[i].message
}

// flush returns the messages that are due to be sent. They contain requests to evict
// sessions, as well as updates for the nodes that watch member lists.
func (r *registry) flush(now time.Time) []envelope[*clusterv1.Roll] {
	p := &outbox{open: map[string]int{}, bytes: map[string]int{}}
	for _, k := range slices.SortedFunc(maps.Keys(r.dirty), key.compare) {
		r.flushRoll(now, p, k, r.dirty[k])
	}
	r.repeatChecksums(now, p)
	r.retryEvictions(now, p)
	return p.out
}

// answerWatches returns the responses to the given watches. They do not wait for the next flush,
// because subscribers are waiting for them.
func (r *registry) answerWatches(now time.Time, watches []*clusterv1.Watch) []envelope[*clusterv1.Roll] {
	if len(watches) == 0 {
		return nil
	}
	p := &outbox{open: map[string]int{}, bytes: map[string]int{}}
	for _, w := range watches {
		k := key{tenant: w.GetTenant(), channel: w.GetChannel()}
		if ro := r.dirty[k]; ro != nil && !w.GetStop() {
			r.flushRoll(now, p, k, ro)
		}
	}
	return p.out
}

// flushRoll adds the messages for one changed list to p, and deletes the list if it is unused.
func (r *registry) flushRoll(now time.Time, p *outbox, k key, ro *roll) {
	delete(r.dirty, k)
	joined, left := ro.changesSinceFlush()
	clear(ro.was)
	if ro.ready && r.isOwnerOf(k) {
		r.updateWatchers(now, p, k, ro, joined, left)
		r.enforceLimit(p, k, ro)
	}
	if len(ro.members) == 0 && len(ro.watchers) == 0 {
		delete(r.rolls, k)
		delete(r.overLimit, k)
		delete(r.recent, k)
	}
}

// changesSinceFlush returns the sessions that have joined and left since the last flush, in sorted
// order. A session whose public claims or data have changed is listed as joined.
func (ro *roll) changesSinceFlush() (joined []*clusterv1.RollMember, left []string) {
	for _, session := range slices.Sorted(maps.Keys(ro.was)) {
		was, p := ro.was[session], ro.members[session]
		isUnchanged := p != nil && was.wasMember && was.identity == p.identity
		switch {
		case p != nil && !isUnchanged:
			joined = append(joined, p.toRollMember(session))
		case p == nil && was.wasMember:
			left = append(left, session)
		}
	}
	return joined, left
}

// updateWatchers sends either the latest changes or the full member list to each watching
// node.
func (r *registry) updateWatchers(
	now time.Time,
	p *outbox,
	k key,
	ro *roll,
	joined []*clusterv1.RollMember,
	left []string,
) {
	for _, node := range slices.Sorted(maps.Keys(ro.watchers)) {
		w := ro.watchers[node]
		switch {
		case w.current && len(joined)+len(left) > 0:
			p.addUpdate(node, k, ro, false, false, joined, left)
		case !w.current && w.has == ro.checksum:
			p.addUpdate(node, k, ro, false, false, nil, nil) // send only the checksum
		case !w.current:
			p.addUpdate(node, k, ro, true, !r.isComplete(now, ro), ro.sortedMembers(), nil)
		}
		w.current = true
		ro.repeats, ro.repeatAt, r.recent[k] = 0, now.Add(retryInterval), ro
	}
}

// maxRepeats is the number of times that a checksum is resent. The interval doubles each
// time, so the resends span about 30s. If 10% of messages are lost, a watching node misses
// fewer than one update in a million. A missed update is detected at the next change.
const maxRepeats = 6

// repeatBackoff is the interval between two resends of a checksum.
var repeatBackoff = backoff.Policy{First: retryInterval, Max: retryInterval << maxRepeats}

// repeatChecksums resends the checksums of recently changed member lists.
func (r *registry) repeatChecksums(now time.Time, p *outbox) {
	if now.Sub(r.repeatedAt) < 2*tickEvery { // the lists that are due share one message for each node
		return
	}
	r.repeatedAt = now
	var due []key
	for k, ro := range r.recent {
		if !now.Before(ro.repeatAt) {
			due = append(due, k)
		}
	}
	slices.SortFunc(due, key.compare)
	for _, k := range due {
		ro := r.recent[k]
		if !ro.ready || !r.isOwnerOf(k) || ro.repeats == maxRepeats {
			delete(r.recent, k)
			continue
		}
		for _, node := range slices.Sorted(maps.Keys(ro.watchers)) {
			if ro.watchers[node].current {
				p.addUpdate(node, k, ro, false, false, nil, nil)
			}
		}
		ro.repeats++
		ro.repeatAt = now.Add(repeatBackoff.Delay(ro.repeats))
	}
}

// sortedMembers returns all members, sorted by session ID.
func (ro *roll) sortedMembers() []*clusterv1.RollMember {
	all := make([]*clusterv1.RollMember, 0, len(ro.members))
	for session, p := range ro.members {
		all = append(all, p.toRollMember(session))
	}
	slices.SortFunc(all, func(a, b *clusterv1.RollMember) int { return cmp.Compare(a.GetSession(), b.GetSession()) })
	return all
}

// addUpdate adds an update for one channel to the messages for node. It splits the update
// across several messages if necessary.
func (p *outbox) addUpdate(
	node string,
	k key,
	ro *roll,
	begin, fresh bool,
	joined []*clusterv1.RollMember,
	left []string,
) {
	part, size := new(clusterv1.RollChannel), 0
	add := func(more bool) {
		part.Tenant, part.Channel, part.More, part.Fresh = k.tenant, k.channel, more, fresh
		part.Total, part.Sum, part.DataSum = ro.count, ro.sum, ro.data
		message := p.messageFor(node, size+len(k.tenant)+len(k.channel))
		message.Channels = append(message.Channels, part)
	}
	room := func(n int) {
		size += n + claimCost
		if size > maxPart/2 {
			add(true)
			part, size = new(clusterv1.RollChannel), 0
		}
	}
	part.Begin = begin
	for _, m := range joined {
		room(sizeOf(m))
		part.Joined = append(part.Joined, m)
	}
	for _, session := range left {
		room(len(session))
		part.Left = append(part.Left, session)
	}
	add(false)
}
