package membership

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/cluster/nodecall"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// newLoopbackMember returns a member whose ring contains only n1. All its calls reach its own peer API, in the name of caller.
func newLoopbackMember(t *testing.T, caller string) *Member {
	t.Helper()
	server := httptest.NewUnstartedServer(http.NewServeMux())
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, peerNode{}, caller)
	}
	server.Start()
	t.Cleanup(server.Close)
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}}
	t.Cleanup(transport.CloseIdleConnections)
	follower, err := placement.OpenFollower(placement.FollowerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(follower.Close)
	var state *clusterv1.State
	for i, command := range []*clusterv1.Command{
		{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}}},
		{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{
			Node: &clusterv1.Node{Id: "n1", Incarnation: 1, Weight: 1, CommandSet: ring.CommandSet}}}},
	} {
		command.TimeMs = 1000
		var result *clusterv1.Result
		if state, result = ring.Apply(state, uint64(i+1), 1, command); !ring.IsDone(result) {
			t.Fatal(result)
		}
	}
	follower.Offer(placement.UpdateOf(ring.NewView(state), "n1"))
	return &Member{Follower: follower, server: server.Config, peers: &http.Client{Transport: transport}}
}

func TestCallsRequireMembership(t *testing.T) {
	m := newLoopbackMember(t, "removed")
	m.HandleCalls("/secret", func([]byte) ([]byte, error) {
		t.Error("the handler ran for a node outside the ring")
		return nil, nil
	})
	if _, err := m.CallPeer(t.Context(), "n2", "/secret", nil); err == nil || !strings.Contains(err.Error(), "not a member") {
		t.Errorf("got %v, want a rejection", err)
	}
}

func TestCallPeerDistinguishesMissingRoutes(t *testing.T) {
	m := newLoopbackMember(t, "n1")
	m.HandleCalls("/echo", func(request []byte) ([]byte, error) { return request, nil })
	m.HandleCalls("/fail", func([]byte) ([]byte, error) { return nil, errors.New("no room") })

	if got, err := m.CallPeer(t.Context(), "n2", "/echo", []byte("hello")); err != nil || string(got) != "hello" {
		t.Errorf("got %q and %v, want the request", got, err)
	}
	if _, err := m.CallPeer(t.Context(), "n2", "/fail", nil); err == nil || errors.Is(err, nodecall.ErrNotServed) || !strings.Contains(err.Error(), "no room") {
		t.Errorf("got %v, want the handler's error", err)
	}
	if _, err := m.CallPeer(t.Context(), "n2", "/newer", nil); !errors.Is(err, nodecall.ErrNotServed) {
		t.Errorf("got %v, want ErrNotServed", err)
	}
}
