package membership

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric/journal"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// fakeJournal is a journal that records which of its open segments have been sealed.
type fakeJournal struct {
	open, sealed []journal.Segment
	looks        int
	fail         error
}

func (j *fakeJournal) Unsealed(context.Context) ([]journal.Segment, error) {
	j.looks++
	return slices.Clone(j.open), nil
}

func (j *fakeJournal) Seal(_ context.Context, c journal.Segment) (int, error) {
	if j.fail != nil {
		return 0, j.fail
	}
	j.open = slices.DeleteFunc(j.open, func(o journal.Segment) bool { return o == c })
	j.sealed = append(j.sealed, c)
	return 1, nil
}

// TestSealerTakesTheDeadOnly verifies that only the segments of lost incarnations are
// sealed, starting with the most recent. A node that has left gets a grace period to write
// its final records.
func TestSealerTakesTheDeadOnly(t *testing.T) {
	const active, down, left = clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_DOWN, clusterv1.NodeState_NODE_STATE_LEFT
	view := ring.NewView(&clusterv1.State{Nodes: []*clusterv1.Node{
		{Id: "n1", Incarnation: 5, State: active}, {Id: "n2", Incarnation: 2, State: down}, {Id: "n3", Incarnation: 1, State: left}}})
	j := &fakeJournal{open: []journal.Segment{{Node: "n1", Incarnation: 1}, {Node: "n1", Incarnation: 4}, {Node: "n1", Incarnation: 5},
		{Node: "n1", Incarnation: 6}, {Node: "n2", Incarnation: 2}, {Node: "n3", Incarnation: 1}, {Node: "n9", Incarnation: 1}}}
	s := &sealer{journal: j, view: func() *ring.View { return view }}
	now := time.Unix(1_800_000_000, 0)
	want := []journal.Segment{{Node: "n1", Incarnation: 4}, {Node: "n2", Incarnation: 2}, {Node: "n1", Incarnation: 1}}
	if err := s.sealDue(t.Context(), now); err != nil || !slices.Equal(j.sealed, want) {
		t.Fatalf("sealed %v, %v, want %v", j.sealed, err, want)
	}
	now = now.Add(CloseTimeout)
	want = append(want, journal.Segment{Node: "n3", Incarnation: 1})
	if err := s.sealDue(t.Context(), now); err != nil || !slices.Equal(j.sealed, want) {
		t.Fatalf("then sealed %v, %v, want %v", j.sealed, err, want)
	}
	now = now.Add(sealUnknown)
	want = append(want, journal.Segment{Node: "n1", Incarnation: 6}, journal.Segment{Node: "n9", Incarnation: 1})
	if err := s.sealDue(t.Context(), now); err != nil || !slices.Equal(j.sealed, want) {
		t.Fatalf("at last sealed %v, %v, want %v", j.sealed, err, want)
	}
	if len(j.open) != 1 || j.open[0] != (journal.Segment{Node: "n1", Incarnation: 5}) {
		t.Errorf("left %v, want the one that lives", j.open)
	}
	looks := j.looks
	if _ = s.sealDue(t.Context(), now.Add(time.Second)); j.looks != looks {
		t.Error("it looked again, with nothing left to do")
	}
}

// TestSealerTriesOn verifies that a failed attempt to seal a segment is retried on the next
// call.
func TestSealerTriesOn(t *testing.T) {
	view := ring.NewView(&clusterv1.State{Nodes: []*clusterv1.Node{{Id: "n1", Incarnation: 2}}})
	j := &fakeJournal{open: []journal.Segment{{Node: "n1", Incarnation: 1}}, fail: errors.New("no NATS")}
	s := &sealer{journal: j, view: func() *ring.View { return view }}
	now := time.Unix(1_800_000_000, 0)
	if err := s.sealDue(t.Context(), now); err == nil {
		t.Error("want the error")
	}
	j.fail = nil
	if err := s.sealDue(t.Context(), now.Add(time.Second)); err != nil || len(j.sealed) != 1 {
		t.Errorf("got %v and %v sealed, want it sealed", err, j.sealed)
	}
}
