package state_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

func TestUpdatesReachAllNodes(t *testing.T) {
	a, b := openPair(t, nil)
	b.watch()
	first := a.write(set("a", `{"x":1}`), set("b", "1"))
	last := a.write(&op{Op: "patch", Key: "a", Data: []byte(`{"y":2}`)}, del("b"), add("t", "hi"))
	b.expect(`a={"x":1,"y":2} t=hi`)
	missed := b.ChangesSince(tenant, board, first)
	if missed.Snapshot || len(missed.Ops) != 3 || missed.Seq != last.Seq {
		t.Errorf("changes since the first update: got %v", missed)
	}
	for _, since := range []*clientv1.Position{
		nil,
		{Incarnation: "other", Seq: first.Seq},
		{Incarnation: last.Incarnation, Seq: last.Seq + 1},
	} {
		if got := b.ChangesSince(tenant, board, since); !got.Snapshot || got != b.ChangesSince(tenant, board, nil) {
			t.Errorf("changes since %v: got %v, want the shared snapshot", since, got)
		}
	}
	if ops, _, err := a.Read(t.Context(), tenant, board, []string{"t", "none", "t"}); err != nil || len(ops) != 1 {
		t.Errorf("read of one key: got %v, %v", ops, err)
	}
	if ops, _, err := a.Read(t.Context(), "other", board, nil); err != nil || len(ops) != 0 {
		t.Errorf("read by another tenant: got %v, %v", ops, err)
	}
	a.expectCode(400, &clientv1.Update{Channel: "plain", Ops: []*op{del("a")}})
	a.expectCode(0, &clientv1.Update{Channel: "s.ann@example.org: ü", Ops: []*op{set("a", "1")}})

	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	a.expectRead("")
	b.expect("")
	b.write(set("new", "1"))
	a.expectRead("new=1")
}

// TestSnapshotsNameTheirStart verifies that a snapshot reveals a purge, even after the log has been compacted.
func TestSnapshotsNameTheirStart(t *testing.T) {
	a, _ := openPair(t, nil)
	first := a.write(set("a", "1"))
	a.write(set("b", "1"))
	if got := a.ChangesSince(tenant, board, nil); got.StartSeq != first.Seq || got.Purged {
		t.Errorf("before the purge: got %v, want the start %d", got, first.Seq)
	}
	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	_, purge := a.read(board)
	for range 10 {
		a.write(set("a", filler(20<<10)))
	}
	late := openNode(t, "c", a.fabric.URL(), nil).waitReady().watch()
	for _, n := range []*node{a, late} {
		if got := n.ChangesSince(tenant, board, first); got.StartSeq != purge.Seq || !got.Purged {
			t.Errorf("got the start %d and purged %v, want the purge at %d", got.StartSeq, got.Purged, purge.Seq)
		}
	}
}

