package hooks

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"hawser/actors/ports"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// counted is a Recorder that also stores the last reported failure.
type counted struct {
	mu       sync.Mutex
	outcomes map[Outcome]int
	kept     int
	outage   error
	reason   Reason
}

func (c *counted) HookCompleted(_ string, o Outcome, _ time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outcomes[o]++
}

func (c *counted) HookCacheHit(string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept++
}

func (c *counted) HookFailed(reason Reason, _ bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reason = reason
}

// lastFailure returns the reason and the text of the latest failure.
func (c *counted) lastFailure() (Reason, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reason, fmt.Sprint(c.outage)
}

func (c *counted) report(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outage = err
}

// asking returns a Client whose backend is the given handler.
func asking(t *testing.T, handler http.Handler, change func(*Config)) (*Client, *counted) {
	t.Helper()
	s := httptest.NewUnstartedServer(handler)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	cfg := Config{URL: s.URL + "/hooks/", Token: "secret", Timeout: testkit.Patience, MaxInFlight: DefaultMaxInFlight,
		ClaimFilter: allPublic{}}
	if change != nil {
		change(&cfg)
	}
	r := &counted{outcomes: make(map[Outcome]int)}
	c, err := New(cfg, r, r.report)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		s.Close()
	})
	return c, r
}

func login(c *Client, l ports.LoginRequest) (ports.Identity, error) {
	type answer struct {
		id  ports.Identity
		err error
	}
	done := make(chan answer, 2)
	c.Connect(l, func(id ports.Identity, err error) { done <- answer{id, err} })
	a := <-done
	return a.id, a.err
}

func decide(c *Client, q ports.DecisionRequest) ([]byte, error) {
	type answer struct {
		data []byte
		err  error
	}
	done := make(chan answer, 2)
	c.Decide(q, func(data []byte, err error) { done <- answer{data, err} })
	a := <-done
	return a.data, a.err
}

// codeOf returns the error code that a client would receive, or 0 if there is none.
func codeOf(err error) uint32 {
	var status ports.StatusError
	if !errors.As(err, &status) {
		return 0
	}
	code, _, _ := status.Status()
	return code
}

