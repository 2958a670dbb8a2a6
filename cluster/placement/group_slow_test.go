//go:build slow

package placement

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestGroupOfOne(t *testing.T) {
	c := newTestCluster(t, nil)
	g := c.bootstrap("n1")
	c.register("n1")
	if id := g.ClusterID(); id == "" || g.View().State.GetClusterId() != id {
		t.Fatalf("cluster id %q, state %q", id, g.View().State.GetClusterId())
	}
	result := c.do(setWeight("n1", 250))
	if got := g.View(); got.Node("n1").GetWeight() != 250 || got.State.GetModifyIndex() != result.GetModifyIndex() {
		t.Fatalf("got %v after %v", got.State, result)
	}
	if err := g.Bootstrap(testContext(t), c.voters("n1")); !errors.Is(err, ErrHasState) {
		t.Fatalf("second bootstrap: got %v, want ErrHasState", err)
	}
	before := g.View()
	c.stop(g)
	if _, err := g.Propose(testContext(t), setWeight("n1", 1)); !errors.Is(err, ErrClosed) {
		t.Fatalf("after close: got %v, want ErrClosed", err)
	}
	g = c.start("n1")
	c.leader()
	sameState(t, g.View(), before)
}

func TestGroupOfThree(t *testing.T) {
	c := newTestCluster(t, nil)
	leader := c.bootstrap("n1", "n2", "n3")
	c.register("n1", "n2", "n3")
	c.do(setWeight("n2", 300))
	for _, g := range c.running() {
		weightAt(t, g, "n2", 300)
		if g == leader {
			continue
		}
		var other *NotLeaderError
		_, err := g.Propose(testContext(t), setWeight("n2", 1))
		if !errors.As(err, &other) || other.Leader != leader.cfg.NodeID {
			t.Fatalf("propose at a follower: got %v, want *NotLeaderError of %s", err, leader.cfg.NodeID)
		}
	}
	result, err := leader.Propose(testContext(t), setWeight("nobody", 1))
	if err != nil || result.GetCode() != clusterv1.Code_CODE_NOT_FOUND {
		t.Fatalf("weight of an unknown node: got %v, %v, want CODE_NOT_FOUND", result, err)
	}
}

// TestNoPipeline verifies that pipelined replication is disabled, because it can stall (see
// cluster/DESIGN.md).
func TestNoPipeline(t *testing.T) {
	c := newTestCluster(t, nil)
	leader := c.bootstrap("n1", "n2", "n3")
	_, err := leader.transport.AppendEntriesPipeline("n2", "n2")
	if !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("got %v, want raft told to send one request at a time", err)
	}
}

// TestCloseWhileRaftHangs verifies that Close returns even if raft hangs. The error must
// explain why the log was not closed.
func TestCloseWhileRaftHangs(t *testing.T) {
	t.Parallel() // the test waits for stopTimeout
	var hang atomic.Bool
	hanging, release := make(chan struct{}), make(chan struct{})
	c := newTestCluster(t, func(_ *Config, deps *Deps) {
		deps.OnView = func(*ring.View) {
			if hang.CompareAndSwap(true, false) {
				close(hanging)
				<-release
			}
		}
	})
	g := c.bootstrap("n1")
	c.register("n1")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hang.Store(true)
	proposed := make(chan struct{})
	go func() {
		defer close(proposed)
		_, _ = g.Propose(ctx, setWeight("n1", 250)) // gets no result while raft hangs
	}()
	<-hanging
	cancel()
	if err := g.Close(ctx); err == nil || !strings.Contains(err.Error(), "raft did not shut down") {
		t.Errorf("got %v, want to be told that raft hangs", err)
	}
	close(release)
	<-proposed
}

// TestCloseDuringHeartbeat verifies that the log stays open while a Raft heartbeat is being
// handled. raft writes the new term to the log and panics if the write fails.
func TestCloseDuringHeartbeat(t *testing.T) {
	t.Parallel() // the test waits for stopTimeout
	c := newTestCluster(t, nil)
	sender, g := c.start("n1"), c.start("n2")
	sender.AddHint("n2", c.net.addr("n2"))
	handling, release, wrote := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	g.heartbeats.SetHeartbeatHandler(func(raft.RPC) {
		close(handling)
		<-release
		wrote <- g.store.SetUint64([]byte("CurrentTerm"), 2)
	})
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		beat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{Addr: []byte("n1")}, Term: 2}
		_ = sender.transport.AppendEntries("n2", "n2", beat, new(raft.AppendEntriesResponse)) // gets no response
	}()
	<-handling
	if err := g.Close(t.Context()); err == nil || !strings.Contains(err.Error(), "raft did not shut down") {
		t.Errorf("got %v, want to be told that raft hangs", err)
	}
	close(release)
	if err := <-wrote; err != nil {
		t.Errorf("the heartbeat could not write its term: %v", err)
	}
	<-sent
}
