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
)

// TestLogoutsLockNobodyOut overflows a list that has 49,999 logouts from the last 90 days.
func TestLogoutsLockNobodyOut(t *testing.T) {
	const day = 24 * time.Hour
	now, dir := time.Now(), t.TempDir()
	var list strings.Builder
	for i := range 49_999 {
		fmt.Fprintf(&list, `{"tenant":%q,"user":"u%d","channel":"tokens","since_ms":%d,"until_ms":%d}`+"\n",
			centrifugoTenant, i, now.Add(-90*day+time.Duration(i)*150*time.Second).UnixMilli(), int64(math.MaxInt64))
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
	defer c.closeAll()
	for _, user := range []string{"ann", "bob", "cid"} {
		c.call(c.tenant, "refresh", `"user":%q,"new_token":true`, user)
	}
	if size := node.Metric("hawser_node_token_revocations"); size >= 50_000 {
		t.Fatalf("the list has %v entries, so it has not overflowed", size)
	}
	if got := node.Metric("hawser_node_revocations_overflow_total"); got != 0 {
		t.Errorf("HawserAccessListFull would fire for %v entries", got)
	}

	for _, test := range []struct {
		name, user string
		iat, exp   time.Duration // from now; 0 omits the claim
		isAccepted bool
	}{
		{"a new token", "other", -time.Second, time.Hour, true},
		{"a token without iat", "other", 0, time.Hour, true},
		{"a token without iat for a day", "other", 0, day, true},
		{"a token without iat of a user who has logged out", "ann", 0, time.Hour, false},
		{"a token whose entry was replaced", "u0", -100 * day, time.Hour, false},
		{"a long-lived token without iat whose entry was replaced", "u0", 0, 2 * day, false},
	} {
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
			k := &commander{wire: openSocket(c, login{region: w.east}, path, protocols...)}
			if got := k.command(`"connect":{"token":%q}`, token); (got == "") != test.isAccepted {
				t.Errorf("%s on %s: want accepted: %v, got %q", test.name, path, test.isAccepted, got)
			}
		}
	}
}
