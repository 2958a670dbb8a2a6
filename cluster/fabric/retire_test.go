package fabric

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/names"
)

// TestNobodyRemovesFromTheMiddle verifies that messages cannot be removed from the middle
// of a stream. Such a gap could not be detected or reported to clients.
func TestNobodyRemovesFromTheMiddle(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 5)...)
	s.wait("h.room", numbers(1, 5)...) // a fetch may omit messages that have not reached this node yet
	stream := natstest.StreamOf(t, natstest.Connect(t, f.URL()), "HW_hw_h_all")
	if err := stream.Purge(t.Context(), jetstream.WithPurgeSubject("hw.pub.acme.h.room"), jetstream.WithPurgeKeep(2)); err == nil {
		t.Error("a purge was allowed")
	}
	if err := stream.DeleteMsg(t.Context(), 3); err == nil {
		t.Error("a message could be deleted")
	}
	wantFetch(t, catchUp(t, f, "h.room", p), numbers(1, 5)...)
}

// TestOtherRulesThanBefore verifies that a rule with a changed pattern gets a new stream,
// and that the old stream stops accepting publications. Old positions are rejected, even
// after the original rule is restored.
func TestOtherRulesThanBefore(t *testing.T) {
	ns := storedServer(t, -1, t.TempDir())
	nc := natstest.Connect(t, ns.ClientURL())
	with := func(classes ...history.Class) (*Fabric, *story) {
		cfg, s := externalConfig(ns.ClientURL()), newStory(t)
		cfg.Classes = classes
		return openFabric(t, cfg, s), s
	}
	f, s := with(historyClass("h.>"), historyClass("i.>"))
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	say(t, f, "h.room", "1")
	s.wait("h.room", "1")
	closeFabric(t, f)

	f, s = with(historyClass("h.*"))
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	say(t, f, "h.room", "2")
	s.wait("h.room", "2")
	if got := catchUp(t, f, "h.room", p); got.err != nil || got.recovered {
		t.Errorf("a position in the stream before: got %+v, want not recovered", got)
	}
	natstest.Eventually(t, "the rule that is gone has no channels", func() bool {
		return !takesChannels(t, natstest.StreamOf(t, nc, "HW_hw_i_all"))
	})
	closeFabric(t, f)

	f, _ = with(historyClass("h.>"))
	eventuallyStored(t, f)
	if got := catchUp(t, f, "h.room", p); got.err != nil || got.recovered {
		t.Errorf("a position in the stream that came back: got %+v, want not recovered, as it missed something", got)
	}
	closeFabric(t, f)

	f, _ = with()
	natstest.Eventually(t, "no stream is left that takes channels", func() bool { return !takesChannels(t, natstest.StreamOf(t, nc, "HW_hw_h_all")) })
	closeFabric(t, f)
}

func takesChannels(t *testing.T, s jetstream.Stream) bool {
	t.Helper()
	info, err := s.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return names.Overlap(info.Config.Subjects[0], "hw.pub.>")
}
