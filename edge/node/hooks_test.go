package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/actors"
	"hawser/cluster/fabric/natstest"
	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// devSecret signs the tokens for nodes that startDev starts.
const devSecret = "0123456789abcdef0123456789abcdef"

// startDev runs a node with the hawser dev configuration on free ports until the test ends.
func startDev(t *testing.T, change func(*config.Config)) *Node {
	t.Helper()
	n := launchDev(t, change)
	testkit.Eventually(t, "the node delivers", func() bool { return n.FullyReady() == nil })
	return n
}

// launchDev is like startDev, but does not wait until the node is ready.
func launchDev(t *testing.T, change func(*config.Config)) *Node {
	t.Helper()
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Listen, cfg.Applications.Listen = "127.0.0.1:0", "127.0.0.1:0"
	cfg.Auth.HMACSecret = devSecret
	cfg.Node.DataDir, cfg.Node.ID = t.TempDir(), "one"
	if change != nil {
		change(&cfg)
	}
	n, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	select {
	case <-n.Started():
	case err := <-done:
		cancel()
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return n
}

func TestHookClaimsFollowTheLists(t *testing.T) {
	appClaims := make(chan string, 1)
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/connect" {
			_, _ = io.WriteString(w, `{"user":17,"claims":{"name":"Ann","role":"admin","email":"ann@example.org"}}`)
			return
		}
		var q struct {
			AppClaims json.RawMessage `json:"app_claims"`
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		appClaims <- string(q.AppClaims)
	}))
	defer application.Close()
	n := startDev(t, func(cfg *config.Config) {
		cfg.Auth.PublicClaims, cfg.Auth.AppClaims = []string{"name"}, []string{"role"}
		cfg.Hooks.URL, cfg.Hooks.Connect = application.URL, true
		cfg.Channels = []config.ChannelRule{{
			Pattern:   ">",
			Subscribe: config.Allow,
			Publish:   config.ByApp,
			PublishTo: config.ToChannel,
			Sender:    true,
		}}
	})
	c, publicClaims := connectAnonymously(t, n), make(chan string, 1)
	_, err := c.Subscribe(t.Context(), "chat", func(_ context.Context, p client.Publication) {
		publicClaims <- string(p.Sender.Claims)
	})
	if err != nil {
		t.Fatal(err)
	}
	wantClaims := func(public, private string) {
		t.Helper()
		if err := c.Publish(t.Context(), "chat", []byte("hello")); err != nil {
			t.Fatal(err)
		}
		if gotPublic, gotPrivate := <-publicClaims, <-appClaims; gotPublic != public || gotPrivate != private {
			t.Errorf("got %s and %s, want %s and %s", gotPublic, gotPrivate, public, private)
		}
	}
	wantClaims(`{"name":"Ann"}`, `{"role":"admin"}`)
	n.system().Change(t.Context(), actors.Change{
		Tenant: "demo",
		User:   "17",
		Renew:  &actors.Renewal{Claims: []byte(`{"name":"Anne","role":"guest"}`)},
	})
	wantClaims(`{"name":"Anne"}`, `{"role":"guest"}`)
}

func connectAnonymously(t *testing.T, n *Node) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNATSHookWithoutResponders(t *testing.T) {
	n := startDev(t, func(cfg *config.Config) {
		cfg.Hooks.URL, cfg.Hooks.Outage = "nats://shop.hooks", config.AllowOutage
		cfg.Channels = []config.ChannelRule{{Pattern: ">", Subscribe: config.ByApp}}
	})
	_, err := connectAnonymously(t, n).Subscribe(t.Context(), "doc", func(context.Context, client.Publication) {})
	if err != nil {
		t.Errorf("got %v, want the outage to approve the subscription", err)
	}
	got := fmt.Sprint(n.components.Heartbeat().Troubles)
	want := "hook requests are failing: subscribe hook: no service is available for shop.hooks.subscribe"
	if !strings.Contains(got, want) {
		t.Errorf("got the troubles %s, want %q", got, want)
	}
}

func TestApprovedPublicationNeedsADestination(t *testing.T) {
	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer application.Close()
	n := startDev(t, func(cfg *config.Config) {
		cfg.Hooks.URL = application.URL
		cfg.Channels = []config.ChannelRule{
			{Pattern: "orders", Subscribe: config.Allow, Publish: config.ByApp, PublishTo: config.ToHook},
			{Pattern: "room", Subscribe: config.Allow, Publish: config.ByApp},
		}
	})
	c := connectAnonymously(t, n)
	if err := c.Publish(t.Context(), "orders", []byte("tea")); err != nil {
		t.Errorf("to the hook: %v", err)
	}
	err := c.Publish(t.Context(), "room", []byte("hello"))
	if err == nil || !strings.Contains(err.Error(), "no backend is subscribed") {
		t.Errorf("to NATS without a subscriber: got %v", err)
	}
}

// TestRPCDestinations checks that a route takes precedence over the rpc hook, and that a
// method with neither is sent to NATS.
func TestRPCDestinations(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"data":"hook"}`)
	}))
	defer backend.Close()
	n := startDev(t, func(cfg *config.Config) {
		cfg.Hooks.URL, cfg.Hooks.RPC = backend.URL, []string{"cart.*"}
		cfg.Routes = []config.Route{{RPC: "cart.order", NATS: "shop.order"}}
	})
	nc := natstest.Connect(t, n.Addrs().NATS)
	for subject, response := range map[string]string{"shop.order": `"route"`, "hw.rpc.demo.clock.now": `"nats"`} {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond([]byte(response)) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	c := connectAnonymously(t, n)
	for method, want := range map[string]string{"cart.order": `"route"`, "cart.add": `"hook"`, "clock.now": `"nats"`} {
		if got, err := c.RPC(t.Context(), method, []byte("{}")); err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v, want %s", method, got, err, want)
		}
	}
}
