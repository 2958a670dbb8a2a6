package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
	"hawser/proto/trace"
)

// cluster is a fake Broker and Cluster. The channel "news" has history and presence, and
// the channel "raw" carries binary data. The user ann has two sessions.
type cluster struct {
	held chan func() // if not nil, publications are held here until the test completes them

	mu        sync.Mutex
	published []string
	kicked    []string
	calls     []string // method and status code of each call
	events    []string // all other recorded metrics
	reports   []string // kind and cause of each reported failure
	last      *clientv1.Publication
	query     *clientv1.GetHistory
	unready   error
}

func (c *cluster) Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	c.mu.Lock()
	words := []string{tenant, p.Channel, key, p.Sender.GetUser(), string(p.Data)}
	if len(p.Tags) > 0 {
		words = append(words, string(tags.Append(nil, p.Tags)))
	}
	c.published, c.last = append(c.published, strings.Join(words, " ")), p
	c.mu.Unlock()
	switch {
	case c.held != nil:
		c.held <- func() { done(nil, nil) }
	case len(p.Data) > 1<<20:
		done(nil, newError(413, "too large"))
	case p.Channel == "stored":
		done(&clientv1.Position{Incarnation: "i", Seq: 7}, nil)
	default:
		done(nil, nil)
	}
}

func (c *cluster) SendUser(_, user string, _ []byte, done func(bool, error)) {
	done(user == "ann", nil)
}

func (c *cluster) SendSession(_, session string, _ []byte, done func(bool, error)) {
	done(session == "s1", nil)
}

func (c *cluster) History(_ string, q *clientv1.GetHistory, done func(*clientv1.History, error)) {
	c.mu.Lock()
	c.query = q
	c.mu.Unlock()
	if q.GetBefore() != nil {
		done(&clientv1.History{
			Earlier: &clientv1.Position{Incarnation: "i", Seq: 1},
			Publications: []*clientv1.Publication{
				{Seq: 1, Tags: map[string]string{"region": "eu"}}, {Seq: 2, Tags: map[string]string{"region": "us"}}},
		}, nil)
		return
	}
	done(&clientv1.History{
		Publications: []*clientv1.Publication{{Channel: q.GetChannel(), Seq: uint64(q.GetLimit()), Data: []byte("11")}},
	}, nil)
}

func (c *cluster) Count(tenant, channel string, done func(total, users int, err error)) {
	c.Members(tenant, channel, func(_ []*clientv1.Member, total, users int, err error) { done(total, users, err) })
}

func (c *cluster) Members(_, _ string, done func([]*clientv1.Member, int, int, error)) {
	done([]*clientv1.Member{{Session: "s1", User: "ann", Claims: []byte(`{"name":"Ann"}`)}}, 7, 5, nil)
}

func (c *cluster) Sessions(_ context.Context, _, user, after string) (*appv1.SessionsResponse, error) {
	switch user {
	case "ann":
		if after == "" {
			return &appv1.SessionsResponse{
				Sessions: []*appv1.SessionsResponse_Session{{Session: "s1", Node: "node-1", OpenedMs: 5}},
				More:     true,
			}, nil
		}
		return &appv1.SessionsResponse{
			Sessions: []*appv1.SessionsResponse_Session{{Session: "s2", Node: "node-2", OpenedMs: 6}},
		}, nil
	case "broken":
		return nil, errors.New("a secret of the node")
	}
	return new(appv1.SessionsResponse), nil
}

func (c *cluster) InvalidateApprovals(_ context.Context, tenant, user, session string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kicked = append(c.kicked, "first ask about "+tenant+" "+user+session)
}

func (c *cluster) Kick(_ context.Context, tenant, session string) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kicked = append(c.kicked, tenant+" "+session)
	return session != "gone", nil
}

func (c *cluster) Change(_ context.Context, request *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	if request.GetSession() == "full" {
		return &clusterv1.ChangeAnswer{
			Refusals: []*clusterv1.ChangeAnswer_Refusal{{
				Session: "full",
				Channel: "news",
				Code:    429,
				Message: "too many",
			}},
		}, nil
	}
	return &clusterv1.ChangeAnswer{Sessions: 2}, nil
}

func (c *cluster) Block(_ context.Context, _, user string, until time.Time) (int, error) {
	if user == "many" {
		return 0, newError(429, "too many are blocked")
	}
	return int(time.Until(until).Round(time.Second).Seconds()), nil
}

func (c *cluster) Unblock(_ context.Context, _, user string) (bool, error) { return user == "ann", nil }

