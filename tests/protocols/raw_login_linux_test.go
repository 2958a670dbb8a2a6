//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// openAnonymous opens a connection for which the connect hook names no user.
func (n *rawNode) openAnonymous(path string) rawSocket {
	n.T.Helper()
	s := n.open(path, "{}")
	s.say("whoami").want("user ")
	return s
}

func (s rawSocket) logIn(user string) rawSocket {
	s.node.T.Helper()
	s.say(fmt.Sprintf(`{"user":%q,"replies":[{"text":"welcome"}]}`, user), "whoami").want("welcome", "user "+user)
	return s
}

// sendWhenKnown repeats a direct message until the node has found the user.
func (n *rawNode) sendWhenKnown(user, data string) {
	n.T.Helper()
	testkit.Eventually(n.T, "a direct message is delivered to "+user, func() bool {
		return strings.Contains(n.call("send", fmt.Sprintf(`{"tenant":"demo","user":%q,"data":%s}`, user, data)),
			`"delivered":true`)
	})
}

func TestRawLoginByMessage(t *testing.T) {
	t.Parallel()
	n, b := startRaw(t, "--auth.max_sessions_per_user=2")
	ann, other := n.openAnonymous("demo/text").logIn("ann").logIn("ann"), n.openAnonymous("demo/text")
	n.upgrade(2, 0)
	other.logIn("bob")
	n.sendWhenKnown("ann", "1")
	n.sendWhenKnown("bob", "2")
	ann.say("whoami").want("1", "user ann")
	other.want("2")

	other.say(`{"user":"ann","replies":[{"text":"welcome"}]}`).
		want("close 1008 the connection already has a different user")
	second, third := n.openAnonymous("demo/text").logIn("ann"), n.openAnonymous("demo/text").logIn("ann")
	ann.want("close 1008 session_limit")
	// Opens no session, so it evicts none.
	n.open("demo/text", `{"user":"ann","close":{"code":4000}}`).want("close 4000 ")
	n.call("block", `{"tenant":"demo","user":"ann","for_ms":600000}`)
	second.want("close 1008 forbidden")
	third.want("close 1008 forbidden")
	n.openAnonymous("demo/text").say(`{"user":"ann","subscribe":["news.a"],"replies":[{"text":"welcome"}]}`).
		want("close 1008 forbidden")

	const login = `{"user":"eve","replies":[{"text":"welcome"}]}`
	eve := n.openAnonymous("demo/text")
	b.isStalled.Store(true)
	eve.say(login)
	testkit.Eventually(t, "the login is in progress", func() bool { return b.stalled.Load() == 1 })
	n.call("disconnect", `{"tenant":"demo","user":"eve"}`)
	b.isStalled.Store(false)
	eve.want("welcome")
	if ids := b.idsOf(login); len(ids) != 2 {
		t.Errorf("a login that overlaps a disconnect had the calls %q, want two", ids)
	}
}

func TestRawLoginByMessageExpires(t *testing.T) {
	t.Parallel()
	n, _ := startRaw(t)
	extended := n.openAnonymous("demo/text").say(`{"user":"bob","expires_ms":5000}`,
		`{"user":"bob","expires_ms":600000}`).logIn("bob")
	n.openAnonymous("demo/text").say(`{"user":"ann","expires_ms":6000}`).logIn("ann").want("close 1013 token_expired")
	extended.say("whoami").want("user bob")
}

