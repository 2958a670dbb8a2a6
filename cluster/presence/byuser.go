package presence

import (
	"maps"
	"slices"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// Users is like Members, but lists one member for each user and omits anonymous sessions. Both
// counts are the number of users. If the channel is watched, the Sink's UsersChanged method
// reports every later change to this list, and the time that a request takes does not grow with
// the number of members beyond the length of the list. The callback must not modify the members.
func (s *Service) Users(tenant, channel string, done func(members []*clientv1.Member, total, users int, err error)) {
	s.addRequest(&membersRequest{key: key{tenant: tenant, channel: channel}, byUser: true, done: done})
}

// A userList lists the users of a watched channel. Each user is represented by the session
// with which the user joined, even after that session has left.
type userList struct {
	members []*clientv1.Member // the elements are immutable
	index   map[string]int     // position in members, keyed by user ID
}

// add adds the user of the given session. It returns nil if the session is anonymous or its
// user is already listed.
func (l *userList) add(m *clusterv1.RollMember) *clientv1.Member {
	if _, listed := l.index[m.GetUser()]; listed || m.GetUser() == "" {
		return nil
	}
	member := forClient(m)
	l.index[member.User] = len(l.members)
	l.members = append(l.members, member)
	return member
}

// remove removes a user. It returns nil if the user is not listed.
func (l *userList) remove(user string) *clientv1.Member {
	i, listed := l.index[user]
	if !listed {
		return nil
	}
	member, last := l.members[i], len(l.members)-1
	l.members[i], l.index[l.members[last].User] = l.members[last], i
	l.members[last] = nil
	l.members = l.members[:last]
	delete(l.index, user)
	return member
}

// head returns a copy of as much of the list as fits in a response.
func (l *userList) head() []*clientv1.Member {
	n, bytes := 0, 0
	for ; n < min(len(l.members), maxMembers); n++ {
		bytes += len(l.members[n].Claims) + len(l.members[n].Data)
		if bytes > maxResponseClaims {
			break
		}
	}
	return slices.Clone(l.members[:n])
}

// listUsers returns the user list of a watched channel, or nil until the node that owns the
// member list has sent it in full. The user list is created on first use, so other channels do
// not pay for it.
func (m *mirror) listUsers(k key) *userList {
	r := m.channels[k]
	if r == nil || !r.known {
		return nil
	}
	if r.byUser == nil {
		r.byUser = &userList{index: map[string]int{}}
		r.addMissingUsers()
	}
	return r.byUser
}

func (r *mirroredRoll) addMissingUsers() {
	for _, session := range slices.Sorted(maps.Keys(r.members)) {
		r.byUser.add(r.members[session].toRollMember(session))
	}
	for _, session := range slices.Sorted(maps.Keys(r.absent)) {
		r.byUser.add(r.absent[session].toRollMember(session))
	}
}

// updateUsers applies a change that has already been applied to the members to the user list,
// and adds the users who have joined or left to the change. A user whose session is replaced by
// another session in the same change is not reported.
func (r *mirroredRoll) updateUsers(ch *change) {
	if r.byUser == nil {
		return
	}
	for _, m := range ch.left {
		if r.users[m.GetUser()] > 0 {
			continue
		}
		if member := r.byUser.remove(m.GetUser()); member != nil {
			ch.usersLeft = append(ch.usersLeft, member)
		}
	}
	for _, m := range ch.joined {
		if r.users[m.GetUser()] == 0 {
			continue
		}
		if member := r.byUser.add(m); member != nil {
			ch.usersJoined = append(ch.usersJoined, member)
		}
	}
}

// groupByUser converts the response for a channel that is not watched to the form that Users
// returns. If the member list is truncated, the count can include anonymous sessions.
func (a memberList) groupByUser() (members []*clientv1.Member, users int) {
	l := userList{index: map[string]int{}}
	anonymous := 0
	for _, m := range a.list {
		l.add(m)
		if m.GetUser() == "" {
			anonymous++
		}
	}
	return l.members, max(a.users-anonymous, len(l.members))
}
