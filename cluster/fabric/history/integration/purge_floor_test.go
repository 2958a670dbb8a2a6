package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// TestRestoredMessagesAreHidden reads a stream as it looks when a crash has restored displaced messages, but not the
// markers that had displaced them. A limit of 2 applied to the first five messages.
func TestRestoredMessagesAreHidden(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.StoredConfig(t), fabrictest.NewRecorder())
	fabrictest.EventuallyStored(t, f)
	first := publishAt(t, f, "", roomPublication("secret"))
	fabrictest.Say(t, f, "h.room", "secret", "secret")
	kept := publishAt(t, f, "", roomPublication("1"))
	fabrictest.Say(t, f, "h.room", "2", "3")

	s := f.Parts().History.Find("h.room")
	js, _ := jetstream.New(f.Parts().Endpoint.Control.Connection)
	stream, err := js.Stream(t.Context(), s.Name)
	if err != nil {
		t.Fatal(err)
	}
	cfg := stream.CachedInfo().Config
	cfg.Metadata["hawser.raised"] = fmt.Sprint(2, time.Now().Unix())
	cfg.Metadata["hawser.raises"] = fmt.Sprint(time.Now().UnixNano(), 2, 1, 5)
	if _, err := js.UpdateStream(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	checked := make(chan struct{})
	s.AfterCheck(func(history.CheckResult, *status.Error) { close(checked) })
	natstest.Take(t, "the stream check", checked)

	if got := recoverFrom(t, f, first); got != "gap" {
		t.Errorf("from a restored position: got %q, want a gap", got)
	}
	if got := recoverFrom(t, f, kept); got != "2 3" {
		t.Errorf("from a retained position: got %q, want 2 3", got)
	}
	for _, newest := range []bool{false, true} {
		page := fabrictest.ReadPage(t, f, &clientv1.GetHistory{Channel: "h.room", Newest: newest, Limit: 10})
		wantPage(t, page, false, false, "1", "2", "3")
	}
}

// TestLaggingReplicaIsNotRead records a purge that the only replica has not stored yet.
func TestLaggingReplicaIsNotRead(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.StoredConfig(t), fabrictest.NewRecorder())
	fabrictest.EventuallyStored(t, f)
	at := publishAt(t, f, "", roomPublication("1"))
	f.Parts().History.Find("h.room").RecordPurge("another", history.StreamEpoch(at.Incarnation), at.Seq+1)
	query := &clientv1.GetHistory{Channel: "h.room", Limit: 10}
	if page := fabrictest.ReadPage(t, f, query); page.Err == nil {
		t.Errorf("got %v from a replica that lacks a purge", page.Texts())
	}
	fabrictest.Say(t, f, "h.room", "2")
	wantPage(t, fabrictest.ReadPage(t, f, query), false, false, "1", "2")
}

// TestPurgeInAFullStream counts the markers of two empty channels. Only one has messages that a crash could restore.
func TestPurgeInAFullStream(t *testing.T) {
	r := newIndexRig(t, nil)
	r.store("h.evicted", "secret")
	r.flood()
	for channel, want := range map[string]uint64{"h.unused": 1, "h.evicted": 11} {
		before := r.store("h.other", "before")
		if err := r.other.Purge(t.Context(), "acme", channel); err != nil {
			t.Fatal(err)
		}
		if got := r.store("h.other", "after").Seq - before.Seq - 1; got != want {
			t.Errorf("%s: got %d markers, want %d", channel, got, want)
		}
	}
}
