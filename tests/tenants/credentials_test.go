//go:build slow

package tenants

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/golang-jwt/jwt/v5"

	"hawser/cluster/admin/adminclient"
	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/pusher"
	appv1 "hawser/proto/app/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// The operator's connect hook identifies every client, even one without a token.
const credentialsConfig = `
auth: {hmac_secret: %q}
nats: {interest_linger: 0s}
edge: {accept_rate: 0, origins: ["https://operator.example"]}
applications: {listen: %q, keys: [%q]}
hooks: {url: %q, connect: true, headers: [Cookie], timeout: 9s}
centrifugo: {tenant: alpha, token_secret: centrifugo-secret-of-thirty-two-bytes}
pusher: {apps: [{id: shop, key: shop-key, secret: pusher-secret-of-thirty-two-bytes, tenant: shop}]}
channels:
  - {pattern: "room.board", class: state, subscribe: allow, publish: allow}
  - {pattern: "room.>", subscribe: allow, publish: allow, publish_to: channel, class: history, presence: true}
  - {pattern: "doc.>", subscribe: token}
  - {pattern: "team.>", subscribe: app}
`

// TestCredentials uses one node for all cases.
func TestCredentials(t *testing.T) {
	t.Parallel()
	operatorHook := newRecordingBackend(t, respondWith(`{"user":"ann"}`))
	operatorKey, entry, err := api.NewKey("operator", api.AnyTenant, api.Scopes)
	if err != nil {
		t.Fatal(err)
	}
	n := credentialsNode{app: harness.FreeAddresses(t, 1)[0]}
	n.Process = harness.Start(t, harness.Setup{
		Config: fmt.Sprintf(credentialsConfig, harness.Secret, n.app, entry, operatorHook.URL),
	})
	n.admin = harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + n.Admin}})
	alpha, beta := n.tenant(t, "add", "alpha"), n.tenant(t, "add", "beta")

	t.Run("tokens", func(t *testing.T) { testTokenMatrix(t, n, alpha, beta) })
	t.Run("API keys", func(t *testing.T) { testAPIKeyMatrix(t, n, alpha, beta, operatorKey) })
	t.Run("origins", func(t *testing.T) { testOrigins(t, n) })
	t.Run("rotation", func(t *testing.T) { testRotation(t, n) })
	t.Run("first key", func(t *testing.T) { testFirstKey(t, n) })
	t.Run("hooks", func(t *testing.T) { testHooks(t, n, operatorHook) })
	t.Run("webhooks", func(t *testing.T) { testWebhooks(t, n) })
	t.Run("bad settings", func(t *testing.T) { testBadSettings(t, n, beta) })
	t.Run("suspension", func(t *testing.T) { testSuspension(t, n, alpha, beta, operatorKey) })
	t.Run("removal", func(t *testing.T) { testRemoval(t, n, operatorKey) })
	t.Run("Pusher", func(t *testing.T) { testPusherTenant(t, n) })
}

