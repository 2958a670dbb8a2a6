package client

import "time"

// isEphemeral reports whether the command only sets one ephemeral key.
func (cmd *command) isEphemeral() bool {
	u := cmd.m.GetUpdate()
	return len(u.GetOps()) == 1 && u.Ops[0].Ephemeral && u.IfPosition == nil
}

// replaceSet lets a new ephemeral set replace a waiting set of the same key. Both calls then have the
// result of the new set. The caller must hold Client.mu.
func (q *commands) replaceSet(cmd *command) {
	l, key := cmd.lane, cmd.m.GetUpdate().Ops[0].Key
	if old := l.ephemeral[key]; old != nil {
		cmd.outcome = old.outcome
		q.withdraw(old)
		q.release(old)
	}
	if l.ephemeral == nil {
		l.ephemeral = make(map[string]*command)
	}
	l.ephemeral[key] = cmd
}

// forgetSet records that cmd can no longer be replaced. The caller must hold Client.mu.
func (l *lane) forgetSet(cmd *command) {
	if !cmd.isEphemeral() {
		return
	}
	if key := cmd.m.GetUpdate().Ops[0].Key; l.ephemeral[key] == cmd {
		delete(l.ephemeral, key)
	}
}

// spareDelay returns 0 if an ephemeral set may be sent now, and otherwise when to ask again. A set
// that delays another command may use more of the rate limit.
func (s *socket) spareDelay(now time.Time, isFollowed bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pace.hasSpareToken(now) || isFollowed && s.pace.hasReserve(now) {
		return 0
	}
	return s.pace.tokenInterval()
}
