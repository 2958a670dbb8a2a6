package hooks

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"hawser/actors/ports"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
)

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/login")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func allowOutage(cfg *Config) { cfg.AllowOutage = true }

func useGRPC(cfg *Config) {
	cfg.URL, cfg.AllowOutage = "grpc"+strings.TrimSuffix(strings.TrimPrefix(cfg.URL, "http"), "/hooks/"), true
}

func subscribe(c *Client, user, channel string) error {
	_, err := decide(c, ports.DecisionRequest{Tenant: "demo", User: user, Session: "of " + user, Subscribe: true, Channel: channel})
	return err
}

var ann = ports.LoginRequest{Tenant: "demo", Identity: ports.Identity{User: "ann"}}

// TestOnlyUnavailabilityIsAnOutage verifies the error code that a client receives for each
// backend response when hooks.outage is allow. Code 0 means that the request is approved.
func TestOnlyUnavailabilityIsAnOutage(t *testing.T) {
	const no = `{"error":{"code":403,"message":"no"}}`
	for _, test := range []struct {
		status int
		body   string
		code   uint32
		reason Reason
	}{
		{200, "OK", 0, ""}, {201, "Created", 0, ""}, {204, "", 0, ""}, {200, "\uFEFF{}\r\n", 0, ""}, {200, "\uFEFF", 0, ""},
		{200, `{"ok":true}`, 0, ""}, {200, `{"success":true,"status":"ok","error":null}`, 0, ""},
		{502, "", 0, Unavailable}, {503, "<html>maintenance</html>", 0, Unavailable}, {504, "", 0, Unavailable},
		{503, `{"statusCode":503,"error":"Service Unavailable"}`, 0, Unavailable},

		{200, `{"error":"forbidden"}`, 403, ""}, {200, `{"error":true}`, 403, ""}, {200, "false", 403, ""}, {200, "\uFEFF" + no, 403, ""},
		{200, `{"ok":false}`, 403, ""}, {200, `{"allowed":false}`, 403, ""}, {200, `{"ok":true,"allowed":false}`, 403, ""},
		{200, `{"ok":true,"error":{"code":402,"details":[]}}`, 402, ""}, {200, `{"error":{"code":"forbidden"}}`, 403, ""},
		{401, "", 401, ""}, {403, "<html>", 403, ""}, {404, `{"error":{"code":404}}`, 404, ""}, {404, `{"error":"no such document"}`, 404, ""},
		{429, `{"error":{"message":"slow down"}}`, 429, ""}, {302, no, 403, ""}, {500, no, 403, ""}, {503, no, 403, ""},
		{503, `{"error":{"code":503}}`, 503, Invalid}, {500, `{"error":{"code":500}}`, 500, Invalid},

		{200, `{"eror":{"code":403}}`, 503, Invalid}, {200, `{"ok":true,"Error":"no"}`, 503, Invalid}, {200, `{"ok":"false"}`, 503, Invalid},
		{200, `{"error":"no","error":null}`, 503, Invalid}, {200, `{"ok":false,"ok":true}`, 503, Invalid}, {200, `{"ok":false,"\u006fk":true}`, 503, Invalid},
		{503, `{"error":{"code":403},"error":null}`, 503, Invalid},
		{200, `{"ok":0}`, 503, Invalid}, {200, `{"status":"denied"}`, 503, Invalid}, {200, `{"error":403}`, 503, Invalid},
		{200, "Forbidden", 503, Invalid}, {200, "<b>Warning</b>" + no, 503, Invalid}, {200, strings.Repeat(" ", maxResponseBytes+1), 503, Invalid},
		{302, "", 503, Invalid}, {404, "", 503, Invalid}, {404, `{"error":"Not Found"}`, 503, Invalid}, {405, "", 503, Invalid},
		{408, "", 503, Invalid}, {429, "", 503, Invalid}, {500, "", 503, Invalid}, {501, "", 503, Invalid},
		{503, `{"allowed":false}`, 503, Invalid}, {503, `{"eror":{"code":403}}`, 503, Invalid},
		{503, `{"error":"forbidden"}`, 503, Invalid}, {503, "<b>Warning</b>" + no, 503, Invalid}, {502, strings.Repeat(" ", maxResponseBytes+1), 503, Invalid},
	} {
		c, r := asking(t, respond(test.status, test.body), allowOutage)
		_, connected := login(c, ann)
		_, published := decide(c, ports.DecisionRequest{Tenant: "demo", User: "ann", Channel: "doc"})
		for hook, err := range map[string]error{"connect": connected, "subscribe": subscribe(c, "ann", "doc"), "publish": published} {
			if reason, text := r.lastFailure(); codeOf(err) != test.code || reason != test.reason {
				t.Errorf("%s, %d %.50q: got %v and the failure %q (%s), want code %d and %q", hook, test.status, test.body, err, reason, text, test.code, test.reason)
			}
		}
		if failing := c.RecentFailure(time.Now()) != nil; failing != (test.reason != "") {
			t.Errorf("%d %.50q: got the trouble %v", test.status, test.body, c.RecentFailure(time.Now()))
		}
	}
}