// TestConditionalUpdates increments a counter from two nodes at once.
func TestConditionalUpdates(t *testing.T) {
	a, b := openPair(t, nil)
	var writers sync.WaitGroup
	for _, n := range []*node{a, a, b, b} {
		writers.Go(func() {
			for done := 0; done < 10; {
				keys, at := n.read(board)
				count, _ := strconv.Atoi(keys["n"])
				_, err := n.try("", &clientv1.Update{
					Channel:    board,
					IfPosition: at,
					Ops:        []*op{set("n", strconv.Itoa(count+1))},
				})
				if err == nil {
					done++
				} else if codeOf(err) != 409 {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	a.expectRead("n=40")
}

// A check of the copy could find a compaction before the preceding changes arrive, and would then send a snapshot. The
// test therefore avoids the first check, and the one that follows when a running node first hears another.
func TestCompactionIsInvisible(t *testing.T) {
	a, b := openPair(t, func(cfg *fabric.Config) {
		cfg.CanaryInterval, cfg.CanaryTimeout = natstest.Patience/2, natstest.Patience
		if cfg.NodeID == "b" {
			cfg.Members = func() map[string]bool { return map[string]bool{"a": true} }
		}
	})
	natstest.Eventually(t, "b has heard a", func() bool { return b.fabric.Ready() == nil })
	b.watch()
	b.read(board) // replaces the first check
	for range 100 {
		a.write(set("a", filler(1000)))
	}
	at := a.write(set("a", "1"))
	b.expect("a=1")
	info := natstest.StreamOf(t, natstest.Connect(t, a.fabric.URL()), stream).CachedInfo()
	if changes, snapshots := b.counts(); changes != 101 || snapshots != 1 || info.State.Msgs > 20 {
		t.Errorf("got %d changes, %d snapshots and %d stored messages, want 101, 1 and at most 20",
			changes, snapshots, info.State.Msgs)
	}
	keys, p := openNode(t, "c", a.fabric.URL(), nil).waitReady().read(board)
	if format(keys) != "a=1" || !proto.Equal(p, at) {
		t.Errorf("a new node has %v at %v, want position %v", keys, p, at)
	}
}

func TestAppendsAreJoined(t *testing.T) {
	a, b := openPair(t, nil)
	b.watch()
	// This writer does not wait for the results.
	ticker, start := time.NewTicker(2*time.Millisecond), time.Now()
	defer ticker.Stop()
	for range 100 {
		<-ticker.C
		a.Update(tenant, updateOf(add("t", "x")), "", "", false, func(*clientv1.Position, error) {})
	}
	b.expect("t=" + strings.Repeat("x", 100))
	if changes, _ := b.counts(); changes > 30+int(time.Since(start)/(40*time.Millisecond)) {
		t.Errorf("100 appends caused %d changes in %v", changes, time.Since(start))
	}
}

func TestExpiredKeyIsNotServedAfterALoad(t *testing.T) {
	a, b := openPair(t, nil)
	a.write(set("a", "1"), &op{Op: "set", Key: "ttl", Data: []byte("1"), TtlMs: 200})
	expired := time.After(200 * time.Millisecond)
	a.close()
	<-expired
	if got := b.watch().String(); got != "a=1" {
		t.Errorf("got %s, want a=1", got)
	}
}

func TestAbandonedChannelsAreReclaimed(t *testing.T) {
	var log natstest.Log
	a, b := openPair(t, func(c *fabric.Config) { c.Logger = log.Logger() })
	for i := range 3 {
		a.expectCode(0, &clientv1.Update{Channel: channelNumber(i), Ops: []*op{set("a", "1")}})
	}
	a.write(set("old", "1"))
	before := time.Now()
	a.write(set("new", "1"))
	if err := b.Sweep(before); err != nil || b.Stats().Reclaimed != 3 {
		t.Fatalf("got %v and %d reclaimed channels, want 3", err, b.Stats().Reclaimed)
	}
	if keys, _ := a.read(channelNumber(0)); len(keys) > 0 {
		t.Errorf("a reclaimed channel contains %v", keys)
	}
	b.expectRead("new=1 old=1")
	got := log.String()
	if !strings.Contains(got, "unused for longer than state_age") || !strings.Contains(got, channelNumber(0)) {
		t.Errorf("the log does not name a deleted channel:\n%s", got)
	}
}

func TestRetentionOfUnusedChannels(t *testing.T) {
	const month, century = 720 * time.Hour, 100 * 365 * 24 * time.Hour
	for _, c := range []struct {
		age, unused time.Duration
		want        string
	}{
		{month, month / 2, "a=1"},
		{month, month, ""},
		{channelrule.Forever, month, "a=1"},
		{channelrule.Forever, century, "a=1"},
	} {
		t.Run(fmt.Sprint(channelrule.FormatDuration(c.age), " after ", c.unused), func(t *testing.T) {
			a, b := openPair(t, func(config *fabric.Config) { config.Classes[0].StateAge = c.age })
			a.write(set("a", "1"))
			a.SweepAt(time.Now().Add(c.unused))
			b.expectRead(c.want)
		})
	}
}

func TestSizeLimits(t *testing.T) {
	skipIfRace(t)
	a, b := openPair(t, func(c *fabric.Config) { c.Classes[0].StateBytes = 8 << 20 })
	var keys []*op
	for i := range 5000 {
		keys = append(keys, set(fmt.Sprintf("%036d", i), filler(100)))
	}
	for range 3 { // the third write causes a compaction
		a.write(keys...)
	}
	natstest.Eventually(t, "a compaction", func() bool { return a.Stats().Compactions > 0 })
	a.expectCode(413, updateOf(set("large", filler(100<<10))))
	start := time.Now()
	b.watch()
	t.Logf("loaded %d keys in %v", len(b.keys), time.Since(start))
	if len(b.keys) != 5000 {
		t.Fatalf("got %d keys, want 5000", len(b.keys))
	}

	large := func(i int) *clientv1.Update {
		return &clientv1.Update{Channel: channelNumber(i), Ops: []*op{set("a", filler(300<<10))}}
	}
	const count = 40 // a burst that would exceed the size of the stream
	var writers sync.WaitGroup
	for i := range count {
		writers.Go(func() {
			if _, err := a.try("", large(i)); err != nil && codeOf(err) != 503 {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	// On a busy machine, the burst can time out before the storage limit refuses anything. Single
	// writes must then reach the limit before they have filled the stream.
	for i := 0; ; i++ {
		_, err := a.try("", large(i))
		if err != nil && strings.Contains(err.Error(), "storage for state channels is full") &&
			a.Stats().RefusedStorage > 0 {
			break
		}
		if err != nil || i == count-1 {
			t.Fatalf("write %d: got %v, want the storage limit to refuse one of %d writes", i, err, count)
		}
	}
	for i := range count {
		a.expectCode(0, &clientv1.Update{Channel: channelNumber(i), Ops: []*op{del("a")}})
	}
	natstest.Eventually(t, "deletions free space", func() bool { _, err := a.try("", large(count)); return err == nil })
	if keys, _ := b.read(board); len(keys) != 5000 {
		t.Errorf("got %d keys after the stream was full, want 5000", len(keys))
	}
}

func TestMemoryLimits(t *testing.T) {
	skipIfRace(t)
	a, _ := openPair(t, func(c *fabric.Config) { c.StateLimits.MemoryBytes, c.StateLimits.WaitingBytes = 1<<20, 1<<20 })
	a.expectCode(503, updateOf(set("a", filler(600<<10))))
	a.write(set("a", filler(300<<10)))
	a.expectCode(503, updateOf(set("b", "1")))
	a.expectCode(503, &clientv1.Update{Channel: channelNumber(1), Ops: []*op{set("a", "1")}})
	if _, _, err := a.Read(t.Context(), "other", board, nil); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	a.write(del("a"))
	a.write(set("b", "1"))
	if s := a.Stats(); s.RefusedWaiting != 1 || s.RefusedMemory != 2 || s.WaitingBytes != 0 {
		t.Errorf("got %+v", s)
	}
}
