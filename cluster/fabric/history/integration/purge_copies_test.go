package integration

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// TestPurgeCoversEarlierRules purges a channel that has lost its history rule, first to a rule in front
// of it, and then because that rule was removed.
func TestPurgeCoversEarlierRules(t *testing.T) {
	ns := storedServer(t, -1, t.TempDir())
	with := func(classes ...history.Class) (*fabric.Fabric, *fabrictest.Recorder) {
		cfg, s := fabrictest.ExternalConfig(ns.ClientURL()), fabrictest.NewRecorder()
		cfg.Classes = classes
		f := fabrictest.Open(t, cfg, s)
		fabrictest.EventuallyStored(t, f)
		return f, s
	}
	codeOf := func(err error) uint32 {
		if failure, ok := errors.AsType[*status.Error](err); ok {
			return failure.Code
		}
		return 0
	}
	f, _ := with(fabrictest.HistoryClass("h.>"))
	fabrictest.Say(t, f, "h.room", "private")
	fabrictest.Say(t, f, "h.other", "kept")
	fabrictest.Close(t, f)

	f, s := with(history.Class{Rule: channelrule.Rule{Pattern: "h.room"}}, fabrictest.HistoryClass("h.>"))
	fabrictest.Subscribe(t, f, "acme", "h.room")
	if err := f.Purge(t.Context(), "acme", "h.room"); err != nil {
		t.Fatalf("a copy in a stream that is in use: %v", err)
	}
	if err := f.Purge(t.Context(), "acme", "h.room"); err != status.ErrNoHistory {
		t.Errorf("no copy is left: got %v, want %v", err, status.ErrNoHistory)
	}
	fabrictest.Say(t, f, "h.room", "live")
	if first := natstest.Take(t, "a publication", s.Got); first.Data != "live" {
		t.Errorf("the subscriber has received a marker: %+v", first)
	}
	fabrictest.Close(t, f)

	f, _ = with(fabrictest.HistoryClass("h.>"))
	for channel, want := range map[string]string{"h.room": "", "h.other": "kept"} {
		page := fabrictest.ReadPage(t, f, &clientv1.GetHistory{Channel: channel, Limit: 10})
		if got := strings.Join(page.Texts(), " "); page.Err != nil || got != want {
			t.Errorf("%s after its rule has returned: got %q and %v, want %q", channel, got, page.Err, want)
		}
	}
	fabrictest.Close(t, f)

	f, _ = with(fabrictest.HistoryClass("h.*"))
	const name = "HW_hw_h_all"
	natstest.Eventually(t, "the stream is retired", func() bool {
		all, _ := f.RetiredStreams(t.Context())
		return len(all) == 1 && all[0].Name == name && all[0].Pattern == "h.>" && all[0].Bytes > 0
	})
	if err := f.Purge(t.Context(), "acme", "h.room"); err != nil {
		t.Errorf("the retired stream has only markers: %v", err)
	}
	err := f.Purge(t.Context(), "acme", "h.other")
	if codeOf(err) != status.CodeConflict || !strings.Contains(err.Error(), name) {
		t.Errorf("the retired stream has publications: got %v, want a conflict that names it", err)
	}
	if err := f.DeleteRetiredStream(t.Context(), "HW_hw_h_any"); codeOf(err) != status.CodeNotFound {
		t.Errorf("deleting a stream that is in use: got %v, want code 404", err)
	}
	if err := errors.Join(f.DeleteRetiredStream(t.Context(), name),
		f.Purge(t.Context(), "acme", "h.other")); err != nil {
		t.Errorf("after the retired stream was deleted: %v", err)
	}
}

// openOverlapping opens a node whose channels h.room and s.board also match the rule ">", and writes to both.
func openOverlapping(t *testing.T, url string) *fabric.Fabric {
	cfg := fabrictest.ExternalConfig(url)
	cfg.Classes = history.Classes{
		fabrictest.HistoryClass("h.>"),
		{Rule: channelrule.Rule{
			Pattern:    "s.>",
			Class:      channelrule.State,
			StateAge:   time.Hour,
			StateBytes: 64 << 20,
			StateLease: time.Minute,
		}},
		fabrictest.HistoryClass(">"),
	}
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	fabrictest.EventuallyStored(t, f)
	fabrictest.Say(t, f, "h.room", "kept")
	if err := fabrictest.SetKey(f, "acme", "s.board", 1); err != nil {
		t.Fatal(err)
	}
	return f
}