// testTokenMatrix signs a token for each tenant with each key, and presents it in each way.
func testTokenMatrix(t *testing.T, n credentialsNode, alpha, beta issued) {
	own, err := auth.GenerateKey(auth.ES256)
	if err != nil {
		t.Fatal(err)
	}
	provided, _ := auth.GenerateKey(auth.ES256)
	file := filepath.Join(t.TempDir(), "key.pem")
	if err := os.WriteFile(file, []byte(own.Public), 0o600); err != nil {
		t.Fatal(err)
	}
	provider := newRecordingBackend(t, respondWith(string(provided.JWKS)))
	n.tenant(t, "add", "gamma", "--public-key", file)
	n.tenant(t, "add", "delta", "--jwks-url", provider.URL, "--audience", "app")
	if got := provider.received(); got != "" {
		t.Errorf("the key set was fetched before a client needed it: %s", got)
	}
	keys := map[string]auth.MintOptions{
		"alpha":        {Secret: alpha.Secret},
		"beta":         {Secret: beta.Secret},
		"gamma":        {PrivateKey: own.Private},
		"delta":        {PrivateKey: provided.Private, Audience: "app"},
		"unregistered": {Secret: harness.Secret},
		"centrifugo":   {Secret: "centrifugo-secret-of-thirty-two-bytes"},
	}
	for _, tenant := range []string{"alpha", "beta", "gamma", "delta", "unregistered"} {
		s, resume := n.open(t, tenant, signAs(t, keys[tenant], tenant, ""))
		for owner, key := range keys {
			token := signAs(t, key, tenant, "")
			other, connected := n.connect(t, tenant, token, "")
			other.Close()
			for way, accepted := range map[string]bool{
				"connect":      strings.Contains(connected, `"connected"`),
				"event stream": strings.Contains(n.follow(t, tenant, token), "subscribed"),
				"subscribe": strings.Contains(s.Ask(`{"id":2,"subscribe":{"channel":"doc.%s","token":%q}}`,
					owner, signAs(t, key, tenant, "doc."+owner)),
					`"subscribed"`),
				"refresh": refreshes(t, n, tenant, signAs(t, keys[tenant], tenant, ""), token),
			} {
				if accepted != (owner == tenant) {
					t.Errorf("%s to %s with the key of %s: accepted is %t", way, tenant, owner, accepted)
				}
			}
		}
		if tenant != "beta" {
			_, got := n.connect(t, "beta", signAs(t, keys["beta"], "beta", ""), resume)
			if !strings.Contains(got, `"connected"`) || strings.Contains(got, `"resumed":true`) {
				t.Errorf("resume token of %s in beta: got %s, want a new session", tenant, got)
			}
		}
		_, got := n.connect(t, tenant, "", "", "Cookie", "operator=1")
		if strings.Contains(got, `"connected"`) != (tenant == "unregistered") {
			t.Errorf("connect to %s with the operator's cookie: got %s", tenant, got)
		}
	}
	for owner, key := range keys {
		got := n.dial(t, "/connection/websocket").Ask(`{"id":1,"connect":{"token":%q}}`, signAs(t, key, "alpha", ""))
		if strings.Contains(got, `"client"`) != (owner == "alpha" || owner == "centrifugo") {
			t.Errorf("Centrifugo client with the key of %s: got %s", owner, got)
		}
	}
	plain, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": "ann",
		"exp": time.Now().Add(time.Hour).Unix(),
	}).SignedString([]byte(beta.Secret))
	n.open(t, "beta", plain) // a tenant's token need not name the tenant
}

func refreshes(t *testing.T, n credentialsNode, tenant, first, second string) bool {
	s, _ := n.open(t, tenant, first)
	defer s.Close()
	return strings.Contains(s.Ask(`{"id":2,"refresh":{"token":%q}}`, second), `"refreshed"`)
}

func testAPIKeyMatrix(t *testing.T, n credentialsNode, alpha, beta issued, operatorKey string) {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	grpc := connect.NewClient[appv1.PresenceRequest, appv1.PresenceResponse](&http.Client{Transport: transport},
		"http://"+n.app+"/hawser.app.v1.App/Presence", connect.WithGRPC())
	for owner, key := range map[string]string{"alpha": alpha.Key, "beta": beta.Key, "operator": operatorKey} {
		for _, tenant := range []string{"alpha", "beta", "unregistered"} {
			q := connect.NewRequest(&appv1.PresenceRequest{Tenant: tenant, Channel: "room.1"})
			q.Header().Set("Authorization", "Bearer "+key)
			_, err := grpc.CallUnary(t.Context(), q)
			got := n.call(t, key, "presence", tenant)
			want := owner == tenant || owner == "operator"
			if strings.HasPrefix(got, "status 200") != want || (err == nil) != want {
				t.Errorf("key of %s for %s: got %s over HTTP and %v over gRPC", owner, tenant, got, err)
			}
		}
		got := request(t, "POST", "http://"+n.Edge+"/api/presence", `{"channel":"room.1"}`, "X-API-Key", key)
		if strings.HasPrefix(got, "status 200") != (owner != "beta") {
			t.Errorf("key of %s for the Centrifugo API of alpha: got %s", owner, got)
		}
	}

	reader := n.tenant(t, "key", "create", "beta", "reader", "--scope", "read").Key
	wantText(t, n.call(t, reader, "presence", ""), "status 200")
	wantText(t, n.call(t, reader, "publish", ""), "status 403", "scope")
	listed, _, _ := n.try(t, "tenant", "key", "ls", "beta")
	wantText(t, strings.Join(strings.Fields(listed), " "), "default all reader read")
	n.tenant(t, "key", "revoke", "beta", "reader")
	wantText(t, n.call(t, reader, "presence", ""), "status 401")
	wantText(t, n.call(t, beta.Key, "presence", ""), "status 200")
}

