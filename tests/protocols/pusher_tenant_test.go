//go:build slow

package protocols

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// runTimeConfig enables no protocol. It gives only public cache channels storage.
const runTimeConfig = `
auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "` + harness.Secret + `-resume"}
channels: [{pattern: "cache-*", subscribe: allow, class: history, history_messages: 1, history_age: 30m}]
`

// issuedApp is the output of a "hawser tenant" command.
type issuedApp struct {
	ID       string `json:"pusher_id"`
	Key      string `json:"pusher_key"`
	Secret   string `json:"pusher_secret"`
	Warnings []string
}

func runTenant(t *testing.T, h *harness.Process, line string) (stdout, stderr string, code int) {
	t.Helper()
	return harness.Run(t, []string{"HAWSER_ADMIN=http://" + h.Admin}, strings.Fields("tenant "+line)...)
}

func changeTenant(t *testing.T, h *harness.Process, line string) (app issuedApp) {
	t.Helper()
	stdout, stderr, code := runTenant(t, h, line+" -o json")
	if err := json.Unmarshal([]byte(stdout), &app); code != 0 || err != nil {
		t.Fatalf("tenant %s: exit code %d, %v: %s", line, code, err, stderr)
	}
	return app
}

// TestProtocolsAtRunTime adds apps and protocols to a cluster that has started without any.
func TestProtocolsAtRunTime(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  2,
		Args:   []string{harness.NoRelays},
		Config: runTimeConfig,
	})
	first, second := c.Nodes[0].Process, c.Nodes[1].Process
	changeTenant(t, first, "add blog --pusher-id blog --pusher-key blog-key --set pusher.secret=the-secret-of-the-blog")
	t.Run("libraries", func(t *testing.T) {
		requireNode(t)
		receiver := harness.FreeAddresses(t, 1)[0]
		changeTenant(t, first,
			"add shop --pusher-id shop --pusher-key shop-key --set pusher.secret=the-secret-of-the-shop "+
				"--set pusher.client_events=true --set pusher.subscription_count=true --set pusher.webhook_url=http://"+
				receiver+"/pusher")
		runNode(t, []string{"EDGES=" + first.Edge + "," + second.Edge, "API=" + second.Edge, "RECEIVER=" + receiver},
			"--test", "--test-force-exit", "pusher_api.test.js")
	})
	t.Run("lifecycle", func(t *testing.T) { testAppLifecycle(t, second) })
	t.Run("Centrifugo", func(t *testing.T) { testCentrifugoReload(t, second) })
}

// TestPusherClientLearnsOfGap registers a tenant, which moves its channels to another stream.
func TestPusherClientLearnsOfGap(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: `
auth: {allow_anonymous: true}
channels: [{pattern: stored, subscribe: allow, class: history}, {pattern: live, subscribe: allow}]
pusher: {apps: [{id: '1', key: shop, secret: shop-secret-of-the-tests, tenant: shop}]}
`})
	bystander, affected := connectPusher(t, h, "shop"), connectPusher(t, h, "shop")
	for channel, s := range map[string]*pusherSocket{"live": bystander, "stored": affected} {
		s.subscribe(channel, "", "")
		s.want("succeeded")
	}
	changeTenant(t, h, "add shop --no-keys") // new keys would close every connection
	affected.want("close 4200")
	bystander.wantQuiet()
}

