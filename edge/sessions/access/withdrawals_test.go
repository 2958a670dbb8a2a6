package access

import (
	"fmt"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

var annInRoom = ports.GrantScope{Tenant: "demo", User: "ann", Session: "s1", Channel: "room"}

func unsubscribe(g *Grants, user, channel string) {
	ask := &clusterv1.ChangeAsk{Tenant: "demo", User: user, Unsubscribe: []string{channel}}
	g.revoked.merge(g.newRevocations(ask, time.Now()), time.Now())
}

// grants reports whether a credential that a client presents now grants the subscription.
func grants(g *Grants, s ports.GrantScope, c session.Credential) bool {
	if c.Kind != session.HookApproval {
		g.NoteToken(s.Tenant, c)
	}
	return g.WithdrawnAt(s, c).IsZero()
}

// timeless is a token with neither iat nor exp.
var timeless = session.Credential{Kind: session.SubscriptionToken}

func pass(d time.Duration) { <-time.After(d) }

func TestOnlyOlderCredentialsAreWithdrawn(t *testing.T) {
	token := func(kind session.CredentialKind, lifetime time.Duration) session.Credential {
		return newToken(kind, time.Now(), lifetime)
	}
	for name, issue := range map[string]func(*Grants) session.Credential{
		"connection token":   func(*Grants) session.Credential { return token(session.ConnectionToken, time.Hour) },
		"subscription token": func(*Grants) session.Credential { return token(session.SubscriptionToken, time.Hour) },
		"without exp":        func(*Grants) session.Credential { return token(session.ConnectionToken, 0) },
		"without iat":        func(*Grants) session.Credential { return undated(token(session.SubscriptionToken, time.Hour)) },
		"approval":           (*Grants).NewApproval,
	} {
		testkit.Bubble(t, func(t *testing.T) {
			g := NewGrants(plainSealer{}, time.Minute, t.TempDir())
			used := issue(g)
			if !grants(g, annInRoom, used) {
				t.Fatalf("%s: refused before the call", name)
			}
			pass(time.Minute + 100*time.Millisecond)
			unused := issue(g) // in the second of the call
			unsubscribe(g, "ann", "room")
			pass(time.Second)
			otherChannel, otherUser := annInRoom, annInRoom
			otherChannel.Channel, otherUser.User = "lobby", "bob"
			if !grants(g, annInRoom, issue(g)) || !grants(g, otherChannel, used) || !grants(g, otherUser, used) {
				t.Errorf("%s: a new credential, another channel or another user is refused", name)
			}
			for range 58 {
				if grants(g, annInRoom, used) || grants(g, annInRoom, unused) {
					t.Fatalf("%s: an older credential grants the channel at %v", name, time.Now())
				}
				pass(time.Minute)
			}
		})
	}
}

// TestUndatedTokenOnAnotherNode presents a token without iat to a node that has restarted, and knows its lifetime
// only from the list of the node that has accepted it.
func TestUndatedTokenOnAnotherNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		issue := func() session.Credential { return undated(newToken(session.ConnectionToken, time.Now(), time.Hour)) }
		dir, first, old := t.TempDir(), NewGrants(plainSealer{}, time.Minute, t.TempDir()), issue()
		first.NoteToken("demo", old)
		a := New(Deps{DataDir: dir, Grants: NewGrants(plainSealer{}, time.Minute, dir)})
		a.applyLifetimes(t.Context(), first.lifetimes.entries())
		unsubscribe(a.Grants, "ann", "room")
		a.Save()
		pass(time.Second)
		a = New(Deps{DataDir: dir, Grants: NewGrants(plainSealer{}, time.Minute, dir)})
		a.Load()
		pass(time.Second)
		unsubscribe(a.Grants, "ann", "lobby")
		pass(time.Second)
		lobby := ports.GrantScope{Tenant: "demo", User: "ann", Channel: "lobby"}
		if grants(a.Grants, lobby, old) || !grants(a.Grants, lobby, issue()) {
			t.Error("after the restart, want exactly the old token refused")
		}
		pass(55 * time.Minute)
		if grants(a.Grants, annInRoom, old) {
			t.Error("the old token grants the channel shortly before it expires")
		}
		pass(6 * time.Minute)
		if !grants(a.Grants, annInRoom, issue()) {
			t.Error("a new token is refused although all older ones have expired")
		}
		if grants(a.Grants, annInRoom, session.Credential{}) {
			t.Error("a token with neither iat nor exp grants the channel")
		}
	})
}

// TestWithdrawalOutlastsItsEntry fills the list, so that a cutoff replaces the entry.
func TestWithdrawalOutlastsItsEntry(t *testing.T) {
	for _, pause := range []time.Duration{time.Millisecond, time.Minute} { // the entry is active, or no longer
		testkit.Bubble(t, func(t *testing.T) {
			g := NewGrants(plainSealer{}, time.Minute, t.TempDir())
			g.revoked.perTenant = 20
			old := newToken(session.ConnectionToken, time.Now(), time.Hour)
			g.NoteToken("demo", undated(old))
			unsubscribe(g, "ann", "room")
			for i := range 30 {
				pass(pause)
				unsubscribe(g, "bob", fmt.Sprint(i))
			}
			pass(time.Second)
			if at, _ := g.findWithdrawal(annInRoom); at != 0 {
				t.Fatal("the entry is still there")
			}
			fresh := newToken(session.ConnectionToken, time.Now(), time.Hour)
			if grants(g, annInRoom, old) || grants(g, annInRoom, undated(old)) || grants(g, annInRoom, timeless) {
				t.Errorf("pause %v: the old token grants the channel", pause)
			}
			if !grants(g, annInRoom, fresh) || !grants(g, annInRoom, undated(fresh)) || !grants(g, annInRoom, g.NewApproval()) {
				t.Errorf("pause %v: a new credential is refused", pause)
			}
		})
	}
}

func TestDemandRevokesSubscriptionTokens(t *testing.T) {
	g, cutoff := NewGrants(plainSealer{}, time.Minute, t.TempDir()), time.Now().Truncate(time.Second)
	g.tokens.merge([]*clusterv1.Block{newTokenDemand("demo", "ann", cutoff.UnixMilli())}, cutoff)
	older := newToken(session.SubscriptionToken, cutoff.Add(-time.Second), time.Hour)
	if grants(g, annInRoom, older) || !grants(g, annInRoom, newToken(session.SubscriptionToken, cutoff, time.Hour)) {
		t.Error("want exactly the tokens from before the demand refused")
	}
	if grants(g, annInRoom, timeless) {
		t.Error("a token with neither iat nor exp survives the demand")
	}
}

func TestOtherUsersKeepTimelessTokens(t *testing.T) {
	g, now := NewGrants(plainSealer{}, time.Minute, t.TempDir()), time.Now()
	limitRetention(g, 20, 100)
	g.NoteToken("demo", timeless)
	for i := range 50 {
		g.tokens.merge([]*clusterv1.Block{newTokenDemand("demo", fmt.Sprint(i), now.UnixMilli())}, now)
		unsubscribe(g, fmt.Sprint(i), "room")
	}
	g.replaceOldEntries(now.Add(365 * 24 * time.Hour))
	if !grants(g, annInRoom, timeless) {
		t.Error("the removals of other users have revoked the token")
	}
}
