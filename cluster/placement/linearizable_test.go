//go:build slow

package placement

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// input is a client's request to read or write one register. Each register is the weight of
// a node.
type input struct {
	node  string
	write bool
	value uint32
}

// registers is the sequential model. It has one read/write register for the weight of each
// node.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		byNode := map[string][]porcupine.Operation{}
		for _, op := range history {
			node := op.Input.(input).node
			byNode[node] = append(byNode[node], op)
		}
		for _, part := range byNode {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return uint32(100) },
	Step: func(state, in, out any) (bool, any) {
		if in := in.(input); in.write {
			return true, in.value
		}
		return out.(uint32) == state.(uint32), state
	},
	DescribeOperation: func(in, out any) string { return fmt.Sprint(in, " → ", out) },
}

// workload runs clients that read and write while faults are injected into the cluster.
type workload struct {
	cluster *testCluster
	nodes   []string
	start   time.Time
	ended   atomic.Int64 // number of completed operations
	value   atomic.Uint32

	mu      sync.Mutex
	history []porcupine.Operation // guarded by mu
}

// TestLinearizable verifies that reads and writes are linearizable. Clients set and read
// weights through any voter while leaders are partitioned, closed or replaced. A command
// with an unknown outcome is retried with the same idempotency key until a voter returns a
// result.
func TestLinearizable(t *testing.T) {
	seed := testkit.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	w := &workload{nodes: []string{"n1", "n2", "n3"}, start: time.Now()}
	w.cluster, _ = three(t, nil)

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for id := range 4 {
		own := rand.New(rand.NewPCG(seed, uint64(id+1)))
		clients.Go(func() { w.client(ctx, id, own) })
	}
	w.faults(t, random)
	cancel()
	clients.Wait()

	result, info := porcupine.CheckOperationsVerbose(registers, w.history, testkit.Patience)
	if result != porcupine.Ok {
		t.Errorf("seed %d: %d operations: %v", seed, len(w.history), result)
		if path := t.ArtifactDir() + "/history.html"; porcupine.VisualizePath(registers, info, path) == nil {
			t.Log("see, with -artifacts,", path)
		}
	}
	t.Logf("%d operations, %d of them answered", len(w.history), w.ended.Load())
}

// faults injects six faults and lets the clients make progress between them.
func (w *workload) faults(t *testing.T, random *rand.Rand) {
	for range 6 {
		w.progress(t, 40)
		leader := w.cluster.leader()
		switch random.IntN(4) {
		case 0:
			t.Log("cut off the leader", leader.cfg.NodeID)
			w.cluster.net.partition(leader.cfg.NodeID)
			w.progress(t, 40)
			w.cluster.net.partition()
		case 1:
			node := w.nodes[random.IntN(3)]
			t.Log("cut off", node)
			w.cluster.net.partition(node)
			w.progress(t, 40)
			w.cluster.net.partition()
		case 2:
			t.Log("stop the leader", leader.cfg.NodeID)
			_ = leader.streams.Close() // abruptly, while commands are in progress
			w.cluster.stop(leader)
			w.progress(t, 40)
			w.cluster.start(leader.cfg.NodeID)
		case 3:
			t.Log("move leadership from", leader.cfg.NodeID)
			_ = leader.TransferLeadership(testContext(t), "") // a failed transfer changes nothing
		}
	}
	w.progress(t, 40)
}

// progress waits until the given number of additional operations have completed.
func (w *workload) progress(t *testing.T, more int64) {
	t.Helper()
	want := w.ended.Load() + more
	testkit.Eventually(t, "clients get on", func() bool { return w.ended.Load() >= want })
}

// client sends requests until ctx is done.
func (w *workload) client(ctx context.Context, id int, random *rand.Rand) {
	for ctx.Err() == nil {
		in := input{node: w.nodes[random.IntN(len(w.nodes))], write: random.IntN(2) == 0}
		op := porcupine.Operation{ClientId: id, Call: int64(time.Since(w.start))}
		if in.write {
			in.value = w.value.Add(1) // every write uses a unique value
		}
		op.Input = in
		out, done, possible := w.run(ctx, in, random)
		op.Output, op.Return = out, int64(time.Since(w.start))
		if !done {
			if !in.write || !possible {
				continue // a failed read provides no information
			}
			op.Return = math.MaxInt64 // the write may take effect at any later time
		} else {
			w.ended.Add(1)
		}
		w.mu.Lock()
		w.history = append(w.history, op)
		w.mu.Unlock()
	}
}

// run sends an operation to one voter after another until it completes. The possible result
// is true if a write without a response may have been applied.
func (w *workload) run(ctx context.Context, in input, random *rand.Rand) (out uint32, done, possible bool) {
	command := setWeight(in.node, in.value) // weights are limited to 10000, which also limits the number of writes
	command.IdempotencyKey = fmt.Appendf(nil, "write %d", in.value)
	ticker := time.NewTicker(3 * time.Millisecond)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if g := w.cluster.node(w.nodes[random.IntN(len(w.nodes))]); g != nil {
			if in.write {
				_, err := w.write(ctx, g, command)
				if err == nil {
					return 0, true, true
				}
				possible = possible || errors.Is(err, ErrUnknownOutcome)
			} else if v, _, err := w.read(ctx, g); err == nil {
				return v.Node(in.node).GetWeight(), true, false
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	return 0, false, possible
}

func (w *workload) write(ctx context.Context, g *Group, command *clusterv1.Command) (*clusterv1.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, attempt)
	defer cancel()
	return g.Propose(ctx, command)
}

func (w *workload) read(ctx context.Context, g *Group) (*ring.View, ReadInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, attempt)
	defer cancel()
	return g.Read(ctx, Linearizable)
}
