//go:build slow

package route

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"hawser/actors/ports"
	"hawser/edge/backend/route/shoptest"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// counted is a Recorder that also stores the backend's latest health status.
type counted struct {
	mu      sync.Mutex
	codes   []uint32
	trouble error
	looks   int
}

func (c *counted) RouteCompleted(code uint32, _ time.Duration, _ string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.codes = append(c.codes, code)
}

func (c *counted) report(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trouble, c.looks = err, c.looks+1
}

func (c *counted) well() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.looks > 0 && c.trouble == nil
}

// table returns a Table with a single route, which forwards shop.* to the given server.
func table(t *testing.T, address string, change func(*Route)) (*Table, *counted) {
	t.Helper()
	r := Route{
		RPC:         "shop.*",
		Service:     "grpc://" + address + "/shop.v1.Shop",
		Token:       "hush",
		Timeout:     testkit.Patience,
		MaxInFlight: 10,
	}
	if change != nil {
		change(&r)
	}
	c := new(counted)
	routes, err := New([]Route{r}, Deps{Recorder: c, Condition: func(string) func(error) { return c.report }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(routes.Close)
	return routes, c
}

// begin starts a call as the user ann and returns a channel of its responses.
func begin(t *testing.T, routes *Table, method, data string, stream int) <-chan ports.Response {
	t.Helper()
	answers := make(chan ports.Response, 1000)
	if !routes.Call(ports.Call{
		Conn:    t,
		ID:      7,
		Tenant:  "demo",
		Session: "s1",
		User:    "ann",
		Method:  method,
		Data:    []byte(data),
		Stream:  stream,
		Respond: func(a ports.Response) { answers <- a },
		HasRoom: func(int) bool { return true },
	}) {
		t.Fatalf("%s has no route", method)
	}
	return answers
}

func ask(t *testing.T, routes *Table, method, data string) ports.Response {
	t.Helper()
	return <-begin(t, routes, method, data, 0)
}

func codeOf(err error) uint32 {
	var status ports.StatusError
	if !errors.As(err, &status) {
		return 0
	}
	code, _, _ := status.Status()
	return code
}

// TestOrder verifies that clients can call a grpc-go server without using gRPC themselves.
// The schema comes either from reflection or from a descriptor set.
func TestOrder(t *testing.T) {
	for name, test := range map[string]struct {
		with   []string
		change func(*Route)
	}{
		"reflection":     {[]string{"reflection", "health"}, nil},
		"descriptor set": {nil, func(r *Route) { r.Descriptors = shoptest.Descriptors(t) }},
	} {
		t.Run(name, func(t *testing.T) {
			routes, _ := table(t, shoptest.Start(t, "127.0.0.1:0", test.with...).Address, test.change)
			a := ask(t, routes, "shop.order", `{"item": "tea", "count": 2}`)
			if a.Err != nil || string(a.Data) != `{"text":"2 × tea","metadata":{}}` {
				t.Fatalf("got %s, %v, want 2 × tea", a.Data, a.Err)
			}
			var reply struct{ Metadata map[string]string }
			if a := ask(t, routes, "shop.order", `{"item": "metadata"}`); json.Unmarshal(a.Data, &reply) != nil {
				t.Fatalf("got %s, %v, want the metadata", a.Data, a.Err)
			}
			for name, want := range map[string]string{
				"hw-user":       "ann",
				"hw-tenant":     "demo",
				"hw-session":    "s1",
				"authorization": "Bearer hush",
			} {
				if reply.Metadata[name] != want {
					t.Errorf("metadata %s: got %q, want %q", name, reply.Metadata[name], want)
				}
			}
			trace, id := reply.Metadata["traceparent"], reply.Metadata["x-request-id"]
			if trace != "" || len(id) != 32 {
				t.Errorf("got traceparent %q and x-request-id %q, want only an id", trace, id)
			}
			if routes.Call(ports.Call{Method: "billing.pay"}) {
				t.Error("billing.pay: got a route")
			}
		})
	}
}

// TestAny verifies that a client can send the request as an Any, but only if the Any
// contains the method's request type.
func TestAny(t *testing.T) {
	routes, _ := table(t, shoptest.Start(t, "127.0.0.1:0", "reflection").Address, nil)
	packed := func(name string) string {
		text, err := proto.Marshal(&anypb.Any{
			TypeUrl: "type.googleapis.com/" + name,
			Value:   []byte("\x0a\x03tea\x10\x02"),
		})
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	a := ask(t, routes, "shop.Order", packed("shop.v1.OrderRequest"))
	reply := new(anypb.Any)
	err := proto.Unmarshal(a.Data, reply)
	if err != nil || reply.TypeUrl != "type.googleapis.com/shop.v1.OrderReply" ||
		!strings.Contains(string(reply.Value), "2 × tea") {
		t.Errorf("got %q, %v", a.Data, a.Err)
	}
	if a := ask(t, routes, "shop.order",
		`{"@type": "type.googleapis.com/shop.v1.OrderRequest", "item": "tea"}`); !strings.Contains(string(a.Data),
		"0 × tea") {
		t.Errorf("as JSON: got %s, %v", a.Data, a.Err)
	}
	for _, data := range []string{
		packed("shop.v1.Price"),
		`{"@type": "type.googleapis.com/shop.v1.Price"}`,
		`{"@type": "google.com/secret.Type"}`,
		"tea",
	} {
		if a := ask(t, routes, "shop.order", data); codeOf(a.Err) != 400 {
			t.Errorf("%q: got %s, %v, want code 400", data, a.Data, a.Err)
		}
	}
}

// TestRefusals verifies that a service's errors are mapped to error codes of the client
// protocol.
func TestRefusals(t *testing.T) {
	routes, counted := table(t, shoptest.Start(t, "127.0.0.1:0", "reflection").Address, func(r *Route) {
		r.Authenticates = true
	})
	for _, test := range []struct {
		method, data string
		code         uint32
		says         string
	}{
		{"shop.order", `{"item": "nothing"}`, 400, "nothing to order"},
		{"shop.order", `{"itm": "tea"}`, 400, "itm"},
		{"shop.order", `[]`, 400, "shop.v1.OrderRequest"},
		{"shop.order", `{"item": "long"}`, 500, "larger than 1048576 bytes"},
		{"shop.order", `{"item": "secret"}`, 401, "not for you"},
		{"shop.sell", `{}`, 404, "unknown method"},
		{"shop.prices", `{}`, 400, "stream"},
		{"shop.stock", `{}`, 400, "client-streaming methods are not supported"},
	} {
		a := ask(t, routes, test.method, test.data)
		if codeOf(a.Err) != test.code || !strings.Contains(a.Err.Error(), test.says) {
			t.Errorf("%s %s: got %v, want code %d and %q", test.method, test.data, a.Err, test.code, test.says)
		}
		if a.Close != cause.BadToken {
			t.Errorf("%s %s: closes with %v, want %v", test.method, test.data, a.Close, cause.BadToken)
		}
		counted.mu.Lock()
		if last := counted.codes[len(counted.codes)-1]; last != test.code {
			t.Errorf("%s %s: counted %d, want %d", test.method, test.data, last, test.code)
		}
		counted.mu.Unlock()
	}
}

// TestLimits verifies the timeout and the limit on concurrent calls.
func TestLimits(t *testing.T) {
	s := shoptest.Start(t, "127.0.0.1:0", "reflection")
	routes, counted := table(t, s.Address, func(r *Route) { r.Timeout, r.MaxInFlight = 100*time.Millisecond, 2 })
	testkit.Eventually(t, "the shop is well", counted.well)
	if a := ask(t, routes, "shop.order", `{"item": "slow"}`); codeOf(a.Err) != 504 {
		t.Errorf("slow: got %v, want code 504", a.Err)
	}
	streams := []<-chan ports.Response{
		begin(t, routes, "shop.prices", `{"item": "endless", "messages": 1}`, 5),
		begin(t, routes, "shop.prices", `{"item": "endless", "messages": 1}`, 5),
	}
	a := ask(t, routes, "shop.order", `{}`)
	if codeOf(a.Err) != 503 || !strings.Contains(a.Err.Error(), "in progress") {
		t.Errorf("the third: got %v, want code 503", a.Err)
	}
	for _, answers := range streams {
		if a := <-answers; !a.More || a.Err != nil {
			t.Errorf("a stream: got %+v", a)
		}
	}
	routes.Leave(t)
	s.ReadLine()
	s.ReadLine() // both streams have ended on the server
	for _, answers := range streams {
		<-answers
	}
	routes.Close()
	if a := ask(t, routes, "shop.order", `{}`); codeOf(a.Err) != 503 {
		t.Errorf("after the end: got %v, want code 503", a.Err)
	}
}

// TestStream verifies that streamed responses arrive in order and never exceed the client's
// credit, and that the client can end the stream.
func TestStream(t *testing.T) {
	s := shoptest.Start(t, "127.0.0.1:0", "reflection")
	routes, _ := table(t, s.Address, nil)
	answers := begin(t, routes, "shop.prices", `{"item": "tea", "messages": 5}`, 2)
	for i := 1; i <= 5; i++ {
		if i%2 == 1 && i > 1 {
			if len(answers) > 0 {
				t.Fatalf("got %d more than were allowed", len(answers))
			}
			routes.ControlStream(t, 7, 2, false)
		}
		a, want := <-answers, fmt.Sprintf(`{"item":"tea","cents":"%d","padding":""}`, i)
		if string(a.Data) != want || !a.More {
			t.Fatalf("got %s, %v, want %s", a.Data, a.Err, want)
		}
	}
	if a := <-answers; a.More || a.Err != nil || a.Data != nil {
		t.Errorf("the end: got %+v", a)
	}

	answers = begin(t, routes, "shop.prices", `{"item": "failing", "messages": 1}`, 9)
	if a, end := <-answers, <-answers; !a.More || codeOf(end.Err) != 404 {
		t.Errorf("failing: got %+v and %+v, want one and code 404", a, end)
	}

	answers = begin(t, routes, "shop.prices", `{"item": "endless", "messages": 1}`, 9)
	<-answers
	routes.ControlStream(t, 7, 0, true)
	if end := <-answers; end.More || end.Err != nil {
		t.Errorf("ended by the client: got %+v", end)
	}
	if got := s.ReadLine(); got != "ended" {
		t.Errorf("the shop says %q", got)
	}

	answers = begin(t, routes, "shop.prices", `{"item": "endless", "messages": 1}`, 9)
	<-answers
	s.Kill()
	end := <-answers
	if codeOf(end.Err) != 503 || !strings.Contains(end.Err.Error(), "lost while the response was being streamed") {
		t.Errorf("a shop that dies: got %v, want code 503", end.Err)
	}
}

// TestReload verifies that a backend's health depends only on the current routes, so that
// correcting a route clears the error.
func TestReload(t *testing.T) {
	s := shoptest.Start(t, "127.0.0.1:0", "reflection")
	var right Route
	routes, counted := table(t, s.Address, func(r *Route) {
		right, r.Service = *r, strings.Replace(r.Service, "Shop", "Shpo", 1)
	})
	testkit.Eventually(t, "the mistake is told", func() bool {
		counted.mu.Lock()
		defer counted.mu.Unlock()
		return counted.trouble != nil && strings.Contains(counted.trouble.Error(), "shop.v1.Shpo")
	})
	if err := routes.Reload([]Route{right}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the shop is well", counted.well)
}

// TestRestart verifies that calls succeed again after a backend restarts, and that a
// backend receives no calls while it reports NOT_SERVING.
func TestRestart(t *testing.T) {
	s := shoptest.Start(t, testkit.Host(t)+":0", "reflection", "health")
	routes, counted := table(t, s.Address, nil)
	works := func() bool { return ask(t, routes, "shop.order", `{"item": "tea"}`).Err == nil }
	if !works() {
		t.Fatal("the shop does not answer")
	}
	s.Kill()
	testkit.Eventually(t, "the fault is told", func() bool { return !works() && !counted.well() })
	again := shoptest.Start(t, s.Address, "reflection", "health")
	testkit.Eventually(t, "the shop is there again", works)
	testkit.Eventually(t, "that is told", counted.well)
	if _, err := io.WriteString(again.Input, "\n"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "a shop that does not serve gets no calls", func() bool { return !works() })
	testkit.Eventually(t, "the backend is reported as unusable", func() bool {
		return strings.Contains(fmt.Sprint(routes.Unusable()), "other than SERVING")
	})
}
