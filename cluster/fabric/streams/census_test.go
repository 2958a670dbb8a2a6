package streams

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestVerdicts(t *testing.T) {
	var (
		intact    = witness{isInContact: true}
		lost      = witness{isInContact: true, report: ReplicaReport{Loss: "new"}}
		accounted = witness{isInContact: true, report: ReplicaReport{Loss: "old"}}
		comparing = witness{isInContact: true, report: ReplicaReport{IsComparing: true}}
		older     = witness{isInContact: true, err: nats.ErrNoResponders}
		silent    = witness{isInContact: true, err: context.DeadlineExceeded}
		down      = witness{err: nats.ErrNoResponders}
	)
	for _, c := range []struct {
		name           string
		replicas       []witness // starting with the leader
		isMoving       bool
		first, finally verdict
	}{
		{"the only replica", []witness{lost}, false, renewEpoch, renewEpoch},
		{"one of two", []witness{lost, intact}, false, keepEpoch, keepEpoch},
		{"one of three", []witness{lost, intact, intact}, false, keepEpoch, keepEpoch},
		{"two of three", []witness{intact, lost, lost}, false, renewEpoch, renewEpoch},
		{"two of five", []witness{intact, intact, intact, lost, lost}, false, keepEpoch, keepEpoch},
		{"another replica is down", []witness{intact, lost, down}, false, askAgain, renewEpoch},
		{"a failover", []witness{intact, intact, down}, false, keepEpoch, keepEpoch},
		{"an older release", []witness{older, older, lost}, false, askAgain, keepEpoch},
		{"an upgrade", []witness{older, older, intact}, false, keepEpoch, keepEpoch},
		{"the epoch has changed", []witness{accounted, accounted, lost}, false, keepEpoch, keepEpoch},
		{"no reports", []witness{silent, silent, intact}, false, askAgain, keepEpoch},
		{"new replicas", []witness{lost, intact, intact}, true, askAgain, renewEpoch},
		{"a replica may be ahead", []witness{intact, intact, comparing}, false, askAgain, keepEpoch},
	} {
		count := census{replicas: len(c.replicas), isMoving: c.isMoving, needsComparison: true}
		count.record.IDs = []string{"old"}
		for i, w := range c.replicas {
			w.isLeader = i == 0
			count.add(w)
		}
		if first, finally := count.verdict(true), count.verdict(false); first != c.first || finally != c.finally {
			t.Errorf("%s: got the verdicts %d and %d, want %d and %d", c.name, first, finally, c.first, c.finally)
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
