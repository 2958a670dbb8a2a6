package membership

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin"
	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// TestRegistrationDoesNotUndoRemoval removes nodes while they keep registering.
func TestRegistrationDoesNotUndoRemoval(t *testing.T) {
	m, operator := openLoneLeader(t)
	for i := range 20 {
		record := newRecord(fmt.Sprint("removed", i))
		mustRegister(t, m.Group, record)
		if err := m.Group.AddNonvoter(t.Context(), record.GetId(), record.GetPeerAddr(), 0); err != nil {
			t.Fatal(err)
		}
		if status := requestRegistration(t.Context(), m, record); status != http.StatusOK {
			t.Fatalf("before the removal: got status %d, want 200", status)
		}

		ctx, stop := context.WithCancel(t.Context())
		var registering sync.WaitGroup
		for range 3 {
			registering.Go(func() {
				for ctx.Err() == nil {
					requestRegistration(t.Context(), m, record)
				}
			})
		}
		response, err := http.Post(operator+"/v1/nodes/"+record.GetId()+"/remove", "application/json",
			strings.NewReader(`{"force": true}`))
		stop()
		registering.Wait()
		if err != nil {
			t.Fatal(err)
		}
		if response.Body.Close(); response.StatusCode != http.StatusOK {
			t.Fatalf("the removal: got status %d, want 200", response.StatusCode)
		}

		if m.Group.View().Node(record.GetId()) != nil {
			t.Fatalf("the node %s is in the ring after its removal", record.GetId())
		}
		if status := requestRegistration(t.Context(), m, record); status != http.StatusGone {
			t.Fatalf("after the removal: got status %d, want 410", status)
		}
	}
}

// openLoneLeader returns the only voter of a new cluster, and the URL of its admin API.
func openLoneLeader(t *testing.T) (m *Member, adminURL string) {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	m = &Member{Self: "n1", log: conditions.NewLog(logger), Port: peertest.Open(t, peertest.Config("n1", nil), peer.Deps{})}
	t.Cleanup(m.log.Close)
	var err error
	if m.Follower, err = placement.OpenFollower(placement.FollowerConfig{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Follower.Close)

	cfg := placement.DefaultConfig()
	cfg.NodeID, cfg.DataDir, cfg.BootstrapExpect = m.Self, t.TempDir(), 1
	m.Group, err = placement.Open(t.Context(), cfg, placement.Deps{
		Layer:      m.Port.Layer(peer.Raft),
		Conditions: m.log,
		OnView:     func(v *ring.View) { m.Follower.Offer(placement.UpdateOf(v, m.Self)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Group.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := m.Group.Bootstrap(t.Context(), []placement.Voter{{ID: m.Self, Addr: m.Port.Addr()}}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the cluster has a leader", func() bool {
		return m.Group.IsLeader() && m.Group.View().State.GetClusterId() != ""
	})
	mustRegister(t, m.Group, newRecord(m.Self))

	adminConfig := admin.DefaultConfig()
	adminConfig.NodeID, adminConfig.Listen = m.Self, "127.0.0.1:0"
	server, err := admin.Open(t.Context(), adminConfig, admin.Deps{
		Logger: logger,
		Feed:   m.Follower,
		Leader: m.Group.Leader,
		Voter:  func() *admin.Voter { return admin.VoterOf(m.Group) },
	})
	if err != nil {
		t.Fatal(err)
	}
	front := httptest.NewServer(server)
	t.Cleanup(func() {
		front.Close()
		if err := server.Close(); err != nil {
			t.Error(err)
		}
	})
	return m, front.URL
}

func newRecord(id string) *clusterv1.Node {
	return &clusterv1.Node{Id: id, Incarnation: 1, Weight: 1, CommandSet: ring.CommandSet, PeerAddr: "127.0.0.1:1"}
}

// registrationOf returns a command without an idempotency key, so that each proposal is applied.
func registrationOf(record *clusterv1.Node) *clusterv1.Command {
	return &clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: record}}}
}

func mustRegister(t *testing.T, g *placement.Group, record *clusterv1.Node) {
	t.Helper()
	if result, err := g.Propose(t.Context(), registrationOf(record)); err != nil || !ring.IsDone(result) {
		t.Fatalf("registering %s: %v, %v", record.GetId(), result, err)
	}
}

// requestRegistration calls the peer API in the name of the registering node, and returns the status.
func requestRegistration(ctx context.Context, m *Member, record *clusterv1.Node) int {
	body, _ := proto.Marshal(registrationOf(record)) // cannot fail
	ctx = context.WithValue(ctx, peerNode{}, record.GetId())
	response := httptest.NewRecorder()
	m.servePropose(response, httptest.NewRequestWithContext(ctx, http.MethodPost, pathPropose, bytes.NewReader(body)))
	return response.Code
}
