//go:build slow

package admin_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// alone is the network layer of a voter that has no peers.
type alone struct{ net.Listener }

func (alone) Dial(node, _ string, _ time.Duration) (net.Conn, error) {
	return nil, fmt.Errorf("there is no %s", node)
}

// realVoter starts a single real voter with on-disk storage, and an admin endpoint without
// fakes.
func realVoter(t *testing.T) *rig {
	t.Helper()
	follower, err := placement.OpenFollower(placement.FollowerConfig{NodeID: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(follower.Close)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := placement.DefaultConfig()
	cfg.NodeID, cfg.DataDir = "n1", t.TempDir()
	offer := func(v *ring.View) {
		s := v.State
		follower.Offer(&clusterv1.RingUpdate{
			ClusterId:   s.GetClusterId(),
			Term:        s.GetTerm(),
			ModifyIndex: s.GetModifyIndex(),
			From:        "n1",
			State:       ring.Public(s),
		})
	}
	group, err := placement.Open(t.Context(), cfg, placement.Deps{Layer: alone{listener}, OnView: offer})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := group.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	if err := group.Bootstrap(t.Context(), []placement.Voter{{ID: "n1", Addr: listener.Addr().String()}}); err != nil {
		t.Fatal(err)
	}
	g := rigOf(t, admintest.New("other"))
	g.serve("n1", admin.Deps{Feed: follower, Voter: func() *admin.Voter { return admin.VoterOf(group) }}, nil)
	if !testkit.Poll(func() bool { return group.IsLeader() && follower.View().State.GetClusterId() != "" }) {
		t.Fatal("the only voter does not lead")
	}
	return g
}

// TestRealVoter verifies that package placement behaves like the fakes in package
// admintest.
func TestRealVoter(t *testing.T) {
	g := realVoter(t)
	joined := into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2")}))
	created := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", nil))
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n3"), Token: created.Secret},
		"Idempotency-Key", "n3"))
	again := into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join",
		api.Join{Node: joinNode("n3"), Token: created.Secret}, "Idempotency-Key", "n3"))
	if again.ClusterID != joined.ClusterID || again.ClusterID == "" {
		t.Errorf("got %+v and %+v", joined, again)
	}
	n := into[api.Node](t, g.ask("n1", "GET", "/v1/nodes/n2?consistency=linearizable", nil))
	into[api.Outcome](t,
		g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(50)}, "If-Match", text(n.ModifyIndex)))
	wantReason(t,
		g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(60)}, "If-Match", text(n.ModifyIndex)),
		api.ReasonPreconditionFailed)
	backup := g.ask("n1", "GET", "/v1/raft/snapshot", nil)
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(70)}))
	into[api.RaftDone](t,
		g.ask("n1", "PUT", "/v1/raft/snapshot", backup.body, "Content-Type", "application/octet-stream"))
	n = into[api.Node](t, g.ask("n1", "GET", "/v1/nodes/n2?consistency=linearizable", nil))
	if n.Weight != 50 {
		t.Errorf("restored: got weight %d, want 50", n.Weight)
	}
	damaged := append([]byte(nil), backup.body...)
	damaged[len(damaged)/2] ^= 1
	wantReason(t,
		g.ask("n1", "PUT", "/v1/raft/snapshot", damaged, "Content-Type", "application/octet-stream"), api.ReasonInvalid)
	into[api.RaftDone](t, g.ask("n1", "POST", "/v1/raft/snapshot", nil))
	wantReason(t, g.ask("n1", "POST", "/v1/raft/transfer-leadership", nil), api.ReasonConflict)
	servers := into[api.RaftServers](t, g.ask("n1", "GET", "/v1/raft/servers", nil))
	if len(servers.Servers) != 1 || !servers.Servers[0].Leader || servers.Quorum != 1 {
		t.Errorf("got %+v", servers)
	}
	into[api.RaftStats](t, g.ask("n1", "GET", "/v1/raft/stats", nil))
	into[api.RaftAutopilot](t, g.ask("n1", "GET", "/v1/raft/autopilot", nil))
}
