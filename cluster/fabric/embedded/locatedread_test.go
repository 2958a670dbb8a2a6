package embedded

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/streams"
)

// useTable gives a replica a table, and returns the number of reads that it has served.
func useTable(t *testing.T, v *verdict) *int {
	replica, served := JudgedReplica{v.replica, v}, new(int)
	table := ends.NewTable(replica)
	replica.UseTable(func(subject string, count, at, from uint64, limit int) ([]uint64, uint64, bool) {
		for isCurrent := false; !isCurrent; {
			var err error
			if isCurrent, err = table.CatchUp(); err != nil {
				t.Error(err)
				return nil, 0, false
			}
		}
		*served++
		return table.Locate(subject, count, at, from, limit)
	})
	return served
}

func TestLocatedReadEqualsASearch(t *testing.T) {
	t.Parallel()
	rng, p, c := rand.New(rand.NewPCG(1, 0)), startPowered(t, standaloneOptions(t)), blockedConfig(false, 1)
	c.MaxMsgsPerSubject = 7
	must(p.js.CreateStream(t.Context(), c))
	p.awaitTrust()
	v := p.witness.find(poweredStream)
	served, subject := useTable(t, v), func() string { return fmt.Sprint(poweredStream, ".", rng.IntN(1+rng.IntN(30))) }
	const reads = 300
	for range reads {
		for range rng.IntN(8) {
			must(p.js.Publish(t.Context(), subject(), make([]byte, rng.IntN(3000))))
		}
		last := v.replica.state().LastSeq
		q := streams.Query{Seq: last - min(last, rng.Uint64N(100)), NextFor: subject(), Batch: 1 + rng.IntN(8), MaxBytes: rng.IntN(9000)}
		if got, want := must(v.read(&q)), must(v.replica.read(&q)); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%+v: got %d messages and %d more, want %d and %d", q, len(got.Messages), got.Pending, len(want.Messages), want.Pending)
		}
	}
	if *served != reads {
		t.Errorf("the table was asked %d times for %d reads", *served, reads)
	}
}

func TestLocatedReadLoadsOnlyWhatWasMissed(t *testing.T) {
	t.Parallel()
	p := startPowered(t, standaloneOptions(t))
	must(p.js.CreateStream(t.Context(), blockedConfig(false, 1)))
	for i := range blockedMessages {
		subject := map[bool]string{true: ".quiet", false: ".a"}[i == 0 || i == blockedMessages-1]
		must(p.js.Publish(t.Context(), poweredStream+subject, payloadOf(i)))
	}
	p.awaitTrust()
	v := p.witness.find(poweredStream)
	useTable(t, v)
	q := streams.Query{Seq: 1, NextFor: poweredStream + ".quiet", Batch: 8, IsAnchored: true}
	must(v.read(&q))

	// The server records when it has last loaded or searched a block.
	blocks := fieldValue(v.replica.store, "blks")
	if blocks.Len() < 3 {
		t.Fatalf("got %d blocks, want at least 3", blocks.Len())
	}
	for i := range blocks.Len() - 1 {
		mu := fieldOf[sync.RWMutex](blocks.Index(i).Interface(), "mu")
		mu.Lock()
		*fieldOf[int64](blocks.Index(i).Interface(), "llts"), *fieldOf[int64](blocks.Index(i).Interface(), "lsts") = 1, 1
		mu.Unlock()
	}
	page := must(v.read(&q))
	if len(page.Messages) != 2 || page.Messages[0].Seq != 1 || string(page.Messages[1].Data) != string(payloadOf(blockedMessages-1)) {
		t.Errorf("got %d messages, want the position and the missed message", len(page.Messages))
	}
	for i := range blocks.Len() - 1 {
		block := blocks.Index(i).Interface()
		unlock := readLock(block, "mu")
		if *fieldOf[int64](block, "llts") > 1 || *fieldOf[int64](block, "lsts") > 1 {
			t.Errorf("the read has used block %d", i)
		}
		unlock()
	}
}
