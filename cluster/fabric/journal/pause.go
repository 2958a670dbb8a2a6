package journal

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/fabric/journal/losses"
	clusterv1 "hawser/proto/cluster/v1"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// During a handover, the node's next process continues the current segment. The old process
// calls Suspend, ExportTicket for each open connection, Close and Export. The new process
// calls Continue instead of Begin, then ImportTicket for each connection, and then Resume.

const (
	suspendPoll = time.Millisecond
	// inheritedHoldLife is how long after Resume an inherited subscription counts as current
	// without being recorded again. It exceeds the time that a subscription can be pending.
	inheritedHoldLife = 10 * time.Second
	ticketBytes       = 3 * 8 // incarnation, connection number and network
)

// Suspend waits until everything has been written and then stops writing, so that the write
// position is certain. Later records are queued. While the journal is suspended, Close does
// not seal the segment. If Suspend returns an error, the journal keeps writing.
func (j *Journal) Suspend(ctx context.Context) error {
	var fenced bool
	err := ticks.Await(ctx, suspendPoll, func() bool {
		j.mu.Lock()
		defer j.mu.Unlock()
		fenced = j.current == nil || j.current.sealed
		j.suspended = !fenced && !j.appending && len(j.queue)+j.pendingExtras() == 0
		return j.suspended || fenced
	})
	switch {
	case fenced:
		return fmt.Errorf("journal: %w", errFenced)
	case err != nil:
		j.mu.Lock()
		defer j.mu.Unlock()
		return fmt.Errorf("journal: cannot write the queued records: %w", errors.Join(j.problem, err))
	}
	return nil
}

// Resume undoes Suspend. After Continue, it indicates that the node has requested all of its
// subscriptions again. The inherited subscriptions that are not confirmed then end.
func (j *Journal) Resume() {
	j.mu.Lock()
	j.suspended, j.holds.inheritedUntil = false, time.Now().Add(inheritedHoldLife)
	j.mu.Unlock()
	wakeup.Send(j.kick)
}

// ExportTicket encodes a ticket for ImportTicket. It returns nil if the connection's opening
// has not been written, which is possible only if RecordOpen was called after Suspend.
func (j *Journal) ExportTicket(t *Ticket) []byte {
	j.mu.Lock()
	defer j.mu.Unlock()
	return t.encode()
}

func (t *Ticket) encode() []byte {
	if t.segment == nil {
		return nil
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, ticketBytes), t.segment.incarnation)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, t.conn), uint64(t.network))
}

// ImportTicket decodes the result of ExportTicket. It returns nil if b is not a ticket.
func (j *Journal) ImportTicket(b []byte) *Ticket {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.decodeTicket(b)
}

// decodeTicket implements ImportTicket. The caller must hold mu.
func (j *Journal) decodeTicket(b []byte) *Ticket {
	if len(b) != ticketBytes {
		return nil
	}
	t := &Ticket{
		segment: j.inherited,
		conn:    binary.BigEndian.Uint64(b[8:]),
		network: losses.Network(binary.BigEndian.Uint64(b[16:])),
	}
	if incarnation := binary.BigEndian.Uint64(b); t.segment == nil || t.segment.incarnation != incarnation {
		// The leader seals the segments of earlier incarnations.
		t.segment = &segmentState{incarnation: incarnation, sealed: true}
	}
	return t
}

// Export returns the state for Continue. It must be called after Suspend and Close.
func (j *Journal) Export() *pausev1.Journal {
	j.mu.Lock()
	defer j.mu.Unlock()
	c := j.current
	state := &pausev1.Journal{
		Incarnation:  c.incarnation,
		Nonce:        j.nonce,
		Seq:          c.seq,
		Number:       c.number,
		Opened:       c.opened,
		Closed:       c.closed,
		HoldsSince:   j.holds.since,
		MembersSince: j.members.since,
	}
	for _, e := range j.queue {
		if ticket := e.ticket.encode(); ticket != nil && !e.isOpen() {
			state.Closes = append(state.Closes, &pausev1.Close{Ticket: ticket, Record: e.record})
		}
	}
	for key := range j.holds.written {
		state.Holds = append(state.Holds, &clusterv1.JournalHold{Tenant: key.tenant, Channel: key.channel})
	}
	for key, m := range j.members.all {
		_, due := j.members.due[key]
		_, deferred := j.members.deferred[key]
		state.Members = append(state.Members, &pausev1.Member{
			Latest:  m.latest,
			Written: m.written,
			Due:     due || deferred,
		})
	}
	return state
}

// Continue takes over the segment of the node's previous process. It must be the first call
// after Open. The journal stays suspended until Resume, so the state remains valid for another
// process if this one fails to start.
func (j *Journal) Continue(state *pausev1.Journal) {
	j.mu.Lock()
	defer wakeup.Send(j.kick)
	defer j.mu.Unlock()
	j.nonce, j.suspended = state.GetNonce(), true
	j.current = &segmentState{incarnation: state.GetIncarnation(), subject: j.subjectOf(j.node, state.GetIncarnation()),
		seq: state.GetSeq(), number: state.GetNumber(), opened: state.GetOpened(), closed: state.GetClosed()}
	j.inherited = j.current
	for _, c := range state.GetCloses() {
		if t := j.decodeTicket(c.GetTicket()); t != nil {
			j.queue = append(j.queue, &queuedRecord{ticket: t, record: c.GetRecord()})
		}
	}
	j.holds = holds{current: map[holdKey]bool{}, written: map[holdKey]bool{}, due: map[holdKey]struct{}{},
		inherited: map[holdKey]struct{}{}, since: state.GetHoldsSince()}
	for _, h := range state.GetHolds() {
		key := holdKey{h.GetTenant(), h.GetChannel()}
		j.holds.current[key], j.holds.written[key], j.holds.inherited[key] = true, true, struct{}{}
	}
	j.members = members{
		all:      map[memberKey]membership{},
		due:      map[memberKey]struct{}{},
		deferred: map[memberKey]struct{}{},
		spent:    map[string]int{},
		since:    state.GetMembersSince(),
	}
	for _, m := range state.GetMembers() {
		key := keyOfMember(m.GetLatest())
		j.members.all[key] = membership{m.GetLatest(), m.GetWritten()}
		if m.GetDue() {
			j.members.due[key] = struct{}{}
		}
	}
}

// endInherited ends the inherited subscriptions that were not confirmed in time. It reports
// whether there were any.
func (h *holds) endInherited(now time.Time) (ended bool) {
	if h.inheritedUntil.IsZero() || now.Before(h.inheritedUntil) {
		return false
	}
	for key := range h.inherited {
		delete(h.current, key)
		h.due[key], ended = struct{}{}, true
	}
	h.inherited = nil
	return ended
}
