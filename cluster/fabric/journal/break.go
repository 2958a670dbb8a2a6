package journal

import (
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// RecordBreak records why a TCP connection failed. It is used when the reason becomes known
// after the connection's close record was created. It does not block.
//
// The information is dropped and counted in Stats.Unexplained in these cases:
//
//   - The connection belongs to an earlier segment.
//   - The connection's open record has not been written yet.
//   - The number of queued TCP failures has reached Config.Queue.
func (j *Journal) RecordBreak(t *Ticket, how cause.Break) {
	j.mu.Lock()
	ok := t.segment != nil && t.segment == j.current && len(j.breaks) < j.cfg.Queue
	if ok {
		j.breaks = append(j.breaks, &clusterv1.JournalBreak{Conn: t.conn, Tcp: uint32(how)})
	}
	j.mu.Unlock()
	if !ok {
		j.count.unexplained.Add(1)
		return
	}
	wakeup.Send(j.kick)
}

// takeBreaks removes and returns the TCP failure records for one batch. The caller must
// hold mu.
func (j *Journal) takeBreaks() (all []*clusterv1.JournalBreak) {
	n := min(len(j.breaks), journalBatch)
	all = j.breaks[:n:n]
	j.breaks = j.breaks[n:]
	if len(j.breaks) == 0 {
		j.breaks = nil // release the backing array
	}
	return all
}

// pendingExtras returns the number of subscription changes, member changes, TCP failure
// records, corrections and state changes that can be written now. The caller must hold mu.
func (j *Journal) pendingExtras() int {
	if j.current == nil || j.current.sealed {
		return 0
	}
	return len(j.holds.due) + j.members.countDue() + len(j.breaks) + len(j.corrections) + len(j.states.list())
}
