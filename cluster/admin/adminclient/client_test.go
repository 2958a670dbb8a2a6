package adminclient_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/tests/testkit"
)

// TestMain fails the package if a test leaks a goroutine.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// serve starts the admin endpoint of one node. The wrap function may be nil.
func serve(t *testing.T, cluster *admintest.Cluster, id string, wrap func(http.Handler) http.Handler) string {
	t.Helper()
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = id, "127.0.0.1:0"
	deps := cluster.Member(id).Deps()
	transport := &http.Transport{}
	deps.Forward = transport
	s, err := admin.Open(t.Context(), cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	var handler http.Handler = s
	if wrap != nil {
		handler = wrap(s)
	}
	server := httptest.NewServer(handler)
	cluster.SetAdminURL(id, server.URL)
	t.Cleanup(func() {
		_ = s.Close()
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	return server.URL
}

func newClient(t *testing.T, urls ...string) *adminclient.Client {
	t.Helper()
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	c, err := adminclient.New(adminclient.Config{
		URLs:  urls,
		Pause: time.Millisecond,
		HTTP:  &http.Client{Transport: transport},
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// must returns a function that fails the test if a call returned an error.
func must[T any](t *testing.T) func(*T, error) *T {
	return func(value *T, err error) *T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func TestCalls(t *testing.T) {
	cluster := admintest.New("n1", "n2", "n3")
	serve(t, cluster, "n1", nil)
	c, ctx := newClient(t, serve(t, cluster, "n2", nil)), t.Context()
	outcome, done := must[api.Outcome](t), must[api.RaftDone](t)
	outcome(c.SetWeight(ctx, "n3", 50))
	n := must[api.Node](t)(c.Node(ctx, "n3"))
	if n.Weight != 50 {
		t.Errorf("got %+v", n)
	}
	o := outcome(c.SetWeight(ctx, "n3", 60, adminclient.DryRun(), adminclient.IfMatch(n.ModifyIndex)))
	if !o.DryRun || o.Effect == nil {
		t.Errorf("dry run: got %+v", o)
	}
	outcome(c.StartDrain(ctx, "n3", api.StartDrain{Rate: new(uint32(10))}))
	if p := must[api.DrainProgress](t)(c.Drain(ctx, "n3")); p.ETASeconds != 100 {
		t.Errorf("drain: got %+v", p)
	}
	outcome(c.CancelDrain(ctx, "n3"))
	outcome(c.SetDown(ctx, "n3", "lost"))
	outcome(c.RemoveNode(ctx, "n3", false))
	outcome(c.Freeze(ctx, "maintenance"))
	outcome(c.Unfreeze(ctx))
	outcome(c.SetRingConfig(ctx, api.RingConfig{PointsPerWeight100: 200}))
	outcome(c.SetHealthPolicy(ctx, api.HealthPolicy{SuspectAfter: 5}))
	outcome(c.SetCommandSet(ctx, ring.CommandSet))
	outcome(c.SetPin(ctx, api.Pin{Tenant: "acme", Session: "s1", Node: "n2"}))
	if l := must[api.Lookup](t)(c.Lookup(ctx, "acme", "s1", 2)); l.Pinned != "n2" || len(l.Owners) != 2 {
		t.Errorf("lookup: got %+v", l)
	}
	if e, err := c.Explain(ctx, "acme", "s1"); err != nil || e.Node != "n2" || e.Reason != "pin" {
		t.Errorf("explain: got %+v %v", e, err)
	}
	outcome(c.DeletePin(ctx, "acme", "s1"))
	sim := must[api.Simulation](t)(c.Simulate(ctx, []api.Change{{Op: "remove", Node: "n2"}}))
	if sim.Effect.MovedPercent < 30 {
		t.Errorf("simulate: got %+v", sim)
	}
	cluster.SetSessions("n1", 3000)
	must[api.RebalancePlan](t)(c.PlanRebalance(ctx, 100))
	outcome(c.StartRebalance(ctx, api.StartRebalance{Rate: 100}))
	outcome(c.PauseRebalance(ctx, ""))
	outcome(c.ResumeRebalance(ctx, ""))
	outcome(c.CancelRebalance(ctx, ""))
	if r := must[api.RebalanceStatus](t)(c.Rebalance(ctx)); r.Rebalance.State != "cancelled" {
		t.Errorf("rebalance: got %+v", r.Rebalance)
	}
	created := must[api.CreatedToken](t)(c.CreateToken(ctx, api.CreateToken{Voter: true}))
	must[api.Joined](t)(c.Join(ctx, api.Join{
		Token: created.Secret,
		Voter: true,
		Node: api.JoinNode{ID: "n4", Incarnation: 1, PublicURL: "ws://n4.invalid:1",
			PeerAddr: "n4.invalid:2", AdminURL: "http://n4.invalid:3", CommandSet: ring.CommandSet},
	}))
	done(c.PromoteRaftServer(ctx, api.RaftMember{ID: "n4"}))
	done(c.DemoteRaftServer(ctx, api.RaftMember{ID: "n4"}))
	done(c.RemoveRaftServer(ctx, api.RaftMember{ID: "n4"}))
	other := must[api.CreatedToken](t)(c.CreateToken(ctx, api.CreateToken{}))
	outcome(c.DeleteToken(ctx, other.Token.ID))
	if tokens := must[api.Tokens](t)(c.Tokens(ctx)); len(tokens.Tokens) != 0 {
		t.Errorf("tokens: got %+v", tokens)
	}
	must[api.RaftServers](t)(c.RaftServers(ctx))
	must[api.RaftStats](t)(c.RaftStats(ctx))
	must[api.RaftAutopilot](t)(c.RaftAutopilot(ctx))
	done(c.MakeSnapshot(ctx))
	var backup bytes.Buffer
	if err := c.Snapshot(ctx, &backup); err != nil {
		t.Fatal(err)
	}
	done(c.Restore(ctx, &backup))
	if r := must[api.Ring](t)(c.Ring(ctx, 0, 0)); r.State == nil {
		t.Errorf("ring: got %+v", r)
	}
	if cl := must[api.Cluster](t)(c.Cluster(ctx, adminclient.Consistency("stale"))); cl.Source.Node != "n2" {
		t.Errorf("cluster: got %+v", cl)
	}
	must[api.Nodes](t)(c.Nodes(ctx, adminclient.Consistency("linearizable")))
	done(c.TransferLeadership(ctx, "n2"))
}

func TestRingUpdate(t *testing.T) {
	cluster := admintest.New("n1")
	c := newClient(t, "http://127.0.0.1:1", serve(t, cluster, "n1", nil))
	u, err := c.RingUpdate(t.Context(), 0, 0)
	if err != nil || u.GetState().GetVersion() != cluster.View().State.GetVersion() {
		t.Fatalf("got %v %v", u, err)
	}
	if u, err = c.RingUpdate(t.Context(), u.GetModifyIndex(), time.Millisecond); err != nil || u.GetState() != nil {
		t.Errorf("nothing new: got %v %v", u, err)
	}
}

func TestErrors(t *testing.T) {
	cluster := admintest.New("n1")
	c := newClient(t, serve(t, cluster, "n1", nil))
	_, err := c.SetWeight(t.Context(), "n9", 1)
	var e *api.Error
	if !errors.As(err, &e) || e.Reason != api.ReasonNotFound || e.RequestID == "" {
		t.Errorf("got %v", err)
	}
	for _, urls := range [][]string{nil, {"n1:8090"}, {"ftp://n1"}, {"http://"}} {
		_, err := adminclient.New(adminclient.Config{URLs: urls})
		if err == nil || !strings.Contains(err.Error(), "must") {
			t.Errorf("%q: got %v, want an error that says what is wanted", urls, err)
		}
	}
}

// TestRetries verifies that a change is applied exactly once despite a dead address, a node
// without a leader and a lost response.
func TestRetries(t *testing.T) {
	cluster := admintest.New("n1", "n2")
	var tries atomic.Int32
	flaky := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch tries.Add(1) {
			case 1:
				cluster.SetLeader("")
			case 2:
				cluster.SetLeader("n1")
				cluster.LoseAnswer()
			case 4:
				next.ServeHTTP(httptest.NewRecorder(), r) // apply the change, then break the connection
				panic(http.ErrAbortHandler)
			}
			next.ServeHTTP(w, r)
		})
	}
	c := newClient(t, "http://127.0.0.1:1", serve(t, cluster, "n1", flaky))
	must[api.Outcome](t)(c.SetWeight(t.Context(), "n2", 50)) // attempts 1 to 3
	before := cluster.View()
	o := must[api.Outcome](t)(c.SetWeight(t.Context(), "n2", 70)) // attempts 4 and 5
	got := cluster.View().State.GetVersion() - before.State.GetVersion()
	if got != 1 || o.Outcome != "ok" || tries.Load() < 5 {
		t.Errorf("got %d versions and %+v in %d tries, want one change", got, o, tries.Load())
	}
}

// TestFollowsLeader verifies that the client retries at the leader address given in a 421
// response.
func TestFollowsLeader(t *testing.T) {
	cluster := admintest.New("n1", "n2")
	leader := serve(t, cluster, "n2", nil)
	cluster.SetLeader("n2")
	forwarded := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Set("Hawser-Forwarded", "1") // pretend that another node forwarded the request
			next.ServeHTTP(w, r)
		})
	}
	c := newClient(t, serve(t, cluster, "n1", forwarded))
	must[api.Outcome](t)(c.Freeze(t.Context(), "x"))
	if !cluster.View().State.GetFrozen() {
		t.Errorf("the leader at %s was not asked", leader)
	}
}

func TestGivesUp(t *testing.T) {
	c, err := adminclient.New(adminclient.Config{
		URLs:     []string{"http://127.0.0.1:1"},
		Attempts: 2,
		Pause:    time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Cluster(t.Context()); err == nil || !strings.Contains(err.Error(), "2 attempts") {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Cluster(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// TestUntrusted verifies that the client does not retry an address with an untrusted
// certificate, but does try the other addresses.
func TestUntrusted(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	for _, c := range []struct {
		urls  []string
		again bool
	}{{[]string{server.URL}, false}, {[]string{server.URL, "https://127.0.0.1:1"}, true}} {
		client, err := adminclient.New(adminclient.Config{URLs: c.urls, Attempts: 2, Pause: time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.Cluster(t.Context())
		if err == nil {
			t.Fatalf("%d addresses: got no error", len(c.urls))
		}
		lacksCause := !c.again && !strings.Contains(err.Error(), "certificate")
		if strings.Contains(err.Error(), "2 attempts") != c.again || lacksCause {
			t.Errorf("%d addresses: got %v, want a second try: %v", len(c.urls), err, c.again)
		}
	}
}

// TestProxyAnswer verifies that the client handles an HTML error page from a proxy.
func TestProxyAnswer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTeapot)
		_, _ = io.WriteString(w, "<html>")
	}))
	defer server.Close()
	_, err := newClient(t, server.URL).Cluster(t.Context())
	var e *api.Error
	if !errors.As(err, &e) || e.Code != http.StatusTeapot {
		t.Errorf("got %v", err)
	}
}

func TestEvents(t *testing.T) {
	cluster := admintest.New("n1", "n2")
	c := newClient(t, serve(t, cluster, "n1", nil))
	enough := errors.New("enough")
	var kinds []string
	err := c.Events(t.Context(), "", func(e api.Event) error {
		kinds = append(kinds, e.Kind)
		if e.Kind == api.EventReset {
			must[api.Outcome](t)(c.SetWeight(t.Context(), "n2", 50))
		}
		if e.Kind == api.EventRing {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || len(kinds) < 3 {
		t.Errorf("got %v and %v", kinds, err)
	}
}
