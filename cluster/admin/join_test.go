package admin_test

import (
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

func TestJoin(t *testing.T) {
	g := newRig(t, withTokens, "n1", "n2")
	created := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", api.CreateToken{Voter: true}, bearer("admin")...))
	join := api.Join{Node: joinNode("n3"), Token: created.Secret, Voter: true}
	j := into[api.Joined](t, g.ask("n2", "POST", "/v1/raft/join", join, "Idempotency-Key", "n3-1"))
	if j.ClusterID != "c1" || !j.Member || len(j.Voters) != 2 || j.Voters[0].AdminURL != g.url("n1") {
		t.Errorf("got %+v", j)
	}
	n := g.cluster.View().Node("n3")
	if n.GetPeerAddr() != "n3.invalid:7946" || n.GetWeight() != 100 || !n.GetVoterEligible() {
		t.Errorf("got record %v", n)
	}
	// Repeat the request as if its response had been lost. The token has no uses left.
	again := into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", join, "Idempotency-Key", "n3-1"))
	if again.ModifyIndex != j.ModifyIndex || !again.Member {
		t.Errorf("repeat: got %+v, want %+v", again, j)
	}
	// Another node cannot use the token.
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n4"), Token: created.Secret}, "Idempotency-Key", "n4-1"), api.ReasonUnauthorized)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n4"), Token: created.Secret}), api.ReasonUnauthorized)
}

func TestTokensAllowVotersByDefault(t *testing.T) {
	g := newRig(t, nil, "n1")
	for _, c := range []struct {
		body any
		want bool
	}{
		{nil, true}, {`{"uses": 2}`, true}, {`{"voter": null}`, true}, {api.CreateToken{}, true},
		{`{"voter": false}`, false}, {api.CreateToken{NoVote: true}, false},
	} {
		if got := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", c.body)); got.Token.Voter != c.want {
			t.Errorf("%+v: got %+v, want voter %v", c.body, got.Token, c.want)
		}
	}
	used := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", nil))
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Token: used.Secret}))
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/enroll/refund",
		map[string]any{"token": used.Secret, "expires": used.Token.Expires}))
	into[api.Joined](t,
		g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n3"), Token: used.Secret, Voter: true}))
}

// TestJoinOtherCluster verifies that a node with a different cluster name cannot join. It
// would otherwise be in the ring although all other nodes reject its connections.
func TestJoinOtherCluster(t *testing.T) {
	g := newRig(t, func(cfg *admin.Config, _ *admin.Deps) { cfg.PeerCluster = "ours" }, "n1")
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Cluster: "theirs"}), api.ReasonRefused)
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Cluster: "ours"}))
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n3")}))
}

func TestJoinRefused(t *testing.T) {
	g := newRig(t, withTokens, "n1")
	created := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", api.CreateToken{Uses: weight(0), NoVote: true}, bearer("admin")...))
	other := created.Secret[:len(created.Secret)-1] + "_"
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2")}), api.ReasonUnauthorized)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2")}, bearer("viewer")...), api.ReasonUnauthorized)
	for _, token := range []string{other, "hwj_", "hwj_x_y", "nonsense"} {
		wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Token: token}), api.ReasonUnauthorized)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Token: created.Secret, Voter: true}), api.ReasonRefused)
	// n1 is already a member at another address, and a join token is not enough to replace
	// it.
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n1"), Token: created.Secret}), api.ReasonConflict)
	second := joinNode("n1")
	second.AdminURL, second.PeerAddr = g.url("n1"), "elsewhere.invalid:1"
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: second}, bearer("operator")...), api.ReasonConflict) // two machines use the same ID
	bad := joinNode("n 2")
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: bad, Token: created.Secret}), api.ReasonInvalid)
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Token: created.Secret}))
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n3")}, bearer("operator")...))
	into[api.Outcome](t, g.ask("n1", "DELETE", "/v1/tokens/"+created.Token.ID, nil, bearer("admin")...))
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n4"), Token: created.Secret}), api.ReasonUnauthorized)
	wantReason(t, g.ask("n1", "DELETE", "/v1/tokens/"+created.Token.ID, nil, bearer("admin")...), api.ReasonNotFound)
}

// TestJoinExpired verifies that an expired token always produces the same message. A
// joining node keeps retrying and logs every message that differs from the previous one.
func TestJoinExpired(t *testing.T) {
	var passed atomic.Int64 // seconds
	g := newRig(t, func(c *admin.Config, d *admin.Deps) {
		withTokens(c, d)
		d.Now = func() time.Time { return time.Now().Add(time.Duration(passed.Load()) * time.Second) }
	}, "n1")
	created := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", api.CreateToken{TTLSeconds: 3600}, bearer("admin")...))
	said := map[string]bool{}
	for _, seconds := range []int64{3601, 3602} {
		passed.Store(seconds)
		refused := wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Token: created.Secret}), api.ReasonUnauthorized)
		said[refused.Message] = true
	}
	if len(said) != 1 {
		t.Errorf("got %v, want one text", said)
	}
}

// TestTokenRepeated verifies that a repeated request does not return a secret that was
// never stored.
func TestTokenRepeated(t *testing.T) {
	g := newRig(t, nil, "n1")
	into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", nil, "Idempotency-Key", "t1"))
	wantReason(t, g.ask("n1", "POST", "/v1/tokens", nil, "Idempotency-Key", "t1"), api.ReasonConflict)
	if got := len(g.cluster.View().State.GetJoinTokens()); got != 1 {
		t.Errorf("got %d tokens, want 1", got)
	}
}
