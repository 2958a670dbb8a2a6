package access

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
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
	for age, want := range map[time.Duration]bool{time.Hour: true, 25 * time.Hour: false} {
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

func newExpiringDemand(user string, at time.Time, d time.Duration) *clusterv1.Block {
	b := newTokenDemand("demo", user, at.UnixMilli())
	b.UntilMs = at.Add(d).UnixMilli()
	return b
}

// TestExpiredDemandsLeaveNoTrace passes ten times the limit through the list, and then replays the demands as a sync does.
func TestExpiredDemandsLeaveNoTrace(t *testing.T) {
	g, now := NewGrants(plainSealer{}, time.Minute, t.TempDir()), time.Now()
	g.tokens.perTenant = 20
	var all []*clusterv1.Block
	for i := range 200 {
		at := now.Add(time.Duration(i-300) * time.Minute)
		all = append(all, newExpiringDemand(fmt.Sprint(i), at, 16*time.Minute))
		g.tokens.merge(all[i:], at)
	}
	if at := g.TokensRevokedAt("demo", "199"); !at.IsZero() || g.HasTokenDemand("demo", "199") {
		t.Errorf("got %v from an expired demand or a cutoff", at)
	}
	g.expireTokenDemands(now)
	g.tokens.merge(all, now)
	if size, overflowed := g.tokens.entryCounts(); size != 0 || overflowed != 0 {
		t.Errorf("got %d entries and an overflow of %d, want none", size, overflowed)
	}
}

// TestDemandsNeverShorten merges a long demand and a later short one in both orders, and restarts after the short one.
func TestDemandsNeverShorten(t *testing.T) {
	now := time.Now()
	short := newExpiringDemand("ann", now.Add(-time.Minute), 2*time.Minute)
	for _, long := range []*clusterv1.Block{
		newTokenDemand("demo", "ann", now.Add(-time.Hour).UnixMilli()),
		newExpiringDemand("ann", now.Add(-time.Hour), 3*time.Hour),
	} {
		var digests [][]byte
		for _, order := range [][]*clusterv1.Block{{long, short}, {short, long}} {
			dir := t.TempDir()
			g := NewGrants(plainSealer{}, time.Minute, dir)
			g.tokens.merge(order, now)
			if err := g.tokens.save(); err != nil {
				t.Fatal(err)
			}
			g = NewGrants(plainSealer{}, time.Minute, dir)
			if err := g.tokens.load(now.Add(time.Hour)); err != nil {
				t.Fatal(err)
			}
			got := g.tokens.entries()
			if len(got) != 1 || got[0].GetSinceMs() != short.GetSinceMs() || got[0].GetUntilMs() != long.GetUntilMs() {
				t.Errorf("got %v from %v, want the later time and the later expiry", got, order)
			}
			digests = append(digests, g.tokens.digest())
		}
		if !slices.Equal(digests[0], digests[1]) {
			t.Errorf("the digest depends on the order of %v and %v", long, short)
		}
	}
}
