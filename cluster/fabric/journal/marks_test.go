package journal

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestMarks verifies that only one of two nodes succeeds if both update the same reader
// position.
func TestMarks(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, j := accountNode(t, url, "n1", nil)
	_, other := accountNode(t, url, "n2", nil)
	marks, theirs := j.OpenMarks(), other.OpenMarks()
	defer marks.Close()
	defer theirs.Close()
	if stream, _, err := marks.State(); stream != "" || err != nil {
		t.Errorf("before a reader needs it: stream %q, %v", stream, err)
	}
	marks.EnsureStream()
	theirs.EnsureStream()
	natstest.Eventually(t, "the marks have a stream", func() bool { _, _, err := marks.State(); return err == nil })
	if text, number, err := marks.Load(t.Context(), "app"); text != nil || number != 0 || err != nil {
		t.Fatalf("a mark from before the first: %q, %d, %v", text, number, err)
	}
	number := uint64(0)
	for _, text := range []string{"one", "two", "three"} {
		var err error
		if number, err = marks.Save(t.Context(), "app", []byte(text), number); err != nil {
			t.Fatalf("save %s: %v", text, err)
		}
	}
	text, seen, err := theirs.Load(t.Context(), "app")
	if string(text) != "three" || seen != number || err != nil {
		t.Fatalf("loaded %q, %d, %v, want three, %d", text, seen, err, number)
	}
	if _, err := theirs.Save(t.Context(), "app", []byte("theirs"), seen); err != nil {
		t.Fatal(err)
	}
	if _, err := marks.Save(t.Context(), "app", []byte("four"), number); !errors.Is(err, ErrMarkConflict) {
		t.Errorf("save over the mark of another node: %v, want ErrOvertaken", err)
	}
}

// TestHold verifies that each new segment records the channels that the node subscribes to.
func TestHold(t *testing.T) {
	_, j := accountNode(t, journalServer(t).ClientURL(), "n1", nil)
	j.RecordSubscription("acme", "early", true)
	j.Begin(1)
	followed := func(incarnation uint64) string {
		names := map[string]bool{}
		if err := j.Follow(t.Context(), 1, func(_ uint64, b *clusterv1.JournalBatch) error {
			for _, h := range b.GetHolds() {
				if b.GetIncarnation() == incarnation {
					names[h.GetChannel()] = !h.GetEnded()
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		maps.DeleteFunc(names, func(_ string, follows bool) bool { return !follows })
		return strings.Join(slices.Sorted(maps.Keys(names)), " ")
	}
	natstest.Eventually(t, "what began before is there", func() bool { return followed(1) == "early" })
	j.RecordSubscription("acme", "room", true)
	natstest.Eventually(t, "a channel is added", func() bool { return followed(1) == "early room" })
	j.RecordSubscription("acme", "early", false)
	natstest.Eventually(t, "a channel is taken out", func() bool { return followed(1) == "room" })
	j.Begin(2)
	natstest.Eventually(t, "the next segment has what is left", func() bool { return followed(2) == "room" })
	j.refreshHolds(10, 100)
	j.RecordSubscription("acme", "other", true)
	natstest.Eventually(t, "all is there after a refresh", func() bool { return followed(2) == "other room" })
	if accounts := audit(t, j); len(accounts) != 2 || len(accounts[0].Faults)+len(accounts[1].Faults) > 0 {
		t.Errorf("the accounts are not right any more: %+v", accounts)
	}
}

// TestFollow verifies that a reader receives the batches of all nodes in stream order, and
// can resume from its last position.
func TestFollow(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, a := accountNode(t, url, "n1", nil)
	_, b := accountNode(t, url, "n2", nil)
	a.Begin(1)
	b.Begin(1)
	first := connect(t, a, "s1")
	connect(t, b, "s2")
	a.RecordClose(first, closeRecord("s1", cause.ClientClosed))
	natstest.Eventually(t, "all is written", func() bool { return a.Stats().Pending == 0 })
	read := func(from uint64) (sessions []string, last uint64) {
		if err := b.Follow(t.Context(), from, func(seq uint64, m *clusterv1.JournalBatch) error {
			last = seq
			for _, r := range m.GetRecords() {
				sessions = append(sessions, m.GetNode()+" "+r.GetSession())
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		return sessions, last
	}
	all, last := read(1)
	if want := []string{"n1 s1", "n2 s2", "n1 s1"}; !slices.Equal(all, want) {
		t.Errorf("read %q, want %q", all, want)
	}
	extent, err := a.Extent(t.Context())
	if err != nil || extent.First != 1 || extent.Last != last || extent.Stream == "" {
		t.Errorf("the journal has %+v, %v, want 1 to %d", extent, err, last)
	}
	if rest, _ := read(last); !slices.Equal(rest, all[2:]) {
		t.Errorf("read %q from the last one on, want %q", rest, all[2:])
	}
	if rest, _ := read(last + 1); rest != nil {
		t.Errorf("read %q behind the end", rest)
	}
}
