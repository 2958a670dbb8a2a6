package streams

import (
	"slices"
	"time"
)

// A census counts the reports of a stream's replicas.
type census struct {
	record   LossRecord
	replicas int
	isMoving bool // replicas are being added, and these have acknowledged nothing

	intact, suspect, silent int
	uncompared              int // the replicas that are intact unless their comparison with the leader fails
	overloaded              int // the replicas that are out of contact, but may only have a full link
	harmless                int // the replicas whose loss followed the election
	assumed                 int // the intact replicas on servers that no node embeds
	late                    int // the replicas without a loss that were started after the election
	hasSuspectVoter         bool
	isLeaderIntact          bool
	leader                  *Witness // nil until the leader has been counted
	ids                     []string // of all reported losses
}

func (c *census) add(w Witness) {
	r := w.Report
	isAccountedFor := slices.Contains(c.record.IDs, r.Loss)
	switch {
	case w.Err != nil && !w.IsForeign():
		if w.IsInContact {
			c.silent++
		} else if w.hasRoute() {
			c.overloaded++
		}
	case r.Loss != "" && !isAccountedFor && r.IsHarmless:
		c.harmless++
	case r.Loss != "" && !isAccountedFor:
		c.suspect++
		c.hasSuspectVoter = c.hasSuspectVoter || !r.IsLate
	case r.IsStarting && !isAccountedFor:
		c.silent++
	case r.IsComparing && !isAccountedFor:
		c.uncompared++ // the replica may have missed the election, and may have messages that the leader lacks
	default:
		c.intact++
		c.isLeaderIntact = c.isLeaderIntact || w.IsLeader
	}
	if w.IsForeign() {
		c.assumed++
	}
	if w.IsLeader {
		c.leader = &w
	}
	if r.Loss != "" {
		c.ids = append(c.ids, r.Loss)
	} else if r.IsLate && !r.IsStarting { // it has been counted as intact or uncompared
		c.late++
	}
}

// countUseless returns the number of replicas whose comparison proves nothing. If a suspect has helped to elect the leader,
// that leader may have erased a confirmed message that a late replica had acknowledged, but not yet applied.
func (c *census) countUseless() int {
	if c.hasSuspectVoter {
		return c.late
	}
	return 0
}

// isProven reports whether the leader has every confirmed message. That holds if every quorum that can have confirmed one
// includes an intact replica.
func (c *census) isProven(isPatient bool) bool {
	intact := c.intact - c.countUseless()
	if isPatient && c.suspect > 0 {
		intact -= c.assumed // these servers may have lost power too, and have no route to this one yet
	}
	if c.isLeaderIntact && intact+c.harmless == c.replicas {
		return true // every vote came from an intact replica
	}
	return intact > c.replicas-quorum(c.replicas) && (c.isLeaderIntact || !c.isMoving)
}

// isConclusive reports whether the epoch is valid, whatever the remaining replicas report.
func (c *census) isConclusive() bool {
	worst := *c
	worst.suspect++
	worst.hasSuspectVoter = true
	return worst.isProven(true) && c.leader != nil
}

// isProofLate reports whether the running replicas that have yet to report could prove the epoch. The copy of a stream
// fills a link, so it can delay the report of any replica, including the leader, and the Raft heartbeats too.
func (c *census) isProofLate() bool {
	best := *c
	best.intact += c.silent + c.overloaded + c.uncompared
	best.isLeaderIntact = c.isLeaderIntact || c.leader.Report.Loss == ""
	return best.isProven(false)
}

// isOverdue reports whether an inquiry has waited long enough for a late proof. It waits for the leader's report without a
// limit, because no node can use the stream without that report, even in a new epoch.
func (c *census) isOverdue(waited time.Duration) bool {
	hasLeaderReport := c.leader.Err == nil || c.leader.IsForeign()
	return waited >= proofPatience && hasLeaderReport
}

// An outcome is the result of one round of an inquiry.
type outcome int

const (
	askAgain outcome = iota
	keepEpoch
	renewEpoch
)

// outcome returns askAgain only if isPatient is true.
func (c *census) outcome(isPatient bool) outcome {
	isValid := c.isProven(isPatient) || c.suspect+c.silent == 0
	switch {
	case isValid:
		return keepEpoch
	case c.suspect+c.countUseless() < quorum(c.replicas) && isPatient:
		return askAgain
	case c.suspect > 0:
		return renewEpoch
	}
	return keepEpoch // a silent replica that has lost power runs its own inquiry
}
