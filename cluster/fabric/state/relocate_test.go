package state_test

import (
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// TestQuietChannelsAreRelocated verifies that relocation frees the start of the stream, and changes
// neither what clients see nor when a channel expires.
func TestQuietChannelsAreRelocated(t *testing.T) {
	a, b := openPair(t, nil)
	a.expectCode(0, &clientv1.Update{Channel: channelNumber(0), Ops: []*op{set("abandoned", "1")}})
	abandoned := time.Now().Add(time.Millisecond).Truncate(time.Millisecond)
	for !time.Now().After(abandoned) { // the age of a relocated channel is rounded to milliseconds
		a.expectCode(0, &clientv1.Update{Channel: channelNumber(1), Ops: []*op{set("busy", "1")}})
	}
	a.write(set("a", "1"))
	position := a.write(set("b", "2"))
	a.watch()
	for range 400 {
		a.expectCode(0, &clientv1.Update{Channel: channelNumber(1), Ops: []*op{set("busy", filler(4000))}})
	}

	if err := b.Relocate(1000, time.Time{}); err != nil || b.fabric.Streams()[0].FirstSeq != 1 {
		t.Fatalf("within the allowance: got %v and first record %d, want 1", err, b.fabric.Streams()[0].FirstSeq)
	}
	if err := b.Relocate(0, time.Time{}); err != nil || b.fabric.Streams()[0].FirstSeq < 400 {
		t.Fatalf("got %v and first record %d, want at least 400", err, b.fabric.Streams()[0].FirstSeq)
	}
	if keys, at := b.read(board); format(keys) != "a=1 b=2" || at.Seq != position.Seq || at.Incarnation != position.Incarnation {
		t.Errorf("got %s at %v, want a=1 b=2 at %v", format(keys), at, position)
	}
	a.write(set("c", "3"))
	a.expect("a=1 b=2 c=3")
	if changes, snapshots := a.counts(); changes != 1 || snapshots != 1 {
		t.Errorf("the subscriber got %d changes and %d snapshots, want 1 of each", changes, snapshots)
	}

	if err := b.Relocate(1000, abandoned); err != nil || b.Stats().Reclaimed != 1 {
		t.Fatalf("got %v and %d reclaimed channels, want 1", err, b.Stats().Reclaimed)
	}
	if keys, _ := b.read(channelNumber(0)); len(keys) > 0 {
		t.Errorf("the abandoned channel contains %v", keys)
	}
	b.expectRead("a=1 b=2 c=3")
}
