package admin_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

func TestNoLeader(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	g.cluster.SetLeader("")
	wantReason(t, g.ask("n1", "POST", "/v1/freeze", nil), api.ReasonNoLeader)
	wantReason(t, g.ask("n1", "GET", "/v1/nodes?consistency=leader", nil), api.ReasonNoLeader)
	c := into[api.Cluster](t, g.ask("n2", "GET", "/v1/cluster", nil))
	if c.Leader != "" || c.Source.Consistency != "stale" || c.Source.Node != "n2" {
		t.Errorf("got %+v, want what the node knows, marked stale", c)
	}
}

// TestSecondHop verifies that a request is not forwarded twice, even if n1 and n2 each
// consider the other to be the leader.
func TestSecondHop(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	g.cluster.SetLeader("n2")
	a := g.ask("n1", "POST", "/v1/freeze", nil, "Hawser-Forwarded", "1")
	e := wantReason(t, a, api.ReasonNotLeader)
	if e.Leader != "n2" || e.LeaderURL != g.url("n2") {
		t.Errorf("got %+v, want where the leader is", e)
	}
	c := into[api.Cluster](t, g.ask("n1", "GET", "/v1/cluster", nil, "Hawser-Forwarded", "1"))
	if c.Source.Consistency != "stale" {
		t.Errorf("got %+v, want what the node knows", c.Source)
	}
}

// unreachable is a transport on which every connection fails.
type unreachable struct{}

func (unreachable) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("connection refused")
}

func TestLeaderUnreachable(t *testing.T) {
	g := newRig(t, func(c *admin.Config, d *admin.Deps) { d.Forward = unreachable{} }, "n1", "n2")
	wantReason(t, g.ask("n2", "POST", "/v1/freeze", nil), api.ReasonForwardFailed)
	wantReason(t, g.ask("n2", "GET", "/v1/nodes?consistency=linearizable", nil), api.ReasonForwardFailed)
	if n := into[api.Nodes](t, g.ask("n2", "GET", "/v1/nodes", nil)); n.Source.Consistency != "stale" || n.Source.Node != "n2" {
		t.Errorf("got %+v, want what the node knows", n.Source)
	}
}

// TestForwardedRequestID verifies that both nodes use the same ID for a forwarded request.
func TestForwardedRequestID(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	a := g.ask("n2", "POST", "/v1/nodes/n9/drain", nil)
	e := wantReason(t, a, api.ReasonNotFound)
	if a.header.Get("Hawser-Request-Id") != e.RequestID {
		t.Errorf("got %s and %s, want one id", a.header.Get("Hawser-Request-Id"), e.RequestID)
	}
}

// vanished simulates a leader whose machine has lost power.
type vanished struct{}

func (vanished) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// TestVanishedLeader verifies that forwarding to an unresponsive leader fails well before
// the request's own timeout.
func TestVanishedLeader(t *testing.T) {
	g := newRig(t, func(c *admin.Config, d *admin.Deps) { c.Timeout, d.Forward = time.Second, vanished{} }, "n1", "n2")
	a := g.ask("n2", "POST", "/v1/freeze", nil)
	wantReason(t, a, api.ReasonForwardFailed)
	if !strings.Contains(string(a.body), "may or may not have been executed") {
		t.Errorf("got %s", a.body)
	}
}
