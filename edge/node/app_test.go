package node

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric/natstest"
	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestApplicationByHTTP verifies that a backend's HTTP calls reach a client and that the
// responses reflect the state of the cluster.
func TestApplicationByHTTP(t *testing.T) {
	ctx := t.Context()
	n := startDev(t, func(cfg *config.Config) { cfg.Auth.PublicClaims = []string{"name"} })

	closed := make(chan struct{})
	got := make(chan string, 8)
	c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo"),
		Token: func(context.Context, client.TokenReason) (string, error) {
			return auth.Mint(auth.MintOptions{Secret: devSecret, Tenant: "demo", User: "ann"})
		},
		Accept: func(context.Context, *client.Subscription) client.Handler {
			return func(_ context.Context, p client.Publication) { got <- "given " + string(p.Data) }
		},
		OnDirect: func(_ context.Context, data []byte) { got <- "direct " + string(data) },
		OnState: func(_ context.Context, change client.StateChange) {
			if change.To == client.Failed {
				close(closed)
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if err := c.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Subscribe(ctx, "chat", func(_ context.Context, p client.Publication) { got <- string(p.Data) }); err != nil {
		t.Fatal(err)
	}
	call := func(method, body string) string {
		t.Helper()
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.Addrs().App+"/v1/"+method, strings.NewReader(`{"tenant":"demo",`+body+`}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+config.DevAppKey)
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	want := func(method, body, part string) {
		t.Helper()
		answer := ""
		if !testkit.Poll(func() bool {
			answer = call(method, body)
			return strings.Contains(answer, part)
		}) {
			t.Errorf("%s %s: got %s, want %s", method, body, answer, part)
		}
	}
	for range 2 { // the second publication is a duplicate
		if answer := call("publish", `"channel":"chat","data":{"n":1},"idempotency_key":"1"`); !strings.HasSuffix(answer, `"seq":1}}`) {
			t.Fatalf("publish: got %s", answer)
		}
	}
	call("send", `"user":"ann","data":2`)
	call("publish", `"channel":"chat","data":3`)
	all := []string{<-got, <-got, <-got} // publications and direct messages can arrive in any order
	slices.Sort(all)
	if want := []string{"3", "direct 2", `{"n":1}`}; !slices.Equal(all, want) {
		t.Errorf("got %q, want %q", all, want)
	}
	want("history", `"channel":"chat"`, `"seq":1,"data":{"n":1},"time_ms":`)
	want("presence", `"channel":"chat"`, `"user":"ann"}],"total":1`)
	want("count", `"channels":["chat","empty"]`, `{"channel":"chat","total":1,"users":1},{"channel":"empty","total":0,"users":0}`)
	want("sessions", `"user":"ann"`, `"node":"one"`)
	want("channels", `"pattern":"*"`, `{"channels":[{"channel":"chat","subscribers":1}],"more":false}`)

	// A subscription that the backend creates is active as soon as the call returns.
	want("subscribe", `"user":"ann","channels":["given"]`, `{"sessions":1,"refusals":[]}`)
	if answer := call("publish", `"channel":"given","data":4`); !strings.HasPrefix(answer, `{"position":`) {
		t.Fatalf("publish: got %s", answer)
	}
	select {
	case text := <-got:
		if text != "given 4" {
			t.Errorf("got %q from the channel that the application has subscribed to", text)
		}
	case <-time.After(testkit.Patience):
		t.Fatalf("nothing came from the channel that the application has subscribed to; the client: %+v; the node: %s %s", c.Stats(), call("channels", `"pattern":"*"`), call("history", `"channel":"given"`))
	}
	want("refresh", `"user":"ann","claims":{"name":"Ann"}`, `{"sessions":1}`)
	want("presence", `"channel":"given"`, `"claims":{"name":"Ann"}`)
	nc := natstest.Connect(t, n.Addrs().NATS)
	if answer, err := nc.RequestWithContext(ctx, "hw.app.demo.channels", []byte(`{"pattern":"given"}`)); err != nil || string(answer.Data) != `{"channels":[{"channel":"given","subscribers":1}],"more":false}` {
		t.Errorf("by NATS: got %v, %v", answer, err)
	}
	want("unsubscribe", `"user":"ann","channels":["given","other"]`, `{"sessions":1}`)
	want("channels", `"pattern":"given"`, `{"channels":[],"more":false}`)

	want("disconnect", `"user":"ann"`, `{"sessions":1}`)
	<-closed
	want("sessions", `"user":"ann"`, `{"sessions":[]`)
	want("send", `"user":"ann"`, `{"delivered":false}`)
}

// TestUnknownKeyBeforeJoining verifies that a node reports a key as invalid only if it knows the cluster's tenants.
func TestUnknownKeyBeforeJoining(t *testing.T) {
	seed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	t.Cleanup(seed.Close)
	member := startDev(t, func(c *config.Config) { c.Centrifugo.Tenant = "demo" })
	joining := launchDev(t, func(c *config.Config) {
		c.Node.ID, c.NATS.URL, c.Centrifugo.Tenant = "two", member.Addrs().NATS, "demo"
		c.Auth.ResumeSecret = "a secret that only this test knows"
		c.Cluster.Join, c.Cluster.Voter = []string{seed.URL}, false
	})
	_, key := tenants.NewAPIKey("demo", "backend")
	for n, want := range map[*Node]int{member: http.StatusUnauthorized, joining: http.StatusServiceUnavailable} {
		for _, url := range []string{n.Addrs().App + "/v1/publish", n.Addrs().App + "/v1/" + api.AppendMethod, n.Addrs().Edge + "/api/publish"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+url, strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Authorization", "Bearer "+key)
			r.Header.Set("X-API-Key", key)
			r.Close = true
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if response.StatusCode != want {
				t.Errorf("%s of node %s: got %d, want %d", r.URL.Path, n.env.Node, response.StatusCode, want)
			}
		}
	}
}
