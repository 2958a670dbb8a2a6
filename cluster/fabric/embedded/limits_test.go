package embedded

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

// TestLimitsAreNoDamage lets every kind of limit remove messages, while the replica is examined, read and restarted.
func TestLimitsAreNoDamage(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			rng, isState := rand.New(rand.NewPCG(seed, 0)), seed%4 == 3
			p, c := startPowered(t, standaloneOptions(t)), blockedConfig(isState, 1)
			if !isState {
				c.MaxMsgsPerSubject, c.MaxAge = 1+rng.Int64N(6), time.Duration(seed%2)*100*time.Millisecond
			}
			must(p.js.CreateStream(t.Context(), c))
			for range 4 {
				p.awaitTrust()
				stopReading := p.keepReading()
				for range rng.IntN(400) {
					m := nats.NewMsg(fmt.Sprint(poweredStream, ".", rng.IntN(1+rng.IntN(40))))
					m.Data = make([]byte, rng.IntN(1+rng.IntN(4000)))
					if isState {
						m.Data = m.Data[:len(m.Data)/8]
					}
					if isState && rng.IntN(3) == 0 {
						m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
					}
					must(p.js.PublishMsg(t.Context(), m))
					if rng.IntN(100) == 0 {
						p.check(p.durability.sync((*syncer).syncAll, false))
					}
				}
				if c.MaxAge > 0 && rng.IntN(2) == 0 {
					testkit.Eventually(t, "all messages have expired", func() bool { return p.info(nil).State.Msgs == 0 })
				}
				stopReading()
				[]func(){p.stop, p.kill, p.crash}[rng.IntN(3)]()
				p.start()
			}
			if epoch := p.epoch(); epoch != "" {
				t.Errorf("got the new epoch %q, want none", epoch)
			}
		})
	}
}

func (p *poweredServer) keepReading() (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var reading sync.WaitGroup
	v := p.witness.find(poweredStream)
	reading.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			q := streams.Query{Seq: 1, Batch: 8, NextFor: []string{"", poweredStream + ".0"}[i%2]}
			if _, err := v.replica.read(&q); err != nil && err != errOvertaken || !v.IsServing() {
				p.t.Errorf("got the error %v and the verdict %s (%v)", err, v.current(), v.describeDamage())
				return
			}
		}
	})
	return func() { cancel(); reading.Wait() }
}

// TestPurgedBlockIsNoLoss reports the messages of a block that limits have removed, as the server does if a load has
// already selected that block. No public call can pause a load at that point.
func TestPurgedBlockIsNoLoss(t *testing.T) {
	t.Parallel()
	p := startBlocked(t, false)
	v := p.witness.find(poweredStream)
	report := func(seqs ...uint64) {
		lock := fieldOf[sync.RWMutex](v.replica.store, "mu")
		lock.Lock()
		defer lock.Unlock()
		*fieldOf[*server.LostStreamData](v.replica.store, "ld") = &server.LostStreamData{Msgs: seqs}
	}
	must(p.js.Publish(t.Context(), poweredStream+".a", make([]byte, 60<<10)))
	if report(1, 2, 3); !v.IsServing() {
		t.Errorf("got the verdict %s (%v), want a trusted replica", v.current(), v.describeDamage())
	}
	if report(1, 2, 3, blockedMessages); v.IsServing() && p.epoch() == "" {
		t.Error("got a trusted replica in the old epoch after the loss of a retained message")
	}
}

func TestRemovedFirstFileIsALoss(t *testing.T) {
	t.Parallel()
	p := startBlocked(t, false)
	v := p.witness.find(poweredStream)
	p.damageAt(1, damages["removed file"])
	testkit.Eventually(t, "the server notices the missing file", func() bool {
		v.replica.Release(0, blockedMessages)
		return !v.replica.has(1) && v.replica.state().FirstSeq > 1
	})
	if v.IsServing() && p.epoch() == "" {
		t.Error("got a trusted replica in the old epoch, want a damaged one")
	}
}
