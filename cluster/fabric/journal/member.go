package journal

import (
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

const (
	// memberBatchBytes is the approximate limit on the size of a batch's member entries.
	memberBatchBytes = 128 << 10
	// memberBudgetPeriod is the minimum interval at which the sessions' budgets are renewed.
	memberBudgetPeriod = time.Minute
)

// memberKey identifies a session's membership in a channel.
type memberKey struct{ tenant, channel, session string }

func keyOfMember(m *clusterv1.JournalMember) memberKey {
	return memberKey{m.GetTenant(), m.GetChannel(), m.GetSession()}
}

// A membership is the latest state of one member on this node.
type membership struct {
	latest  *clusterv1.JournalMember // immutable
	written bool                     // the current segment may list the session as a member
}

// members tracks the presence members that webhooks report. Like holds, it stores states
// instead of a queue of changes. Its size therefore depends only on the number of members,
// even while the stream is unavailable. The fields are guarded by Journal.mu.
type members struct {
	all       map[memberKey]membership // current members, and former members whose end is not written yet
	due       map[memberKey]struct{}   // memberships to write next
	deferred  map[memberKey]struct{}   // memberships to write after the budgets have been renewed
	spent     map[string]int           // number of joins and leaves of each session since renewedAt
	renewedAt time.Time
	since     uint64 // no entry of a current member has a stream sequence number lower than this
	tick      bool   // a batch is due even if it is empty
}

// RecordMember records that a session has joined a channel's presence list or, if m.Ended is
// set, has left it. A change to the claims or data of a member is not written by itself, but
// is included in the member's next entry. If a member leaves before its join is written,
// nothing is recorded. If m.Existing is set and the member is already recorded, m is ignored.
// RecordMember does not block, and the caller must not modify m afterward.
//
// The budget is the number of joins and leaves per minute that are written for the session
// without delay. It keeps a single client from displacing other records from the journal.
func (j *Journal) RecordMember(m *clusterv1.JournalMember, budget int) {
	j.mu.Lock()
	deferred := j.members.record(m, budget)
	j.mu.Unlock()
	if deferred {
		j.count.membersDeferred.Add(1)
	}
	wakeup.Send(j.kick)
}

// Tick writes a batch even if there is nothing to record. Readers measure grace periods by
// the times of batches, so they need a batch to see that a period has ended. Tick does not
// block.
func (j *Journal) Tick() {
	j.mu.Lock()
	j.members.tick = true
	j.mu.Unlock()
	wakeup.Send(j.kick)
}

// record applies a change and reports whether writing it must wait for the session's budget.
func (s *members) record(m *clusterv1.JournalMember, budget int) (deferred bool) {
	key := keyOfMember(m)
	was, known := s.all[key]
	if m.GetExisting() && known && !was.latest.GetEnded() {
		return false
	}
	if m.GetEnded() && !was.written {
		s.forget(key)
		return false
	}
	if s.all == nil {
		s.all = make(map[memberKey]membership)
		s.due = make(map[memberKey]struct{})
		s.deferred = make(map[memberKey]struct{})
		s.spent = make(map[string]int)
	}
	s.all[key] = membership{m, was.written}
	if known && was.latest.GetEnded() == m.GetEnded() {
		return false
	}
	s.spent[key.session]++
	if s.spent[key.session] > budget {
		s.deferred[key] = struct{}{}
		return true
	}
	s.due[key] = struct{}{}
	return false
}

func (s *members) forget(key memberKey) {
	delete(s.all, key)
	delete(s.due, key)
	delete(s.deferred, key)
}

// countDue returns the number of items that are waiting for a batch.
func (s *members) countDue() int {
	if s.tick {
		return len(s.due) + 1
	}
	return len(s.due)
}

// startSegment schedules all current members to be written to a new segment. Former members
// need no entry, because sealing the earlier segment ends their membership.
func (s *members) startSegment() {
	for key, m := range s.all {
		if m.latest.GetEnded() {
			s.forget(key)
			continue
		}
		s.all[key], s.due[key] = membership{latest: m.latest}, struct{}{}
	}
}

// takeDue returns as many pending entries as fit in one batch, and marks them as written.
func (s *members) takeDue() (taken []*clusterv1.JournalMember) {
	s.tick = false
	size := 0
	for key := range s.due {
		if size >= memberBatchBytes {
			break
		}
		m := s.all[key].latest
		taken, size = append(taken, m), size+proto.Size(m)
		if m.GetExisting() { // an entry in a later segment follows a reported leave, so it must count as a join
			m = proto.CloneOf(m)
			m.Existing = false
		}
		s.forget(key)
		if !m.GetEnded() {
			s.all[key] = membership{m, true}
		}
	}
	return taken
}

// undoTakeDue schedules entries again that could not be written.
func (s *members) undoTakeDue(taken []*clusterv1.JournalMember) {
	for _, m := range taken {
		key := keyOfMember(m)
		if now, known := s.all[key]; known {
			m = now.latest
		}
		s.all[key], s.due[key] = membership{m, true}, struct{}{}
	}
}

// renewBudgets releases the deferred entries if memberBudgetPeriod has passed.
func (s *members) renewBudgets(now time.Time) {
	if s.all == nil || now.Sub(s.renewedAt) < memberBudgetPeriod {
		return
	}
	s.renewedAt, s.spent = now, make(map[string]int)
	for key := range s.deferred {
		s.due[key] = struct{}{}
	}
	clear(s.deferred)
}

// refreshMembers renews the sessions' budgets. Like refreshHolds, it also rewrites the
// entries of the current members before the entries expire from the stream.
func (j *Journal) refreshMembers(first, last uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := &j.members
	s.renewBudgets(time.Now())
	if len(s.all) > 0 && first > 1 && s.since < first+(last-first)/2 {
		s.since = last
		for key := range s.all {
			s.due[key] = struct{}{}
		}
	}
	if len(s.due) > 0 {
		wakeup.Send(j.kick)
	}
}
