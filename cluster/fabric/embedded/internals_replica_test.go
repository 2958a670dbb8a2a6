package embedded

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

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
		all := ReplicasOf(e.server, testLive)
		r, found := all["S"]
		if !found || len(all) != 1 || !r.IsServing() || r != ReplicasOf(e.server, testLive)["S"] {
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

// startCold returns a server whose stream S has messages of half a MiB, none of which is in memory.
func startCold(t *testing.T, messages int) (*Server, jetstream.JetStream) {
	cfg := standaloneOptions(t)
	e, js := startWithClient(t, cfg)
	must(js.CreateStream(t.Context(), historyConfig("S", jetstream.FileStorage)))
	for i := range messages {
		must(js.Publish(testkit.Context(t), fmt.Sprint("S.", i), make([]byte, mib/2)))
	}
	e.Close()
	return startWithClient(t, cfg)
}

func TestLoadedBlocksAreLimited(t *testing.T) {
	const messages, limit = 56, 8 * mib
	e, js := startCold(t, messages)
	stream, r := must(js.Stream(testkit.Context(t), "S")), ReplicasOf(e.server, testLive)["S"]
	forInnerBlocks := func(visit func(block any)) {
		defer readLock(r.store, "mu")()
		for blocks, i := fieldValue(r.store, "blks"), 1; i < blocks.Len()-1; i++ {
			mu := fieldOf[sync.RWMutex](blocks.Index(i).Interface(), "mu")
			mu.Lock()
			visit(blocks.Index(i).Interface())
			mu.Unlock()
		}
	}
	forInnerBlocks(func(block any) { *fieldOf[time.Duration](block, "cexp") = time.Hour })
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // now only trimBlocks can drop a block
	// readAll returns the size of the blocks that it has made the server load.
	readAll := func() (bytes uint64) {
		forInnerBlocks(func(block any) { *fieldOf[uint64](block, "cloads") = 0 })
		for i := 0; i < messages; i += 3 {
			must(stream.GetLastMsgForSubject(testkit.Context(t), fmt.Sprint("S.", i)))
		}
		forInnerBlocks(func(block any) { bytes += *fieldOf[uint64](block, "cloads") * *fieldOf[uint64](block, "rbytes") })
		return bytes
	}
	all := readAll()
	if trimBlocks(listReplicas(e.server), all); all <= 2*limit || readAll() != 0 {
		t.Fatalf("got %d bytes of blocks, want more than %d that stay loaded", all, 2*limit)
	}
	testkit.Eventually(t, "only the blocks beyond the limit are loaded again", func() bool {
		trimBlocks(listReplicas(e.server), limit)
		again := readAll()
		return again >= all-limit && again < all
	})
}

func TestListsOfSubjectsFollowTheirLimit(t *testing.T) {
	const messages = 40
	e, js := startCold(t, messages)
	r := ReplicasOf(e.server, testLive)["S"]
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
	all := map[string]Replica{"S": r}
	size := trimLists(all, 1<<30, time.Now())
	for step := range 10 { // the server would drop an unused list after two minutes
		if got := trimLists(all, 2*size, time.Now().Add(time.Duration(step)*time.Minute/2)); got != size || size == 0 {
			t.Fatalf("got lists of %d bytes, want the %d that fit into half of the limit", got, size)
		}
	}
	before := listed()
	trimLists(all, size-1, time.Now())
	testkit.Eventually(t, "the list beyond the limit is dropped", func() bool { return listed() == before-1 })
	if got := trimLists(all, size, time.Now().Add(time.Hour)); got != 0 {
		t.Errorf("got %d bytes of lists that have expired", got)
	}
	r.Release(0, messages)
	testkit.Eventually(t, "only the last block has its subjects", func() bool { return listed() == 1 })
	must(must(js.Stream(testkit.Context(t), "S")).GetLastMsgForSubject(testkit.Context(t), "S.1"))
}