func testOrigins(t *testing.T, n credentialsNode) {
	key := auth.MintOptions{Secret: strings.Repeat("o", 32)}
	n.put(t, "site", `{"auth":{"hmac_secret":%q},"origins":["https://site.example"]}`, key.Secret)
	for tenant, token := range map[string]string{
		"site":     signAs(t, key, "site", ""),
		"operator": signAs(t, auth.MintOptions{Secret: harness.Secret}, "operator", ""),
	} {
		for _, owner := range []string{"site", "operator"} {
			page := "https://" + owner + ".example"
			_, socket := n.connect(t, tenant, token, "", "Origin", page)
			if stream := n.follow(t, tenant, token, "Origin", page); owner == tenant {
				wantText(t, socket+stream, `"connected"`, "status 200 "+page)
			} else {
				wantText(t, socket+stream, `"code":4403`, "status 403", "origin")
			}
		}
	}
}

func testRotation(t *testing.T, n credentialsNode) {
	first := n.tenant(t, "add", "rotating")
	old, stderr, _ := n.try(t, "token", "tenant", "rotating", "--user", "ann")
	old = strings.TrimSpace(old)
	if old == "" {
		t.Fatal(stderr)
	}
	s, resume := n.open(t, "rotating", old)
	second := n.tenant(t, "rotate-secret", "rotating")
	n.open(t, "rotating", signAs(t, auth.MintOptions{Secret: first.Secret}, "rotating", ""))
	if _, stderr, code := n.try(t, "tenant", "rotate-secret", "rotating"); code == 0 ||
		!strings.Contains(stderr, "not finished") {
		t.Errorf("second rotation: got exit code %d: %s", code, stderr)
	}
	n.tenant(t, "set", "rotating", "--unset", "auth.hmac_previous")
	_, got := n.connect(t, "rotating", old, "")
	wantText(t, got, "signature is invalid", "rotating")
	wantText(t, s.Ask(harness.PingCommand), `"pong"`)
	_, got = n.connect(t, "rotating", signAs(t, auth.MintOptions{Secret: second.Secret}, "rotating", ""), resume)
	wantText(t, got, `"resumed":true`)

	s, _ = n.open(t, "rotating", signAs(t, auth.MintOptions{Secret: second.Secret}, "rotating", ""))
	n.tenant(t, "rotate-secret", "rotating", "--revoke")
	wantText(t, s.NextText()+s.NextText(), "token_expired", "close 4401")
}

// testFirstKey verifies that a client that was admitted with a node-wide key cannot stay connected.
func testFirstKey(t *testing.T, n credentialsNode) {
	s, _ := n.open(t, "claimed", signAs(t, auth.MintOptions{Secret: harness.Secret}, "claimed", ""))
	n.put(t, "claimed", `{"auth":{"hmac_secret":%q}}`, strings.Repeat("c", 32))
	wantText(t, s.NextText()+s.NextText(), "token_expired", "close 4401")
}

