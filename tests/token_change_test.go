//go:build slow

package tests

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/client"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestPermissionsChange grants boards to a connected user, and then turns the editor into a viewer.
func TestPermissionsChange(t *testing.T) {
	t.Parallel()
	r := startSDKRig(t, 2)
	var current atomic.Value
	var fetches atomic.Int64
	issue := func(iat any, sub, pub string) string {
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "ann", "aud": "hawser:demo", "iat": iat,
			"exp": time.Now().Add(time.Hour).Unix(), "hw": map[string]string{"sub": sub, "pub": pub}}).SignedString([]byte(harness.Secret))
		r.must(nil, err)
		current.Store(token)
		return token
	}
	ctx, earlier := testkit.Context(t), time.Now().Unix()-60
	undated := issue(nil, "none", "none")
	c := r.dial(client.Config{Token: func(context.Context, client.TokenReason) (string, error) {
		fetches.Add(1)
		return current.Load().(string), nil
	}})
	_, err := c.Watch(ctx, "team.0")
	harness.WantSDKError(t, err, 403)
	issue(earlier, "team.1", "none")
	board := r.watch(c, "team.1")
	issue(earlier, "team.1", "team.2")
	r.must(c.Update(ctx, "team.2", client.Increment("n", 1)))
	editor := issue(earlier, "team.1", "team.1")
	r.must(nil, c.RefreshToken(ctx))
	r.must(board.Update(ctx, client.Increment("n", 1)))
	if n := fetches.Load(); n != 5 {
		t.Errorf("the client fetched %d tokens, want 5", n)
	}

	session := c.Session().ID
	issue(time.Now().Unix()+25, "team.1", "none") // as if it were issued after the demand
	r.call("refresh", &appv1.RefreshRequest{User: "ann", NewToken: true})
	if _, err := board.Update(ctx, client.Increment("n", 1)); err == nil {
		t.Error("the editor could still write after the demand")
	}
	_, err = board.Update(ctx, client.Increment("n", 1))
	harness.WantSDKError(t, err, 403)
	testkit.Eventually(t, "the viewer to follow the board in the same session", func() bool { return board.Current() && c.Session().ID == session })
	r.wantValue("team.1", "n", "1")

	for range 3 { // repeated demands do not count as rejections of the token
		issue(time.Now().Unix()+25, "team.1", "none")
		before := fetches.Load()
		r.call("refresh", &appv1.RefreshRequest{User: "ann", NewToken: true})
		testkit.Eventually(t, "the viewer to return", func() bool { return fetches.Load() > before && board.Current() })
	}

	r.cluster.Add(1) // this node has missed the demand
	for _, n := range r.cluster.Nodes {
		for token, want := range map[string]cause.Code{editor: cause.TokenExpired, undated: cause.BadToken} {
			testkit.Eventually(t, fmt.Sprint(n.ID, " to close with ", want), func() bool {
				raw := harness.DialRaw(t, n.Process)
				raw.Send(`{"id":1,"connect":{"token":%q}}`, token)
				for {
					if _, code, err := raw.Read(); code != 0 || err != nil {
						return code == want
					}
				}
			})
		}
	}
	current.Store(editor)
	harness.WantSDKError(t, c.RefreshToken(testkit.Context(t)), 401)
	issue(time.Now().Unix(), "team.1", "none")
	r.must(nil, c.RefreshToken(testkit.Context(t)))
}