func TestOutageApprovesOnlyWhatItMay(t *testing.T) {
	refusing, _ := asking(t, respond(503, ""), nil)
	if err := subscribe(refusing, "ann", "doc"); codeOf(err) != 503 {
		t.Errorf("with hooks.outage: refuse: got %v, want code 503", err)
	}
	c, _ := asking(t, respond(503, ""), allowOutage)
	if _, err := login(c, ports.LoginRequest{Tenant: "demo"}); codeOf(err) != 503 {
		t.Errorf("connect without a token: got %v, want code 503", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Tenant: "demo", User: "ann", Channel: "doc", Required: true}); codeOf(err) != 503 {
		t.Errorf("a publication for the hook alone: got %v, want code 503", err)
	}
	errs := make(chan error, 1)
	c.sendRPC(ports.Call{Tenant: "demo", Method: "cart.add", User: "ann", Session: "s", Respond: func(a ports.Response) { errs <- a.Err }})
	if err := <-errs; codeOf(err) != 503 {
		t.Errorf("rpc: got %v, want code 503", err)
	}
}

func TestGRPCStatuses(t *testing.T) {
	for code, want := range map[connect.Code]uint32{
		connect.CodeUnavailable: 0, connect.CodeNotFound: 404, connect.CodeResourceExhausted: 429, connect.CodePermissionDenied: 403,
		connect.CodeUnknown: 503, connect.CodeInternal: 503, connect.CodeUnimplemented: 503, connect.CodeDeadlineExceeded: 503, connect.CodeAborted: 503,
	} {
		c, _ := asking(t, connect.NewUnaryHandler("/hawser.app.v1.Hooks/Subscribe",
			func(context.Context, *connect.Request[appv1.SubscribeHook]) (*connect.Response[appv1.SubscribeDecision], error) {
				return nil, connect.NewError(code, errors.New("no"))
			}), useGRPC)
		if err := subscribe(c, "ann", "doc"); codeOf(err) != want {
			t.Errorf("%s: got %v, want code %d", code, err, want)
		}
	}
	for status, want := range map[int]uint32{502: 0, 503: 0, 429: 503, 404: 503, 403: 503, 302: 503, 200: 503} {
		c, _ := asking(t, respond(status, "from a proxy"), useGRPC)
		if err := subscribe(c, "ann", "doc"); codeOf(err) != want {
			t.Errorf("HTTP status %d: got %v, want code %d", status, err, want)
		}
	}
}

func TestNATSReplies(t *testing.T) {
	status := func(code uint32) error { return denial{&clientv1.Error{Code: code}} }
	for _, test := range []struct {
		body string
		err  error
		code uint32
	}{
		{"\uFEFF{\"ok\":true}\n", nil, 0}, {"", status(503), 0}, {"", newFailure(Unavailable, "no responders"), 0},
		{`{"error":"forbidden"}`, nil, 403}, {"", status(404), 404}, {"", status(429), 429}, {"", status(1001), 1001},
		{"nonsense", nil, 503}, {"", status(500), 503}, {"", newFailure(Busy, "the queue is full"), 503},
	} {
		c, _ := asking(t, nil, func(cfg *Config) {
			cfg.URL, cfg.AllowOutage = "nats://shop.hooks", true
			cfg.RequestNATS = func(_, _ string, _ []byte, done func([]byte, error)) { done([]byte(test.body), test.err) }
		})
		if err := subscribe(c, "ann", "doc"); codeOf(err) != test.code {
			t.Errorf("%q, %v: got %v, want code %d", test.body, test.err, err, test.code)
		}
	}
}

func TestConnectDecisionValues(t *testing.T) {
	var log bytes.Buffer
	c, r := asking(t, respond(200, `{"user":17,"ok":true,"claims":{"a": "<"},"subscribe":["private.*ann","news"],"publish":["a*b"],"channels":["a.*","news"]}`),
		func(cfg *Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	id, err := login(c, ports.LoginRequest{})
	news := []string{"news"}
	if err != nil || id.User != "17" || string(id.Claims) != `{"a": "<"}` || !slices.Equal(id.Subscribe, news) || len(id.Publish) > 0 || !slices.Equal(id.Channels, news) {
		t.Errorf("got %+v, %v", id, err)
	}
	if r.outage != nil || !strings.Contains(log.String(), "private.*ann") {
		t.Errorf("got the failure %v and the log %s, want only a warning about the grant", r.outage, &log)
	}
	for _, body := range []string{`{"user":"a\nb"}`, `{"user":false}`, `{"usr":"ann"}`, `{"claims":["a"]}`} {
		c, r := asking(t, respond(200, body), allowOutage)
		if _, err := login(c, ann); codeOf(err) != 503 || r.reason != Invalid {
			t.Errorf("%.40s: got %v, reason %q", body, err, r.reason)
		}
	}
}

func TestHandshakeHeadersAreForwarded(t *testing.T) {
	received := make(chan *http.Request, 1)
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received <- r })
	for _, change := range []func(*Config){nil, useGRPC} {
		c, _ := asking(t, handler, change)
		_, _ = login(c, ports.LoginRequest{Handshake: ports.Handshake{Header: map[string]string{"cookie": "sid=1", "Host": "evil.example", "X-Forwarded-For": "127.0.0.1",
			"Content-Type": "text/html", "Origin": "https://shop.example", "X-Long": strings.Repeat("x", maxForwardedBytes), "X-Broken": "a\x00\xff"}}})
		r := <-received
		if r.Header.Get("Cookie") != "sid=1" || r.Host == "evil.example" || r.Header.Get("Content-Type") == "text/html" {
			t.Errorf("got host %s and %v", r.Host, r.Header)
		}
		for _, name := range []string{"X-Forwarded-For", "Origin", "X-Long", "X-Broken"} {
			if r.Header.Get(name) != "" {
				t.Errorf("%s was forwarded", name)
			}
		}
	}
}

