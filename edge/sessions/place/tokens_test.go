package place

import (
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/ring"
	"hawser/edge/auth"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestStaleTokens verifies the handling of tokens that are older than the resume window.
// Such tokens are common, because a connection may last for days. The state of the issuing
// node determines whether the session can resume elsewhere.
func TestStaleTokens(t *testing.T) {
	const window = 2 * time.Minute
	resumer, err := auth.NewResumer(auth.ResumeConfig{Secret: "0123456789012345678901234567890123456789"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for name, c := range map[string]struct {
		issuer string
		state  clusterv1.NodeState
		since  time.Duration // how long the issuer has been in that state
		began  time.Duration // how long ago this process started
		stale  bool
		ask    bool
	}{
		"the issuer drains":                 {issuer: "b", state: clusterv1.NodeState_NODE_STATE_DRAINING, since: time.Hour},
		"the issuer is up":                  {issuer: "b", state: clusterv1.NodeState_NODE_STATE_ACTIVE, since: time.Hour, stale: true, ask: true},
		"the issuer is down since a moment": {issuer: "b", state: clusterv1.NodeState_NODE_STATE_DOWN, since: time.Minute},
		"the issuer is down for long":       {issuer: "b", state: clusterv1.NodeState_NODE_STATE_DOWN, since: time.Hour, stale: true},
		"the issuer has left a moment ago":  {issuer: "b", state: clusterv1.NodeState_NODE_STATE_LEFT, since: time.Minute},
		"the issuer has left long ago":      {issuer: "b", state: clusterv1.NodeState_NODE_STATE_LEFT, since: time.Hour, stale: true},
		"nobody knows the issuer":           {issuer: "z", stale: true},
		"this node was just started":        {issuer: "a", state: clusterv1.NodeState_NODE_STATE_ACTIVE, began: time.Minute},
		"this node would know":              {issuer: "a", state: clusterv1.NodeState_NODE_STATE_ACTIVE, began: time.Hour, stale: true},
	} {
		v := ring.NewView(&clusterv1.State{Nodes: []*clusterv1.Node{
			{Id: "a", State: clusterv1.NodeState_NODE_STATE_ACTIVE, Weight: 100, HealthPermille: 1000},
			{Id: "b", State: c.state, Weight: 100, HealthPermille: 1000, StateSinceMs: now.Add(-c.since).UnixMilli()}}})
		r := Tokens{Resumer: resumer, Window: window, Self: "a", View: func() *ring.View { return v },
			Started: now.Add(-c.began)}
		token := resumer.Issue(auth.ResumeClaims{Session: "s", Tenant: "demo", Generation: 7, Node: c.issuer, Expires: now.Add(-time.Minute)})
		got, err := r.Open(token)
		want := (ports.ResumeState{Session: "s", Tenant: "demo", Generation: 7, Node: c.issuer, Stale: c.stale, CheckIssuer: c.ask, Issued: got.Issued})
		if err != nil || got != want || got.Issued.UnixMilli() != now.Add(-time.Minute-window).UnixMilli() {
			t.Errorf("%s: got %+v, %v; want stale %v", name, got, err, c.stale)
		}
	}
}

func TestTokenOfLongerWindow(t *testing.T) {
	resumer, err := auth.NewResumer(auth.ResumeConfig{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	issued := time.Now().Add(-10 * time.Minute).Truncate(time.Millisecond)
	r := Tokens{Resumer: resumer, Window: time.Hour, Self: "a", View: func() *ring.View { return ring.NewView(nil) }, Started: issued}
	token := r.Issue(ports.ResumeState{Session: "s", Tenant: "demo", Node: "a", Issued: issued})
	r.Window, r.Longest = time.Minute, time.Hour
	if s, err := r.Open(token); err != nil || !s.Stale || !s.Issued.Equal(issued) {
		t.Errorf("got %+v, %v, want a stale token that was issued at %v", s, err, issued)
	}
}
