package placement

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// testStates returns a sequence of states of one cluster. Each state is the result of one
// more command.
func testStates(t testing.TB, cluster string) (states []*clusterv1.State) {
	t.Helper()
	var s *clusterv1.State
	for i, command := range []*clusterv1.Command{
		{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: cluster}}},
		{
			Body: &clusterv1.Command_RegisterNode{
				RegisterNode: &clusterv1.RegisterNode{Node: &clusterv1.Node{
					Id:          "n1",
					Incarnation: 1,
					PeerAddr:    "127.0.0.1:1",
					PublicUrl:   "ws://127.0.0.1:2",
					AdminUrl:    "http://127.0.0.1:3",
					Weight:      100,
					CommandSet:  1,
				}},
			},
		},
		setWeight("n1", 200),
		setWeight("n1", 300),
	} {
		command.IdempotencyKey = []byte{byte(i)}
		after, result := ring.Apply(s, uint64(i+1), 1, command)
		if result.GetCode() != clusterv1.Code_CODE_OK {
			t.Fatalf("command %d: %v", i, result)
		}
		s = after
		states = append(states, s)
	}
	return states
}

func update(s *clusterv1.State) *clusterv1.RingUpdate { return UpdateOf(ring.NewView(s), "n9") }

func openTestFollower(t testing.TB, path, cluster string) *Follower {
	t.Helper()
	f, err := OpenFollower(FollowerConfig{Path: path, NodeID: "n1", ClusterID: cluster, Logger: testLogger(t, "n1")})
	if err != nil {
		t.Fatalf("open follower: %v", err)
	}
	t.Cleanup(f.Close)
	return f
}

func TestFollower(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ring", "last.ring")
	states := testStates(t, "c1")
	f := openTestFollower(t, path, "")
	if v := f.View(); v == nil || v.State.GetVersion() != 0 || f.Update(0).GetState() != nil {
		t.Fatalf("before the first ring: %v", v.State)
	}
	changed := f.Changed()
	for i, step := range []struct {
		state *clusterv1.State
		want  bool
	}{{states[1], true}, {states[0], false}, {states[1], false}, {states[3], true}, {states[2], false}} {
		if got := f.Offer(update(step.state)); got != step.want {
			t.Fatalf("offer %d: got %v, want %v", i, got, step.want)
		}
	}
	<-changed
	if v := f.View(); v.Node("n1").GetWeight() != 300 || len(v.State.GetAnswered()) != 0 {
		t.Fatalf("got %v, want weight 300 and nothing that feeds leave out", v.State)
	}
	if f.Offer(&clusterv1.RingUpdate{ClusterId: "c1", ModifyIndex: 99}) {
		t.Fatal("an update without a state changed something")
	}
	if f.Update(0).GetState() == nil || f.Update(3).GetState() == nil || f.Update(4).GetState() != nil ||
		f.Update(9).GetState() != nil {
		t.Fatal("Update tells the wrong askers")
	}
	if f.Rejected() != 0 {
		t.Fatalf("%d rejected: want none, as older ones are ordinary", f.Rejected())
	}
	f.Close()
	if f.Offer(update(states[3])) {
		t.Fatal("an update was taken after Close")
	}

	f = openTestFollower(t, path, "c1")
	if v := f.View(); v.Node("n1").GetWeight() != 300 || f.ClusterID() != "c1" {
		t.Fatalf("after a restart: %v", v.State)
	}
	if _, err := OpenFollower(FollowerConfig{Path: path, ClusterID: "c2"}); !errors.Is(err, ErrOtherCluster) {
		t.Fatalf("file of another cluster: got %v, want ErrOtherCluster", err)
	}
}

