package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// appendServer is a Server whose state channels share one map.
type appendServer struct {
	*Server
	t           *testing.T
	client      *http.Client
	url, bearer string
	states      *fakeStates
	recorder    *cluster
	evacuating  atomic.Bool
}

func serveAppends(t *testing.T, cfg Config, http2 bool) *appendServer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	bearer, key := newKey(t, "demo")
	s := &appendServer{
		t:        t,
		client:   &http.Client{Transport: new(http.Transport)},
		url:      "http://" + l.Addr().String() + "/v1/append?",
		bearer:   bearer,
		states:   newFakeStates(),
		recorder: new(cluster),
	}
	if http2 {
		s.client = newHTTP2Client(t)
	}
	deps := depsOf(s.recorder)
	deps.States, deps.Evacuating = s.states, s.evacuating.Load
	s.Server = New(cfg, deps, Access{
		Keys: []Key{key},
		Rules: []channelrule.Rule{{Pattern: "board", Class: channelrule.State, StateLease: time.Hour},
			{Pattern: "hasty", Class: channelrule.State, StateLease: 400 * time.Millisecond}, {Pattern: "news"}},
	})
	// Shorter than the requests of TestAppendRenewsLease.
	s.http.ReadTimeout, s.http.WriteTimeout = 300*time.Millisecond, 300*time.Millisecond
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		s.client.CloseIdleConnections()
		if err := errors.Join(s.Close(context.Background()), <-done); err != nil {
			t.Error(err)
		}
	})
	return s
}

func forBothProtocols(t *testing.T, cfg Config, test func(*testing.T, *appendServer)) {
	t.Parallel()
	for name, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, serveAppends(t, cfg, http2))
		})
	}
}

// upload is an append request in progress.
type upload struct {
	*io.PipeWriter
	t      *testing.T
	result chan uploadResult
}

type uploadResult struct {
	status int // 0 if there was no response
	body   string
}

func (s *appendServer) start(query string) *upload {
	body, w := io.Pipe()
	s.t.Cleanup(func() { w.Close() })
	return &upload{w, s.t, s.send(query, body)}
}

func (s *appendServer) send(query string, body io.Reader) chan uploadResult {
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.url+query, body)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+s.bearer)
	result := make(chan uploadResult, 1)
	go func() {
		response, err := s.client.Do(r)
		if err != nil {
			result <- uploadResult{0, err.Error()}
			return
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // a failure shows as a wrong body
		result <- uploadResult{response.StatusCode, string(text)}
	}()
	return result
}

// post sends a whole body and checks the response.
func (s *appendServer) post(query, body string, status int, want string) {
	s.t.Helper()
	(&upload{t: s.t, result: s.send(query, strings.NewReader(body))}).wants(status, want)
}

func (u *upload) write(text string) {
	u.t.Helper()
	if _, err := io.WriteString(u, text); err != nil {
		u.t.Fatal(err)
	}
}

func (u *upload) wants(status int, want string) {
	u.t.Helper()
	select {
	case got := <-u.result:
		if got.status != status || !strings.Contains(got.body, want) {
			u.t.Errorf("got %d %s, want %d %s", got.status, got.body, status, want)
		}
	case <-time.After(testkit.Patience):
		u.t.Fatalf("no response, want %d", status)
	}
}

// holds waits until the key "a" has the given text and status.
func (s *appendServer) holds(text, status string) {
	s.t.Helper()
	testkit.Eventually(s.t, "the key to be "+status+" with the expected text", func() bool {
		ops, _, _ := s.states.Read(s.t.Context(), "", "", []string{"a"})
		var stored string
		return len(ops) == 1 && json.Unmarshal(ops[0].Data, &stored) == nil && stored == text && ops[0].Status == status
	})
}

const toKeyA = "channel=board&key=a"

func TestAppendStreams(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		u := s.start(toKeyA)
		u.write("caf\xc3")
		s.holds("caf", "streaming")
		u.write("\xa9 \xf0\x9f")
		s.holds("café ", "streaming")
		u.write("\x99\x82")
		u.Close()
		u.wants(200, `{"length":10,"position":{"incarnation":"e","seq":`)
		s.holds("café 🙂", "done")

		// A repetition succeeds, but new or different text does not.
		s.post(toKeyA, "café 🙂", 200, `"length":10`)
		s.post(toKeyA+"&offset=6", "🙂", 200, `"length":10`)
		s.post(toKeyA, "café 🙂!", 410, `"length":10`)
		s.post(toKeyA, "café", 410, `"length":10`)
		s.holds("café 🙂", "done")
	})
}