func testAppLifecycle(t *testing.T, h *harness.Process) {
	app := changeTenant(t, h, "add acme --pusher --set pusher.max_event_bytes=20KiB")
	if got := fmt.Sprint(app.Warnings); !strings.Contains(got, "for private-cache-*") {
		t.Errorf("got the warnings %s, want one about cache channels", got)
	}
	shown, _, _ := runTenant(t, h, "show acme")
	if !strings.Contains(shown, app.ID) || strings.Contains(shown, app.Secret) {
		t.Errorf("got %s, want the ID without the secret", shown)
	}
	for flags, want := range map[string]string{
		"--pusher-key " + app.Key:           "already used by the app of tenant acme",
		"--set pusher.secret=" + app.Secret: "tenant acme has the same Pusher secret",
		"--set pusher.webhook_url=nats://a": "must be an https or http URL",
	} {
		_, stderr, code := runTenant(t, h, "add copy --pusher "+flags)
		if code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %q, want %q", flags, stderr, want)
		}
	}
	s := connectPusher(t, h, app.Key)
	subscribe := func(channel, secret, want string) {
		t.Helper()
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write([]byte(s.id + ":" + channel))
		s.subscribe(channel, fmt.Sprintf("%s:%x", s.key, mac.Sum(nil)), "")
		s.want(want)
	}
	subscribe("private-cache-a", app.Secret, "succeeded")
	s.want("cache_miss")
	testkit.Eventually(t, "the node reports the missing storage", func() bool {
		return h.Log.Find(`a Pusher cache channel stores no events; add a channel rule with "class: history" for it, or set pusher.cache_age to 0s`) != nil
	})

	rotated := changeTenant(t, h, "rotate-secret acme --pusher")
	subscribe("private-a", app.Secret, "succeeded")
	subscribe("private-b", rotated.Secret, "succeeded")
	latest := changeTenant(t, h, "rotate-secret acme --pusher --revoke")
	s.want("close 4200")
	s = connectPusher(t, h, app.Key)
	subscribe("private-a", latest.Secret, "succeeded")
	subscribe("private-b", rotated.Secret, "invalid signature")

	s = connectPusher(t, h, app.Key)
	changeTenant(t, h, "set acme --unset pusher")
	s.want(`"code":4001`)
	dialPusher(t, h, app.Key).want(`"code":4001`)

	app = changeTenant(t, h, "set acme --pusher")
	if again := changeTenant(t, h, "set acme --pusher"); again.Key != app.Key || again.Secret != "" {
		t.Errorf("got %+v, want the same app and no new secret", again)
	}
	s = connectPusher(t, h, app.Key)
	changeTenant(t, h, "remove acme --yes")
	s.want(`"code":4001`)
	dialPusher(t, h, app.Key).want(`"code":4001`)
}

// testCentrifugoReload turns the protocol on, moves it to another tenant, and turns it off.
func testCentrifugoReload(t *testing.T, h *harness.Process) {
	bystander := connectPusher(t, h, "blog-key")
	var open *wsclient.Socket
	for _, tenant := range []string{"blog", "other", ""} {
		text, reloads, secret := runTimeConfig, h.Log.Count("configuration reloaded"), cfSecret+tenant
		if tenant != "" {
			text += fmt.Sprintf("centrifugo: {tenant: %s, token_secret: %q, api_key: the-key-of-the-tests}",
				tenant, secret)
		}
		h.Configure(text)
		h.Signal(syscall.SIGHUP)
		testkit.Eventually(t, "the node has reloaded", func() bool {
			return h.Log.Count("configuration reloaded") > reloads
		})
		for open != nil {
			if _, _, err := open.ReadMessage(); wsclient.CloseCode(err) == 3005 {
				break
			} else if err != nil {
				t.Fatalf("got %v, want close code 3005", err)
			}
		}
		response, err := http.Post("http://"+h.Edge+"/api/info?api_key=the-key-of-the-tests", "application/json",
			strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		open, err = wsclient.Dial(cfURL(h.Edge), wsclient.Config{Timeout: testkit.Patience})
		if isOn := tenant != ""; isOn != (err == nil) || isOn != (response.StatusCode == http.StatusOK) {
			t.Fatalf("tenant %q: got %v from the endpoint and %s from the API", tenant, err, response.Status)
		} else if !isOn {
			break
		}
		defer open.Close()
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "ann"}).SignedString([]byte(secret))
		reply := open.Ask(`{"id":1,"connect":{"token":%q}}`, token)
		if !strings.Contains(reply, `"client"`) {
			t.Fatalf("got %s, want a connect reply", reply)
		}
	}
	bystander.join("news", "") // the tenant's implied rules have survived the reloads
}