// TestFollowerRefuses verifies that a Follower rejects damaged updates and updates from
// another cluster.
func TestFollowerRefuses(t *testing.T) {
	states, others := testStates(t, "c1"), testStates(t, "c2")
	hash := proto.CloneOf(states[3])
	hash.RingHash++
	unsorted := proto.CloneOf(states[3])
	unsorted.Nodes = append(unsorted.Nodes, unsorted.Nodes[0])
	nameless := update(states[3])
	nameless.ClusterId = "c2"
	for name, u := range map[string]*clusterv1.RingUpdate{
		"another cluster": update(others[3]),
		"another hash":    update(hash),
		"unsorted":        update(unsorted),
		"two names":       nameless,
		"no name":         {State: &clusterv1.State{ModifyIndex: 9}},
	} {
		f := openTestFollower(t, "", "")
		f.Offer(update(states[1]))
		if f.Offer(u) || f.Rejected() != 1 || f.View().State.GetModifyIndex() != 2 {
			t.Errorf("%s: taken, or not counted: rejected %d, view %v", name, f.Rejected(), f.View().State)
		}
	}
}

// TestFollowerTerms verifies that a later term takes precedence over a higher index. This
// case arises after a lost cluster is restored.
func TestFollowerTerms(t *testing.T) {
	states := testStates(t, "c1")
	f := openTestFollower(t, "", "c1")
	later := proto.CloneOf(states[2])
	later.Term = 2
	if !f.Offer(update(states[3])) || !f.Offer(update(later)) || f.Offer(update(states[3])) {
		t.Fatal("want term 1 index 4, then term 2 index 3, and no way back")
	}
}

// TestFollowerDamage verifies that a damaged ring file is kept for inspection and does not
// prevent startup.
func TestFollowerDamage(t *testing.T) {
	states := testStates(t, "c1")
	for name, damage := range map[string]func([]byte) []byte{
		"empty":   func([]byte) []byte { return nil },
		"cut":     func(b []byte) []byte { return b[:len(b)/2] },
		"flipped": func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
		"text":    func([]byte) []byte { return []byte("hello") },
	} {
		path := filepath.Join(t.TempDir(), "last.ring")
		f := openTestFollower(t, path, "")
		f.Offer(update(states[3]))
		f.Close()
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, damage(b), 0o600); err != nil {
			t.Fatal(err)
		}
		f = openTestFollower(t, path, "")
		if f.View().State.GetVersion() != 0 {
			t.Errorf("%s: a damaged file was used", name)
		}
		if _, err := os.Stat(path + damagedSuffix); err != nil {
			t.Errorf("%s: %v: want the damaged file set aside", name, err)
		}
		if !f.Offer(update(states[2])) {
			t.Errorf("%s: no ring taken afterwards", name)
		}
	}
}

// TestFollowerDisk verifies that a Follower keeps accepting updates if it cannot write to
// disk.
func TestFollowerDisk(t *testing.T) {
	dir := t.TempDir()
	f := openTestFollower(t, filepath.Join(dir, "sub", "last.ring"), "")
	if err := os.WriteFile(filepath.Join(dir, "sub"), nil, 0o600); err != nil {
		// Put a file where the Follower expects a directory.
		t.Fatal(err)
	}
	if !f.Offer(update(testStates(t, "c1")[3])) || f.View().Node("n1").GetWeight() != 300 {
		t.Fatal("the ring was not taken")
	}
	testkit.Eventually(t, "the failure is counted", func() bool { return f.SaveErrors() == 1 })
}

func TestFollowerWait(t *testing.T) {
	states := testStates(t, "c1")
	f := openTestFollower(t, "", "")
	got := make(chan *ring.View, 1)
	go func() {
		v, _ := f.Wait(testContext(t), 3)
		got <- v
	}()
	f.Offer(update(states[1]))
	f.Offer(update(states[3]))
	if v := <-got; v == nil || v.State.GetModifyIndex() != 4 {
		t.Fatalf("got %v, want index 4", v)
	}
	ctx, cancel := context.WithCancel(testContext(t))
	cancel()
	if _, err := f.Wait(ctx, 4); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want context.Canceled", err)
	}
}
