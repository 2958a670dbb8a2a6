package state

import (
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"
)

// If several nodes write to a channel, the node that is closest to the stream's leader would
// win nearly every race. A node that has lost therefore sends a claim on the channel's live
// subject, and every node waits for the claims that are older than its own. Claims affect
// only fairness, so they may be lost.

// headerClaim has the value "writer number ticket". The number 0 withdraws a claim.
const headerClaim = "Hw-Claim"

const (
	// turnTimeout is how long a node waits for another node's record. It then ignores the
	// oldest claim and syncs.
	turnTimeout = 200 * time.Millisecond
	claimLife   = 2 * time.Second // a claim is repeated after half of this time
)

// A claim lasts until its writer has stored changes with a higher number.
type claim struct {
	number uint64
	ticket uint64 // the last sequence number of the log when the node began to wait
	at     time.Time
}

// turns is a node's view of the nodes that wait to write to a channel.
type turns struct {
	own          claim // zero if the node has no claim
	others       map[uint64]claim
	lost         bool // NATS has rejected a record that followed lostAt
	lostAt       uint64
	waitingSince time.Time // when the node began to wait for the next record
}

func (t *turns) handleClaim(text string, self uint64, l *channelLog) {
	var writer uint64
	c := claim{at: time.Now()}
	if _, err := fmt.Sscan(text, &writer, &c.number, &c.ticket); err != nil || writer == self {
		return
	}
	if t.others == nil {
		t.others = map[uint64]claim{}
	}
	t.dropExpired(c.at)
	if c.number == 0 {
		delete(t.others, writer)
	} else if c.number > l.receipts[writer].GetNumber() {
		t.others[writer] = c
	}
}

func (t *turns) dropExpired(now time.Time) {
	maps.DeleteFunc(t.others, func(_ uint64, c claim) bool { return now.Sub(c.at) > claimLife })
}

func (t *turns) handleRecord(r *record) {
	t.waitingSince = time.Time{}
	if len(r.Changes) > 0 && t.others[r.Writer].number < r.Number {
		delete(t.others, r.Writer)
	}
}

// firstInLine returns the writer with the oldest claim, which is self if there is none.
func (t *turns) firstInLine(self uint64) uint64 {
	first, oldest := self, t.own
	for writer, c := range t.others {
		if oldest.number == 0 || c.ticket < oldest.ticket || c.ticket == oldest.ticket && writer < first {
			first, oldest = writer, c
		}
	}
	return first
}

// waitForTurn returns the time until which the node must wait for another node's record, or
// the zero time. If the wait has timed out, it marks the copy as stale.
func (c *channel) waitForTurn(now time.Time, claims bool) time.Time {
	t, self := &c.turns, c.store.writer
	t.dropExpired(now)
	t.lost = t.lost && t.lostAt == c.log.seq
	first := t.firstInLine(self)
	if t.lost || first != self {
		if claims && now.Sub(t.own.at) > claimLife/2 {
			if t.own.number == 0 {
				t.own = claim{number: c.store.numbers.Add(1), ticket: c.log.seq}
			}
			t.own.at = now
			c.announceClaim()
		}
		if t.waitingSince.IsZero() {
			t.waitingSince = now
		}
		if until := t.waitingSince.Add(turnTimeout); now.Before(until) {
			return until
		}
		delete(t.others, first)
		t.lost, c.stale = false, true
	}
	t.waitingSince = time.Time{}
	return time.Time{}
}

func (c *channel) withdrawClaim() {
	if c.turns.own.number != 0 {
		c.turns.own = claim{}
		c.announceClaim()
	}
}

func (c *channel) announceClaim() {
	text := fmt.Sprint(c.store.writer, c.turns.own.number, c.turns.own.ticket)
	_ = c.store.Link.Connection.PublishMsg(&nats.Msg{Subject: c.live, Header: nats.Header{headerClaim: {text}}}) // a claim may be lost
}