func testHooks(t *testing.T, n credentialsNode, operatorHook *recordingBackend) {
	own := newRecordingBackend(t, func(r *http.Request) string {
		return map[string]string{"/connect": `{"user":"bob"}`, "/rpc": `{"data":"from the tenant"}`}[r.URL.Path]
	})
	stuck := newRecordingBackend(t, neverRespond)
	confused := newRecordingBackend(t, respondWith(`{"user":"eve","tenant":"hooked"}`))
	const settings = `{"hooks":{"url":%q,"token":"token-of-%s","connect":true,"headers":["X-Login"],"rpc":["shop.*"]}}`
	for name, b := range map[string]*recordingBackend{"hooked": own, "stuck": stuck, "confused": confused} {
		n.put(t, name, settings, b.URL, name)
	}
	for range 40 { // more than one address may have in flight
		// A failure shows in the next line.
		_ = n.dial(t, "/ws/stuck").WriteJSON(map[string]any{"id": 1, "connect": struct{}{}})
	}
	stuck.await(t, "token-of-stuck")

	s, got := n.connect(t, "hooked", "", "", "X-Login", "own", "Cookie", "operator=1")
	wantText(t, got, `"user":"bob"`)
	wantText(t, s.Ask(`{"id":2,"subscribe":{"channel":"team.1"}}`), `"subscribed"`)
	wantText(t, s.Ask(`{"id":3,"rpc":{"method":"shop.buy"}}`), "from the tenant")
	wantText(t, own.received(), "Bearer token-of-hooked", "X-Login:[own]", "/subscribe")
	if strings.Contains(own.received(), "operator=1") || strings.Contains(operatorHook.received(), "hooked") {
		t.Errorf("the hooks were mixed up: the tenant got %s", own.received())
	}
	if _, got := n.connect(t, "confused", "", ""); strings.Contains(got, `"connected"`) {
		t.Errorf("a hook response that names a tenant: got %s", got)
	}

	n.put(t, "hooked", `{"hooks":{"url":%q}}`, own.URL) // the operator's connect hook must not make it anonymous
	_, got = n.connect(t, "hooked", "", "")
	wantText(t, got, "token missing")
}

func testWebhooks(t *testing.T, n credentialsNode) {
	own, stuck := newRecordingBackend(t, respondWith("")), newRecordingBackend(t, neverRespond)
	nodeWide := auth.MintOptions{Secret: harness.Secret}
	n.put(t, "hanging", `{"webhooks":[{"name":"crm","url":%q,"secrets":[%q]}]}`, stuck.URL, webhook.NewSecret())
	n.put(t, "watching", `{}`)
	early, _ := n.open(t, "watching", signAs(t, nodeWide, "watching", ""))
	wantText(t, early.Ask(`{"id":2,"subscribe":{"channel":"room.early"}}`), `"subscribed"`)
	secret := n.tenant(t, "webhook", "add", "watching", "crm", "--url", own.URL, "--channel", "room.*",
		"--event", strings.Join(webhook.Types, ",")).Secret
	wantText(t, secret, "whsec_")
	for _, tenant := range []string{"hanging", "unregistered", "watching"} {
		s, _ := n.open(t, tenant, signAs(t, nodeWide, tenant, ""))
		wantText(t, s.Ask(`{"id":2,"subscribe":{"channel":"room.1"}}`), `"subscribed"`)
		wantText(t,
			s.Ask(`{"id":3,"update":{"channel":"room.board","ops":[{"op":"set","key":"k","data":1}]}}`), `"updated"`)
	}
	wantText(t, early.Ask(`{"id":3,"unsubscribe":{"channel":"room.early"}}`), `"unsubscribed"`)
	stuck.await(t, `"tenant":"hanging"`)
	for _, part := range []string{
		webhook.SessionOpened, webhook.ChannelOccupied, webhook.MemberJoined, webhook.ChannelVacated,
		webhook.StateChanged, "Webhook-Signature:[v1,",
	} {
		own.await(t, part)
	}
	for tenant, b := range map[string]*recordingBackend{"watching": own, "hanging": stuck} {
		if got := b.received(); strings.Count(got, `"tenant":`) != strings.Count(got, `"tenant":"`+tenant+`"`) {
			t.Errorf("the webhook of %s got the events of another tenant: %s", tenant, got)
		}
	}
	n.tenant(t, "webhook", "remove", "watching", "crm")
	n.put(t, "hanging", `{}`)
}

