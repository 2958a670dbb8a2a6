//go:build slow

package messaging

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// forgery is a secret that the node does not trust.
const forgery = "another-secret-that-is-not-known"

// locked is a configuration that requires a token from every client.
const locked = `
auth: {hmac_secret: "` + harness.Secret + `", leeway: 0s}
channels: [{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]
`

// craft signs a token that hawser token gen would not generate.
func craft(t *testing.T, method jwt.SigningMethod, key any, change func(jwt.MapClaims)) string {
	t.Helper()
	now := time.Now()
	claims := jwt.MapClaims{"sub": "ann", "aud": "hawser:demo", "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()}
	change(claims)
	token, err := jwt.NewWithClaims(method, claims).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// TestTokens verifies that a valid token opens a session for its user. Every invalid token
// must get error 401 and close code 4001, and must be counted under its reason.
func TestTokens(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: locked})
	good := harness.MintToken(t, "--user=ann")
	// 11 KB, like the token of a user in 200 groups.
	long := craft(t, jwt.SigningMethodHS256, []byte(harness.Secret), func(c jwt.MapClaims) {
		c["groups"] = slices.Repeat([]string{"0f8fad5b-d9cb-469f-a165-70867728950e"}, 200)
	})
	for _, c := range []*harness.RawClient{
		harness.First(harness.ConnectRaw(t, h, `"token":"`+good+`"`)),
		harness.First(harness.ConnectRaw(t, h, "", "Authorization: Bearer "+good)),
		harness.First(harness.ConnectRaw(t, h, `"token":"`+long+`\n"`)),
		harness.First(harness.ConnectRaw(t, h, "", "Authorization: bearer "+long)),
	} {
		c.Alive()
	}
	_, connected := harness.ConnectRaw(t, h, `"token":"`+good+`"`)
	if connected.Connected.User != "ann" || connected.Connected.ExpiresMs == 0 {
		t.Errorf("got %s, want user ann and an expiry", connected.Text)
	}

	same := func(jwt.MapClaims) {}
	hour := time.Hour
	bad := map[string]struct{ token, reason string }{
		"none":         {"", "missing"},
		"no JWT":       {"hello", "malformed"},
		"wrong tenant": {harness.MintToken(t, "--user=ann", "--tenant=other"), "wrong_tenant"},
		"forged":       {harness.MintTokenWith(t, forgery, "--user=ann"), "bad_signature"},
		"tampered":     {good[:len(good)-6] + "AAAAAA", "bad_signature"},
		"alg none":     {craft(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, same), "bad_signature"},
		"other alg":    {craft(t, jwt.SigningMethodHS512, []byte(harness.Secret), same), "bad_signature"},
		"expired": {
			craft(t, jwt.SigningMethodHS256, []byte(harness.Secret), func(c jwt.MapClaims) {
				c["exp"] = time.Now().Add(-hour).Unix()
			}),
			"expired",
		},
		"no exp": {
			craft(t, jwt.SigningMethodHS256, []byte(harness.Secret), func(c jwt.MapClaims) { delete(c, "exp") }),
			"bad_claims",
		},
		"future": {
			craft(t, jwt.SigningMethodHS256, []byte(harness.Secret), func(c jwt.MapClaims) {
				c["nbf"] = time.Now().Add(hour).Unix()
			}),
			"not_yet",
		},
	}
	want := map[string]float64{}
	for name, b := range bad {
		want[b.reason]++
		c := harness.DialRaw(t, h)
		c.Send(`{"id":1,"connect":{"token":%q}}`, b.token)
		if r := c.Next(); r.ID != 1 || r.Error == nil || r.Error.Code != 401 || r.Error.Temporary {
			t.Errorf("%s: got %s, want error 401", name, r.Text)
		}
		code, last := c.Closed()
		if code != cause.BadToken || last.Disconnect == nil || last.Disconnect.Code != int(cause.BadToken) {
			t.Errorf("%s: got close %d after %s, want %d", name, code, last.Text, cause.BadToken)
		}
	}
	all := h.Metrics()
	for reason, n := range want {
		if got := all[fmt.Sprintf("hawser_auth_verifications_total{reason=%q}", reason)]; got != n {
			t.Errorf("%v verifications with reason %s, want %v", got, reason, n)
		}
	}
	h.CheckAccounts()
}

