package access

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestTokensStayRevoked fills a tenant's share of the list, and then restarts.
func TestTokensStayRevoked(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	g := NewGrants(plainSealer{}, time.Minute, dir)
	g.tokens.perTenant = 20
	for i := range int64(50) {
		g.tokens.merge([]*clusterv1.Block{{
			Tenant:  "demo",
			User:    fmt.Sprint(i),
			Channel: tokensChannel,
			SinceMs: 1000 + i,
			UntilMs: math.MaxInt64,
		}}, now)
	}
	if err := g.tokens.save(); err != nil {
		t.Fatal(err)
	}
	a := New(Deps{DataDir: dir, Grants: NewGrants(plainSealer{}, time.Minute, dir)})
	a.Load()
	for i := range int64(50) {
		at := a.Grants.TokensRevokedAt("demo", fmt.Sprint(i))
		if at.UnixMilli() < 1000+i || !a.Grants.TokensRevokedAt("other", fmt.Sprint(i)).IsZero() {
			t.Errorf("user %d: got %v, or a revocation in another tenant", i, at)
		}
	}
	if _, exported, _ := a.Export(); len(exported) == 0 || len(exported) > 20 || !exported[0].Tokens {
		t.Errorf("a backup would contain %v", exported)
	}
}

// TestLiftedDemand lifts a user's own entry and one that a cutoff has replaced, and then restarts.
func TestLiftedDemand(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	a := New(Deps{
		DataDir: dir,
		Grants:  NewGrants(plainSealer{}, time.Minute, dir),
		Logger:  slog.New(slog.DiscardHandler),
	})
	a.Grants.tokens.perTenant = 20
	demand := func(user int64, atMs int64) {
		a.Grants.tokens.merge([]*clusterv1.Block{newTokenDemand("demo", fmt.Sprint(user), atMs)}, now)
	}
	for i := range int64(50) {
		demand(i, 1000*(i+1))
	}
	for _, user := range []int64{0, 49} {
		if !a.LiftTokenDemand("demo", fmt.Sprint(user)) {
			t.Fatalf("user %d had no demand", user)
		}
	}
	a = New(Deps{DataDir: dir, Grants: NewGrants(plainSealer{}, time.Minute, dir)})
	a.Load()
	for _, user := range []int64{0, 49} {
		demand(user, 1000*(user+1)) // from a backup, or from a node that was away
		if at := a.Grants.TokensRevokedAt("demo", fmt.Sprint(user)); !at.IsZero() {
			t.Errorf("user %d: the demand of %v has returned", user, at)
		}
		demand(user, now.UnixMilli())
		if at := a.Grants.TokensRevokedAt("demo", fmt.Sprint(user)); at.UnixMilli() != now.UnixMilli() {
			t.Errorf("user %d: got %v after a later demand", user, at)
		}
	}
}

func TestLockoutsAreLimited(t *testing.T) {
	g := NewGrants(plainSealer{}, time.Minute, t.TempDir())
	for i := range 2 * maxLockouts {
		g.NoteIssueTime("demo", fmt.Sprint(i), false)
	}
	g.NoteIssueTime("demo", fmt.Sprint(2*maxLockouts-1), true)
	if got := g.DescribeLockouts(time.Now()); !strings.Contains(got, fmt.Sprint("(", maxLockouts-1, " ")) {
		t.Errorf("got %q", got)
	}
	if got := g.DescribeLockouts(time.Now().Add(2 * lockoutTime)); got != "" {
		t.Errorf("got %q after the report should have ended", got)
	}
}

// TestOnlyRecentDemandsOverflow expects an alert only if the cutoff can reject a short-lived token.
func TestOnlyRecentDemandsOverflow(t *testing.T) {
	for age, want := range map[time.Duration]bool{time.Hour: true, 26 * time.Hour: false} {
		g, now := NewGrants(plainSealer{}, time.Minute, t.TempDir()), time.Now()
		g.tokens.perTenant = 20
		for i := range int64(21) {
			g.tokens.merge([]*clusterv1.Block{newTokenDemand("demo", fmt.Sprint(i), now.Add(-age).UnixMilli()+i)}, now)
		}
		if _, overflowed := g.tokens.entryCounts(); (overflowed > 0) != want {
			t.Errorf("demands from %v ago: got an overflow of %d", age, overflowed)
		}
		if g.HasTokenDemand("demo", "0") || !g.HasTokenDemand("demo", "20") {
			t.Errorf("demands from %v ago: want only the oldest entries replaced", age)
		}
	}
}
