package actors

import "testing"

// TestPurge verifies that a purge empties the hot buffer, moves the subscribers to the new
// position without a gap, and leaves a gap for clients that resume from an earlier position.
func TestPurge(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("news")
	all := w.dial("").asks(subscribeSince(2, "news", nil), "s2(a1/0 false)")
	some := w.dial("").asks(subscribeIn(2, "news", "eu", nil), "s2(a1/0 false)")
	w.publish("news", 3)
	stream := w.broker.streams["news"]
	stream.trimmed, stream.seq = 3, 10
	w.system.Purged("acme", "news", 9, false)
	if got := w.system.Stats().HotBytes; got != 0 {
		t.Errorf("the hot buffers hold %d bytes after the first marker, want 0", got)
	}
	w.system.Purged("acme", "news", 10, true)
	w.settle()
	all.hears("1 2 3 s0(a1/10 true)")
	some.hears("s0(a1/10 true)")
	w.dial("").asks(subscribeLatest(2, "news", nil), "s2(a1/10 true)")
	w.dial("").asks(subscribeSince(2, "news", at(1)), "s2(a1/10 false)")
	w.publish("news", 1)
	w.settle()
	all.hears("11")
	w.dial("").asks(subscribeSince(2, "news", at(10)), "s2(a1/10 true) 11")
}
