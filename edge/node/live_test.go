//go:build slow

package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/edge/node/config"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// liveRig changes the settings of a running node.
type liveRig struct {
	*testing.T
	node *Node
	base config.Config
}

// apply reloads the node with a variation of its initial settings.
func (r liveRig) apply(change func(*config.Config)) {
	r.Helper()
	c := r.base
	if change != nil {
		change(&c)
	}
	if err := r.node.Reload(c); err != nil {
		r.Fatal(err)
	}
}

// dial connects a client, which is anonymous if user is empty.
func (r liveRig) dial(path, user string) (*client.Client, error) {
	cfg := client.Config{
		URL:           r.node.Addrs().WebSocket("demo") + path,
		MaxRejections: 1,
		Header:        http.Header{"Cookie": {"cookie"}},
	}
	if user != "" {
		cfg.Token = func(context.Context, client.TokenReason) (string, error) {
			return auth.Mint(auth.MintOptions{Secret: devSecret, Tenant: "demo", User: user})
		}
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	r.Cleanup(func() { _ = c.Close(context.Background()) })
	return c, c.Connect(r.Context())
}

func (r liveRig) connect(path, user string) *client.Client {
	r.Helper()
	c, err := r.dial(path, user)
	if err != nil {
		r.Fatal(err)
	}
	return c
}

func (r liveRig) wantSubscribe(c *client.Client, channel string, want bool) {
	r.Helper()
	if _, err := c.Subscribe(r.Context(), channel, func(context.Context, client.Publication) {}); (err == nil) != want {
		r.Errorf("subscribe to %s: got %v, want success: %t", channel, err, want)
	}
}

// move moves a client that has not moved before, and reports whether it has kept its session.
func (r liveRig) move(c *client.Client) bool {
	before := c.Session()
	r.node.eachOf(c, func(c shifted) { c.Move(&clientv1.Move{WithinMs: 3000, Reason: "rebalance"}) })
	testkit.Eventually(r, "the client has moved", func() bool { return c.Session() != before && c.Session().ID != "" })
	return c.Session().ID == before.ID
}

func (r liveRig) serve(h http.HandlerFunc) (url string) {
	s := httptest.NewServer(h)
	r.Cleanup(s.Close)
	return s.URL
}

func TestLiveSettings(t *testing.T) {
	r := liveRig{T: t}
	r.node = startDev(t, func(c *config.Config) {
		c.Auth.ResumeWindow, c.Applications.Keys = 0, nil
		c.Edge.HotBytes = 0
		c.Channels = []config.ChannelRule{
			{
				Pattern:   "log",
				Subscribe: config.Allow,
				Publish:   config.Allow,
				PublishTo: config.ToChannel,
				Class:     config.History,
			},
			{Pattern: ">", Subscribe: config.Allow},
		}
		r.base = *c
	})
	bystander := r.connect("", "bystander")
	for _, tt := range []struct {
		name string
		run  func(liveRig)
	}{
		{"resumption", liveRig.testResumption},
		{"hooks", liveRig.testHooks},
		{"hook calls in progress", liveRig.testCallsInProgress},
		{"no mixture admits", liveRig.testNoMixtureAdmits},
		{"paths and limits", liveRig.testPathsAndLimits},
		{"recovery", liveRig.testRecovery},
		{"sessions per user", liveRig.testSessionsPerUser},
		{"all or nothing", liveRig.testAllOrNothing},
	} {
		t.Run(tt.name, func(t *testing.T) { tt.run(liveRig{t, r.node, r.base}) })
		r.apply(nil)
	}
	r.wantSubscribe(bystander, "news", true)
	if bystander.Stats().Attempts != 1 {
		t.Error("a change has disconnected a client")
	}
}

func (r liveRig) testResumption() {
	use := func(secret config.Secret) {
		r.apply(func(c *config.Config) { c.Auth.ResumeWindow, c.Auth.ResumeSecret = time.Minute, secret })
	}
	use("the first resume secret of this test")
	one, two := r.connect("", ""), r.connect("", "")
	use("the second resume secret of this test")
	if !r.move(one) {
		r.Error("a client has lost its session after a change of the secret")
	}
	r.apply(nil)
	if r.move(two) {
		r.Error("a session was resumed although resumption is disabled")
	}
}

func (r liveRig) testHooks() {
	overHTTP := r.serve(func(w http.ResponseWriter, q *http.Request) {
		fmt.Fprintf(w, `{"user":%q}`, q.Header.Get("Cookie"))
	})
	nc := natstest.Connect(r.T, r.node.Addrs().NATS)
	_, err := nc.Subscribe("shop.connect", func(m *nats.Msg) { _ = m.Respond([]byte(`{"user":"nats"}`)) })
	if err != nil || nc.Flush() != nil {
		r.Fatal("cannot subscribe:", err)
	}
	for _, tt := range []struct{ url, want string }{{overHTTP, "cookie"}, {"nats://shop", "nats"}, {"", ""}} {
		r.apply(func(c *config.Config) {
			c.Hooks.URL, c.Hooks.Connect, c.Hooks.Headers = tt.url, tt.url != "", []string{"Cookie"}
		})
		if got := r.connect("", "").Session().User; got != tt.want {
			r.Errorf("hooks.url %q: got user %q, want %q", tt.url, got, tt.want)
		}
	}
}

func (r liveRig) testCallsInProgress() {
	var arrived atomic.Int32
	held, release := context.WithCancel(r.Context())
	defer release()
	url := r.serve(func(http.ResponseWriter, *http.Request) {
		arrived.Add(1)
		<-held.Done()
	})
	caller := r.connect("", "")
	r.apply(func(c *config.Config) {
		c.Hooks.URL, c.Hooks.Connect, c.Hooks.RPC, c.Hooks.Timeout = url, true, []string{"shop.*"}, 9*time.Second
	})
	var calls sync.WaitGroup
	var rpcErr, anonymousErr, tokenErr error
	calls.Go(func() { _, rpcErr = caller.RPC(r.Context(), "shop.order", nil) })
	calls.Go(func() { _, anonymousErr = r.dial("", "") })
	calls.Go(func() { _, tokenErr = r.dial("", "ann") })
	testkit.Eventually(r, "all calls have reached the hook", func() bool { return arrived.Load() >= 3 })
	r.apply(func(c *config.Config) { c.Auth.HMACSecret = "the next signing secret of this test" })
	release()
	calls.Wait()
	if rpcErr != nil || anonymousErr != nil || tokenErr == nil {
		r.Errorf("got RPC %v, anonymous login %v and login with the removed key %v, want only the last to fail",
			rpcErr, anonymousErr, tokenErr)
	}
}

// testNoMixtureAdmits alternates between two configurations that reject anonymous clients in different ways.
func (r liveRig) testNoMixtureAdmits() {
	url := r.serve(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	byHook := func(c *config.Config) { c.Hooks.URL, c.Hooks.Connect = url, true }
	r.apply(byHook)
	var clients sync.WaitGroup
	defer clients.Wait()
	for range 20 {
		for range 4 {
			clients.Go(func() {
				if _, err := r.dial("", ""); err == nil {
					r.Error("an anonymous client was admitted")
				}
			})
		}
		r.apply(func(c *config.Config) { c.Auth.AllowAnonymous = false })
		r.apply(byHook)
	}
}

func (r liveRig) testPathsAndLimits() {
	use := func(channels string, limit int) {
		r.apply(func(c *config.Config) {
			c.Paths, c.Edge.MaxChannels = []config.PathRule{{Path: "kiosk", Channels: []string{channels}}}, limit
		})
	}
	use("a.*", 10)
	early := r.connect("/kiosk", "")
	r.wantSubscribe(early, "a.1", true)
	use("b.*", 1)
	r.wantSubscribe(early, "a.2", false)
	r.wantSubscribe(early, "b.1", true)
	late := r.connect("/kiosk", "")
	r.wantSubscribe(late, "b.1", true)
	r.wantSubscribe(late, "b.2", false)
	r.apply(nil)
	r.wantSubscribe(early, "b.2", false)
	if _, err := r.dial("/kiosk", ""); err == nil {
		r.Error("a removed path is accepted")
	}
}

func (r liveRig) testRecovery() {
	publisher := r.connect("", "")
	var positions [5]client.Position
	for i := range positions {
		testkit.Eventually(r, "a publication is stored", func() bool {
			var err error
			positions[i], err = publisher.PublishWith(r.Context(), "log", []byte("1"), client.PublishOptions{})
			return err == nil
		})
	}
	resume := func(limit int) *client.Client {
		r.apply(func(c *config.Config) { c.Edge.RecoveryMessages = limit })
		c := r.connect("", "")
		since := client.SubscriptionConfig{
			Channel: "log",
			Since:   &positions[0],
			Handler: func(context.Context, client.Publication) {},
		}
		if _, err := c.SubscribeWith(r.Context(), since); err != nil {
			r.Fatal(err)
		}
		return c
	}
	limited := resume(2)
	testkit.Eventually(r, "a gap is reported", func() bool { return limited.Stats().Gaps == 1 })
	recovered := resume(100)
	testkit.Eventually(r, "the publications are recovered", func() bool { return recovered.Stats().Received >= 4 })
}

func (r liveRig) testSessionsPerUser() {
	awaitMetric := func(line string) {
		testkit.Eventually(r, line, func() bool { return strings.Contains(scrapeMetrics(r.T, r.node), "\n"+line+"\n") })
	}
	r.apply(func(c *config.Config) { c.Auth.MaxSessionsPerUser = 1 })
	both := []*client.Client{r.connect("", "bob"), r.connect("", "bob")}
	awaitMetric("hawser_presence_evictions_total 1")
	r.apply(nil)
	for _, c := range both {
		_ = c.Close(r.Context())
	}
	awaitMetric("hawser_presence_claims 0")
}

// testAllOrNothing also covers the first API key and the first webhook of a node.
func (r liveRig) testAllOrNothing() {
	var delivered atomic.Bool
	url := r.serve(func(_ http.ResponseWriter, q *http.Request) {
		if body, _ := io.ReadAll(q.Body); strings.Contains(string(body), `"carl"`) {
			delivered.Store(true)
		}
	})
	hasKey := func() bool {
		return !strings.Contains(
			postToAPI(r.T, r.node, config.DevAppKey, "publish", `{"tenant":"demo","channel":"news"}`),
			"API key",
		)
	}
	add := func(c *config.Config) {
		c.Applications.Keys = config.Dev().Applications.Keys
		c.Webhooks = []config.Webhook{{Name: "first", URL: url, Secrets: []config.Secret{"whsec_" + devSecret}}}
	}
	bad := r.base
	add(&bad)
	bad.Auth.AllowAnonymous = false
	bad.Routes = []config.Route{{
		RPC:            "shop.*",
		GRPC:           "grpc" + strings.TrimPrefix(url, "http") + "/shop.Shop",
		DescriptorFile: r.TempDir() + "/missing",
	}}
	if err := r.node.Reload(bad); err == nil || !strings.Contains(err.Error(), "missing") || hasKey() {
		r.Fatalf("got %v, want an error that names the file, and no change", err)
	}
	r.connect("", "")
	r.apply(add)
	if !hasKey() {
		r.Error("the first API key is rejected")
	}
	r.connect("", "carl")
	testkit.Eventually(r, "the first webhook receives an event", delivered.Load)
	r.apply(nil)
	if hasKey() {
		r.Error("a removed API key is accepted")
	}
}
