package recent

import (
	"testing"

	clientv1 "hawser/proto/client/v1"
)

func at(seq uint64) *clientv1.Position { return &clientv1.Position{Incarnation: "a", Seq: seq} }

// filled returns a tail that has received publications 11 to 15 and retains the last three.
func filled() *Tail {
	t := NewTail("news", Limits{Messages: 3, Bytes: 1 << 20, Age: 1000})
	t.SetStart(at(10))
	for seq := uint64(11); seq <= 15; seq++ {
		t.Append(&clientv1.Publication{Channel: "news", Seq: seq, Data: []byte("1")}, 0)
	}
	return t
}

// TestLook verifies that a tail serves a position only if it holds every publication after
// that position.
func TestLook(t *testing.T) {
	tail := filled()
	for _, c := range []struct {
		since  *clientv1.Position
		reach  Coverage
		missed int
	}{
		{nil, Buffered, 0}, {at(15), Buffered, 0}, {at(13), Buffered, 2}, {at(12), Buffered, 3},
		{at(11), TooOld, 0}, {at(16), Ahead, 0}, {&clientv1.Position{Incarnation: "b", Seq: 13}, OtherEpoch, 0},
	} {
		if got := tail.SnapshotSince(c.since); got.Coverage != c.reach || len(got.Missed) != c.missed || got.Position.Seq != 15 {
			t.Errorf("since %v: got reach %d with %d missed at %v, want %d with %d at 15", c.since, got.Coverage, len(got.Missed), got.Position, c.reach, c.missed)
		}
	}
}

// TestPage verifies that a page stops at its limit and reports that more publications
// follow.
func TestPage(t *testing.T) {
	tail := filled()
	h := tail.Page(&clientv1.GetHistory{Since: at(12), Limit: 2})
	if len(h.GetPublications()) != 2 || !h.More || h.Position.Seq != 14 {
		t.Errorf("got %v, want 13 and 14, and more", h)
	}
	if h := tail.Page(&clientv1.GetHistory{Since: at(11), Limit: 2}); h != nil {
		t.Errorf("got %v, want none: 12 is not there any more", h)
	}
}

// TestLoss verifies that a loss in a new epoch empties the buffer and is not covered by an
// older Mark.
func TestLoss(t *testing.T) {
	tail := filled()
	seen := Mark{Serial: tail.SnapshotSince(nil).Serial, Epoch: "a", Seq: 20}
	loss := tail.RecordLoss(&clientv1.Position{Incarnation: "b", Seq: 3}, 0)
	if seen.Covers(loss) || tail.Find(15) != nil || tail.SnapshotSince(at(15)).Coverage != OtherEpoch {
		t.Error("the loss left something of what was before")
	}
}

// TestPace verifies that the rate is computed from the last complete window.
func TestPace(t *testing.T) {
	var p RateCounter
	for range 30 {
		p.Add(rateWindow)
	}
	for millis, want := range map[uint32]float64{rateWindow: 0, 2 * rateWindow: 3, 3 * rateWindow: 0} {
		if got := p.PerSecond(millis); got != want {
			t.Errorf("at %d ms: got %v a second, want %v", millis, got, want)
		}
	}
}