// TestRawPathHooks adds paths with their own hooks to a node whose other clients need tokens.
func TestRawPathHooks(t *testing.T) {
	t.Parallel()
	const format = `
hooks: {url: %q, timeout: 30s, max_in_flight: 4}
edge: {connect_timeout: 1m, origins: ["https://app.example.org"]}
auth: {hmac_secret: %q}
paths:
  - {path: shared, raw: text}
  - {path: a, raw: text, hooks: %q}
  - {path: b, raw: text, hooks: %q}
  - {path: home}`
	shared, a, b := startRawBackend(t), startRawBackend(t), startRawBackend(t)
	shared.isDown.Store(true)
	n := startRawNode(t, harness.Setup{Config: fmt.Sprintf(format, shared.URL, harness.Secret, a.URL, b.URL)})
	wantStatus := func(path string, want int) {
		t.Helper()
		if _, got := n.dial(path, ""); got != want {
			t.Errorf("%s with the headers %v has status %d, want %d", path, n.header, got, want)
		}
	}
	wantStatus("demo/shared", 401)
	native := n.open("demo/home", "", "hawser.v1.json").say(`{"id":1,"connect":{}}`)
	if _, got, _ := native.ReadMessage(); !strings.Contains(string(got), `"code":401`) {
		t.Errorf("a client of hawser's own protocol without a token got %s, want error 401", got)
	}

	for origin, want := range map[string]int{
		"https://code.example.com/someone/Library": 101,
		"device":                   101,
		"https://code.example.com": 403,
		"null":                     403,
	} {
		n.header = http.Header{"Origin": {origin}}
		wantStatus("demo/a", want)
		if want == 101 {
			want = 400 // the origin passes on every path, but this one needs hawser's subprotocol
		}
		wantStatus("demo/home", want)
	}
	// A JWT of another issuer.
	n.header = http.Header{"Authorization": {"Bearer eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJqIn0.c2ln"}}
	wantStatus("demo/a", 401)
	n.header = nil

	var hanging []rawSocket
	for _, decision := range numberedTexts(`{"user":"u%d"}`, 6) {
		hanging = append(hanging, n.open("demo/a", decision))
	}
	a.isStalled.Store(true)
	for _, s := range hanging {
		s.say("late")
	}
	n.awaitMetric("hawser_edge_raw_waiting_messages", 6)
	s := n.open("demo/b", `{"user":"bob"}`)
	s.say("for b").want("for b")
	a.isStalled.Store(false)
	hanging[0].want("late")
	if len(a.idsOf("for b")) != 0 || shared.failed.Load() != 0 {
		t.Error("a request has reached the backend of another path")
	}

	n.Configure(fmt.Sprintf(format, shared.URL, harness.Secret, a.URL, a.URL))
	n.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "an open connection uses the new URL", func() bool {
		s.say("moved").want("moved")
		return len(a.idsOf("moved")) > 0
	})

	admin := harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + n.Admin}})
	_, err := admin.AddTenant(t.Context(), "own", nil)
	n.must(err)
	_, err = admin.PatchTenant(t.Context(), "own",
		json.RawMessage(fmt.Sprintf(`{"hooks":{"url":%q,"connect":true}}`, b.URL)))
	n.must(err)
	n.open("own/a", "").say("private").want("private")
	if len(a.idsOf("private")) != 0 {
		t.Error("the message of a tenant with its own hooks has reached the path's backend")
	}
}

// TestRawPathHooksRenew verifies that a login that has only the path to identify its hook is renewed after an upgrade.
func TestRawPathHooksRenew(t *testing.T) {
	t.Parallel()
	b := startRawBackend(t)
	b.decision.Store(new(`{"expires_ms":16000,"replies":[{"text":"hello"}]}`))
	n := startRawNode(t, harness.Setup{
		Config: fmt.Sprintf(`{edge: {ping_interval: 4m}, paths: [{path: a, raw: text, hooks: %q}]}`, b.URL),
	})
	s := n.open("demo/a", "")
	s.want("hello")
	s.logIn("ann")
	n.upgrade(1, 0)
	logins := b.logins.Load()
	testkit.Eventually(t, "the login is renewed", func() bool { return b.logins.Load() > logins })
	s.say("whoami").want("user ann")
	b.decision.Store(new(`{"close":{"code":4401}}`))
	s.want("close 4401 ")
}

// startRawPair starts a cluster of two nodes. The first node runs the given binary, unless that is empty.
func startRawPair(t *testing.T, binary string) (first, second *rawNode) {
	apps := map[string]string{}
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  2,
		Config: fmt.Sprintf(rawConfig+"auth: {resume_secret: %q}", startRawBackend(t).URL, harness.Secret),
		Own: func(n *harness.Node) []string {
			apps[n.ID] = pickRawAddress(t, n.Host)
			return []string{
				"--applications.listen=" + apps[n.ID],
				"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
			}
		},
		Binary: func(n *harness.Node) string { return map[string]string{"n1": binary}[n.ID] },
	})
	return &rawNode{Process: c.Nodes[0].Process, app: apps["n1"]},
		&rawNode{Process: c.Nodes[1].Process, app: apps["n2"]}
}

