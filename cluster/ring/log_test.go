package ring

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// randomLog returns random commands that imitate operators, control loops and delayed
// messages. Most of the commands are valid.
func randomLog(random *rand.Rand, length int) []*clusterv1.Command {
	log := []*clusterv1.Command{command(&clusterv1.Bootstrap{ClusterId: "c1"})}
	for i := range length {
		c := command(randomBody(random))
		c.TimeMs = int64(1000 * i)
		c.Automatic = random.IntN(3) == 0
		if random.IntN(3) == 0 {
			c.IdempotencyKey = fmt.Append(nil, "k", random.IntN(length))
		}
		if random.IntN(10) == 0 {
			c.IfModifyIndex = random.Uint64N(uint64(length))
		}
		log = append(log, c)
	}
	return log
}

// randomBody returns a random command body that refers to one of a few nodes.
func randomBody(random *rand.Rand) proto.Message {
	id := fmt.Sprint("n", random.IntN(6))
	incarnation := 1 + random.Uint64N(3)
	name := fmt.Sprint("x", random.IntN(3))
	switch random.IntN(20) {
	case 0, 1, 2, 3:
		n := node(id)
		n.Incarnation, n.Weight = incarnation, random.Uint32N(300)
		if random.IntN(20) == 0 {
			n.Weight = 20_000
		}
		return &clusterv1.RegisterNode{Node: n, Joining: random.IntN(5) == 0, JoinToken: []string{"", name}[random.IntN(2)]}
	case 4, 5:
		return &clusterv1.SetNodeState{Id: id, Incarnation: incarnation, State: clusterv1.NodeState(random.IntN(6)), Reason: "random"}
	case 6, 7:
		return &clusterv1.SetWeight{Id: id, Weight: random.Uint32N(300)}
	case 8, 9:
		return &clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{
			{Id: id, Incarnation: incarnation, HealthPermille: 250 * random.Uint32N(5)},
			{Id: "n0", Incarnation: 1, HealthPermille: 250 * random.Uint32N(5)},
		}}
	case 10:
		return &clusterv1.RemoveNode{Id: id, Force: random.IntN(2) == 0}
	case 11:
		return &clusterv1.StartDrain{Id: id, Drain: &clusterv1.Drain{Id: name, Rate: random.Uint32N(100)}}
	case 12:
		return &clusterv1.CancelDrain{Id: id}
	case 13:
		return &clusterv1.SetPin{Pin: &clusterv1.Pin{Key: "acme/" + name, Node: []string{"", id}[random.IntN(2)]}}
	case 14:
		return &clusterv1.SetRingConfig{Config: &clusterv1.RingConfig{PointsPerWeight_100: 1 + random.Uint32N(300), MaxPoints: 1 + random.Uint32N(4000)}}
	case 15:
		return &clusterv1.Freeze{On: random.IntN(3) == 0, Reason: name}
	case 16:
		return &clusterv1.PutJoinToken{Token: &clusterv1.JoinToken{Id: name, Hash: make([]byte, 32), ExpiresMs: random.Int64N(1_000_000), UsesLeft: random.Uint32N(3)}}
	case 17:
		return &clusterv1.DeleteJoinToken{Id: name}
	case 18:
		return &clusterv1.StartRebalance{Rebalance: &clusterv1.Rebalance{Id: fmt.Sprint("r", random.IntN(50)), Rate: 5, Transfers: []*clusterv1.Transfer{
			{From: id, To: fmt.Sprint("n", random.IntN(6)), Sessions: 1 + random.Uint32N(10)},
		}}}
	}
	return &clusterv1.ReportRebalance{Id: fmt.Sprint("r", random.IntN(50)), Transfers: []*clusterv1.Transfer{{From: id, To: "n1", Sessions: 10, Moved: random.Uint32N(12)}}}
}

// replay applies a log and checks the invariants after each command. It returns the encoded
// final state.
func replay(t *testing.T, log []*clusterv1.Command) []byte {
	t.Helper()
	var s *clusterv1.State
	for i, c := range log {
		before := proto.CloneOf(s)
		after, r := Apply(s, uint64(i+1), 1, c)
		if s != nil && !proto.Equal(before, s) {
			t.Fatalf("entry %d, %v: the state before it was changed", i+1, c)
		}
		checkStep(t, before, after, r, uint64(i+1))
		s = after
	}
	return snapshot(t, s)
}

// checkStep checks the invariants that must hold after every command.
func checkStep(t *testing.T, before, after *clusterv1.State, r *clusterv1.Result, index uint64) {
	t.Helper()
	if err := Check(after); err != nil {
		t.Fatalf("entry %d: %v", index, err)
	}
	if changed := !proto.Equal(strip(before), strip(after)); changed && (r.GetCode() != clusterv1.Code_CODE_OK || after.GetModifyIndex() != index) {
		t.Fatalf("entry %d: %v, and the state is another one of index %d", index, r, after.GetModifyIndex())
	}
	was, is := NewView(before), NewView(after)
	placed := was.Ring.Hash() != is.Ring.Hash() || !samePins(was.State, is.State)
	if grew := is.State.GetVersion() - was.State.GetVersion(); placed && grew != 1 || !placed && grew != 0 {
		t.Fatalf("entry %d: placement changed: %v, and the version grew by %d", index, placed, grew)
	}
	if is.Ring.Hash() != after.GetRingHash() && after.GetClusterId() != "" {
		t.Fatalf("entry %d: ring_hash is not that of the ring", index)
	}
}

// TestLogIsDeterministic verifies that the same log always produces the same bytes, even if
// the replay restarts from a snapshot partway through.
func TestLogIsDeterministic(t *testing.T) {
	random := seeded(t)
	for range 5 {
		log := randomLog(random, 150)
		first := replay(t, log)
		if again := replay(t, log); !bytes.Equal(first, again) {
			t.Fatal("the same log made two states")
		}
		if resumed := replayFromMiddle(t, log, random.IntN(len(log))); !bytes.Equal(first, resumed) {
			t.Fatal("a snapshot in the middle of the log made another state")
		}
	}
}

func replayFromMiddle(t *testing.T, log []*clusterv1.Command, middle int) []byte {
	t.Helper()
	var s *clusterv1.State
	for i, c := range log {
		if i == middle {
			restored, err := ReadSnapshot(bytes.NewReader(snapshot(t, s)))
			if err != nil {
				t.Fatal(err)
			}
			s = restored
		}
		s, _ = Apply(s, uint64(i+1), 1, c)
	}
	return snapshot(t, s)
}

// FuzzApply applies arbitrary log entries. It verifies that the state always passes Check,
// that no command is partially applied, and that two voters reach the same state.
func FuzzApply(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, c := range randomLog(random, 60) {
		b, err := proto.Marshal(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	start := goldenWorld(f).state
	want := proto.CloneOf(start)
	f.Fuzz(func(t *testing.T, b []byte) {
		c := &clusterv1.Command{}
		if proto.Unmarshal(b, c) != nil {
			return
		}
		defer func() {
			var halt *HaltError
			if r := recover(); r != nil {
				if err, _ := r.(error); !errors.As(err, &halt) {
					panic(r)
				}
			}
		}()
		after, r := Apply(start, 1000, 2, c)
		if !proto.Equal(start, want) {
			t.Fatalf("%v changed the state before it", c)
		}
		checkStep(t, want, after, r, 1000)
		if again, _ := Apply(start, 1000, 2, c); !bytes.Equal(snapshot(t, again), snapshot(t, after)) {
			t.Fatalf("%v made two states", c)
		}
	})
}