func testBadSettings(t *testing.T, n credentialsNode, beta issued) {
	for settings, want := range map[string]string{
		`{"auth":{"hmac_secret":"short"}}`: "at least 32 bytes",
		`{"auth":{"hmac_secret":"` + beta.Secret +
			`"}}`: "tenant beta has the same signing secret",
		`{"auth":{"hmac_secret":"` + harness.Secret + `"}}`:                               "node-wide",
		`{"auth":{"public_keys":[{"pem":"text"}]}}`:                                       "no PEM block",
		`{"auth":{"jwks_url":"http://id.example/keys","audience":["app"]}}`:               "must use https",
		`{"auth":{"jwks_url":"https://id.example/keys"}}`:                                 "requires auth.audience",
		`{"auth":{"allow_anonymous":true}}`:                                               "require auth.hmac_secret",
		`{"origins":["https://site.example/page"]}`:                                       "origins contains",
		`{"api_keys":[{"name":"k","hash":"hwk_key"}]}`:                                    "SHA-256",
		`{"hooks":{"url":"nats://hw.app.beta"}}`:                                          "hooks.url must be",
		`{"hooks":{"url":"https://site.example","headers":["Hw-User"]}}`:                  "start with Hw-",
		`{"webhooks":[{"name":"crm","url":"https://site.example","secrets":["secret"]}]}`: "whsec_",
	} {
		_, err := n.admin.PutTenant(t.Context(), "bad", json.RawMessage(settings))
		wantText(t, fmt.Sprint(err), want)
	}
}

func testSuspension(t *testing.T, n credentialsNode, alpha, beta issued, operatorKey string) {
	token := signAs(t, auth.MintOptions{Secret: alpha.Secret}, "alpha", "")
	s, resume := n.open(t, "alpha", token)
	bystander, _ := n.open(t, "beta", signAs(t, auth.MintOptions{Secret: beta.Secret}, "beta", ""))
	foreign := n.dial(t, "/connection/websocket")
	wantText(t, foreign.Ask(`{"id":1,"connect":{"token":%q}}`, token), `"client"`)
	wantText(t, n.call(t, alpha.Key, "publish", ""), "status 200")

	n.tenant(t, "suspend", "alpha", "--reason", "invoice overdue")
	var r harness.Reply
	if text := s.NextText(); json.Unmarshal([]byte(text), &r) != nil || r.Disconnect == nil ||
		r.Disconnect.Reason != "tenant_suspended" || !r.Disconnect.Reconnect || r.Disconnect.RetryAfterMs < 15_000 {
		t.Errorf("got %s, want tenant_suspended with a long delay", text)
	}
	wantText(t, s.NextText(), "close 4423")
	wantText(t, foreign.NextText(), "tenant suspended")
	wantText(t, bystander.Ask(harness.PingCommand), `"pong"`)
	_, got := n.connect(t, "alpha", token, resume)
	wantText(t, got, "tenant_suspended")
	wantText(t, n.follow(t, "alpha", token), "retry: ", "tenant_suspended")
	for _, key := range []string{alpha.Key, operatorKey} {
		wantText(t, n.call(t, key, "publish", "alpha"), "status 403", "is suspended: invoice overdue")
		wantText(t, request(t, "POST", "http://"+n.Edge+"/api/info", `{}`, "X-API-Key", key),
			"status 403", "is suspended")
	}

	n.tenant(t, "resume", "alpha")
	_, got = n.connect(t, "alpha", token, resume)
	wantText(t, got, `"resumed":true`)
	wantText(t, n.call(t, alpha.Key, "history", ""), "kept")
}