// TestRawLoginInCluster uses the API of one node for the clients of another.
func TestRawLoginInCluster(t *testing.T) {
	t.Parallel()
	api, host := startRawPair(t, "")
	first, second := host.openAnonymous("demo/text").logIn("ann"), host.openAnonymous("demo/text").logIn("ann")
	api.sendWhenKnown("ann", "1")
	first.want("1")
	second.want("1")

	var listed struct{ Sessions []struct{ Session string } }
	api.must(json.Unmarshal([]byte(api.call("sessions", `{"tenant":"demo","user":"ann"}`)), &listed))
	for _, s := range listed.Sessions {
		api.call("disconnect",
			fmt.Sprintf(`{"tenant":"demo","session":%q,"reason":%q}`, s.Session, strings.Repeat("é", 100)))
	}
	first.want("close 1008 " + strings.Repeat("é", 61))
	second.want("close 1008 " + strings.Repeat("é", 61))
}

func TestRawLoginBesidePreviousRelease(t *testing.T) {
	t.Parallel()
	_, binary := harness.Previous.Build(t)
	old, current := startRawPair(t, binary)
	onOld, onCurrent := old.open("demo/text", `{"user":"bob"}`), current.openAnonymous("demo/text").logIn("ann")
	old.sendWhenKnown("ann", "1")
	old.call("block", `{"tenant":"demo","user":"ann","for_ms":600000}`)
	onCurrent.want("1", "close 1008 forbidden")
	onOld.say("open").want("open")
	current.sendWhenKnown("bob", "2") // the stamp has a seal, because NATS is external
	onOld.want("2")
	current.call("disconnect", `{"tenant":"demo","user":"bob","code":4403,"reason":"Forbidden"}`)
	onOld.want("close 4403 Forbidden")
}

func TestRawTimers(t *testing.T) {
	t.Parallel()
	const format = `
hooks: {url: %q, connect: true}
paths:
  - {path: beat, raw: text, heartbeat: %s, heartbeat_interval: 1s}
  - {path: mqtt, raw: binary, auto_replies: [{message: wAA=, reply: 0AA=}, {message: AA==}]}
  - {path: strict, raw: text, rate_messages: 1, rate_burst: 5, auto_replies: [{message: quiet}]}
  - {path: login, raw: text, login_timeout: %s}
edge: {ping_interval: 4m}`
	b := startRawBackend(t)
	n := startRawNode(t, harness.Setup{Config: fmt.Sprintf(format, b.URL, "old", "1h")})
	beat, mqtt := n.open("demo/beat", ""), n.open("demo/mqtt", "")
	anonymous := n.openAnonymous("demo/login")
	late := n.openAnonymous("demo/login").logIn("bob")
	named := n.open("demo/login", "")
	beat.want("old")
	b.isDown.Store(true)
	mqtt.say("waiting")
	n.upgrade(5, 0)
	mqtt.SendBinary([]byte{0})
	mqtt.SendBinary([]byte{0xC0, 0})
	mqtt.want("binary \xD0\x00")
	n.awaitMetric("hawser_edge_raw_auto_replies_total", 2)
	b.isDown.Store(false)
	mqtt.want("waiting")

	n.Configure(fmt.Sprintf(format, b.URL, "new", "1ms"))
	n.Signal(syscall.SIGHUP)
	anonymous.want("close 1013 connect_timeout")
	for got := ""; got != "new"; {
		_, data, err := beat.ReadMessage()
		n.must(err)
		got = string(data)
	}
	beat.want("new", "new")
	late.say("whoami").want("user bob")
	named.say("whoami").want("user ann")
	n.open("demo/login", "{}").want("close 1013 connect_timeout")

	n.open("demo/strict", "").say(strings.Fields(strings.Repeat("quiet ", 500))...)
	n.awaitMetric(harness.ClosedBy("rate_limited"), 1)
}

// TestRawHeartbeatKeepsPings verifies that a heartbeat in every sweep does not displace the pings of a silent client.
func TestRawHeartbeatKeepsPings(t *testing.T) {
	t.Parallel()
	const format = `{edge: {ping_interval: 9s, pong_timeout: 8s}, paths: [{path: a, raw: text, hooks: %q, heartbeat: beat, heartbeat_interval: 1s}]}`
	n := startRawNode(t, harness.Setup{Config: fmt.Sprintf(format, startRawBackend(t).URL)})
	n.open("demo/a", "").want(strings.Fields(strings.Repeat("beat ", 20))...)
}
