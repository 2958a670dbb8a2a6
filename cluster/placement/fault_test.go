//go:build slow

package placement

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// three starts a cluster of three registered voters. It returns the cluster and its leader.
func three(t testing.TB, change func(*Config, *Deps)) (*testCluster, *Group) {
	c := newTestCluster(t, change)
	leader := c.bootstrap("n1", "n2", "n3")
	c.register("n1", "n2", "n3")
	return c, leader
}

// TestLeaderCutOff verifies that a partitioned leader completes no requests and reports an
// unknown outcome for a pending command. Retrying with the same key on the next leader must
// apply the command exactly once.
func TestLeaderCutOff(t *testing.T) {
	c, _ := three(t, nil)
	c.do(setWeight("n1", 150))
	var old *Group
	var err error
	// On a busy machine, the leader may have stepped down already.
	testkit.Eventually(t, "a leader that is cut off is asked before it knows", func() bool {
		c.net.partition()
		old = c.leader()
		c.net.partition(old.cfg.NodeID)
		_, err = old.Propose(testContext(t), setWeight("n1", 200))
		return !errors.Is(err, ErrNoLeader)
	})
	var unknown *UnknownOutcomeError
	if !errors.As(err, &unknown) || !errors.Is(err, ErrUnknownOutcome) || len(unknown.IdempotencyKey) == 0 {
		t.Fatalf("propose at a leader that is cut off: got %v, want *UnknownOutcomeError", err)
	}

	again := setWeight("n1", 200)
	again.IdempotencyKey = unknown.IdempotencyKey
	first := c.do(again)
	c.do(setWeight("n2", 77))
	if second := c.do(again); second.GetModifyIndex() != first.GetModifyIndex() {
		t.Fatalf("same key: got %v, then %v", first, second)
	}

	ctx, cancel := context.WithTimeout(testContext(t), time.Second)
	defer cancel()
	if v, _, err := old.Read(ctx, Linearizable); err == nil {
		t.Fatalf("linearizable read in the minority answered weight %d", v.Node("n1").GetWeight())
	}
	testkit.Eventually(t, "the old leader steps down", func() bool { return !old.IsLeader() })
	if _, _, err := old.Read(ctx, Leader); err == nil {
		t.Fatal("leader read in the minority answered")
	}
	if _, err := old.Propose(ctx, setWeight("n1", 1)); !errors.Is(err, ErrNoLeader) {
		t.Fatalf("propose in the minority: got %v, want ErrNoLeader", err)
	}
	v, info, err := old.Read(ctx, Stale)
	if err != nil || v.Node("n1").GetWeight() != 150 || info.Leader != "" {
		t.Fatalf("stale read in the minority: got %v, %+v, %v, want weight 150 and no leader", v.Node("n1"), info, err)
	}

	c.net.partition()
	for _, g := range c.running() {
		weightAt(t, g, "n1", 200)
		weightAt(t, g, "n2", 77)
	}
}

// TestAlone verifies that a restarted voter serves the last ring while the other two voters
// are down. Once all three are running again, they must elect a leader.
func TestAlone(t *testing.T) {
	c, leader := three(t, nil)
	const commands = 30
	for i := range uint32(commands) {
		c.do(setWeight("n1", 101+i))
		// Wait for each member, or a lagging follower would store several entries together.
		for _, g := range c.running() {
			weightAt(t, g, "n1", 101+i)
		}
	}
	cluster := leader.ClusterID()
	for _, g := range c.running() {
		c.stop(g)
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		g := c.start(node)
		// The stored commit index lags by one command on the leader and by up to two
		// commands on a follower.
		if got := g.View().Node("n1").GetWeight(); got < 101+commands-3 || g.ClusterID() != cluster {
			t.Fatalf("%s alone: weight %d of cluster %q, want at least %d of %q",
				node, got, g.ClusterID(), 101+commands-3, cluster)
		}
		if _, _, err := g.Read(testContext(t), Stale); err != nil {
			t.Fatalf("stale read alone: %v", err)
		}
		if node != "n3" { // two running voters would form a majority
			c.stop(g)
		}
	}
	c.start("n1")
	c.start("n2")
	weightAt(t, c.leader(), "n1", 100+commands)
	c.do(setWeight("n1", 1))
}