func TestAppendLargeBody(t *testing.T) {
	s, text := serveAppends(t, Config{}, false), strings.Repeat("ab€", 100_000)
	s.post(toKeyA+"&end=false", text, 200, `"length":500000`)
	s.holds(text, "streaming")
	s.post(toKeyA+"&offset=500000", text, 413, "limit")
}

func TestAppendJoinsSmallChunks(t *testing.T) {
	s := serveAppends(t, Config{}, false)
	u, began := s.start(toKeyA), time.Now()
	for range 500 {
		u.write("word")
	}
	u.Close()
	u.wants(200, `"length":2000`)
	if got, limit := s.states.updateCount(), 4+int(time.Since(began)/appendInterval); got > limit {
		t.Errorf("%d updates, want at most %d", got, limit)
	}
}

func TestAppendIsCancelledWhileSilent(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		u := s.start(toKeyA + "&cancellable=true")
		u.write("so far")
		s.holds("so far", "streaming")
		err := s.states.store(&clientv1.Update{Ops: []*clientv1.Operation{{Op: "end", Key: "a", Status: "cancelled"}}})
		if err != nil {
			t.Fatal(err)
		}
		u.wants(410, `was cancelled","length":6`)
		s.post(toKeyA, "so far", 410, "was cancelled")
		testkit.Eventually(t, "the slot to be free", func() bool { return s.Appends() == 0 })
	})
}

func TestAppendLeavesItsReplacementAlone(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		u := s.start(toKeyA)
		u.write("Sure")
		s.holds("Sure", "streaming")
		err := s.states.store(&clientv1.Update{
			Ops: []*clientv1.Operation{{Op: "delete", Key: "a"}, {Op: "append", Key: "a", Text: "Sure"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		go io.WriteString(u, ", the old answer") // fails if the request has already ended
		u.wants(410, "was deleted or replaced")
		s.holds("Sure", "streaming")
	})
}

func TestAppendRenewsLease(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		u := s.start("channel=hasty&key=a")
		u.write("thinking")
		testkit.Eventually(t, "empty appends", func() bool { return s.states.updateCount() >= 8 })
		u.Close()
		u.wants(200, `"length":8`)
	})
}

func TestBrokenAppendCanBeRepeated(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		u := s.start(toKeyA)
		u.write("one two")
		s.holds("one two", "streaming")
		u.CloseWithError(errors.New("the writer crashed"))
		testkit.Eventually(t, "the request to end", func() bool { return s.Appends() == 0 })
		s.holds("one two", "streaming")

		s.post(toKeyA+"&offset=9", "x", 409, `"length":7`)
		s.post(toKeyA, "one 2", 409, `"length":7`)
		s.post(toKeyA, "one", 409, `"length":7`)
		s.post(toKeyA+"&end=false", "one", 200, `"length":7`)
		s.post(toKeyA, "one two \xff", 400, `UTF-8","length":8`)
		s.post(toKeyA+"&end=false", "one two \xc3", 400, `UTF-8","length":8`)
		s.post(toKeyA+"&offset=4", "two three", 200, `"length":13`)
		s.holds("one two three", "done")
	})
}

func TestAppendEndsInsideCharacter(t *testing.T) {
	t.Parallel()
	s := serveAppends(t, Config{}, false)
	for range 2 {
		s.post(toKeyA, "caf\xc3", 200, `"length":6`)
		s.holds("caf\uFFFD", "done")
	}
}

func TestAppendSurvivesOutage(t *testing.T) {
	t.Parallel()
	s := serveAppends(t, Config{}, false)
	var calls atomic.Int32
	s.states.setIntercept(func(store func() error, done func(error)) {
		switch calls.Add(1) % 7 {
		case 3: // lost before it was stored
			done(newError(503, "no NATS"))
		case 6: // the confirmation was lost
			_ = store()
			done(newError(504, "unknown outcome"))
		default:
			done(store())
		}
	})
	text := strings.Repeat("0123456789abcdé", 5*appendBytes/16)
	s.post(toKeyA, text, 200, "")
	s.holds(text, "done")
}

