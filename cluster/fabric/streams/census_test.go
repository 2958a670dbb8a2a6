package streams

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestOutcomes(t *testing.T) {
	var (
		intact    = Witness{IsInContact: true}
		lost      = Witness{IsInContact: true, Report: ReplicaReport{Loss: "new"}}
		accounted = Witness{IsInContact: true, Report: ReplicaReport{Loss: "old"}}
		foreign   = Witness{IsInContact: true, Err: nats.ErrNoResponders}
		late      = Witness{IsInContact: true, Report: ReplicaReport{IsComparing: true, Verdict: Unproven}}
		starting  = Witness{IsInContact: true, Report: ReplicaReport{IsStarting: true, IsComparing: true, Verdict: Unproven}}
		harmless  = Witness{IsInContact: true, Report: ReplicaReport{Loss: "new", IsHarmless: true}}
		restarted = Witness{IsInContact: true, Report: ReplicaReport{IsLate: true, Verdict: Trusted}}
		repaired  = Witness{IsInContact: true, Report: ReplicaReport{Loss: "new", IsLate: true}}
		silent    = Witness{IsInContact: true, Err: context.DeadlineExceeded}
		congested = Witness{Err: context.DeadlineExceeded}
		down      = Witness{Err: nats.ErrNoResponders}
	)
	awaited := []string{
		"a replica has missed the election",
		"a report is delayed",
		"the heartbeats are delayed too",
		"the leader's report is delayed",
		"the leader's report is delayed during a move",
		"all other reports are delayed",
		"the leader has lost writes",
		"the leader has lost writes, and a report is delayed",
	}
	for _, c := range []struct {
		name           string
		replicas       []Witness // starting with the leader
		isMoving       bool
		first, finally outcome
	}{
		{"the only replica", []Witness{lost}, false, renewEpoch, renewEpoch},
		{"one of two", []Witness{lost, intact}, false, keepEpoch, keepEpoch},
		{"one of three", []Witness{lost, intact, intact}, false, keepEpoch, keepEpoch},
		{"two of three", []Witness{intact, lost, lost}, false, renewEpoch, renewEpoch},
		{"two of five", []Witness{intact, intact, intact, lost, lost}, false, keepEpoch, keepEpoch},
		{"another replica is down", []Witness{intact, lost, down}, false, askAgain, renewEpoch},
		{"a replica has missed the election", []Witness{intact, lost, late}, false, askAgain, renewEpoch},
		{"a replica has started after the election", []Witness{intact, lost, restarted}, false, renewEpoch, renewEpoch},
		{"one of five has started after the election", []Witness{intact, intact, intact, lost, restarted}, false, keepEpoch, keepEpoch},
		{"a restart and then a repair", []Witness{intact, repaired, restarted}, false, keepEpoch, keepEpoch},
		{"a restart and then a loss", []Witness{intact, harmless, restarted}, false, keepEpoch, keepEpoch},
		{"a report is delayed", []Witness{intact, lost, silent}, false, askAgain, renewEpoch},
		{"the heartbeats are delayed too", []Witness{intact, lost, congested}, false, askAgain, renewEpoch},
		{"the leader's report is delayed", []Witness{silent, lost, intact}, false, askAgain, renewEpoch},
		{"the leader's report is delayed during a move", []Witness{silent, lost, intact}, true, askAgain, renewEpoch},
		{"all other reports are delayed", []Witness{silent, lost, silent}, false, askAgain, renewEpoch},
		{"the leader's report would prove nothing", []Witness{silent, lost, down}, false, askAgain, renewEpoch},
		{"the leader has lost writes", []Witness{lost, intact, late}, false, askAgain, renewEpoch},
		{"the leader has lost writes, and a report is delayed", []Witness{lost, intact, silent}, false, askAgain, renewEpoch},
		{"the leader has lost writes, and a replica is down", []Witness{lost, intact, down}, false, askAgain, renewEpoch},
		{"two replicas are starting", []Witness{intact, starting, starting}, false, askAgain, keepEpoch},
		{"a loss after the election", []Witness{intact, harmless, silent}, false, askAgain, keepEpoch},
		{"two losses after the election", []Witness{intact, harmless, harmless}, false, keepEpoch, keepEpoch},
		{"a loss before and one after", []Witness{intact, lost, harmless}, false, askAgain, renewEpoch},
		{"a failover", []Witness{intact, intact, down}, false, keepEpoch, keepEpoch},
		{"foreign servers", []Witness{foreign, foreign, lost}, false, askAgain, keepEpoch},
		{"foreign servers without a loss", []Witness{foreign, foreign, intact}, false, keepEpoch, keepEpoch},
		{"the epoch has changed", []Witness{accounted, accounted, lost}, false, keepEpoch, keepEpoch},
		{"no reports", []Witness{silent, silent, intact}, false, askAgain, keepEpoch},
		{"new replicas", []Witness{lost, intact, intact}, true, askAgain, renewEpoch},
		{"a replica may be ahead", []Witness{intact, intact, late}, false, keepEpoch, keepEpoch},
	} {
		count := census{replicas: len(c.replicas), isMoving: c.isMoving}
		count.record.IDs = []string{"old"}
		for i, w := range c.replicas {
			w.IsLeader = i == 0
			count.add(w)
		}
		if isLate := count.outcome(false) == renewEpoch && count.isProofLate(); isLate != slices.Contains(awaited, c.name) {
			t.Errorf("%s: got a late proof %v, want %v", c.name, isLate, !isLate)
		}
		if first, finally := count.outcome(true), count.outcome(false); first != c.first || finally != c.finally {
			t.Errorf("%s: got the outcomes %d and %d, want %d and %d", c.name, first, finally, c.first, c.finally)
		}
	}
}

func TestProofIsOverdueOnlyWithLeadersReport(t *testing.T) {
	for _, c := range []struct {
		leaderErr error
		waited    time.Duration
		want      bool
	}{
		{nil, proofPatience - 1, false},
		{nil, proofPatience, true},
		{nats.ErrNoResponders, proofPatience, true}, // a foreign server never reports
		{context.DeadlineExceeded, time.Hour, false},
	} {
		count := census{replicas: 3}
		count.add(Witness{IsLeader: true, IsInContact: true, Err: c.leaderErr})
		if got := count.isOverdue(c.waited); got != c.want {
			t.Errorf("after %v with the error %v: got %v, want %v", c.waited, c.leaderErr, got, c.want)
		}
	}
}

func TestOneEpochPerLoss(t *testing.T) {
	epochOf := func(electedAt int64, ids ...string) string {
		return LossRecord{electedAt, ids}.applyTo(jetstream.StreamConfig{}).Metadata[MetadataEpoch]
	}
	if epochOf(1, "a", "b") != epochOf(1, "a", "b", "c") {
		t.Error("two nodes chose different epochs for one loss")
	}
	if epochOf(1, "a") == epochOf(2, "b") || epochOf(0, "a") == epochOf(0, "b") {
		t.Error("two losses have the same epoch")
	}
}

func TestEachLeaderNeedsAnInquiry(t *testing.T) {
	var a Inquiry
	for i, leader := range []string{"n1", "n1", "n2"} {
		got := a.isDue(&jetstream.StreamInfo{Cluster: &jetstream.ClusterInfo{Leader: leader}})
		if want := i != 1; got != want {
			t.Errorf("check %d: got an inquiry %v, want %v", i, got, want)
		}
		a.isPassed = true
	}
}