// TestManyCommittedLogs verifies that a voter restarts with a long committed log. On its
// own, raft 1.8.0 hangs if it has to replay more than 128 batches.
func TestManyCommittedLogs(t *testing.T) {
	c := newTestCluster(t, nil)
	g := c.bootstrap("n1")
	c.register("n1")
	c.stop(g)
	s := openTestStore(t, filepath.Join(c.dir("n1"), logFile))
	last, err := s.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	const many = 140 * maxBatch
	data := mustMarshal(t, setWeight("n1", 321))
	logs := entries(last+1, last+many)
	for _, entry := range logs {
		entry.Term, entry.Data = 2, data
	}
	_ = s.StageCommitIndex(last + many)
	mustStore(t, s, logs)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	g = c.start("n1")
	if got := g.View().Node("n1").GetWeight(); got != 321 {
		t.Fatalf("weight %d right after the start, want 321", got)
	}
	c.do(setWeight("n1", 5))
}

// TestFarBehind verifies that a member receives a snapshot if the log was truncated while
// the member was offline.
func TestFarBehind(t *testing.T) {
	c, _ := three(t, func(cfg *Config, _ *Deps) { cfg.TrailingLogs = 1 })
	away := c.node("n1")
	c.stop(away)
	for i := range uint32(40) {
		c.do(setWeight("n3", 200+i))
	}
	for _, g := range c.running() { // any of them may become the leader later
		weightAt(t, g, "n3", 239)
		if err := g.Snapshot(testContext(t)); err != nil {
			t.Fatalf("snapshot: %v", err)
		}
		if first, err := g.store.FirstIndex(); err != nil || first < 30 {
			t.Fatalf("the log begins at %d (%v): want it shortened", first, err)
		}
	}
	c.do(setWeight("n3", 999))
	back := c.start(away.cfg.NodeID)
	weightAt(t, back, "n3", 999)
	sameState(t, back.View(), c.leader().View())
	if list, err := back.snaps.List(); err != nil || len(list) == 0 {
		t.Fatalf("snapshots of the member that was away: %d, %v, want the leader's", len(list), err)
	}
}

