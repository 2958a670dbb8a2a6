package ring

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

const (
	joining  = clusterv1.NodeState_NODE_STATE_JOINING
	active   = clusterv1.NodeState_NODE_STATE_ACTIVE
	draining = clusterv1.NodeState_NODE_STATE_DRAINING
	down     = clusterv1.NodeState_NODE_STATE_DOWN
	left     = clusterv1.NodeState_NODE_STATE_LEFT
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// world holds a log position and the resulting state. Its methods fail the test if a
// command has an unexpected result.
type world struct {
	t     testing.TB
	state *clusterv1.State
	index uint64
	now   int64
}

// newWorld returns a cluster of active nodes with weight 100.
func newWorld(t testing.TB, nodes ...string) *world {
	t.Helper()
	w := &world{t: t, now: 1_000_000}
	w.do(&clusterv1.Bootstrap{ClusterId: "c1"})
	for _, id := range nodes {
		w.do(&clusterv1.RegisterNode{Node: node(id)})
	}
	return w
}

func node(id string) *clusterv1.Node {
	return &clusterv1.Node{
		Id: id, Incarnation: 1, PublicUrl: "ws://" + id + ":8080", PeerAddr: id + ":7946", AdminUrl: "http://" + id + ":8090",
		Weight: 100, VoterEligible: true, CommandSet: 1, Program: "1.0.0",
	}
}

// try applies a command body and returns the result, whether or not the command succeeded.
func (w *world) try(body proto.Message) *clusterv1.Result {
	w.t.Helper()
	return w.apply(command(body))
}

// apply applies a command and checks the invariants that hold for all commands.
func (w *world) apply(c *clusterv1.Command) *clusterv1.Result {
	w.t.Helper()
	w.index++
	if c.TimeMs == 0 {
		c.TimeMs = w.now
	}
	before, asked := proto.CloneOf(w.state), proto.CloneOf(c)
	after, r := Apply(w.state, w.index, 1, c)
	if !proto.Equal(before, w.state) && before != nil {
		w.t.Fatalf("apply %v changed its input", c)
	}
	if !proto.Equal(asked, c) {
		w.t.Fatalf("apply changed the command %v", asked)
	}
	w.state = after
	return r
}

// do applies a command body that must succeed.
func (w *world) do(body proto.Message) *clusterv1.Result {
	w.t.Helper()
	r := w.try(body)
	if r.GetCode() != clusterv1.Code_CODE_OK {
		w.t.Fatalf("%T: got %v: %s", body, r.GetCode(), r.GetMessage())
	}
	return r
}

// refused applies a command body that must fail with the given code.
func (w *world) refused(code clusterv1.Code, body proto.Message) *clusterv1.Result {
	w.t.Helper()
	return w.refusedCommand(code, command(body))
}

func (w *world) refusedCommand(code clusterv1.Code, c *clusterv1.Command) *clusterv1.Result {
	w.t.Helper()
	before := w.state
	r := w.apply(c)
	if r.GetCode() != code {
		w.t.Fatalf("%v: got %v (%s), want %v", c, r.GetCode(), r.GetMessage(), code)
	}
	if !proto.Equal(strip(before), strip(w.state)) {
		w.t.Fatalf("%v was refused and changed the state", c)
	}
	if code != clusterv1.Code_CODE_UNCHANGED && r.GetMessage() == "" {
		w.t.Fatalf("%v was refused without a word", c)
	}
	return r
}

// strip returns a copy of s without the cached results.
func strip(s *clusterv1.State) *clusterv1.State {
	if s == nil {
		return &clusterv1.State{}
	}
	s = proto.CloneOf(s)
	s.Answered = nil
	return s
}

func (w *world) view() *View { return NewView(w.state) }

func (w *world) node(id string) *clusterv1.Node { return nodeOf(w.state, id) }

// command wraps body in a Command.
func command(body proto.Message) *clusterv1.Command {
	c := &clusterv1.Command{CommandSet: 1, Actor: "test"}
	m := c.ProtoReflect()
	fields := m.Descriptor().Oneofs().ByName("body").Fields()
	for i := range fields.Len() {
		if fields.Get(i).Message() == body.ProtoReflect().Descriptor() {
			m.Set(fields.Get(i), m.NewField(fields.Get(i)))
			proto.Merge(m.Get(fields.Get(i)).Message().Interface(), body)
			return c
		}
	}
	panic(fmt.Sprintf("no body of type %T", body))
}

// seeded returns a random number generator. Its seed is logged if the test fails.
func seeded(t testing.TB) *rand.Rand {
	seed := uint64(time.Now().UnixNano())
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d", seed)
		}
	})
	return rand.New(rand.NewPCG(seed, seed))
}

// keys returns n random session keys.
func keys(r *rand.Rand, n int) []uint64 {
	all := make([]uint64, n)
	for i := range all {
		all[i] = Key("acme", fmt.Sprintf("%016x%06x", r.Uint64(), r.Uint32()&0xffffff))
	}
	return all
}

// ownersOf returns the owner of each key.
func ownersOf(r *Ring, keys []uint64) []string {
	all := make([]string, len(keys))
	for i, k := range keys {
		all[i], _ = r.Owner(k)
	}
	return all
}
