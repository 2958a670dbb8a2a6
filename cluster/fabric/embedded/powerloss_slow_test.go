//go:build slow

package embedded

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// startReplicated returns three servers with a replica each.
func startReplicated(t *testing.T) []*poweredServer {
	return startReplicatedWith(t, jetstream.StreamConfig{Name: poweredStream, Replicas: 3})
}

func startReplicatedWith(t *testing.T, config jetstream.StreamConfig) (all []*poweredServer) {
	var addresses, routes []string
	for range 3 {
		l, err := freeport.Hold("127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		addresses, routes = append(addresses, l.Addr().String()), append(routes, "nats://"+l.Addr().String())
		_ = l.Close()
	}
	for i, address := range addresses {
		options := soleOptions(t.TempDir())
		options.NodeID, options.Alone = fmt.Sprint("n", i+1), false
		options.Cluster.Listen, options.Cluster.Routes = address, routes
		all = append(all, startPowered(t, options))
	}
	testkit.Eventually(t, "the stream is created", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := all[0].js.CreateStream(ctx, config)
		return err == nil
	})
	return all
}

// startAndElect starts stopped servers, and shortens the wait for their elections.
func startAndElect(all ...*poweredServer) {
	for _, p := range all {
		p.start()
	}
	requested := map[string]bool{}
	testkit.Eventually(all[0].t, "the Raft groups have started", func() bool {
		for name, g := range raftGroups(all[0].server) {
			if !requested[name] && all[0].server.NumRoutes() > 0 {
				requested[name] = true
				_ = g.Campaign() // fails only on the leader
			}
		}
		return len(requested) == 2
	})
	all[0].info(nil)
}

// awaitSameMessages waits until all replicas have the same messages, up to the given one.
func awaitSameMessages(t *testing.T, all []*poweredServer, last uint64) {
	t.Helper()
	times := func(p *poweredServer) (times []int64) {
		stream := findStream(p.server.GlobalAccount(), poweredStream)
		for seq := uint64(1); stream != nil && stream.Store() != nil; seq++ {
			m, err := stream.Store().LoadMsg(seq, nil)
			if err != nil {
				break
			}
			_, storedAt := positionOf(m)
			times = append(times, storedAt)
		}
		return times
	}
	testkit.Eventually(t, "the replicas are equal", func() bool {
		first := times(all[0])
		return len(first) == int(last) && slices.Equal(first, times(all[1])) && slices.Equal(first, times(all[2]))
	})
}

// The server with the longest log returns last, when the others have reused its sequence numbers.
func TestReplicaAheadOfItsLeaderIsReplaced(t *testing.T) {
	all := startReplicated(t)
	awaitSameMessages(t, all, all[0].publish("synced", 3))
	for _, p := range all {
		p.kill()
	}
	restoreFirst, restoreSecond := all[0].saveStore(), all[1].saveStore()
	startAndElect(all...)
	awaitSameMessages(t, all, all[0].publish("unsynced", 3))
	for _, p := range all {
		p.losePower()
	}
	restoreFirst()
	restoreSecond()
	startAndElect(all[:2]...)
	epoch := all[0].epoch()
	last := all[0].publish("new", 8)
	all[2].start()
	awaitSameMessages(t, all, last)
	all[2].awaitReview()
	if got := all[2].epoch(); got != epoch || epoch == "" {
		t.Errorf("got the epochs %q and %q, want one new epoch", epoch, got)
	}
}

// The leader stays, so the loss has followed its election. Only the absent replica could prove that no message is lost.
func TestLossBesideAnAbsentReplicaIsAccountedFor(t *testing.T) {
	t.Parallel()
	all := startReplicatedBlocks(t)
	all[2].stop()
	all[1].losePower()
	all[1].start()
	awaitRepairs(t, all[:2])
	if seqs := all[1].read(); len(seqs) != blockedMessages || all[0].epoch() == "" {
		t.Errorf("got the messages %v in the epoch %q, want all in a new epoch", seqs, all[0].epoch())
	}
}
