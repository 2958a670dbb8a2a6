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

// input is what a client asked of one register, the weight of a node.
type input struct {
	node  string
	write bool
	value uint32
}

// registers is the model: a weight a node, read and written.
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

// workload is clients that read and write while the cluster suffers.
type workload struct {
	cluster *testCluster
	nodes   []string
	start   time.Time
	ended   atomic.Int64 // operations with an answer
	value   atomic.Uint32

	mu      sync.Mutex
	history []porcupine.Operation // guarded by mu
}

// TestLinearizable: clients set and read weights through whichever voter
// answers, while leaders are cut off, closed and moved. What they saw must be
// explained by one order. Commands whose outcome is unknown are asked again
// with their key until one of the voters answers.
func TestLinearizable(t *testing.T) {
	testkit.SkipIfShort(t)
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

// faults breaks the cluster six times, with work in between.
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
			_ = leader.streams.Close() // at once, with commands under way
			w.cluster.stop(leader)
			w.progress(t, 40)
			w.cluster.start(leader.cfg.NodeID)
		case 3:
			t.Log("move leadership from", leader.cfg.NodeID)
			_ = leader.TransferLeadership(testContext(t), "") // may fail: then nothing happened
		}
	}
	w.progress(t, 40)
}

// progress waits for more answers.
func (w *workload) progress(t *testing.T, more int64) {
	t.Helper()
	want := w.ended.Load() + more
	testkit.Eventually(t, "clients get on", func() bool { return w.ended.Load() >= want })
}

// client asks until ctx ends.
func (w *workload) client(ctx context.Context, id int, random *rand.Rand) {
	for ctx.Err() == nil {
		in := input{node: w.nodes[random.IntN(len(w.nodes))], write: random.IntN(2) == 0}
		op := porcupine.Operation{ClientId: id, Call: int64(time.Since(w.start))}
		if in.write {
			in.value = w.value.Add(1) // each is written once
		}
		op.Input = in
		out, done, possible := w.run(ctx, in, random)
		op.Output, op.Return = out, int64(time.Since(w.start))
		if !done {
			if !in.write || !possible {
				continue // a read without an answer says nothing
			}
			op.Return = math.MaxInt64 // may take effect at any time
		} else {
			w.ended.Add(1)
		}
		w.mu.Lock()
		w.history = append(w.history, op)
		w.mu.Unlock()
	}
}

// run asks one voter after the other. possible is whether a write that was not
// answered may have been carried out.
func (w *workload) run(ctx context.Context, in input, random *rand.Rand) (out uint32, done, possible bool) {
	command := setWeight(in.node, in.value) // at most 10000, so there are as many writes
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