func testRemoval(t *testing.T, n credentialsNode, operatorKey string) {
	key := auth.MintOptions{Secret: strings.Repeat("r", 32)}
	const settings = `{"auth":{"hmac_secret":%q}}`
	n.put(t, "leaving", settings, key.Secret)
	apiKey, token := n.tenant(t, "key", "create", "leaving", "backend").Key, signAs(t, key, "leaving", "")
	s, resume := n.open(t, "leaving", token)

	n.tenant(t, "remove", "leaving", "--yes")
	wantText(t, s.NextText()+s.NextText(), "tenant_removed", "close 4404")
	for _, token := range []string{token, signAs(t, auth.MintOptions{Secret: harness.Secret}, "leaving", ""), ""} {
		_, got := n.connect(t, "leaving", token, resume)
		wantText(t, got, "tenant_removed")
	}
	wantText(t, n.follow(t, "leaving", token), "status 403", "tenant_removed")
	wantText(t, n.call(t, apiKey, "publish", ""), "status 401")
	wantText(t, n.call(t, operatorKey, "publish", "leaving"), "status 403", "has been removed")

	n.put(t, "leaving", settings, key.Secret)
	_, got := n.connect(t, "leaving", token, resume)
	if !strings.Contains(got, `"connected"`) || strings.Contains(got, `"resumed":true`) {
		t.Errorf("resume token of the earlier tenant: got %s, want a new session", got)
	}
}

// TestNewTenantHasNoMembers removes a tenant while one of its members is in its grace period.
func TestNewTenantHasNoMembers(t *testing.T) {
	t.Parallel()
	n := credentialsNode{Process: harness.Start(t, harness.Setup{Config: fmt.Sprintf(`
auth: {hmac_secret: %q}
edge: {presence_grace: 1h}
channels: [{pattern: room, subscribe: allow, presence: true}]
`, harness.Secret)})}
	n.admin = harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + n.Admin}})
	const members = `{"id":3,"presence":{"channel":"room"}}`
	token := signAs(t, auth.MintOptions{Secret: harness.Secret}, "acme", "")
	n.put(t, "acme", "{}")
	lost, _ := n.open(t, "acme", token)
	wantText(t, lost.Ask(`{"id":2,"subscribe":{"channel":"room"}}`), `"subscribed"`)
	testkit.Eventually(t, "the member is listed", func() bool {
		return strings.Contains(lost.Ask(members), `"session"`)
	})
	n.tenant(t, "suspend", "acme")
	wantText(t, lost.NextText(), "tenant_suspended")
	n.tenant(t, "remove", "acme", "--yes")

	n.put(t, "acme", "{}")
	s, _ := n.open(t, "acme", token)
	testkit.Eventually(t, "the member is gone", func() bool {
		got := s.Ask(members)
		return strings.Contains(got, `"presence"`) && !strings.Contains(got, `"session"`)
	})
}

// testPusherTenant verifies that an app keeps working for a tenant that has its own keys, and that
// it obeys the tenant's state.
func testPusherTenant(t *testing.T, n credentialsNode) {
	n.put(t, "shop", `{"auth":{"hmac_secret":%q}}`, strings.Repeat("s", 32))
	app := pusher.App{Secret: "pusher-secret-of-thirty-two-bytes"}
	query := fmt.Sprintf("auth_key=shop-key&auth_timestamp=%d&auth_version=1.0", time.Now().Unix())
	list := "http://" + n.Edge + "/apps/shop/channels?" + query + "&auth_signature=" +
		app.Sign([]byte("GET\n/apps/shop/channels\n"+query))
	s := n.dial(t, "/app/shop-key")
	wantText(t, s.NextText(), "connection_established")
	wantText(t, request(t, "GET", list, ""), "status 200")
	_, got := n.connect(t, "shop", signAs(t, auth.MintOptions{Secret: app.Secret}, "shop", ""), "")
	wantText(t, got, "signature is invalid")

	n.tenant(t, "suspend", "shop")
	wantText(t, s.NextText(), "close 4100", "tenant_suspended")
	wantText(t, n.dial(t, "/app/shop-key").NextText(), "close 4100", "tenant_suspended")
	wantText(t, request(t, "GET", list, ""), "status 403", "is suspended")
}
