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

// TestLogoutsLockNobodyOut starts a node with the logouts of the last 90 days, as release 0.7.0 has stored them with
// and without for_ms, and logs out more users.
func TestLogoutsLockNobodyOut(t *testing.T) {
	users := 250_000
	if testkit.RaceEnabled { // reading the file would take most of the time that a node has to start
		users = 60_000
	}
	node, c := startWithLogouts(t, users)
	c.call(c.tenant, "refresh", `"user":"ann","new_token":true`)
	c.call(c.tenant, "refresh", `"user":"bob","new_token":true,"for_ms":1`)
	c.call(c.tenant, "refresh", `"user":"cid","new_token":true,"for_ms":%d`, uint64(math.MaxUint64))
	if size := node.Metric("hawser_node_token_revocations"); size != float64(users+3) {
		t.Errorf("the list has %v entries, want all demands", size)
	}
	cases := []tokenCase{
		{"a token without iat", "other", 0, time.Hour, true},
		{"an old device token", "other", -100 * day, 300 * day, true},
		{"a new token after a stored demand", "u0", -time.Second, time.Hour, true},
	}
	for _, user := range []string{"u0", "u1", "ann", "bob", "cid"} {
		cases = append(cases,
			tokenCase{"an old token of " + user, user, -100 * day, 300 * day, false},
			tokenCase{"a token without iat of " + user, user, 0, time.Hour, false})
	}
	checkTokens(t, node, c, cases)
}

// startWithLogouts stores demands, of which every second one has expired for release 0.7.0.
func startWithLogouts(t *testing.T, users int) (*harness.Process, *cell) {
	t.Helper()
	now, dir := time.Now(), t.TempDir()
	var list strings.Builder
	for i := range users {
		at, untilMs := now.Add(-90*day+time.Duration(i)*(89*day/time.Duration(users))), int64(math.MaxInt64)
		if i%2 == 1 {
			untilMs = at.Add(16 * time.Minute).UnixMilli()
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
