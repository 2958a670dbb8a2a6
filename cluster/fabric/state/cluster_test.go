//go:build slow

package state_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/lagtest"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// openCluster starts a node on each server, and a stream with three replicas.
func openCluster(t *testing.T, trio *lagtest.Trio) (nodes []*node) {
	for i, url := range trio.URLs {
		nodes = append(nodes, openNode(t, fmt.Sprint("n", i), "", func(c *fabric.Config) {
			c.Classes[0].Replicas, c.Reconcile = len(trio.URLs), func() bool { return i == 0 }
			if c.URL = url; url == "" {
				c.Embedded.Listen, c.Embedded.StoreDir, c.Embedded.Cluster = "127.0.0.1:0", t.TempDir(), trio.Clusters[i]
			}
		}))
	}
	for _, n := range nodes {
		n.waitReady()
	}
	return nodes
}

// A copy that had read ahead from a follower once took the leader's older record for a loss, and ended the epoch.
func TestLaggingLeaderIsNoLoss(t *testing.T) {
	for name, isEmbedded := range map[string]bool{"embedded": true, "external": false} {
		t.Run(name, func(t *testing.T) {
			trio := lagtest.NewTrio(t, isEmbedded)
			nodes := openCluster(t, trio)
			nodes[0].write(set("a", "1"))
			before := nodes[0].write(set("b", "1"))
			fabrics := []*fabric.Fabric{nodes[0].fabric, nodes[1].fabric, nodes[2].fabric}
			next := &nats.Msg{Subject: subject, Data: nodes[0].EncodeNext(tenant, board)}
			lag := lagtest.Start(trio, fabrics, fabric.ServerOf, stream, subject+".other", next)
			for range 3 {
				for _, n := range nodes[1:] { // the first read loads the copy, and the others compare it with the leader
					n.expectRead("a=1 b=1")
				}
			}
			if lag.Remaining() == 0 {
				t.Fatal("the leader has caught up too early")
			}
			lag.CatchUp()
			testkit.Eventually(t, "the leader catches up", func() bool { return lag.Remaining() == 0 })
			for _, n := range nodes {
				if at := n.write(set("c", "1")); at.Incarnation != before.Incarnation {
					t.Errorf("got the epoch %s, want %s", at.Incarnation, before.Incarnation)
				}
			}
		})
	}
}

// A steadyWriter appends increasing numbers to its own key and awaits each result. It sends
// no offsets, so only the store can prevent duplicates.
type steadyWriter struct {
	key       string
	confirmed []int
	count     atomic.Int64
}

func (w *steadyWriter) run(n *node, stop <-chan struct{}) {
	for i := 0; ; i++ {
		// The second operation makes the log grow much faster than the state.
		_, err := n.try("", updateOf(add(w.key, strconv.Itoa(i)+","), set("cursor-"+w.key, filler(500))))
		pause := time.Duration(0)
		if err == nil {
			w.confirmed = append(w.confirmed, i)
			w.count.Add(1)
		} else {
			pause = 50 * time.Millisecond
		}
		select {
		case <-stop:
			return
		case <-time.After(pause):
		}
	}
}

// check verifies that the key contains each confirmed number, and no number twice or out of
// order.
func (w *steadyWriter) check(t *testing.T, keys map[string]string) {
	missing, last := w.confirmed, -1
	for text := range strings.FieldsFuncSeq(keys[w.key], func(r rune) bool { return r == ',' }) {
		i, err := strconv.Atoi(text)
		if err != nil || i <= last {
			t.Fatalf("%s: %q follows %d", w.key, text, last)
		}
		last = i
		if len(missing) > 0 && missing[0] == i {
			missing = missing[1:]
		}
	}
	if len(missing) > 0 {
		t.Errorf("%s: the confirmed write %d is missing", w.key, missing[0])
	}
}

// TestCompactionOnThreeReplicas writes to one channel from every node, and stops the node that
// has the stream's leader in between.
func TestCompactionOnThreeReplicas(t *testing.T) {
	t.Parallel()
	const writersPerNode = 4
	nodes, writers := openCluster(t, lagtest.NewTrio(t, true)), make([][writersPerNode]steadyWriter, 3)
	stop, running := make(chan struct{}), new(sync.WaitGroup)
	halt := sync.OnceFunc(func() { close(stop); running.Wait() })
	defer halt()
	for _, n := range nodes {
		n.watch()
	}
	start := time.Now()
	for i, n := range nodes {
		for j := range writers[i] {
			w := &writers[i][j]
			w.key = fmt.Sprint(i, "-", j)
			running.Go(func() { w.run(n, stop) })
		}
	}
	writes := func(i int) (sum int64) {
		for j := range writers[i] {
			sum += writers[i][j].count.Load()
		}
		return sum
	}
	compactions := func() uint64 {
		return nodes[0].Stats().Compactions + nodes[1].Stats().Compactions + nodes[2].Stats().Compactions
	}
	// Each compaction has its own timeout, so that the test does not depend on the machine's speed.
	awaitCompactions := func(n int) {
		if testkit.Sampled() {
			n /= 2
		}
		for range n {
			from := compactions()
			testkit.Eventually(t, "another compaction", func() bool { return compactions() > from })
		}
	}
	awaitCompactions(20)
	counts := []int64{writes(0), writes(1), writes(2)}
	t.Logf("%.0f writes per second; by node: %v; %+v",
		float64(counts[0]+counts[1]+counts[2])/time.Since(start).Seconds(), counts, nodes[0].Stats())
	if 4*slices.Min(counts) < slices.Max(counts) {
		t.Errorf("a node is starved; writes by node: %v", counts)
	}

	leader := slices.Index([]string{"n0", "n1", "n2"}, nodes[0].fabric.Streams()[0].Replicas.Leader)
	nodes[leader].close()
	a, b := (leader+1)%3, (leader+2)%3
	fromA, fromB := writes(a), writes(b)
	awaitCompactions(10)
	testkit.Eventually(t, "writes under a new leader", func() bool {
		return writes(a) > fromA+100 && writes(b) > fromB+100
	})
	halt()

	keys, _ := nodes[a].read(board)
	for i := range writers {
		for j := range writers[i] {
			writers[i][j].check(t, keys)
		}
	}
	nodes[a].expect(format(keys))
	nodes[b].expect(format(keys))

	if testkit.RaceEnabled {
		return // see skipIfRace
	}
	// The leader's response for this record exceeds max_payload, and crosses a route for one node.
	large := &clientv1.Update{Channel: channelNumber(1), Ops: []*op{set("a", filler(950<<10))}}
	nodes[a].expectCode(0, large)
	for _, n := range []*node{nodes[a], nodes[b]} {
		if keys, _ := n.read(large.Channel); len(keys["a"]) != 950<<10 {
			t.Errorf("got a value of %d bytes", len(keys["a"]))
		}
	}
	openNode(t, "new", nodes[b].fabric.URL(), func(c *fabric.Config) { c.Reconcile = func() bool { return false } }).
		waitReady().expectRead(format(keys))
}