// TestRestore verifies that Restore brings back the contents of a backup while versions and
// indexes continue to increase.
func TestRestore(t *testing.T) {
	c, _ := three(t, nil)
	c.do(setWeight("n1", 42))
	leader := c.leader()
	from, err := leader.OpenSnapshot(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	backup := readAll(t, from)
	c.do(setWeight("n1", 43))
	before := leader.View().State

	if err := leader.Restore(testContext(t), bytes.NewReader(backup[:len(backup)-9])); err == nil {
		t.Fatal("a damaged backup was restored")
	}
	for _, g := range c.running() {
		if g != leader && g.Restore(testContext(t), bytes.NewReader(backup)) == nil {
			t.Fatal("a follower restored a backup")
		}
	}
	if err := leader.Restore(testContext(t), bytes.NewReader(backup)); err != nil {
		t.Fatalf("restore: %v", err)
	}
	for _, g := range c.running() {
		testkit.Eventually(t, "a newer state", func() bool { return isNewer(g.View().State, before) })
		weightAt(t, g, "n1", 42)
		after := g.View().State
		if after.GetVersion() <= before.GetVersion() || after.GetClusterId() != before.GetClusterId() {
			t.Fatalf("after a restore: version %d, index %d, cluster %s; before %d, %d, %s",
				after.GetVersion(), after.GetModifyIndex(),
				after.GetClusterId(), before.GetVersion(), before.GetModifyIndex(), before.GetClusterId())
		}
	}
	c.do(setWeight("n1", 44))

	other := newTestCluster(t, nil)
	g := other.bootstrap("m1")
	if err := g.Restore(testContext(t), bytes.NewReader(backup)); err != nil {
		t.Fatalf("restore into another cluster: %v", err)
	}
	if got := g.View(); got.State.GetClusterId() != g.ClusterID() || got.Node("n1").GetWeight() != 42 {
		t.Fatalf("got cluster %s with %v, want %s with weight 42",
			got.State.GetClusterId(), got.Node("n1"), g.ClusterID())
	}
	other.do(setWeight("n1", 45))
	other.stop(g)
	g = other.start("m1")
	other.leader()
	weightAt(t, g, "n1", 45)
}

func TestTransfer(t *testing.T) {
	c, _ := three(t, nil)
	leader := c.leader()
	nodes := []string{"n1", "n2", "n3"}
	to := nodes[(slices.Index(nodes, leader.cfg.NodeID)+1)%3]
	if err := leader.TransferLeadership(testContext(t), "n9"); err == nil {
		t.Fatal("leadership went to a stranger")
	}
	if err := leader.TransferLeadership(testContext(t), to); err != nil {
		t.Fatalf("transfer to %s: %v", to, err)
	}
	testkit.Eventually(t, to+" leads", func() bool { return c.node(to).IsLeader() })
	var other *NotLeaderError
	testkit.Eventually(t, "the old leader knows the new one", func() bool {
		return errors.As(leader.TransferLeadership(testContext(t), ""), &other)
	})
	testkit.Eventually(t, "only the leader's heartbeats have a longer pause", func() bool {
		return !slices.ContainsFunc(nodes, func(id string) bool {
			timeout := c.node(id).raft.ReloadableConfig().HeartbeatTimeout
			return timeout < leader.cfg.HeartbeatTimeout || (timeout > leader.cfg.HeartbeatTimeout) != (id == to)
		})
	})
	if err := c.node(to).TransferLeadership(testContext(t), ""); err != nil {
		t.Fatalf("transfer to anyone: %v", err)
	}
	testkit.Eventually(t, "another one leads", func() bool { return c.leader().cfg.NodeID != to })
}

// TestMembers verifies that members can be added, promoted, demoted and removed. It also
// verifies that a member is reachable after restarting with a new address.
func TestMembers(t *testing.T) {
	var peers []Voter
	c := newTestCluster(t, func(cfg *Config, _ *Deps) { cfg.Peers = peers })
	leader := c.bootstrap("n1")
	c.register("n1")
	c.start("n2")
	_, index, err := leader.Servers()
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.AddNonvoter(testContext(t), "n2", "", 0); err == nil {
		t.Fatal("a member without an address was added")
	}
	if err := leader.AddNonvoter(testContext(t), "n2", "nowhere", 0); err == nil {
		t.Fatal("a member with a bad address was added")
	}
	if err := leader.AddNonvoter(testContext(t), "n2", c.net.addr("n2"), index); err != nil {
		t.Fatalf("add: %v", err)
	}
	weightAt(t, c.node("n2"), "n1", 100)
	if err := leader.AddVoter(testContext(t), "n2", "", index); !errors.Is(err, ErrConflict) {
		t.Fatalf("change for an older configuration: got %v, want ErrConflict", err)
	}
	if err := leader.AddVoter(testContext(t), "n2", "", 0); err != nil {
		t.Fatalf("promote: %v", err)
	}
	c.register("n2")
	wantServers(t, leader, Server{"n1", c.net.addr("n1"), true}, Server{"n2", c.net.addr("n2"), true})

	c.stop(c.node("n2"))
	if result, err := leader.Propose(shortContext(t), setWeight("n1", 6)); err == nil {
		t.Fatalf("a command was committed without a majority: %v", result)
	}
	c.stop(leader)
	c.net.discardAddress("n2") // n2 gets a new port, and there is no quorum to update its record
	c.start("n2")
	peers = c.voters("n2")
	c.start("n1")
	c.leader()
	c.registerAs("n2", 2, "")
	c.do(setWeight("n1", 7))
	weightAt(t, c.node("n2"), "n1", 7)

	leader = c.leader()
	other := "n2"
	if leader.cfg.NodeID == "n2" {
		other = "n1"
	}
	if err := leader.Demote(testContext(t), other, 0); err != nil {
		t.Fatalf("demote: %v", err)
	}
	if err := leader.Remove(testContext(t), other, 0); err != nil {
		t.Fatalf("remove: %v", err)
	}
	wantServers(t, leader, Server{leader.cfg.NodeID, c.net.addr(leader.cfg.NodeID), true})
	if err := c.node(other).AddVoter(testContext(t), other, "", 0); err == nil {
		t.Fatal("a removed member added itself")
	}
	if code := mustCode(t, leader, setWeight("n1", 8)); code != clusterv1.Code_CODE_OK {
		t.Fatalf("after removing: %v", code)
	}
}

// TestWipedVoter verifies that a voter that lost its disk does not bootstrap a new cluster.
// The existing cluster must replicate the log to the voter instead.
func TestWipedVoter(t *testing.T) {
	c, leader := three(t, nil)
	const wiped = "n1"
	c.stop(c.node(wiped))
	if err := os.RemoveAll(c.dir(wiped)); err != nil {
		t.Fatal(err)
	}
	c.do(setWeight("n3", 11))
	g := c.start(wiped)
	if err := g.Bootstrap(testContext(t), c.voters("n1", "n2", "n3")); err != nil && !errors.Is(err, ErrHasState) {
		t.Fatalf("bootstrap of a wiped voter: %v", err)
	}
	weightAt(t, g, "n3", 11)
	if g.ClusterID() != leader.ClusterID() {
		t.Fatalf("cluster %s, want %s", g.ClusterID(), leader.ClusterID())
	}
}
