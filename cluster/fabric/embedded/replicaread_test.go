package embedded

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

func startLimited(t *testing.T, storage jetstream.StorageType, limit int64) *poweredServer {
	p := startPowered(t, standaloneOptions(t))
	c := blockedConfig(false, 1)
	c.Storage, c.MaxMsgsPerSubject, c.MaxBytes = storage, limit, 16<<20
	must(p.js.CreateStream(t.Context(), c))
	p.awaitTrust()
	return p
}

func TestReadsEqualDirectGets(t *testing.T) {
	for _, storage := range []jetstream.StorageType{jetstream.FileStorage, jetstream.MemoryStorage} {
		p, rng := startLimited(t, storage, 4), rand.New(rand.NewPCG(1, 0))
		subject := func() string { return fmt.Sprint(poweredStream, ".", rng.IntN(8)) }
		for i := range 60 {
			size := []int{0, 10, 3000, int(p.js.Conn().MaxPayload())}[min(rng.IntN(40)/13, 3)]
			must(p.js.Publish(t.Context(), subject(), append(make([]byte, size), byte(i))[1:]))
		}
		for range 300 {
			q := streams.Query{Seq: 1 + rng.Uint64N(64), Batch: 1 + rng.IntN(12), MaxBytes: rng.IntN(3) * 4000}
			switch rng.IntN(4) {
			case 0:
				q.NextFor = subject()
			case 1:
				q.NextFor = poweredStream + ".>"
			case 2:
				q.Seq, q.MultiLast = 0, []string{subject(), subject(), poweredStream + ".none"}[rng.IntN(3):]
			}
			want := streams.Read(testkit.Context(t), p.js.Conn(), "$JS.API.DIRECT.GET."+poweredStream, q)
			got := streams.Read(testkit.Context(t), p.js.Conn(), streams.TrustedReadSubject("hw", poweredStream), q)
			for _, a := range []streams.Response{got, want} {
				for i, m := range a.Messages {
					a.Messages[i].Data = fmt.Append(nil, len(m.Data), m.Data[max(len(m.Data)-1, 0):])
				}
			}
			if got.Err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%v: %+v: got %+v, want %+v", storage, q, got, want)
			}
		}
	}
}

// The proofs rely on a page being one state of its channel, although writes do not wait for a read.
func TestReadOfABusyChannelHasNoGap(t *testing.T) {
	const limit = 4
	p := startLimited(t, jetstream.FileStorage, limit)
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer cancel()
	p.publish("full", limit)
	writing.Go(func() {
		for ctx.Err() == nil {
			for range limit {
				_ = p.js.Conn().PublishMsg(&nats.Msg{Subject: poweredStream}) // the next publication reports any error
			}
			_, _ = p.js.Publish(ctx, poweredStream, nil) // fails when the test ends
		}
	})
	replica := p.witness.find(poweredStream).replica
	for deadline := time.Now().Add(testkit.Patience); replica.state().LastSeq < 20_000 && time.Now().Before(deadline); {
		page, err := replica.read(&streams.Query{Seq: 1, NextFor: poweredStream, Batch: 2 * limit})
		if err == errOvertaken {
			continue
		}
		n := uint64(len(page.Messages))
		if err != nil || n == 0 || page.Messages[n-1].Seq-page.Messages[0].Seq != n-1 || n+page.Pending < limit {
			t.Fatalf("got %+v and %v, want consecutive messages of a full channel", page, err)
		}
	}
	if p.witness.find(poweredStream).current() != streams.Trusted {
		t.Error("the replica is no longer trusted")
	}
}

func TestInventoryRevealsAHoleBehindAnEqualCount(t *testing.T) {
	holed, intact := startLimited(t, jetstream.MemoryStorage, 4), startLimited(t, jetstream.MemoryStorage, 4)
	replicaOf := func(p *poweredServer) Replica { return listReplicas(p.server)[poweredStream] }
	missing := func(have, other *poweredServer) *uint64 {
		return replicaOf(other).countMissing(must(replicaOf(have).takeInventory()))
	}
	holed.publish("a", 4)
	intact.publish("a", 4)
	intact.publish("b", 1)
	if n := missing(holed, intact); n == nil || *n != 0 {
		t.Errorf("a replica that is only behind: got %v missing messages, want 0", n)
	}
	if n := missing(intact, holed); n != nil {
		t.Errorf("got %d missing messages from a replica that is behind, want no result", *n)
	}
	holed.disk.suspect.Store(true) // keeps the damage from being repaired
	must(replicaOf(holed).store.RemoveMsg(3))
	_, _, err := replicaOf(holed).store.StoreMsg(poweredStream, nil, nil, 0)
	holed.check(err)
	if n := missing(holed, intact); replicaOf(holed).state().Msgs != 4 || n == nil || *n != 1 {
		t.Errorf("got %v missing messages, want 1", n)
	}
}

// A replicated stream writes in the background. If that fails, the server logs nothing and forgets the new message, although
// that message has displaced an older one. The channel would seem to be below its limit, and to have had no later message.
func TestReadAfterUnreportedWriteFailure(t *testing.T) {
	p := startPowered(t, standaloneOptions(t))
	c := blockedConfig(false, 1)
	c.MaxMsgsPerSubject, c.PersistMode = 2, jetstream.AsyncPersistMode
	must(p.js.CreateStream(t.Context(), c))
	p.awaitTrust()
	v, subject := p.witness.find(poweredStream), exampleSubjects(c.Subjects)[0]
	store := func() { must(p.js.Publish(t.Context(), subject, []byte("x"))) }
	store()
	store()
	p.check(v.replica.store.FlushAllPending())

	block := fieldValue(v.replica.store, "lmb").Interface()
	lock := fieldOf[sync.RWMutex](block, "mu")
	lock.Lock()
	p.check((*fieldOf[*os.File](block, "mfd")).Close())
	lock.Unlock()
	store()
	testkit.Eventually(t, "the write has failed", func() bool {
		defer readLock(block, "mu")()
		return *fieldOf[error](block, "werr") != nil
	})

	page, err := v.replica.read(&streams.Query{Seq: 1, NextFor: subject, Batch: 10})
	if v.noteError(err) == nil || v.IsServing() {
		t.Errorf("got %d messages and %v from a replica that is still trusted", len(page.Messages), err)
	}
}
