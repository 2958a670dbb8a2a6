package state_test

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

func isLive(m *nats.Msg) bool { return strings.HasPrefix(m.Subject, "_hw.changed.") }
func loseNone(*nats.Msg) bool { return false }

func TestIdleChannelIsChecked(t *testing.T) {
	a, b := openPair(t, nil)
	b.CheckEvery(50 * time.Millisecond)
	b.watch().Lose(isLive)
	for _, value := range []string{"1", "2"} {
		a.write(set("a", value))
		b.expect("a=" + value)
	}
}

func TestLostLiveMessages(t *testing.T) {
	a, b := openPair(t, nil)
	b.watch().Lose(isLive)
	a.write(add("t", "1"))
	b.expectRead("t=1")

	// The results of a node that is behind do not depend on its outdated copy.
	a.write(add("t", "2"))
	b.write(&op{Op: "append", Key: "t", Text: "3", Offset: new(uint64(2))})
	a.write(set("a", "1"))
	b.write(del("a"))
	a.expectRead("t=123")

	a.write(add("t", "4"))
	b.Lose(loseNone)
	a.write(add("t", "5"))
	b.expect("t=12345")
	if _, snapshots := b.counts(); snapshots != 1 {
		t.Errorf("got %d snapshots, want only the first", snapshots)
	}

	b.Lose(isLive)
	for range 30 {
		a.write(set("a", filler(1000)))
	}
	b.Lose(loseNone)
	a.write(del("a"), add("t", "6"))
	b.expect("t=123456")
}

func TestCatchUpDeliversAMissedPurge(t *testing.T) {
	a, b := openPair(t, nil)
	a.write(set("a", "1"))
	b.wait(func(done func(error)) { b.CatchUp(tenant, board, done) })
	if loads := b.Stats().Loads; loads != 0 {
		t.Errorf("a node without a copy has loaded the channel %d times", loads)
	}
	b.watch().Lose(isLive)
	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	b.wait(func(done func(error)) { b.CatchUp(tenant, board, done) })
	if got := b.String(); got != "" {
		t.Errorf("the subscriber still has %s", got)
	}
}

// TestLostAcknowledgement loses an acknowledgement and all live messages, while another node
// compacts the log.
func TestLostAcknowledgement(t *testing.T) {
	a, b := openPair(t, nil)
	a.watch()
	var lost atomic.Bool
	compacted := make(chan struct{})
	a.Lose(func(m *nats.Msg) bool {
		if !bytes.HasPrefix(m.Data, []byte(`{"stream"`)) || lost.Swap(true) {
			return isLive(m)
		}
		<-compacted
		return true
	})
	result := make(chan error, 1)
	a.Update(tenant, updateOf(add("t", "once")), "", "", false, func(_ *clientv1.Position, err error) { result <- err })
	natstest.Eventually(t, "the acknowledgement is lost", lost.Load)
	for b.Stats().Compactions == 0 {
		b.write(set("a", filler(1000)))
	}
	b.write(del("a"))
	close(compacted)
	if err := natstest.Take(t, "the result", result); err != nil {
		t.Fatal(err)
	}
	a.expectRead("t=once")
	a.expect("t=once")
}

func TestDeletedStream(t *testing.T) {
	a, b := openPair(t, nil)
	b.watch()
	a.write(set("a", "1"))
	old := a.write(set("b", "1"))
	js, err := jetstream.New(natstest.Connect(t, a.fabric.URL()))
	if err == nil {
		err = js.DeleteStream(t.Context(), stream)
	}
	if err != nil {
		t.Fatal(err)
	}
	var at *clientv1.Position
	natstest.Eventually(t, "the stream is recreated", func() bool { at, err = a.try("", updateOf(set("c", "1"))); return err == nil })
	b.expect("c=1")
	if at.Incarnation == old.Incarnation {
		t.Error("the epoch has not changed")
	}
}