func (c *cluster) Blocked(tenant, after string) ([]*clusterv1.Block, bool) {
	return []*clusterv1.Block{{User: tenant + after, UntilMs: 7}}, true
}

func (c *cluster) Channels(_ context.Context, q *clusterv1.ChannelsAsk) (*clusterv1.ChannelsAnswer, error) {
	return &clusterv1.ChannelsAnswer{
		Channels: []*clusterv1.ChannelsAnswer_Channel{{
			Channel:     q.GetPattern() + q.GetAfter(),
			Subscribers: q.GetLimit(),
		}},
	}, nil
}

func (c *cluster) AppCallCompleted(method string, code int, _ time.Duration, _ string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, method+" "+http.StatusText(code))
}

func (c *cluster) note(list *[]string, words ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*list = append(*list, strings.TrimSpace(fmt.Sprintln(words...)))
}

// noted returns a copy of one of c's lists.
func (c *cluster) noted(list *[]string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(*list)
}

func (c *cluster) AppPublished()                        { c.note(&c.events, "published") }
func (c *cluster) AppItemFailed(code int)               { c.note(&c.events, "item", code) }
func (c *cluster) AppCallRejected(reason Rejection)     { c.note(&c.events, "rejected", reason) }
func (c *cluster) AppConnectionEvicted(reason Eviction) { c.note(&c.events, "evicted", reason) }
func (c *cluster) report(kind Failure, cause error)     { c.note(&c.reports, kind, cause) }

func (c *cluster) ready() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unready
}

// backend is a cluster, or a type that embeds one.
type backend interface {
	Broker
	Cluster
	Recorder
	ready() error
	report(Failure, error)
}

func depsOf(c backend) Deps {
	return Deps{
		Broker:   c,
		Cluster:  c,
		States:   newFakeStates(),
		Recorder: c,
		Logger:   slog.New(slog.DiscardHandler),
		Ready:    c.ready,
		Report:   c.report,
	}
}

// serve runs a server and returns two bearer tokens. The first is valid for all tenants and
// scopes, and the second is read-only.
func serve(t *testing.T, cfg Config, c backend) (url string, all, reader string) {
	t.Helper()
	all, one, err := NewKey("all", AnyTenant, Scopes)
	reader, two, err2 := NewKey("reader", "demo", []Scope{ScopeRead})
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	_, url = serveKeys(t, cfg, c, one, two)
	return url, all, reader
}

func serveKeys(t *testing.T, cfg Config, c backend, keys ...Key) (s *Server, url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s = New(cfg, depsOf(c), Access{
		Keys: keys,
		Rules: []channelrule.Rule{
			{Pattern: "news", Presence: true},
			{Pattern: "raw", Data: channelrule.BytesData},
			{Pattern: "board", Class: channelrule.State},
		},
	})
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections() // Close waits 5 s for a connection that was never used
		if err := errors.Join(s.Close(context.Background()), <-done); err != nil {
			t.Error(err)
		}
	})
	return s, "http://" + l.Addr().String()
}

