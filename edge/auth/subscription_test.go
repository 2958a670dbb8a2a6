package auth

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/actors/ports"
	"hawser/tests/testkit"
)

// TestSubscriptionToken verifies what a subscription token is bound to, and that it cannot
// be used to connect.
func TestSubscriptionToken(t *testing.T) {
	secret := strings.Repeat("s", minSecretBytes)
	cfg := DefaultConfig()
	cfg.HMACSecret, cfg.RequireExpiry = secret, false
	v, err := New(cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	channel := func(name any) map[string]any { return map[string]any{"channel": name} }
	for _, c := range []struct {
		name, user string
		change     jwt.MapClaims // a nil value removes the claim
		key        string
		want       uint32
		connects   bool
	}{
		{name: "valid", user: "ann"},
		{name: "anonymous", change: jwt.MapClaims{"sub": nil}},
		{name: "expired", user: "ann", change: jwt.MapClaims{"exp": 1}, want: 401},
		{name: "no expiry", user: "ann", change: jwt.MapClaims{"exp": nil}, want: 403},
		{name: "other user", user: "bob", want: 403},
		{name: "anonymous client with a user's token", want: 403},
		{name: "user with an anonymous token", user: "ann", change: jwt.MapClaims{"sub": nil}, want: 403},
		{name: "other tenant", user: "ann", change: jwt.MapClaims{"aud": "hawser:other"}, want: 403},
		{name: "other channel", user: "ann", change: jwt.MapClaims{"hw": channel("doc.2")}, want: 403},
		{name: "pattern", user: "ann", change: jwt.MapClaims{"hw": channel("doc.*")}, want: 403},
		{name: "empty channel", user: "ann", change: jwt.MapClaims{"hw": channel("")}, want: 403},
		{name: "null channel", user: "ann", change: jwt.MapClaims{"hw": channel(nil)}, want: 403},
		{name: "other key", user: "ann", key: secret + "x", want: 403},
		{name: "connection token", user: "ann", change: jwt.MapClaims{"hw": map[string]any{"sub": "doc.1"}}, want: 403, connects: true},
	} {
		claims := jwt.MapClaims{"sub": "ann", "aud": "hawser:demo", "exp": time.Now().Add(time.Hour).Unix(), "hw": channel("doc.1")}
		for name, value := range c.change {
			if claims[name] = value; value == nil {
				delete(claims, name)
			}
		}
		if c.key == "" {
			c.key = secret
		}
		text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(c.key))
		if err != nil {
			t.Fatal(err)
		}
		var subscribeErr, connectErr error = errors.New("no result"), nil
		v.VerifySubscription("demo", c.user, "doc.1", text, func(_ ports.Identity, err error) { subscribeErr = err })
		v.Verify("demo", text, func(_ ports.Identity, err error) { connectErr = err })
		code := uint32(0)
		if status, ok := errors.AsType[ports.StatusError](subscribeErr); ok {
			code, _, _ = status.Status()
		}
		if code != c.want || (subscribeErr == nil) != (c.want == 0) {
			t.Errorf("%s: got %d (%v), want %d", c.name, code, subscribeErr, c.want)
		}
		if (connectErr == nil) != c.connects {
			t.Errorf("%s: as a connection token: got error %v, want accepted = %v", c.name, connectErr, c.connects)
		}
	}

	text, err := Mint(MintOptions{Tenant: "demo", Channel: "doc.1", Secret: secret})
	if in := v.Inspect(t.Context(), "", text); err != nil || !in.Accepted || in.Channel != "doc.1" {
		t.Errorf("minted token: got %+v, %v, want an accepted token for doc.1", in, err)
	}
}

// TestSubscriptionTokenFromKeySet verifies that a subscription token keeps its scope while it
// waits for the key set, and that an outage of the key set is a temporary error.
func TestSubscriptionTokenFromKeySet(t *testing.T) {
	cached := newPair(t, ES256)
	server, clock := newKeyServer(t, cached), newTestClock()
	v := openVerifier(t, server.config(), Options{Clock: clock})
	token := func(pair KeyPair) string {
		return sign(t, pair.Algorithm, pair.Private, fields{"kid": pair.ID}, goodClaims().with(fields{"hw": fields{"channel": "doc:1"}}))
	}
	// rotate publishes a key that the verifier has to fetch.
	rotate := func() KeyPair {
		pair := newPair(t, ES256)
		server.publish(cached, pair)
		clock.Advance(DefaultJWKSMinInterval)
		return pair
	}
	expect := func(name string, pair KeyPair, user, channel string, want uint32) {
		t.Helper()
		result := make(chan error, 1)
		v.VerifySubscription("demo", user, channel, token(pair), func(_ ports.Identity, err error) { result <- err })
		testkit.Eventually(t, "a result", func() bool { return len(result) > 0 })
		err, code := <-result, uint32(0)
		if status, ok := errors.AsType[ports.StatusError](err); ok {
			code, _, _ = status.Status()
		}
		if code != want || (err == nil) != (want == 0) {
			t.Errorf("%s: got %d (%v), want %d", name, code, err, want)
		}
	}
	expect("cached key", cached, "ann", "doc:1", 0)
	expect("new key", rotate(), "ann", "doc:1", 0)
	expect("new key, other channel", rotate(), "ann", "doc:2", 403)
	expect("new key, other user", rotate(), "bob", "doc:1", 403)
	wantReason(t, verifySoon(t, v, token(rotate())), ReasonWrongScope, false)

	clock.Advance(DefaultJWKSMinInterval)
	expect("unknown key", newPair(t, ES256), "ann", "doc:1", 403)
	unreachable := rotate()
	server.fail()
	expect("new key during an outage", unreachable, "ann", "doc:1", 503)
	expect("cached key during an outage", cached, "ann", "doc:1", 0)
}
