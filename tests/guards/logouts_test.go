//go:build slow

package guards

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const day = 24 * time.Hour

// TestLogoutsLockNobodyOut starts a node with the logouts of the last 90 days, and logs out three more users.
func TestLogoutsLockNobodyOut(t *testing.T) {
	t.Run("expired", func(t *testing.T) {
		users := 250_000
		if testkit.RaceEnabled { // reading the file would take most of the time that a node has to start
			users = 60_000
		}
		node, c := startWithLogouts(t, users, 16*time.Minute)
		c.call(c.tenant, "refresh", `"user":"dan","new_token":true,"for_ms":1`)
		c.call(c.tenant, "refresh", `"user":"eve","new_token":true`)
		c.call(c.tenant, "refresh", `"user":"eve","new_token":true,"for_ms":1`)
		if size := node.Metric("hawser_node_token_revocations"); size < 4 || size > 5 { // dan's entry may remain for a while
			t.Errorf("the list has %v entries, want only the new demands", size)
		}
		checkTokens(t, node, c, []tokenCase{
			{"a token without iat", "other", 0, time.Hour, true},
			{"an old device token", "other", -100 * day, 300 * day, true},
			{"a token without iat after a stored demand", "u0", 0, time.Hour, true},
			{"a token without iat after a demand has expired", "dan", 0, time.Hour, true},
			{"an old token during a demand", "ann", -time.Minute, time.Hour, false},
			{"a token without iat during a demand", "ann", 0, time.Hour, false},
			{"an old token after a permanent and a short demand", "eve", -time.Minute, time.Hour, false},
		})
	})
	t.Run("permanent", func(t *testing.T) {
		node, c := startWithLogouts(t, 49_999, 0)
		if size := node.Metric("hawser_node_token_revocations"); size < 40_000 || size >= 50_000 {
			t.Fatalf("the list has %v entries, so it has not overflowed", size)
		}
		checkTokens(t, node, c, []tokenCase{
			{"a new token", "other", -time.Second, time.Hour, true},
			{"a new token after a replaced demand", "u0", -time.Second, time.Hour, true},
			{"an old token after a replaced demand", "u0", -100 * day, time.Hour, false},
			{"a token without iat in its last hour", "u0", 0, time.Hour, false},
			{"a long-lived token without iat", "u0", 0, 300 * day, false},
		})
	})
}

// startWithLogouts stores demands that last for the given time, or permanently if it is 0. It then logs out ann, bob and cid.
func startWithLogouts(t *testing.T, users int, lasts time.Duration) (*harness.Process, *cell) {
	t.Helper()
	now, dir := time.Now(), t.TempDir()
	var list strings.Builder
	for i := range users {
		at, untilMs := now.Add(-90*day+time.Duration(i)*(89*day/time.Duration(users))), int64(math.MaxInt64)
		if lasts != 0 {
			untilMs = at.Add(lasts).UnixMilli()
		}
		fmt.Fprintf(&list, `{"tenant":%q,"user":"u%d","channel":"tokens","since_ms":%d,"until_ms":%d}`+"\n",
			centrifugoTenant, i, at.UnixMilli(), untilMs)
	}
	must(t, os.WriteFile(filepath.Join(dir, "tokens.jsonl"), []byte(list.String()), 0o600))
	node := harness.Start(t, harness.Setup{
		DataDir: dir,
		Config: fmt.Sprintf(`
auth: {hmac_secret: %q}
hooks: {url: %q, connect: true, timeout: 8s}
centrifugo: {tenant: %s, token_secret: %q}
channels: [{pattern: ">", subscribe: allow}]
`, harness.Secret, startHooks(t), centrifugoTenant, centrifugoSecret),
		Args: []string{
			"--applications.listen=" + harness.Loopback() + ":0",
			"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
		},
	})
	w := &world{east: &region{Process: node, app: fmt.Sprint(node.Log.Find("application API listening")["app"])}}
	c := w.newCell("logouts", centrifugo)
	c.t = t
	t.Cleanup(c.closeAll)
	for _, user := range []string{"ann", "bob", "cid"} {
		c.call(c.tenant, "refresh", `"user":%q,"new_token":true,"for_ms":%d`, user, lasts.Milliseconds())
	}
	return node, c
}

type tokenCase struct {
	name, user string
	iat, exp   time.Duration // from now; an iat of 0 omits the claim
	isAccepted bool
}

// checkTokens expects no alert, and presents each token in hawser's and in Centrifugo's protocol.
func checkTokens(t *testing.T, node *harness.Process, c *cell, tests []tokenCase) {
	t.Helper()
	if got := node.Metric("hawser_node_revocations_overflow_total"); got != 0 {
		t.Errorf("HawserAccessListFull would fire for %v entries", got)
	}
	for _, test := range tests {
		now := time.Now()
		claims := jwt.MapClaims{"sub": test.user, "aud": c.tenant, "exp": now.Add(test.exp).Unix()}
		if test.iat != 0 {
			claims["iat"] = now.Add(test.iat).Unix()
		}
		for path, secret := range map[string]string{"/connection/websocket": centrifugoSecret, "/ws/" + c.tenant: harness.Secret} {
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
			must(t, err)
			var protocols []string
			if secret == harness.Secret {
				protocols = []string{"hawser.v1.json"}
			}
			k := &commander{wire: openSocket(c, login{region: c.world.east}, path, protocols...)}
			if got := k.command(`"connect":{"token":%q}`, token); (got == "") != test.isAccepted {
				t.Errorf("%s on %s: want accepted: %v, got %q", test.name, path, test.isAccepted, got)
			}
		}
	}
}