// newHTTP2Client returns a client that uses HTTP/2 without TLS.
func newHTTP2Client(t *testing.T) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// post sends a request and returns the status and body of the response.
func post(t *testing.T, url, bearer, body string, headers ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded") // the default of curl -d
	r.Header.Set("Authorization", "Bearer "+bearer)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

func TestMethods(t *testing.T) {
	c := &cluster{}
	url, key, _ := serve(t, Config{}, c)
	for _, call := range []struct{ method, body, want string }{
		{"publish",
			`{"tenant":"demo","channel":"news","data":{"n": 1},"idempotency_key":"k","sender":{"user":"ann"}}`, `{}`},
		{
			"broadcast",
			`{"tenant":"demo","channels":["news","none"],"data_base64":"aGk="}`,
			`{"answers":[{"channel":"news"},{"channel":"none","error":{"code":404,"message":"unknown channel: no channel rule matches this channel name","temporary":false}}],"failed":1}`,
		},
		{
			"batch",
			`{"commands":[{"publish":{"tenant":"demo","channel":"raw","data":"x"}},{"publish":{"channel":"news"}},{"send":{"tenant":"demo","user":"ann"}},{"disconnect":{"tenant":"demo","session":"gone"}},{}]}`,
			`{"answers":[{"publish":{}},{"error":{"code":400,"message":"the \"tenant\" field is required because this API key is valid for all tenants","temporary":false}},{"send":{"delivered":true}},{"disconnect":{"sessions":0}},` +
				`{"error":{"code":400,"message":"the command is empty; set exactly one field, such as \"publish\"","temporary":false}}],"failed":2}`,
		},
		{
			"history",
			`{"tenant":"demo","channel":"news"}`,
			`{"publications":[{"channel":"news","seq":100,"data":11}],"more":false,"gap":false,"bytes":false,"truncated":false}`,
		},
		{
			"history",
			`{"tenant":"demo","channel":"raw","limit":5}`,
			`{"publications":[{"channel":"raw","seq":5,"data_base64":"MTE="}],"more":false,"gap":false,"bytes":true,"truncated":false}`,
		},
		{"presence", `{"tenant":"demo","channel":"news"}`,
			`{"members":[{"session":"s1","user":"ann","claims":{"name":"Ann"}}],"total":7,"users":5}`},
		{
			"count",
			`{"tenant":"demo","channels":["news","raw"]}`,
			`{"answers":[{"channel":"news","total":7,"users":5},{"channel":"raw","total":0,"error":{"code":403,"message":"presence is not enabled for this channel; set \"presence: true\" in the channel's rule","temporary":false},"users":0}]}`,
		},
		{"subscribe", `{"tenant":"demo","user":"ann","channels":["news"]}`, `{"sessions":2,"refusals":[]}`},
		{
			"subscribe",
			`{"tenant":"demo","session":"full","channels":["news"]}`,
			`{"sessions":0,"refusals":[{"session":"full","channel":"news","error":{"code":429,"message":"too many","temporary":false}}]}`,
		},
		{"unsubscribe", `{"tenant":"demo","user":"ann","channels":["news"]}`, `{"sessions":2}`},
		{"refresh", `{"tenant":"demo","user":"ann","expires_ms":1000,"claims":{"name":"Ann"}}`, `{"sessions":2}`},
		{"block", `{"tenant":"demo","user":"ann","for_ms":60000}`, `{"sessions":60}`},
		{"unblock", `{"tenant":"demo","user":"ann"}`, `{"blocked":true}`},
		{"blocked", `{"tenant":"demo","after":"x"}`, `{"users":[{"user":"demox","until_ms":7}],"more":true}`},
		{"channels", `{"tenant":"demo","pattern":"room.*","after":"x"}`,
			`{"channels":[{"channel":"room.*x","subscribers":100}],"more":false}`},
		{"batch", `{"commands":[{"block":{"tenant":"demo","user":"ann","for_ms":1000}}]}`,
			`{"answers":[{"block":{"sessions":1}}],"failed":0}`},
		{"sessions", `{"tenant":"demo","user":"ann"}`,
			`{"sessions":[{"session":"s1","node":"node-1","opened_ms":5}],"more":true}`},
		{"sessions", `{"tenant":"demo","user":"ann","after":"s1"}`,
			`{"sessions":[{"session":"s2","node":"node-2","opened_ms":6}],"more":false}`},
		{
			"history",
			`{"tenant":"demo","channel":"news","before":{"incarnation":"i","seq":3},"filter":{"region":"us"}}`,
			`{"publications":[{"seq":2,"tags":{"region":"us"}}],"more":false,"gap":false,"bytes":false,"earlier":{"incarnation":"i","seq":1},"truncated":false}`,
		},
		{"send", `{"tenant":"demo","session":"s2"}`, `{"delivered":false}`},
		{"disconnect", `{"tenant":"demo","user":"ann"}`, `{"sessions":2}`},
	} {
		if status, got := post(t, url+"/v1/"+call.method, key, call.body); status != 200 || got != call.want {
			t.Errorf("%s %s\ngot  %d %s\nwant 200 %s", call.method, call.body, status, got, call.want)
		}
	}
	want := []string{`demo news k ann {"n": 1}`, "demo news   hi", `demo raw   "x"`}
	if !slices.Equal(c.published, want) {
		t.Errorf("published %q, want %q", c.published, want)
	}
	if !c.query.GetNewest() || c.query.GetBefore().GetSeq() != 3 {
		t.Errorf("the last history query was %v, want the newest before 3", c.query)
	}
	if want := []string{
		"first ask about demo gone", "demo gone", "first ask about demo ann", "demo s1", "demo s2",
	}; !slices.Equal(c.kicked, want) {
		t.Errorf("kicked %q, want %q", c.kicked, want)
	}
}

// ordered records the order of the operations that it receives.
type ordered struct {
	cluster
	did []string // needs no lock, because calls are sequential
}

func (o *ordered) Publish(_, _ string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	o.did = append(o.did, "publish "+string(p.Data))
	done(nil, nil)
}

func (o *ordered) Change(_ context.Context, c *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	o.did = append(o.did, "subscribe "+strings.Join(c.Subscribe, ""))
	return &clusterv1.ChangeAnswer{Sessions: 1}, nil
}

// TestBatchOrder verifies that a subscribe command in a batch takes effect between the
// publications before and after it.
func TestBatchOrder(t *testing.T) {
	o := &ordered{}
	url, key, _ := serve(t, Config{}, o)
	post(t, url+"/v1/batch", key, `{"commands":[{"publish":{"tenant":"demo","channel":"news","data":1}},{"subscribe":{"tenant":"demo","user":"ann","channels":["news"]}},{"publish":{"tenant":"demo","channel":"news","data":2}}]}`)
	if want := []string{"publish 1", "subscribe news", "publish 2"}; !slices.Equal(o.did, want) {
		t.Errorf("got %q, want %q", o.did, want)
	}
}

// TestBusy verifies that a call beyond the limit is rejected immediately, and that the call
// in progress still completes.
func TestBusy(t *testing.T) {
	c := &cluster{held: make(chan func())}
	url, key, _ := serve(t, Config{MaxCalls: 1}, c)
	const body = `{"tenant":"demo","channel":"news"}`
	first := make(chan int, 1)
	go func() {
		status, _ := post(t, url+"/v1/publish", key, body)
		first <- status
	}()
	release := <-c.held
	if status, got := post(t, url+"/v1/publish", key, body); status != 503 || !strings.Contains(got, "too many calls") {
		t.Errorf("got %d %s, want 503", status, got)
	}
	release()
	if status := <-first; status != 200 {
		t.Errorf("the call under way got %d", status)
	}
}

// TestGRPC verifies that the methods are available over plaintext gRPC and over gRPC-Web.
func TestGRPC(t *testing.T) {
	c := &cluster{}
	url, key, _ := serve(t, Config{}, c)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	for _, option := range []connect.ClientOption{connect.WithGRPC(), connect.WithGRPCWeb()} {
		client := connect.NewClient[appv1.PresenceRequest, appv1.PresenceResponse](&http.Client{Transport: transport},
			url+longPath+"Presence", option)
		ask := func(bearer, channel string) (*appv1.PresenceResponse, error) {
			r := connect.NewRequest(&appv1.PresenceRequest{Tenant: "demo", Channel: channel})
			r.Header().Set("Authorization", "Bearer "+bearer)
			answer, err := client.CallUnary(t.Context(), r)
			if err != nil {
				return nil, err
			}
			return answer.Msg, nil
		}
		got, err := ask(key, "news")
		if err != nil || got.GetTotal() != 7 || got.GetUsers() != 5 || got.GetMembers()[0].GetUser() != "ann" {
			t.Errorf("got %v, %v", got, err)
		}
		if _, err := ask(key, "none"); connect.CodeOf(err) != connect.CodeNotFound {
			t.Errorf("unknown channel: got %v", err)
		}
		if _, err := ask("wrong", "news"); connect.CodeOf(err) != connect.CodeUnauthenticated {
			t.Errorf("wrong key: got %v", err)
		}
	}
}

// TestNATS verifies that the methods are available over NATS, where the subject determines
// the tenant.
func TestNATS(t *testing.T) {
	c := &cluster{}
	s := New(Config{MaxCalls: 1}, depsOf(c), Access{Rules: []channelrule.Rule{{Pattern: "news", Presence: true}}})
	for _, call := range []struct{ method, body, want string }{
		{"count", `{"channels":["news"]}`, `{"answers":[{"channel":"news","total":7,"users":5}]}`},
		{"blocked", ``, `{"users":[{"user":"demo","until_ms":7}],"more":true}`},
		{"presence", `{"channel":"none"}`,
			`{"error":"unknown channel: no channel rule matches this channel name","code":404}`},
		{"presence", `{"tenant":"other","channel":"news"}`,
			`{"error":"the \"tenant\" field does not match the tenant of the API key or NATS subject","code":403}`},
		{"presence", `{"chanel":"news"}`, `{"error":"chanel: unknown field; did you mean channel?","code":400}`},
		{"presense", `{}`, `{"error":"unknown method presense; did you mean presence?","code":404}`},
	} {
		got := make(chan string, 1)
		s.ServeNATS("demo", call.method, "", []byte(call.body), func(text []byte) { got <- string(text) })
		if text := <-got; text != call.want {
			t.Errorf("%s %s: got %s, want %s", call.method, call.body, text, call.want)
		}
	}
	if err := s.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestUserAsNumber verifies that every user ID field accepts a number.
func TestUserAsNumber(t *testing.T) {
	c := &cluster{}
	url, key, _ := serve(t, Config{}, c)
	for method, rest := range map[string]string{
		"publish":     `"channel":"news","sender":{"user":42}`,
		"broadcast":   `"channels":["news"],"sender":{"user":42}`,
		"send":        `"user":42`,
		"sessions":    `"user":42`,
		"disconnect":  `"user":42`,
		"unblock":     `"user":42`,
		"block":       `"user":42,"for_ms":1000.0`,
		"subscribe":   `"user":42,"channels":["news"]`,
		"unsubscribe": `"user":42,"channels":["news"]`,
		"refresh":     `"user":42,"expires_ms":1`,
	} {
		if status, got := post(t, url+"/v1/"+method, key, `{"tenant":"demo",`+rest+`}`); status != 200 {
			t.Errorf("%s: got %d %s", method, status, got)
		}
	}
	if got, want := c.noted(&c.published), []string{"demo news  42 ", "demo news  42 "}; !slices.Equal(got, want) {
		t.Errorf("published %q, want %q", got, want)
	}
}

func TestTraceReachesPublication(t *testing.T) {
	const parent, state = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "vendor=1"
	c := &cluster{}
	bearer, key := newKey(t, "demo")
	s, url := serveKeys(t, Config{}, c, key)
	for way, publish := range map[string]func(){
		"HTTP": func() {
			post(t, url+"/v1/publish", bearer, `{"channel":"news"}`, "traceparent", parent, "tracestate", state)
		},
		"NATS": func() { <-requestOverNATS(s, "demo", "publish", trace.Join(parent, state), `{"channel":"news"}`) },
	} {
		publish()
		c.mu.Lock()
		if c.last.GetTraceparent() != parent || c.last.GetTracestate() != state {
			t.Errorf("%s: got %v", way, c.last)
		}
		c.last = nil
		c.mu.Unlock()
	}
}

// TestFailureReports verifies which failures are reported to the operator, and that no
// report contains a bearer token.
func TestFailureReports(t *testing.T) {
	c := &cluster{}
	url, key, reader := serve(t, Config{}, c)
	post(t, url+"/v1/publish", "hwk_wrong", `{}`)
	post(t, url+"/v1/batch", reader, `{"commands":[{"publish":{"channel":"news"}}]}`)
	post(t, url+"/v1/sessions", key, `{"tenant":"demo","user":"broken"}`)
	post(t, url+"/v1/publish", key, `{"chanel":"news"}`)
	post(t, url+"/", "", ``)
	want := []string{
		fmt.Sprint(FailureUnauthenticated,
			" publish from 127.0.0.1: no such key; check that the API key is correct, "+
				"and that it belongs to a tenant or is listed in applications.keys on this node"),
		fmt.Sprint(FailureForbidden,
			" batch from 127.0.0.1 with key reader: API key reader does not have the \"publish\" scope"),
		fmt.Sprint(FailureInternal, " sessions from 127.0.0.1 with key all: a secret of the node"),
	}
	if got := c.noted(&c.reports); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := c.noted(&c.events); !slices.Equal(got, []string{"item 403"}) {
		t.Errorf("counted %q, want the failed item", got)
	}
}

func newKey(t *testing.T, tenant string) (bearer string, k Key) {
	t.Helper()
	bearer, k, err := NewKey("key", tenant, Scopes)
	if err != nil {
		t.Fatal(err)
	}
	return bearer, k
}

func requestOverNATS(s *Server, tenant, method, carrier, body string) <-chan string {
	got := make(chan string, 1)
	s.ServeNATS(tenant, method, carrier, []byte(body), func(text []byte) { got <- string(text) })
	return got
}

// TestUnknownKeyError verifies that the error identifies a value that is not an API key,
// without repeating the value.
func TestUnknownKeyError(t *testing.T) {
	bearer, key, err := NewKey("shop", "demo", Scopes)
	if err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{
		bearer:       "check that the API key is correct",
		key.String(): "looks like an entry from applications.keys",
		"hwa_secret": "looks like an admin token",
	} {
		e := statusOf(unknownKeyError(value))
		if e.GetCode() != 401 || !strings.Contains(e.GetMessage(), want) || strings.Contains(e.GetMessage(), value) {
			t.Errorf("%s: got %v, want 401 and %q", value, e, want)
		}
	}
}

func TestClientOnAPIPort(t *testing.T) {
	url, _, _ := serve(t, Config{}, new(cluster))
	code, body := post(t, url+"/ws/demo", "", "")
	if code != http.StatusNotFound || !strings.Contains(body, "edge.listen") {
		t.Errorf("got %d %s, want 404 with advice about edge.listen", code, body)
	}
}
