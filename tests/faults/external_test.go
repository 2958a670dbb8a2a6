//go:build slow

package faults

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startOn starts a node that uses the external NATS server n.
func startOn(t *testing.T, n *harness.NATSServer, id string) *harness.Process {
	t.Helper()
	return harness.Start(t, harness.Setup{Args: []string{"--nats.url=" + n.URL(), "--node.id=" + id}})
}

// TestNATSLoss verifies that a node without NATS becomes unready, keeps its connections and
// returns errors to clients that publish. Delivery must resume when NATS returns.
func TestNATSLoss(t *testing.T) {
	t.Parallel()
	n := harness.StartNATS(t)
	h := startOn(t, n, "a")
	var sinks []*harness.Sink
	for _, p := range harness.Protocols {
		sinks = append(sinks, harness.SubscribeSDK(t, harness.DialSDK(t, h, client.Config{Protocol: p}), "news"))
	}
	raw, _ := harness.ConnectRaw(t, h, "")
	harness.PublishFire(t, harness.ConnectApp(t, n.URL()), "news", []byte(`"before"`))
	for _, s := range sinks {
		s.Want(t, []byte(`"before"`))
	}

	n.Kill()
	killed := time.Now()
	testkit.Eventually(t, "/readyz is red", func() bool { return !h.Ready() })
	t.Logf("/readyz was red %v after kill -9 of NATS; the promise is 5 s", time.Since(killed).Round(time.Millisecond))
	_, reason, err := harness.Get("http://" + h.Admin + "/readyz")
	if err != nil || !strings.Contains(reason, "NATS") {
		t.Errorf("/readyz says %q, %v; want NATS in it", reason, err)
	}
	if status, _, err := harness.Get("http://" + h.Admin + "/livez"); err != nil || status != http.StatusOK {
		t.Errorf("/livez: status %d, %v; want 200: a restart would not help", status, err)
	}
	testkit.Eventually(t, "all links are down", func() bool { return h.Metric("hawser_fabric_connections_up") == 0 })
	for _, command := range []string{
		`"publish":{"channel":"news","data":1}`, `"rpc":{"method":"a.b"}`, `"subscribe":{"channel":"other"}`,
	} {
		if e := raw.Refused(503, command); !e.Temporary {
			t.Errorf("%s: got %+v, want a temporary error", command, e)
		}
	}
	raw.Alive()
	if up := h.Metric("hawser_actors_connections"); up != 3 {
		t.Errorf("%v connections are up, want 3", up)
	}

	n.Restart()
	testkit.Eventually(t, "/readyz is green again", h.Ready)
	harness.PublishFire(t, harness.ConnectApp(t, n.URL()), "news", []byte(`"after"`))
	for _, s := range sinks {
		s.Want(t, []byte(`"before"`), []byte(`"after"`))
	}
	raw.Subscribe("other")
	h.CheckAccounts()
}

// TestFrozenNATS verifies that a node is ready only if it can deliver messages. If NATS is
// connected but unresponsive, the node's probe message does not return, and the node must
// become unready.
func TestFrozenNATS(t *testing.T) {
	t.Parallel()
	n := harness.StartNATS(t)
	h := startOn(t, n, "a")
	c := harness.DialSDK(t, h, client.Config{})
	news := harness.SubscribeSDK(t, c, "news")
	n.Signal(syscall.SIGSTOP)
	frozen := time.Now()
	testkit.Eventually(t, "/readyz is red", func() bool { return !h.Ready() })
	t.Logf("/readyz was red %v after NATS froze; the promise is 5 s", time.Since(frozen).Round(time.Millisecond))
	// The missing heartbeats can make the node unready slightly before the canary does.
	testkit.Eventually(t, "/readyz names the canary", func() bool {
		_, reason, err := harness.Get("http://" + h.Admin + "/readyz")
		return err == nil && strings.Contains(reason, "canary")
	})
	n.Signal(syscall.SIGCONT)
	testkit.Eventually(t, "/readyz is green again", h.Ready)
	harness.PublishFire(t, harness.ConnectApp(t, n.URL()), "news", []byte(`1`))
	news.Want(t, []byte(`1`))
	if state, why := c.State(); state != client.Connected || why != nil {
		t.Errorf("the client is %v after %v, want connected all the time", state, why)
	}
}