// application returns a typical backend that accepts and returns JSON.
func application(t *testing.T) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /hooks/connect", func(w http.ResponseWriter, r *http.Request) {
		var q struct {
			Tenant, User, Remote string
			Claims               map[string]any
			Headers              []struct{ Name, Value string }
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil || r.Header.Get("Authorization") != "Bearer secret" {
			t.Errorf("connect: %v, authorization %q", err, r.Header.Get("Authorization"))
		}
		if len(q.Headers) != 1 || q.Headers[0].Value != "sid=1" {
			http.Error(w, "log in first", http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, `{"user": "ann", "claims": {"name": "Ann"}, "expires_ms": 60000, "subscribe": ["room.*"]}`)
	})
	mux.HandleFunc("POST /hooks/subscribe", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), "secret") {
			_, _ = io.WriteString(w, `{"error": {"code": 402, "message": "pay first"}}`)
		}
	})
	mux.HandleFunc("POST /hooks/publish", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"data": {"checked": true}}`)
	})
	return mux
}

// allPublic is a claim filter that lists every claim as public.
type allPublic struct{}

func (allPublic) SplitClaims(claims, private []byte) (public, updated []byte) { return claims, private }

func TestHTTP(t *testing.T) {
	c, r := asking(t, application(t), nil)
	id, err := login(c, ports.LoginRequest{Tenant: "demo", Handshake: ports.Handshake{Header: map[string]string{"Cookie": "sid=1", "traceparent": "not in hooks.headers"}}})
	if err != nil || id.User != "ann" || string(id.Claims) != `{"name": "Ann"}` || time.Until(id.Expires) > time.Minute || id.Subscribe[0] != "room.*" {
		t.Errorf("connect: got %+v, %v", id, err)
	}
	if _, err := login(c, ports.LoginRequest{Tenant: "demo"}); codeOf(err) != 401 {
		t.Errorf("without a cookie: got %v, want code 401", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Subscribe: true, Channel: "doc"}); err != nil {
		t.Errorf("subscribe: %v", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Subscribe: true, Channel: "secret"}); codeOf(err) != 402 || err.Error() != "pay first" {
		t.Errorf("subscribe to a secret: got %v, want code 402", err)
	}
	if data, err := decide(c, ports.DecisionRequest{Channel: "doc", Data: []byte("1")}); err != nil || string(data) != `{"checked": true}` {
		t.Errorf("publish: got %s, %v", data, err)
	}
	if r.outcomes[Allowed] != 3 || r.outcomes[Refused] != 2 || r.outage != nil {
		t.Errorf("got %v, outage %v", r.outcomes, r.outage)
	}
}

// TestNothing verifies that the ways in which frameworks commonly encode unset fields and
// empty responses count as approvals. A success status other than 200 is accepted too.
func TestNothing(t *testing.T) {
	for _, nothing := range []string{`{"error": null, "data": null}`, "null\n", "[]"} {
		c, r := asking(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, nothing)
		}), nil)
		if data, err := decide(c, ports.DecisionRequest{Channel: "doc", Data: []byte("1")}); err != nil || data != nil {
			t.Errorf("%s: got %s, %v (outage %v), want what the client sent", nothing, data, err, r.outage)
		}
	}
}

// TestTrace verifies that a hook request carries the trace context of the action that
// triggered it.
func TestTrace(t *testing.T) {
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	got := make(chan string, 1)
	c, _ := asking(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got <- r.Header.Get("traceparent") }), nil)
	for _, want := range []string{trace, ""} {
		if _, err := decide(c, ports.DecisionRequest{Trace: want}); err != nil {
			t.Error(err)
		}
		if text := <-got; text != want {
			t.Errorf("got %q, want %q", text, want)
		}
	}
}

// TestIdleConnectionEnds verifies that a request is retried if the backend closes an idle
// connection while the request is in transit.
func TestIdleConnectionEnds(t *testing.T) {
	var seen sync.Map // remote addresses of the connections seen so far
	c, r := asking(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, again := seen.LoadOrStore(r.RemoteAddr, true); again {
			panic(http.ErrAbortHandler)
		}
	}), nil)
	for range 3 {
		if _, err := decide(c, ports.DecisionRequest{Subscribe: true}); err != nil {
			t.Errorf("got %v, outage %v", err, r.outage)
		}
	}
}

// TestTLS verifies HTTP and gRPC over TLS, including a URL whose scheme is in uppercase.
func TestTLS(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/hawser.app.v1.Hooks/Subscribe", connect.NewUnaryHandler("/hawser.app.v1.Hooks/Subscribe",
		func(context.Context, *connect.Request[appv1.SubscribeHook]) (*connect.Response[appv1.SubscribeDecision], error) {
			return connect.NewResponse(&appv1.SubscribeDecision{}), nil
		}))
	mux.HandleFunc("POST /subscribe", func(http.ResponseWriter, *http.Request) {})
	s := httptest.NewUnstartedServer(mux)
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	for _, scheme := range []string{"https", "GRPCS"} {
		c, r := asking(t, mux, func(cfg *Config) {
			cfg.URL = scheme + strings.TrimPrefix(s.URL, "https")
			cfg.tls = &tls.Config{RootCAs: s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}
		})
		if _, err := decide(c, ports.DecisionRequest{Subscribe: true}); err != nil {
			t.Errorf("%s: got %v, outage %v", scheme, err, r.outage)
		}
		untrusting, r := asking(t, mux, func(cfg *Config) { cfg.URL, cfg.AllowOutage = scheme+strings.TrimPrefix(s.URL, "https"), true })
		if _, err := decide(untrusting, ports.DecisionRequest{Subscribe: true}); codeOf(err) != 503 || r.reason != Invalid {
			t.Errorf("%s with an untrusted certificate: got %v, reason %q", scheme, err, r.reason)
		}
	}
}

// TestGRPC verifies that a gRPC backend yields the same results as an HTTP backend.
func TestGRPC(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/hawser.app.v1.Hooks/Connect", connect.NewUnaryHandler("/hawser.app.v1.Hooks/Connect",
		func(_ context.Context, r *connect.Request[appv1.ConnectHook]) (*connect.Response[appv1.ConnectDecision], error) {
			if r.Msg.User == "eve" {
				return nil, connect.NewError(connect.CodePermissionDenied, errors.New("not eve"))
			}
			return connect.NewResponse(&appv1.ConnectDecision{User: r.Msg.User + "!", Claims: r.Msg.Claims}), nil
		}))
	mux.Handle("/hawser.app.v1.Hooks/Publish", connect.NewUnaryHandler("/hawser.app.v1.Hooks/Publish",
		func(_ context.Context, r *connect.Request[appv1.PublishHook]) (*connect.Response[appv1.PublishDecision], error) {
			return connect.NewResponse(&appv1.PublishDecision{Error: &clientv1.Error{Code: 413, Message: "too long"}}), nil
		}))
	c, r := asking(t, mux, func(cfg *Config) {
		cfg.URL = "grpc" + strings.TrimSuffix(strings.TrimPrefix(cfg.URL, "http"), "/hooks/")
	})
	if id, err := login(c, ports.LoginRequest{Identity: ports.Identity{User: "ann"}}); err != nil || id.User != "ann!" {
		t.Errorf("connect: got %+v, %v (outage %v)", id, err, r.outage)
	}
	if _, err := login(c, ports.LoginRequest{Identity: ports.Identity{User: "eve"}}); codeOf(err) != 403 || err.Error() != "not eve" {
		t.Errorf("eve: got %v, want code 403", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Channel: "doc"}); codeOf(err) != 413 {
		t.Errorf("publish: got %v, want code 413", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Subscribe: true}); codeOf(err) != 503 || r.outage == nil {
		t.Errorf("a method that the server does not have: got %v, outage %v", err, r.outage)
	}
}

// service simulates a backend that serves hooks over NATS.
func service(subject, _ string, data []byte, done func([]byte, error)) {
	switch {
	case subject == "shop.hooks.connect":
		done([]byte(`{"user":"ann","channels":["news"]}`), nil)
	case subject == "shop.hooks.rpc" && strings.Contains(string(data), `"method":"cart.add","data":{"n":1}`):
		done([]byte(`{"data":{"items":1}}`), nil)
	case strings.Contains(string(data), `"channel":"secret"`):
		done(nil, denial{&clientv1.Error{Code: 403, Message: "not yours"}})
	case subject == "shop.hooks.subscribe":
		done(nil, nil)
	default:
		done(nil, denial{&clientv1.Error{Code: 503, Message: "no service answers"}})
	}
}

// TestNATS verifies that a NATS service yields the same results as an HTTP backend, and
// that its error headers deny a request.
func TestNATS(t *testing.T) {
	c, r := asking(t, nil, func(cfg *Config) {
		cfg.URL, cfg.RequestNATS, cfg.Methods = "nats://shop.hooks", service, []string{"cart.*"}
	})
	if id, err := login(c, ports.LoginRequest{Tenant: "demo"}); err != nil || id.User != "ann" || len(id.Channels) != 1 {
		t.Errorf("connect: got %+v, %v", id, err)
	}
	if _, err := decide(c, ports.DecisionRequest{Subscribe: true, Channel: "doc"}); err != nil {
		t.Errorf("subscribe: %v", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Subscribe: true, Channel: "secret"}); codeOf(err) != 403 || err.Error() != "not yours" {
		t.Errorf("subscribe to a secret: got %v, want code 403", err)
	}
	if _, err := decide(c, ports.DecisionRequest{Channel: "doc"}); codeOf(err) != 503 || r.outage == nil || !strings.Contains(r.outage.Error(), "publish hook: NATS service error 503") {
		t.Errorf("without a service: got %v, outage %v", err, r.outage)
	}
	for method, want := range map[string]string{"cart.add": `{"items":1}`, "cart.drop": "<nil>"} {
		got := make(chan string, 1)
		handled := c.Call(ports.Call{Tenant: "demo", Method: method, User: "ann", Session: "s", Data: []byte(`{"n":1}`), Respond: func(a ports.Response) {
			if a.Err != nil {
				a.Data = []byte("<nil>")
			}
			got <- string(a.Data)
		}})
		if !handled || c.Call(ports.Call{Method: "clock.now"}) {
			t.Fatalf("the rpc hook must handle %s and must not handle clock.now", method)
		}
		if text := <-got; text != want {
			t.Errorf("%s: got %s, want %s", method, text, want)
		}
	}
}

// TestAppClaims verifies that each request includes the user's backend-only claims, and
// that a cached decision applies only to requests with the same claims.
func TestAppClaims(t *testing.T) {
	var asked []string // needs no lock, because requests are sequential
	role := "admin"
	c, _ := asking(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct {
			AppClaims struct{ Role string } `json:"app_claims"`
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		asked = append(asked, strings.TrimPrefix(r.URL.Path, "/hooks/")+" "+q.AppClaims.Role)
		if r.URL.Path == "/hooks/subscribe" {
			_, _ = io.WriteString(w, `{"cache_ms":60000}`)
		}
	}), func(cfg *Config) {
		cfg.Claims = func(session string) []byte { return []byte(`{"role":"` + role + ` of ` + session + `"}`) }
	})
	ann := ports.Identity{User: "ann", Private: []byte(`{"role":"admin"}`)}
	for _, refresh := range []bool{false, true} {
		if id, err := login(c, ports.LoginRequest{Identity: ann, Refresh: refresh}); err != nil || string(id.Private) != string(ann.Private) {
			t.Errorf("connect: got %+v, %v", id, err)
		}
	}
	for _, q := range []ports.DecisionRequest{{Session: "s"}, {Session: "s", Subscribe: true}, {Session: "s", Subscribe: true}} {
		if _, err := decide(c, q); err != nil {
			t.Error(err)
		}
	}
	role = "guest"
	if _, err := decide(c, ports.DecisionRequest{Session: "s", Subscribe: true}); err != nil {
		t.Error(err)
	}
	answered := make(chan error, 1)
	c.sendRPC(ports.Call{Tenant: "demo", Method: "cart.add", User: "ann", Session: "s", Respond: func(a ports.Response) { answered <- a.Err }})
	if err := <-answered; err != nil {
		t.Error(err)
	}
	if got, want := strings.Join(asked, ", "), "connect admin, refresh admin, publish admin of s, subscribe admin of s, subscribe guest of s, rpc guest of s"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// TestCache verifies that a decision is reused only for identical requests, and only until
// it expires or the backend invalidates it.
func TestCache(t *testing.T) {
	var asked atomic.Int32
	c, r := asking(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		body, _ := io.ReadAll(r.Body)
		switch {
		case strings.Contains(string(body), "fickle"):
		case r.URL.Path == "/hooks/connect":
			_, _ = io.WriteString(w, `{"user":"ann","expires_ms":600000,"cache_ms":60000}`)
		default:
			_, _ = io.WriteString(w, `{"error":{"code":402},"cache_ms":60000}`)
		}
	}), nil)
	cookie := func(value string) ports.LoginRequest {
		return ports.LoginRequest{Tenant: "demo", Handshake: ports.Handshake{Header: map[string]string{"Cookie": value}}}
	}
	steps := []struct {
		what  string
		do    func() error
		asked int32
	}{
		{"connect", func() error { _, err := login(c, cookie("a")); return err }, 1},
		{"the same again", func() error {
			id, err := login(c, cookie("a"))
			if left := time.Until(id.Expires); id.User != "ann" || left > 10*time.Minute || left < time.Minute {
				t.Errorf("from the cache: got %+v", id)
			}
			return err
		}, 1},
		{"another cookie", func() error { _, err := login(c, cookie("b")); return err }, 2},
		{"subscribe", func() error {
			_, err := decide(c, ports.DecisionRequest{Subscribe: true, Tenant: "demo", User: "ann", Session: "1", Channel: "doc"})
			return err
		}, 3},
		{"another session of the user", func() error {
			_, err := decide(c, ports.DecisionRequest{Subscribe: true, Tenant: "demo", User: "ann", Session: "2", Channel: "doc"})
			return err
		}, 3},
		{"forgotten", func() error { c.Invalidate("demo", "ann", ""); _, err := login(c, cookie("a")); return err }, 4},
		{"not allowed", func() error {
			_, err := decide(c, ports.DecisionRequest{Subscribe: true, Tenant: "demo", User: "ann", Channel: "fickle"})
			return err
		}, 5},
		{"not allowed again", func() error {
			_, err := decide(c, ports.DecisionRequest{Subscribe: true, Tenant: "demo", User: "ann", Channel: "fickle"})
			return err
		}, 6},
		{"the tenant forgotten", func() error { c.Invalidate("demo", "", ""); _, err := login(c, cookie("a")); return err }, 7},
	}
	for _, step := range steps {
		if err := step.do(); asked.Load() != step.asked || err != nil && codeOf(err) != 402 {
			t.Errorf("%s: got %v, asked %d times, want %d", step.what, err, asked.Load(), step.asked)
		}
	}
	if r.kept != 2 {
		t.Errorf("counted %d answers from the cache, want 2", r.kept)
	}
}

func TestCheckURL(t *testing.T) {
	for text, good := range map[string]bool{
		"https://app.example.org/hawser": true, "grpc://127.0.0.1:9000": true, "https://app.example.org/{hook}/": true, "grpc://app/{hook}": false,
		"app.example.org": false, "ftp://app.example.org": false, "http://": false, "http://ann:pw@app.example.org": false, "http://app.example.org/?a=b": false, "http://a b": false,
		"nats://shop.hooks": true, "nats://127.0.0.1:4222": false, "nats://": false, "nats://shop.*": false, "nats://shop/hooks": false,
	} {
		if err := CheckURL(text); (err == nil) != good {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