// TestTokenExpires verifies that a connection is closed when its token expires, unless the
// client presents a new token in time.
func TestTokenExpires(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: locked})
	var refreshes atomic.Int32
	c := harness.DialSDK(t, h, client.Config{Token: func(_ context.Context, reason client.TokenReason) (string, error) {
		if reason == client.TokenRefresh {
			refreshes.Add(1)
		}
		return craft(t, jwt.SigningMethodHS256, []byte(harness.Secret), func(c jwt.MapClaims) {
			c["exp"] = time.Now().Add(3 * time.Second).Unix()
		}), nil
	}})
	session := c.Session()
	other := harness.MintToken(t, "--user=bob")
	forged := harness.MintTokenWith(t, forgery, "--user=ann")
	long := harness.MintToken(t, "--user=ann")
	short := harness.MintToken(t, "--user=ann", "--ttl=4s") // created last, because it expires soon
	lazy, _ := harness.ConnectRaw(t, h, `"token":"`+short+`"`)
	careful, _ := harness.ConnectRaw(t, h, `"token":"`+short+`"`)
	careful.Refused(403, `"refresh":{"token":"`+other+`"}`)
	careful.Refused(401, `"refresh":{"token":"`+forged+`"}`)
	careful.Send(`{"id":5,"refresh":{"token":%q}}`, long)
	if r := careful.Next(); r.Refreshed == nil || r.Refreshed.ExpiresMs < 1000*60 {
		t.Fatalf("got %s, want refreshed for an hour", r.Text)
	}

	if code, last := lazy.Closed(); code != cause.TokenExpired || last.Disconnect == nil || !last.Disconnect.Reconnect {
		t.Errorf("got close %d after %s, want %d with reconnect", code, last.Text, cause.TokenExpired)
	}
	careful.Alive()
	testkit.Eventually(t, "the SDK refreshed twice", func() bool { return refreshes.Load() >= 2 })
	if state, err := c.State(); state != client.Connected || c.Session() != session {
		t.Errorf("the SDK is %v after %v, want connected in one session", state, err)
	}
	testkit.Eventually(t, "one connection counts as closed for its token", func() bool {
		return h.Metric(harness.ClosedBy("token_expired")) == 1
	})
}

// TestTokenGrants verifies that a "token" rule admits only clients whose token grants the
// channel. After a refresh, the new token's grants must apply to subsequent commands.
func TestTokenGrants(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: `
auth: {hmac_secret: "` + harness.Secret + `"}
channels:
  - {pattern: 'room.>', subscribe: token, publish: token, publish_to: channel}
  - {pattern: 'lobby', subscribe: allow}
`})
	c, _ := harness.ConnectRaw(t, h, `"token":"`+harness.MintToken(t, "--user=ann", "--sub=room.*", "--pub=room.a")+`"`)
	c.Subscribe("room.a")
	c.Subscribe("lobby")
	c.Refused(403, `"subscribe":{"channel":"room.a.secret"}`)
	c.Refused(404, `"subscribe":{"channel":"attic"}`)
	c.Refused(403, `"publish":{"channel":"room.b","data":1}`)
	c.Refused(403, `"publish":{"channel":"lobby","data":1}`)
	c.Send(`{"publish":{"channel":"room.a","data":1}}`) // a command without an ID gets no response
	if r := c.Next(); r.Publication == nil || r.Publication.Channel != "room.a" {
		t.Errorf("got %s, want the own publication", r.Text)
	}
	c.Send(`{"id":5,"refresh":{"token":%q}}`, harness.MintToken(t, "--user=ann"))
	got := c.Next().Text + c.Next().Text // in either order
	if !strings.Contains(got, `"refreshed"`) || !strings.Contains(got, `"unsubscribed":{"channel":"room.a"`) {
		t.Fatalf("got %s, want refreshed and the end of room.a", got)
	}
	c.Refused(403, `"subscribe":{"channel":"room.b"}`)
	c.Refused(403, `"publish":{"channel":"room.a","data":1}`)
}
