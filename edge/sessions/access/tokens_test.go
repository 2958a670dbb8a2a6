package access

import (
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/actors/session"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestTokensStayRevoked fills a tenant's share of the list, and then restarts.
func TestTokensStayRevoked(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	g := NewGrants(plainSealer{}, time.Minute, dir)
	limitRetention(g, 20, 100)
	for i := range int64(50) {
		g.tokens.merge([]*clusterv1.Block{{
			Tenant:  "demo",
			User:    fmt.Sprint(i),
			Channel: tokensChannel,
			SinceMs: 1000 + i,
			UntilMs: math.MaxInt64,
		}}, now)
	}
	g.replaceOldEntries(now)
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
	limitRetention(a.Grants, 20, 100)
	demand := func(user int64, atMs int64) {
		a.Grants.tokens.merge([]*clusterv1.Block{newTokenDemand("demo", fmt.Sprint(user), atMs)}, now)
	}
	for i := range int64(50) {
		demand(i, 1000*(i+1))
	}
	if a.Grants.replaceOldEntries(now); a.Grants.HasTokenDemand("demo", "0") {
		t.Fatal("no cutoff has replaced the oldest demand")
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

// limitRetention makes a tenant's list long and full at the given sizes, and ends the time of learning.
func limitRetention(g *Grants, long, full int) {
	g.retention = retentionLimits{longPerTenant: long, long: 1000 * long, fullPerTenant: full, full: 1000 * full}
	g.started = time.Now().Add(-2 * learningTime)
}

func newToken(kind session.CredentialKind, issued time.Time, lifetime time.Duration) session.Credential {
	c := session.Credential{Kind: kind, IssuedMs: issued.Unix() * 1000}
	if lifetime != 0 {
		c.Expires = uint32(issued.Add(lifetime).Unix())
	}
	return c
}

func undated(c session.Credential) session.Credential {
	c.IssuedMs = 0
	return c
}

// TestDemandsNeitherReviveNorLockOut logs out ten times as many users as a long list has, beside users with every
// kind of token who never log out.
func TestDemandsNeitherReviveNorLockOut(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		lifetime           time.Duration
		isUndated, fillsUp bool
	}{
		{lifetime: 15 * time.Minute},
		{lifetime: 10 * day},
		{lifetime: 90 * day, fillsUp: true},
		{lifetime: 0, fillsUp: true},
		{lifetime: time.Hour, isUndated: true, fillsUp: true},
	} {
		a := New(Deps{Grants: NewGrants(plainSealer{}, time.Minute, t.TempDir()), Logger: slog.New(slog.DiscardHandler)})
		g, now := a.Grants, time.Now()
		limitRetention(g, 20, 100)
		var valid []session.Credential // of the users who never log out
		revoked, refused := map[string]time.Time{}, 0
		for i := range 200 {
			now = now.Add(4 * time.Hour)
			token := newToken(session.ConnectionToken, now, test.lifetime)
			if test.isUndated {
				token = undated(token)
			}
			g.lifetimes.record("demo", token, now)
			valid = slices.DeleteFunc(append(valid, token), func(c session.Credential) bool {
				return c.Expires != 0 && int64(c.Expires) <= now.Unix()
			})
			if user := fmt.Sprint(i); a.CheckDemand("demo", user) == nil {
				g.tokens.merge([]*clusterv1.Block{newTokenDemand("demo", user, now.UnixMilli())}, now)
				revoked[user] = time.UnixMilli(now.UnixMilli())
			} else {
				refused++
			}
			g.lifetimes.expire(now)
			g.replaceOldEntries(now)
			if at := g.TokensRevokedAt("demo", "ann"); !at.IsZero() && at.UnixMilli() > valid[0].IssuedMs {
				t.Fatalf("%+v: the cutoff %v rejects the token %+v of another user", test, at, valid[0])
			}
			for user, at := range revoked {
				if got := g.TokensRevokedAt("demo", user); got.Before(at) {
					t.Fatalf("%+v: the demand of %v has become one of %v", test, at, got)
				}
			}
		}
		if size, overflowed := g.tokens.entryCounts(); (refused > 0) != test.fillsUp || int(overflowed) != refused || size > 100 {
			t.Errorf("%+v: got %d entries, %d refusals and an overflow of %d", test, size, refused, overflowed)
		}
		if a.CheckDemand("other", "ann") != nil || test.fillsUp && a.CheckDemand("demo", "0") != nil {
			t.Errorf("%+v: a demand that needs no room of this tenant was refused", test)
		}
	}
}

// TestWithdrawalsLockNobodyOut ends ten times as many subscriptions as a long list has, while tokens live for ten days.
func TestWithdrawalsLockNobodyOut(t *testing.T) {
	g, now := NewGrants(plainSealer{}, time.Minute, t.TempDir()), time.Now()
	limitRetention(g, 20, 100)
	const lifetime = 240 * time.Hour
	for i := range 200 {
		now = now.Add(4 * time.Hour)
		g.lifetimes.record("demo", newToken(session.ConnectionToken, now, lifetime), now)
		ask := &clusterv1.ChangeAsk{Tenant: "demo", User: fmt.Sprint(i), Unsubscribe: []string{"room"}}
		g.revoked.merge(g.newRevocations(ask, now), now)
		g.replaceOldEntries(now)
		oldest := newToken(session.ConnectionToken, now.Add(-lifetime), lifetime)
		if at := g.WithdrawnAt(annInRoom, oldest); !at.IsZero() {
			t.Fatalf("at %v, the cutoff %v rejects a valid token of another user", now, at)
		}
	}
	if size, _ := g.revoked.entryCounts(); size > 65 {
		t.Errorf("the list has %d entries, want those of the last ten days", size)
	}
}

// TestDemandsHaveNoExpiry reads and receives the demands with for_ms that release 0.7.0 has written.
func TestDemandsHaveNoExpiry(t *testing.T) {
	dir, at := t.TempDir(), time.Now().Add(-time.Hour).UnixMilli()
	line := fmt.Sprintf(`{"tenant":"demo","user":"ann","until_ms":%d,"since_ms":%d,"channel":"tokens"}`+"\n", at+1, at)
	if err := os.WriteFile(filepath.Join(dir, tokensFile), []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	a := New(Deps{DataDir: dir, Grants: NewGrants(plainSealer{}, time.Minute, dir)})
	a.Load()
	received := &clusterv1.Block{Tenant: "demo", User: "bob", Channel: tokensChannel, SinceMs: at, UntilMs: at + 1}
	a.Grants.tokens.merge([]*clusterv1.Block{received}, time.Now())
	entries := a.Grants.tokens.entries()
	if len(entries) != 2 || entries[0].UntilMs != math.MaxInt64 || entries[1].UntilMs != math.MaxInt64 {
		t.Errorf("got %v, want two permanent demands", entries)
	}
}