// wantUnpurged checks that the writes of openOverlapping remain.
func wantUnpurged(t *testing.T, f *fabric.Fabric) {
	t.Helper()
	page := fabrictest.ReadPage(t, f, &clientv1.GetHistory{Channel: "h.room", Limit: 10})
	if got := strings.Join(page.Texts(), " "); page.Err != nil || got != "kept" {
		t.Errorf(`got the history %q and %v, want "kept"`, got, page.Err)
	}
	if keys, _, err := f.States().Read(t.Context(), "acme", "s.board", nil); err != nil || len(keys) != 1 {
		t.Errorf("got the keys %v and %v, want one key", keys, err)
	}
}

// TestPurgeWaitsForOtherStreams checks that a purge has no effect while another stream does not respond, because
// its repeat would otherwise delete later writes.
func TestPurgeWaitsForOtherStreams(t *testing.T) {
	t.Parallel()
	const silent = "HW_hw_all"
	ns := natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir, o.NoAuthUser = true, t.TempDir(), "node"
		o.Users = []*server.User{{Username: "node", Permissions: &server.Permissions{
			Publish: &server.SubjectPermission{Deny: []string{"$JS.API.STREAM.MSG.GET." + silent}},
		}}}
	})
	f := openOverlapping(t, ns.ClientURL())
	for _, channel := range []string{"h.room", "s.board"} {
		failure := fabrictest.WantError(t, f.Purge(t.Context(), "acme", channel), status.CodeUnavailable, true)
		if !strings.Contains(failure.Message, silent) {
			t.Errorf("%s: got %q, want the name of the stream %s", channel, failure.Message, silent)
		}
	}
	wantUnpurged(t, f)
}

func TestPurgeCopiesSparesTheChannel(t *testing.T) {
	ns := storedServer(t, -1, t.TempDir())
	withEarlierRule := func() *fabric.Fabric {
		cfg := fabrictest.ExternalConfig(ns.ClientURL())
		cfg.Classes = history.Classes{fabrictest.HistoryClass(">")}
		f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
		fabrictest.EventuallyStored(t, f)
		return f
	}
	f := withEarlierRule()
	fabrictest.Say(t, f, "h.room", "copy")
	fabrictest.Close(t, f)

	f = openOverlapping(t, ns.ClientURL())
	for _, channel := range []string{"h.room", "s.board"} {
		if err := f.PurgeCopies(t.Context(), "acme", channel); err != nil {
			t.Errorf("%s: %v", channel, err)
		}
	}
	wantUnpurged(t, f)
	fabrictest.Close(t, f)

	page := fabrictest.ReadPage(t, withEarlierRule(), &clientv1.GetHistory{Channel: "h.room", Limit: 10})
	if page.Err != nil || len(page.Texts()) > 0 {
		t.Errorf("got the copy %q and %v, want none", page.Texts(), page.Err)
	}
}

// TestDeletedKeysStillNeedAPurge checks that a channel counts as empty only if no record has its values.
func TestDeletedKeysStillNeedAPurge(t *testing.T) {
	f := openOverlapping(t, storedServer(t, -1, t.TempDir()).ClientURL())
	wantData := func(when string, want bool) {
		t.Helper()
		c, err := f.Checkpoint(t.Context(), "acme", "s.board", new(clientv1.Position))
		if got := c.GetOldestAgeMs() > 0; err != nil || got != want {
			t.Errorf("the channel has data %s: got %v and %v, want %v", when, got, err, want)
		}
	}
	deletion := &clientv1.Update{Channel: "s.board", Ops: []*clientv1.Operation{{Op: "delete", Key: "k"}}}
	_, err := fabrictest.AwaitCallback(t.Context(), func(done func(*clientv1.Position, error)) {
		f.States().Update("acme", deletion, "", "", false, done)
	})
	if err != nil {
		t.Fatal(err)
	}
	wantData("after the deletion", true)
	if err := f.Purge(t.Context(), "acme", "s.board"); err != nil {
		t.Fatal(err)
	}
	wantData("after the purge", false)
}