func TestAppendEndsWithItsKey(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		valid := *s.access.Load()
		readOnly, moved := valid.Keys[0], valid.Keys[0]
		readOnly.Scopes, moved.Tenant = []Scope{ScopeRead}, "other"
		stored := ""
		for _, c := range []struct {
			keys    []Key
			status  int
			message string
		}{{nil, 401, "revoked"}, {[]Key{moved}, 401, "revoked"}, {[]Key{readOnly}, 403, "scope"}} {
			s.Reload(valid)
			u := s.start(toKeyA)
			stored += "a"
			u.write(stored)
			s.holds(stored, "streaming")
			s.Reload(Access{Keys: c.keys, Rules: valid.Rules})
			_, _ = io.WriteString(u, "late") // fails if the request has already ended
			u.wants(c.status, c.message)
			s.holds(stored, "streaming")
		}
	})
}

// TestSlowCallEndsWithItsKey removes a key after the headers of a call have been accepted.
func TestSlowCallEndsWithItsKey(t *testing.T) {
	t.Parallel()
	bearer, key := newKey(t, "demo")
	broker, rules := new(cluster), []channelrule.Rule{{Pattern: "news"}}
	s := New(Config{}, depsOf(broker), Access{Keys: []Key{key}, Rules: rules})
	defer s.Close(t.Context())
	front := httptest.NewUnstartedServer(s)
	front.Config.ConnContext, front.Config.ConnState = s.http.ConnContext, s.http.ConnState
	front.Start()
	t.Cleanup(front.Close)
	caller := &appendServer{t: t, client: front.Client(), url: front.URL + "/v1/publish?", bearer: bearer}
	u := caller.start("")
	u.write(`{"channel":"news",`)
	testkit.Eventually(t, "the call is admitted", func() bool {
		s.slots.mu.Lock()
		defer s.slots.mu.Unlock()
		return s.slots.held.Used() == 1
	})
	s.Reload(Access{Rules: rules})
	u.write(`"data":1}`)
	u.Close()
	u.wants(401, "revoked")
}

func TestAppendDuringDrain(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		u := s.start(toKeyA)
		u.write("one")
		s.holds("one", "streaming")
		s.evacuating.Store(true)
		u.wants(503, `"length":3`)

		u = s.start(toKeyA + "&offset=3")
		u.write(" two")
		s.holds("one two", "streaming")
		if err := s.Close(testkit.Context(t)); err != nil {
			t.Error(err)
		}
		u.wants(503, `"length":7`)
	})
}

func TestAppendsHaveTheirOwnSlots(t *testing.T) {
	t.Parallel()
	s := serveAppends(t, Config{MaxCalls: 1}, false)
	s.start(toKeyA).write("x")
	s.holds("x", "streaming")
	s.start("channel=board&key=b").wants(503, "too many append requests")
	if events := s.recorder.noted(&s.recorder.events); !slices.Contains(events, "rejected append_limit") {
		t.Errorf("recorded %q, want the rejection", events)
	}
	status, body := post(t, strings.Replace(s.url, "append?", "state", 1), s.bearer, `{"channel":"board"}`,
		"Connection", "close")
	if status != 200 {
		t.Errorf("an ordinary call got %d %s, want 200", status, body)
	}
}

func TestAppendRefusals(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		for _, tt := range []struct {
			query  string
			status int
			want   string
		}{
			{"channel=board", 400, "the key must be"},
			{"channel=news&key=a", 400, "not a state channel"},
			{"channel=none&key=a", 404, "unknown channel"},
			{toKeyA + "&tenant=other", 403, "tenant"},
			{toKeyA + "&ofset=1", 400, "did you mean offset"},
			{toKeyA + "&offset=-1", 400, "non-negative integer"},
			{toKeyA + "&end=maybe", 400, "true or false"},
			{toKeyA + "&key=b", 400, "repeated"},
		} {
			u := s.start(tt.query)
			go io.WriteString(u, "x") // fails when the request has been refused
			u.wants(tt.status, tt.want)
			u.Close()
		}
		s.bearer = "wrong"
		s.post(toKeyA, "x", 401, "unauthenticated")
		if n := s.states.updateCount(); n != 0 {
			t.Errorf("%d updates, want none", n)
		}
	})
}