func TestOmittedHeaderIsLogged(t *testing.T) {
	for value, omitted := range map[string]bool{"a=1;\tsid=secret": false, "sid=secret\x00": true, "sid=secret" + strings.Repeat("x", maxForwardedBytes): true} {
		var log bytes.Buffer
		received := make(chan string, 1)
		c, _ := asking(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received <- r.Header.Get("Cookie") }),
			func(cfg *Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		_, _ = login(c, ports.LoginRequest{Handshake: ports.Handshake{Header: map[string]string{"Cookie": value}}})
		if got := <-received; (got != value) != omitted || strings.Contains(log.String(), "header=Cookie") != omitted || strings.Contains(log.String(), "secret") {
			t.Errorf("%.20q: the hook received %.20q, and the log has %q", value, got, &log)
		}
	}
}

func TestVerdictOfTheWrongType(t *testing.T) {
	if f := readSuccess("subscribe", []byte(`{"allow":"false"}`)).failure; f == nil || !strings.Contains(f.Error(), `"allow" field must be true or false`) {
		t.Errorf("got %v, want an error about the type", f)
	}
}

func TestTrailingSlash(t *testing.T) {
	django := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/hooks/subscribe/" {
			http.Redirect(w, r, r.URL.Path+"/", http.StatusMovedPermanently)
		}
	})
	c, r := asking(t, django, nil)
	if err := subscribe(c, "ann", "doc"); codeOf(err) != 503 || !strings.Contains(r.outage.Error(), "hooks.url must end with /{hook}/") {
		t.Errorf("got %v and the failure %v, want advice", err, r.outage)
	}
	c, r = asking(t, django, func(cfg *Config) { cfg.URL += "{hook}/" })
	if err := subscribe(c, "ann", "doc"); err != nil {
		t.Errorf("got %v, failure %v", err, r.outage)
	}
}

func TestFrameworkRejectionsAreLogged(t *testing.T) {
	for _, test := range []struct {
		status     int
		body, want string
	}{
		{403, "<p>CSRF verification failed. Request aborted.</p>", "exempt the hook endpoints from the backend's CSRF check"},
		{419, "", "exempt the hook endpoints from the backend's CSRF check"},
		{400, "<h1>DisallowedHost at /hawser/connect</h1>", "add the host of hooks.url"},
		{400, "<h1>Bad Request (400)</h1>", "ALLOWED_HOSTS"},
		{401, "Unauthorized", ""},
		{400, `{"error":{"message":"too long"}}`, ""},
	} {
		var log bytes.Buffer
		c, _ := asking(t, respond(test.status, test.body), func(cfg *Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		if _, err := login(c, ann); codeOf(err) != uint32(test.status) || !strings.Contains(log.String(), test.want) || test.want == "" && log.Len() > 0 {
			t.Errorf("%d %s: got %v and the log %q, want %q", test.status, test.body, err, &log, test.want)
		}
	}
}

func TestWorkingHookDoesNotHideAFailingHook(t *testing.T) {
	var h health
	now := time.Now()
	h.recordFailure("publish", newFailure(Invalid, "status 500"), now)
	h.recordSuccess("connect")
	if h.recentFailure(now) == nil || h.recentFailure(now.Add(troubleTime)) != nil {
		t.Error("want a trouble while publish fails, until it is old")
	}
	if h.recordSuccess("publish"); h.recentFailure(now) != nil {
		t.Error("a single failure is still a trouble after a success")
	}
	for range troubleFailures {
		h.recordFailure("publish", newFailure(Invalid, "status 500"), now)
		h.recordSuccess("publish")
	}
	if h.recentFailure(now) == nil || h.recentFailure(now.Add(recoveryTime)) != nil {
		t.Error("want a trouble while every other request fails, and none after the failures have stopped")
	}
	h.recordFailure("publish", newFailure(Unreachable, "connection refused"), now)
	if h.recordSuccess("connect"); h.recentFailure(now) != nil {
		t.Error("the application is still reported as unreachable after a response")
	}
}
