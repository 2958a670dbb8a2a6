//go:build slow

package state_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/lagtest"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

func TestPurgedChannelsRegainTheirRoom(t *testing.T) {
	const limit, batch, share = 8 << 10, 512, 1.0 / 32
	site := newCrashSite(t)
	a := site.open(func(c *fabric.Config) { c.Classes[0].StateBytes = limit << 10 })
	each := func(from, to int, call func(i int, done func(error))) {
		results := make(chan error, batch)
		for ; from < to; from += batch {
			for i := from; i < min(from+batch, to); i++ {
				call(i, func(err error) { results <- err })
			}
			for range min(batch, to-from) {
				a.check(natstest.Take(t, "the result", results))
			}
		}
	}
	create := func(i int, done func(error)) {
		a.Update(tenant, updateIn(i, set("a", "1")), "", "", false, func(_ *clientv1.Position, err error) { done(err) })
	}
	purge := func(i int, done func(error)) { a.Purge(tenant, channelNumber(i), done) }
	each(0, limit, create)
	a.check(a.SweepFloors(share))
	a.expectCode(503, updateOf(set("a", "1")))

	each(0, 10, purge)
	a.check(a.SweepFloors(share))
	if got := site.stored().CachedInfo().State.NumSubjects; got != limit+1 {
		t.Errorf("got %d subjects, want %d, because a few floors do not justify a relocation", got, limit+1)
	}
	each(limit, limit+10, create)
	a.check(a.SweepFloors(share))
	a.expectCode(503, updateIn(0, set("a", "1")))

	each(10, limit/2, purge)
	began := time.Now()
	a.check(a.SweepFloors(share))
	t.Logf("dropped %d floors among %d channels in %v", limit/2, limit/2+10, time.Since(began))
	if got := site.stored().CachedInfo().State.NumSubjects; got != limit/2+10+1 {
		t.Errorf("got %d subjects, want the %d channels and the stream's floor", got, limit/2+10)
	}
	natstest.Eventually(t, "half of the channels are used", func() bool {
		return a.Stats().StorageUsed == float64(limit/2+10)/limit
	})
}

// TestFloorsAreDroppedBesideWrites verifies on three replicas that the stream's floor invalidates no live record.
func TestFloorsAreDroppedBesideWrites(t *testing.T) {
	const rounds, channels = 5, 20
	nodes := openCluster(t, lagtest.NewTrio(t, true))
	epoch := nodes[1].write(set("first", "1")).Incarnation
	writer, stop, stopped := &steadyWriter{key: "w"}, make(chan struct{}), make(chan struct{})
	go func() { defer close(stopped); writer.run(nodes[1], stop) }()
	stopWriter := sync.OnceFunc(func() { close(stop); <-stopped })
	defer stopWriter()
	for i := range rounds * channels {
		nodes[2].expectCode(0, updateIn(i, set("a", "1")))
		if i%2 == 1 {
			nodes[2].purge(channelNumber(i))
		}
		if i%channels == channels-1 {
			nodes[0].check(nodes[0].SweepFloors(0))
		}
	}
	stopWriter()
	nodes[0].check(nodes[0].SweepFloors(0))
	stored := natstest.StreamOf(t, natstest.Connect(t, nodes[0].fabric.URL()), stream)
	if got, want := stored.CachedInfo().State.NumSubjects, uint64(rounds*channels/2+2); got != want {
		t.Errorf("got %d subjects, want %d", got, want)
	}
	for i := range rounds * channels {
		if keys, at := nodes[0].read(channelNumber(i)); len(keys) != 1-i%2 || at.Incarnation != epoch {
			t.Errorf("channel %d: got %v at %v", i, keys, at)
		}
	}
	if keys, _ := nodes[0].read(board); keys["first"] != "1" || strings.Count(keys["w"], ",") < len(writer.confirmed) {
		t.Errorf("got %.300s after %d confirmed appends", format(keys), len(writer.confirmed))
	}
}
