package presence

// userCounts holds the number of sessions that each user has in one channel. Anonymous
// sessions are counted under the empty user ID.
type userCounts map[string]int32

func (u userCounts) add(user string) { u[user]++ }

func (u userCounts) remove(user string) {
	u[user]--
	if u[user] <= 0 {
		delete(u, user)
	}
}

// distinct returns the number of users. Each anonymous session counts as one user.
func (u userCounts) distinct() int {
	if anonymous := u[""]; anonymous > 0 {
		return len(u) - 1 + int(anonymous)
	}
	return len(u)
}

// countUser counts the user of a session that has just been added to a channel's members.
// The counts are allocated when the second member joins, because many channels never have
// more than one.
func (ro *roll) countUser(user string) {
	switch {
	case ro.users != nil:
		ro.users.add(user)
	case len(ro.members) > 1:
		ro.users = userCounts{}
		for _, p := range ro.members {
			ro.users.add(p.user())
		}
	}
}

// replaceUser updates the checksum and the counts if a member's user has changed. This happens
// if a session leaves and joins again as another user, and the report of the leave is lost.
func (ro *roll) replaceUser(session, before, after string) {
	if before == after {
		return
	}
	ro.checksum.remove(memberDigest(session, before))
	ro.checksum.add(memberDigest(session, after))
	if ro.users != nil {
		ro.users.remove(before)
		ro.users.add(after)
	}
}

// distinctUsers returns the number of users in a channel.
func (ro *roll) distinctUsers() int {
	if ro.users == nil {
		return len(ro.members)
	}
	return ro.users.distinct()
}
