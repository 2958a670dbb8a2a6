//go:build slow

package tenants

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// limitsConfig makes every shared resource so small that a modest flood exhausts it.
const limitsConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
edge: {max_connections: 120, accept_rate: 60, accept_burst: 60, connect_timeout: 5m, ping_interval: 10m, pong_timeout: 5m, rate_messages: 0}
nats: {max_requests: 64, history_rate: 100, history_queue: 64, rpc_timeout: 1m}
cluster: {placement: accept}
centrifugo: {tenant: dialects, api_key: ` + harness.Secret + `}
pusher: {apps: [{id: dialects, key: shop, secret: a-secret-that-is-long-enough-for-a-test}]}
channels:
  - {pattern: "board.*", subscribe: allow, publish: allow, class: state}
  - {pattern: "room.*", subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 5000, history_bytes: 1MiB}
  - {pattern: "fire.*", subscribe: allow, publish: allow, publish_to: channel}
`

// limitSite is a cluster whose tenants have limits.
type limitSite struct{ *harness.Cluster }

func (s limitSite) setLimits(t *testing.T, tenant string, limits map[string]any) {
	t.Helper()
	outcome, err := s.Admin().PutTenant(t.Context(), tenant, api.TenantSettings{"limits": limits})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range outcome.Pending {
		s.awaitUsage(t, s.Node(id), tenant, "the tenant is known", func(u api.TenantUsage) bool {
			return !u.Since.IsZero()
		})
	}
}

func (s limitSite) awaitUsage(t *testing.T, n *harness.Node, tenant, what string, is func(api.TenantUsage) bool) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%s on %s: %s", tenant, n.ID, what), func() bool {
		got, err := n.AdminClient().Tenant(t.Context(), tenant, harness.Stale)
		return err == nil && is(got.Usage)
	})
}

func (s limitSite) awaitConnections(t *testing.T, tenant string, want int64) {
	t.Helper()
	for _, n := range s.Live() {
		s.awaitUsage(t, n, tenant, fmt.Sprint(want, " connections"), func(u api.TenantUsage) bool {
			return u.Connections == want
		})
	}
}

// limitClient describes a WebSocket that never retries, so that every refusal is visible.
var limitClient = wsclient.Config{
	Subprotocols: []string{"hawser.v1.json"},
	Timeout:      testkit.Patience,
	Split:        wsclient.SplitArray,
}

func mustOpenLimitSocket(t *testing.T, n *harness.Node, path string) *wsclient.Socket {
	t.Helper()
	return harness.DialSocket(t, "ws://"+n.Edge+path, limitClient)
}

func mustConnectTo(t *testing.T, n *harness.Node, tenant string) *wsclient.Socket {
	t.Helper()
	c := mustOpenLimitSocket(t, n, "/ws/"+tenant)
	wantParts(t, c.Ask(`{"id":1,"connect":{}}`), `"connected"`)
	return c
}

func wantParts(t *testing.T, got string, parts ...string) {
	t.Helper()
	if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got, part) }) {
		t.Fatalf("got %s, want %q in it", got, parts)
	}
}

// firstRefusal repeats a request until its response mentions a limit.
func firstRefusal(t *testing.T, request func() string) (response string) {
	t.Helper()
	for range 100 {
		response = request()
		if strings.Contains(response, "limit") {
			break
		}
	}
	return response
}

func fetchText(t *testing.T, method, url, body string, header http.Header) string {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	request.Header = header
	response, err := harness.Web.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("status %d, Retry-After %s: %s", response.StatusCode, response.Header.Get("Retry-After"), text)
}

func TestLimits(t *testing.T) {
	s := limitSite{
		harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Config: limitsConfig, Errors: harness.EvictionErrors}),
	}
	t.Run("connections", s.checkConnections)
	t.Run("other protocols", s.checkOtherProtocols)
	t.Run("messages", s.checkMessages)
	t.Run("flood", s.checkFlood)
	t.Run("upgrade and drain", s.checkUpgradeAndDrain)
}

func (s limitSite) checkConnections(t *testing.T) {
	first := mustConnectTo(t, s.Nodes[0], "small") // older than the registration
	s.setLimits(t, "small", map[string]any{"connections": 2})
	for range 10 {
		mustOpenLimitSocket(t, s.Nodes[1], "/ws/small") // never authenticates
	}
	mustConnectTo(t, s.Nodes[1], "small")
	s.awaitConnections(t, "small", 2)

	third := mustOpenLimitSocket(t, s.Nodes[2], "/ws/small")
	wantParts(t, third.Ask(`{"id":1,"connect":{}}`), `"code":429`, "limit of 2 connections", `"temporary":true`)
	wantParts(t, third.NextText(), `"code":4431`, `"reconnect":true`, "retry_after_ms")
	s.awaitUsage(t, s.Nodes[0], "small", "the refusal", func(u api.TenantUsage) bool {
		return u.Refused["connections"] == 1
	})
	testkit.Eventually(t, "the refusal is in the metrics", func() bool {
		return s.Nodes[2].Metrics()[`hawser_tenant_refused_total{limit="connections",tenant="small"}`] == 1
	})
	testkit.Eventually(t, "doctor names the tenant and the limit", func() bool {
		checkup, err := s.Admin().Checkup(t.Context())
		return err == nil && strings.Contains(fmt.Sprint(checkup), "small (connections: 2)")
	})

	first.Close()
	s.awaitConnections(t, "small", 1)
	mustConnectTo(t, s.Nodes[2], "small")
}

func (s limitSite) checkOtherProtocols(t *testing.T) {
	n := s.Nodes[0]
	s.setLimits(t, "dialects", map[string]any{"connections": 1, "messages_per_second": 1})
	centrifugo := mustOpenLimitSocket(t, n, "/connection/websocket")
	wantParts(t, centrifugo.Ask(`{"id":1,"connect":{}}`), `"client"`)
	wantParts(t,
		firstRefusal(t, func() string { return centrifugo.Ask(`{"id":2,"publish":{"channel":"fire.a","data":{}}}`) }),
		`"code":111`, "limit of 1 messages per second")
	wantParts(t, firstRefusal(t, func() string {
		return fetchText(t, "POST", "http://"+n.Edge+"/api/publish", `{"channel":"fire.a","data":{}}`, http.Header{
			"X-Api-Key": {harness.Secret},
		})
	}), `"code":111`, `"temporary":true`, "limit of 1 messages per second")
	wantParts(t, firstRefusal(t, func() string {
		const body = `{"name":"a","channel":"news","data":"{}"}`
		query := fmt.Sprintf("auth_key=shop&auth_timestamp=%d&auth_version=1.0&body_md5=%x",
			time.Now().Unix(), md5.Sum([]byte(body)))
		mac := hmac.New(sha256.New, []byte("a-secret-that-is-long-enough-for-a-test"))
		fmt.Fprintf(mac, "POST\n/apps/dialects/events\n%s", query)
		return fetchText(t, "POST",
			fmt.Sprintf("http://%s/apps/dialects/events?%s&auth_signature=%x", n.Edge, query, mac.Sum(nil)), body,
			http.Header{"Content-Type": {"application/json"}})
	}), "status 429, Retry-After 1", "limit of 1 messages per second")

	wantParts(t, mustOpenLimitSocket(t, n, "/connection/websocket").NextText(), "3013", "limit of 1 connections")
	wantParts(t, mustOpenLimitSocket(t, n, "/app/shop?protocol=7").NextText(), "4100", "limit of 1 connections")
	events := "http://" + n.Edge + "/ws/dialects?channel=fire.a"
	wantParts(t, fetchText(t, "GET", events, "", http.Header{"Accept": {"text/event-stream"}}), "retry: ", "4431",
		"limit of 1 connections")
	wantParts(t, fetchText(t, "GET", events, "", http.Header{"Accept": {"application/x-ndjson"}}),
		"status 429, Retry-After 5", "limit of 1 connections")
}

func (s limitSite) checkMessages(t *testing.T) {
	s.setLimits(t, "slow", map[string]any{"messages_per_second": 1})
	c := mustConnectTo(t, s.Nodes[0], "slow")
	for _, command := range []string{
		`"publish":{"channel":"fire.a","data":1}`,
		`"update":{"channel":"board.a","ops":[{"op":"set","key":"k","data":1}]}`,
		`"rpc":{"method":"a.b","data":1}`,
	} {
		wantParts(t, firstRefusal(t, func() string { return c.Ask(`{"id":2,%s}`, command) }), `"code":429`,
			"limit of 1 messages per second")
	}
	backend := harness.ConnectApp(t, s.NATSURL())
	for method, request := range map[string]string{
		"publish": `{"channel":"fire.a","data":1}`,
		"send":    `{"user":"ann","data":1}`,
		"update":  `{"channel":"board.a","ops":[{"op":"set","key":"k","data":1}]}`,
	} {
		wantParts(t, firstRefusal(t, func() string {
			response, err := backend.Request("hw.app.slow."+method, []byte(request), testkit.Patience)
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(response.Header, string(response.Data))
		}), "429", "limit of 1 messages per second")
	}

	s.setLimits(t, "counted", nil)
	subscriber := mustConnectTo(t, s.Nodes[1], "counted")
	wantParts(t, subscriber.Ask(`{"id":2,"subscribe":{"channel":"fire.a"}}`), "subscribed")
	publisher := mustConnectTo(t, s.Nodes[0], "counted")
	for range 5 {
		wantParts(t, publisher.Ask(`{"id":2,"publish":{"channel":"fire.a","data":1}}`), "published")
	}
	s.awaitUsage(t, s.Nodes[2], "counted", "five messages and deliveries", func(u api.TenantUsage) bool {
		return u.Connections == 2 && u.Messages == 5 && u.Deliveries == 5 && u.DeliveredBytes > 0
	})
}

// checkUpgradeAndDrain keeps a tenant at its limit while its node is upgraded and then drained.
func (s limitSite) checkUpgradeAndDrain(t *testing.T) {
	const limit = 6
	n := s.Nodes[2]
	s.setLimits(t, "full", map[string]any{"connections": limit})
	var clients []*client.Client
	for range limit {
		clients = append(clients, harness.DialSDK(t, n.Process, client.Config{
			URL:      "ws://" + n.Edge + "/ws/full",
			MoreURLs: []string{"ws://" + s.Nodes[0].Edge + "/ws/full"},
		}))
	}
	harness.MustRun(t, "node", "upgrade", "--admin=http://"+n.Admin, n.ID)
	s.awaitConnections(t, "full", limit)
	wantParts(t, mustOpenLimitSocket(t, n, "/ws/full").Ask(`{"id":1,"connect":{}}`), "limit of 6 connections")

	harness.MustRun(t, "node", "drain", "--admin=http://"+n.Admin, n.ID)
	testkit.Within(t, harness.DrainTime, "all clients have moved", func() bool {
		return !slices.ContainsFunc(clients, func(c *client.Client) bool { return c.Session().Node == n.ID })
	})
	s.awaitConnections(t, "full", limit)
	for _, other := range s.Nodes[:2] {
		if got := other.Metrics()[`hawser_tenant_refused_total{limit="connections",tenant="full"}`]; got != 0 {
			t.Errorf("%s refused %v clients that were moving", other.ID, got)
		}
	}
}