// TestTwoNodes verifies that two nodes that share a NATS server behave as one system for
// backends and clients.
func TestTwoNodes(t *testing.T) {
	t.Parallel()
	n := harness.StartNATS(t)
	nodes := []*harness.Process{startOn(t, n, "a"), startOn(t, n, "b")}
	nc := harness.ConnectApp(t, n.URL())
	var clients []*client.Client
	var sinks, direct []*harness.Sink
	for i, h := range nodes {
		for _, p := range harness.Protocols {
			d := new(harness.Sink)
			c := harness.DialSDK(t, h, client.Config{
				Protocol: p,
				OnDirect: func(_ context.Context, data []byte) { d.Add(data) },
			})
			clients, direct = append(clients, c), append(direct, d)
			sinks = append(sinks, harness.SubscribeSDK(t, c, "news"))
			if got, want := c.Session().Node, []string{"a", "b"}[i]; got != want {
				t.Errorf("the client is on node %s, want %s", got, want)
			}
		}
	}
	harness.PublishFire(t, nc, "news", []byte(`"from an application"`))
	for _, s := range sinks {
		s.Want(t, []byte(`"from an application"`))
	}
	if err := clients[0].Publish(testkit.Context(t), "news", []byte(`"from a client of a"`)); err != nil {
		t.Fatal(err)
	}
	for _, s := range sinks {
		s.Want(t, []byte(`"from an application"`), []byte(`"from a client of a"`))
	}

	for i, c := range clients {
		got := harness.Request(t, nc, "hw.session.demo."+c.Session().ID, `"you"`)
		if got != `{"status":"delivered","sessions":1}` {
			t.Errorf("client %d: got %s, want delivered", i, got)
		}
		direct[i].Want(t, []byte(`"you"`))
	}
	for range 5 { // the responding node is chosen at random
		if got := harness.Request(t, nc, "hw.session.demo.nobody", `1`); got != harness.GoneReply {
			t.Fatalf("got %s, want gone", got)
		}
	}
	leaving := clients[0].Session().ID
	if err := clients[0].Close(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the node knows", func() bool { return nodes[0].Metric("hawser_actors_connections") == 1 })
	if got := harness.Request(t, nc, "hw.session.demo."+leaving, `1`); got != harness.GoneReply {
		t.Errorf("got %s, want gone once nobody holds the session", got)
	}
}

// TestStoreOfAnotherMode verifies that hawser refuses to open a standalone JetStream store
// on a node that joins another cluster, and explains what to do. The streams of two clusters
// cannot be merged.
func TestStoreOfAnotherMode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	clustered := []string{
		"--nats.cluster_name=c",
		"--nats.cluster_listen=127.0.0.1:0",
		"--nats.routes=nats://" + testkit.RefusingAddress(t),
	}

	h := harness.Start(t, harness.Setup{DataDir: dir})
	js, err := harness.ConnectApp(t, h.NATS).JetStream(nats.MaxWait(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.AddStream(&nats.StreamConfig{Name: "ORDERS", Subjects: []string{"orders"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish("orders", []byte("1")); err != nil {
		t.Fatal(err)
	}
	h.Stop()

	joining := t.TempDir() // a data directory that has the store but belongs to no cluster
	if err := os.CopyFS(filepath.Join(joining, "nats-standalone"),
		os.DirFS(filepath.Join(dir, "nats-standalone"))); err != nil {
		t.Fatal(err)
	}
	refused := harness.Launch(t, harness.Setup{
		DataDir: joining,
		Args: append(clustered, "--cluster.join=http://"+testkit.RefusingAddress(t), "--cluster.join_token=unused",
			"--auth.resume_secret="+harness.Secret),
	})
	if code := refused.Exit(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, text := range []string{"nats-standalone", "nats.accept_fresh_store", "nats stream backup"} {
		if !strings.Contains(refused.Log.String(), text) {
			t.Errorf("%q is not in: %s", text, refused.Log)
		}
	}

	accepted := harness.Launch(t, harness.Setup{DataDir: dir, Args: append(clustered, "--nats.accept_fresh_store"),
		Errors: []string{"nats server"}}) // no server listens on the route's address
	accepted.AwaitServing()
	accepted.Stop()

	again := harness.Start(t, harness.Setup{DataDir: dir})
	js, err = harness.ConnectApp(t, again.NATS).JetStream(nats.MaxWait(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	if info, err := js.StreamInfo("ORDERS"); err != nil || info.State.Msgs != 1 {
		t.Errorf("the stream after all that: %+v, %v; want its message", info, err)
	}
}

func TestTwoClustersOnOnePrefix(t *testing.T) {
	t.Parallel()
	n := harness.StartNATS(t)
	production := startOn(t, n, "production")
	startOn(t, n, "staging")
	testkit.Eventually(t, "doctor reports the other cluster", func() bool {
		output, _, _ := harness.Run(t, nil, "doctor", "--admin=http://"+production.Admin)
		return strings.Contains(output, "two-clusters-share-nats")
	})
}
