package embedded

import (
	"fmt"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

const testLive = "live.>"

func historyConfig(name string, storage jetstream.StorageType) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:              name,
		Subjects:          []string{name + ".>"},
		Storage:           storage,
		MaxMsgsPerSubject: 1,
		AllowDirect:       true,
		DenyDelete:        true,
		DenyPurge:         true,
		RePublish:         &jetstream.RePublish{Source: name + ".>", Destination: testLive},
	}
}

func TestReplicaIsScanned(t *testing.T) {
	e, js := startWithClient(t, standaloneOptions(t))
	purgeable := historyConfig("PURGEABLE", jetstream.MemoryStorage)
	purgeable.DenyPurge = false
	must(js.CreateStream(t.Context(), purgeable))
	fillStream(t, js, "OTHER", jetstream.MemoryStorage)
	for _, storage := range []jetstream.StorageType{jetstream.FileStorage, jetstream.MemoryStorage} {
		stream := must(js.CreateStream(t.Context(), historyConfig("S", storage)))
		for _, subject := range []string{"S.a", "S.b", "S.b"} {
			must(js.Publish(testkit.Context(t), subject, []byte("data")))
		}
		all := e.Replicas(testLive)
		r, found := all["S"]
		if !found || len(all) != 1 || !r.IsServing() || r != e.Replicas(testLive)["S"] {
			t.Fatalf("%v: got the replicas %v, want only S, serving", storage, all)
		}
		var got []string
		err := r.Scan(1, func(subject string, seq uint64, nanos int64, bytes int) bool {
			got = append(got, fmt.Sprint(subject, seq, nanos, bytes))
			return true
		})
		nanosOf := func(seq uint64) int64 { return must(stream.GetMsg(testkit.Context(t), seq)).Time.UnixNano() }
		want := []string{fmt.Sprint("S.a", 1, nanosOf(1), 4), fmt.Sprint("S.b", 3, nanosOf(3), 4)}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%v: got %q and %v, want %q", storage, got, err, want)
		}
		if first, last, nanos := r.Bounds(); first != 1 || last != 3 || nanos != nanosOf(3) {
			t.Errorf("%v: got the bounds %d, %d and %d", storage, first, last, nanos)
		}
		if err := js.DeleteStream(testkit.Context(t), "S"); err != nil || r.IsServing() {
			t.Errorf("%v: the replica still serves after its deletion: %v", storage, err)
		}
		r.Release(0, 3)
	}
}

func TestScannedBlocksAreReleased(t *testing.T) {
	const messages = 40
	cfg := standaloneOptions(t)
	e, js := startWithClient(t, cfg)
	must(js.CreateStream(t.Context(), historyConfig("S", jetstream.FileStorage)))
	for i := range messages {
		must(js.Publish(testkit.Context(t), fmt.Sprint("S.", i), make([]byte, mib/2)))
	}
	e.Close()
	e, js = startWithClient(t, cfg)
	r := e.Replicas(testLive)["S"]
	listed := func() (blocks int) {
		defer readLock(r.store, "mu")()
		for _, block := range fieldValue(r.store, "blks").Seq2() {
			unlock := readLock(block.Interface(), "mu")
			if !fieldValue(block.Interface(), "fss").IsNil() {
				blocks++
			}
			unlock()
		}
		return blocks
	}
	if err := r.Scan(1, func(string, uint64, int64, int) bool { return true }); err != nil || listed() < 3 {
		t.Fatalf("got %v and the subjects of %d blocks, want at least 3", err, listed())
	}
	r.Release(0, messages)
	testkit.Eventually(t, "only the last block has its subjects", func() bool { return listed() == 1 })
	must(must(js.Stream(testkit.Context(t), "S")).GetLastMsgForSubject(testkit.Context(t), "S.1"))
}