// TestRewoundStream restarts NATS with an older copy of its store, as after a power failure.
// A node that was not running before then reuses the sequence numbers.
func TestRewoundStream(t *testing.T) {
	t.Parallel()
	dir, backup := t.TempDir(), t.TempDir()
	ns := runServer(t, -1, dir)
	url, port := ns.ClientURL(), ns.Addr().(*net.TCPAddr).Port
	a := openNode(t, "a", url, nil).waitReady().watch()
	a.write(set("kept", "1"))
	natstest.StopServer(ns)
	if err := os.CopyFS(backup, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	ns = runServer(t, port, dir)
	var old *clientv1.Position
	natstest.Eventually(t, "the node has reconnected", func() bool { old, _ = a.try("", updateOf(set("lost", "1"))); return old != nil })
	natstest.StopServer(ns)

	ns = runServer(t, -1, backup)
	b := openNode(t, "b", ns.ClientURL(), nil).waitReady()
	b.write(set("x", "1"))
	b.write(set("y", "1"))
	b.close()
	natstest.StopServer(ns)
	runServer(t, port, backup)
	a.expect("kept=1 x=1 y=1")
	if !a.ChangesSince(tenant, board, old).Snapshot {
		t.Error("a position that the stream has reused is still accepted")
	}
}

// TestDamagedLog verifies that a log without its base is not served, and that a purge
// repairs it.
func TestDamagedLog(t *testing.T) {
	var log natstest.Log
	a, b := openPair(t, func(c *fabric.Config) { c.Logger = log.Logger() })
	a.write(set("a", "1"))
	a.write(set("b", "1"))
	if err := natstest.StreamOf(t, natstest.Connect(t, a.fabric.URL()), stream).Purge(t.Context(), jetstream.WithPurgeSubject(subject), jetstream.WithPurgeKeep(1)); err != nil {
		t.Fatal(err)
	}
	result := make(chan error, 1)
	b.Update(tenant, updateOf(set("c", "1")), "", "", false, func(_ *clientv1.Position, err error) { result <- err })
	natstest.Eventually(t, "the damage is logged", func() bool { return strings.Contains(log.String(), "purge the channel") })
	b.wait(func(done func(error)) { b.Purge(tenant, board, done) })
	if err := <-result; codeOf(err) != 503 {
		t.Errorf("an update of the damaged channel: got %v, want code 503", err)
	}
	b.expectRead("")
}

// TestReturnedRecordsAreSkipped imitates a crash after which nats-server has restored changes, but not their base,
// in front of an intact log. See TestRolledUpMessageReturns in package embedded.
func TestReturnedRecordsAreSkipped(t *testing.T) {
	for _, returned := range []int{1, 2*streams.PageMessages + 1} {
		t.Run(fmt.Sprint(returned), func(t *testing.T) {
			a, b := openPair(t, nil)
			url := a.fabric.URL()
			base, change := a.write(set("kept", "1")), a.write(set("removed", "1"))
			a.close()
			connection := natstest.Connect(t, url)
			js, err := jetstream.New(connection)
			if err != nil {
				t.Fatal(err)
			}
			stored := natstest.StreamOf(t, connection, stream)
			repeat := func(seq uint64, times int) {
				m, err := stored.GetMsg(t.Context(), seq)
				for i := 0; i < times && err == nil; i++ {
					_, err = js.Publish(t.Context(), subject, m.Data) // without the header of a rollup
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			repeat(change.Seq, returned)
			repeat(base.Seq, 1)
			if err := stored.Purge(t.Context(), jetstream.WithPurgeSequence(change.Seq+1)); err != nil {
				t.Fatal(err)
			}
			b.write(set("new", "1"))
			if got := natstest.StreamOf(t, connection, stream).CachedInfo().State.Msgs; got != uint64(returned)+2 {
				t.Fatalf("got %d records, want the %d returned ones, a base and a change", got, returned)
			}
			openNode(t, "c", url, nil).waitReady().expectRead("kept=1 new=1")
		})
	}
}

// TestPurgeOfAFullStream verifies that a purge works even if NATS accepts no more messages.
func TestPurgeOfAFullStream(t *testing.T) {
	a, _ := openPair(t, func(c *fabric.Config) { c.Classes[0].StateBytes = 8 << 20 })
	a.write(set("a", filler(1000)))
	js, err := jetstream.New(natstest.Connect(t, a.fabric.URL()))
	if err != nil {
		t.Fatal(err)
	}
	for size := 512 << 10; size > 0; {
		if _, err := js.Publish(t.Context(), subject+".other", make([]byte, size)); err != nil {
			size /= 2
		}
	}
	a.expectCode(503, updateOf(set("a", "1")))
	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	a.expectRead("")
}

// TestLoweredLimit verifies that a smaller size limit removes nothing from a stream.
func TestLoweredLimit(t *testing.T) {
	skipIfRace(t)
	a, _ := openPair(t, func(c *fabric.Config) { c.Reconcile = func() bool { return c.NodeID == "a" } })
	a.write(set("a", "1"))
	for i := range 12 {
		a.expectCode(0, &clientv1.Update{Channel: channelNumber(i), Ops: []*op{set("a", filler(700<<10))}})
	}
	a.close()
	c := openNode(t, "c", a.fabric.URL(), func(c *fabric.Config) { c.Classes[0].StateBytes = 8 << 20 }).waitReady()
	c.expectCode(503, updateOf(set("b", "1")))
	c.expectRead("a=1")
}
