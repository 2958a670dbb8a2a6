package admin_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

func weight(n uint32) *uint32 { return &n }

// TestEveryOperation calls each operation once and validates the response against the
// OpenAPI document. It sends the requests to a follower, so that forwarding is tested too.
func TestEveryOperation(t *testing.T) {
	g := newRig(t, func(_ *admin.Config, deps *admin.Deps) {
		deps.Enrollment, deps.Reachability = fixedEnrollment{}, brokenLink
	}, "n1", "n2", "n3")
	const at = "n2"
	for _, path := range []string{
		"/v1/cluster", "/v1/ring", "/v1/ring?from=1", "/v1/ring/lookup?tenant=acme&session=s1",
		"/v1/nodes", "/v1/nodes/n1", "/v1/nodes/n1/drain", "/v1/rebalance", "/v1/raft/servers", "/v1/raft/stats",
		"/v1/raft/autopilot", "/v1/tokens", "/v1/explain?tenant=acme&session=s1", "/v1/openapi.json",
		"/v1/ring?consistency=stale", "/v1/nodes?consistency=linearizable",
	} {
		if a := g.ask(at, "GET", path, nil); a.status != 200 {
			t.Errorf("GET %s: got %d %s", path, a.status, a.body)
		}
	}
	created := into[api.CreatedToken](t, g.ask(at, "POST", "/v1/tokens", api.CreateToken{Voter: true}))
	g.cluster.SetSessions("n1", 4000)
	steps := []struct {
		method, path string
		body         any
	}{
		{
			"POST",
			"/v1/ring/simulate",
			api.Simulate{
				Changes: []api.Change{
					{Op: "add", Node: "n9"},
					{Op: "remove", Node: "n1"},
					{Op: "weight", Node: "n2", Weight: weight(50)},
					{Op: "health", Node: "n2", HealthPermille: weight(500)},
					{Op: "drain", Node: "n3"},
					{Op: "config", Config: &api.RingConfig{PointsPerWeight100: 80}},
				},
			},
		},
		{"PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(200)}},
		{"POST", "/v1/nodes/n2/drain",
			api.StartDrain{Rate: new(uint32(10)), TimeoutSeconds: new(uint32(60)), Reason: "new kernel"}},
		{"POST", "/v1/nodes/n2/undrain", nil},
		{"POST", "/v1/nodes/n3/upgrade", api.UpgradeNode{Reason: "new program"}},
		{"GET", "/v1/nodes/n3/upgrade", nil},
		{"POST", "/v1/nodes/n2/prepare-stop?dry_run=1", nil},
		{"GET", "/v1/cluster/core", nil},
		{"POST", "/v1/nodes/n2/restart", api.RestartNode{Reason: "new program"}},
		{"GET", "/v1/sessions", nil},
		{"GET", "/v1/sessions/acme/s1", nil},
		{"GET", "/v1/sessions/acme/s1/autopsy", nil},
		{"GET", "/v1/journal/user?tenant=acme&user=ann&since=2h", nil},
		{"GET", "/v1/journal/disconnects", nil},
		{"GET", "/v1/journal/audit", nil},
		{"GET", "/v1/journal/losses?since=30m", nil},
		{"GET", "/v1/channels/acme/news.sport", nil},
		{"POST", "/v1/channels/acme/news.sport/messages", api.PublishMessage{Data: []byte(`{"text":"hello"}`)}},
		{"DELETE", "/v1/channels/acme/news.sport/messages", nil},
		{"GET", "/v1/channels/acme/news.sport/messages?limit=5", nil},
		{"GET", "/v1/channels/acme/board/state?prefix=card&limit=5", nil},
		{"GET", "/v1/channels/acme/news.sport/trace?seq=7", nil},
		{"GET", "/v1/channels?tenant=acme&limit=5", nil},
		{"GET", "/v1/checkup", nil},
		{"GET", "/v1/reachability", nil},
		{"GET", "/v1/settings", nil},
		{"POST", "/v1/settings", api.ChangeSettings{Text: "{}", Files: map[string][]byte{"a": {1}}}},
		{"POST", "/v1/settings-export", api.ExportSettings{Files: true}},
		{"GET", "/v1/traffic?step=5m&after=1", nil},
		{"GET", "/v1/forecast", nil},
		{"GET", "/v1/topology", nil},
		{"GET", "/v1/webhooks", nil},
		{"GET", "/v1/api-keys", nil},
		{"POST", "/v1/webhooks/app/replay", api.Note{Reason: "it is back"}},
		{"POST", "/v1/sessions/acme/s1/kick", api.Note{Reason: "abuse"}},
		{"POST", "/v1/token-demands/lift", api.LiftTokenDemand{Tenant: "acme", User: "ann"}},
		{"POST", "/v1/outbox/take-over", api.TakeOverOutbox{Force: true}},
		{"POST", "/v1/rebalance/plan", api.StartRebalance{}},
		{"POST", "/v1/rebalance", api.StartRebalance{Reason: "test"}},
		{"POST", "/v1/rebalance/pause", nil},
		{"POST", "/v1/rebalance/resume", api.RebalanceRef{}},
		{"POST", "/v1/rebalance/cancel", nil},
		{"POST", "/v1/freeze", api.Note{Reason: "maintenance"}},
		{"POST", "/v1/unfreeze", nil},
		{"PUT", "/v1/config/ring", api.RingConfig{PointsPerWeight100: 200}},
		{"PUT", "/v1/config/health", api.HealthPolicy{SuspectAfter: 4, Jitter: true}},
		{"PUT", "/v1/cluster/command-set", api.CommandSet{CommandSet: ring.CommandSet}},
		{"POST", "/v1/tls/tickets/revoke", api.Note{Reason: "a key leaked"}},
		{"POST", "/v1/tls/tickets/rotate", nil},
		{"GET", "/v1/tls/tickets", nil},
		{"POST", "/v1/tenants", api.AddTenant{Name: "acme"}},
		{"PUT", "/v1/tenants/acme", api.TenantSettings{"pool": "large"}},
		{"PATCH", "/v1/tenants/acme", api.TenantSettings{"limits": api.TenantSettings{"connections": 10}}},
		{"POST", "/v1/tenants/acme/suspend", api.Note{Reason: "unpaid"}},
		{"POST", "/v1/tenants/acme/resume", nil},
		{"GET", "/v1/tenants/acme", nil},
		{"GET", "/v1/tenants?limit=5", nil},
		{"DELETE", "/v1/tenants/acme", nil},
		{"POST", "/v1/tenants/acme/purge", nil},
		{"PUT", "/v1/pins", api.Pin{Tenant: "acme", Session: "s1", Node: "n3"}},
		{"DELETE", "/v1/pins?tenant=acme&session=s1", nil},
		{"POST", "/v1/enroll", api.Enroll{Token: created.Secret, Node: "n4"}},
		{"POST", "/v1/enroll/ports", api.CheckPorts{Token: created.Secret, Greeting: "0123456789abcdef"}},
		{"POST", "/v1/raft/join", api.Join{Node: joinNode("n4"), Token: created.Secret, Voter: true}},
		{"POST", "/v1/enroll/refund", api.RefundToken{Token: created.Secret, Expires: created.Token.Expires}},
		{"POST", "/v1/raft/promote", api.RaftMember{ID: "n4"}},
		{"POST", "/v1/raft/demote", api.RaftMember{ID: "n4"}},
		{"POST", "/v1/raft/remove", api.RaftMember{ID: "n4"}},
		{"POST", "/v1/nodes/n4/down", api.Note{Reason: "burnt"}},
		{"POST", "/v1/nodes/n4/remove", api.RemoveNode{}},
		{"POST", "/v1/raft/snapshot", nil},
		{"POST", "/v1/raft/transfer-leadership", api.RaftTransfer{To: "n3"}},
	}
	for _, s := range steps {
		if a := g.ask(at, s.method, s.path, s.body); a.status != 200 {
			t.Errorf("%s %s: got %d %s", s.method, s.path, a.status, a.body)
		}
	}
	second := into[api.CreatedToken](t, g.ask(at, "POST", "/v1/tokens", nil))
	into[api.Outcome](t, g.ask(at, "DELETE", "/v1/tokens/"+second.Token.ID, nil))
	export := g.ask(at, "POST", "/v1/tenants-export", nil)
	into[api.TenantOutcome](t,
		g.ask(at, "POST", "/v1/tenants-import", export.body, "Content-Type", "application/octet-stream"))
	backup := g.ask(at, "GET", "/v1/raft/snapshot", nil)
	restored := g.ask(at, "PUT", "/v1/raft/snapshot", backup.body, "Content-Type", "application/octet-stream")
	into[api.RaftDone](t, restored)
	data := g.ask(at, "POST", "/v1/backup", nil)
	into[api.Restored](t,
		g.ask(at, "POST", "/v1/restore?overwrite=1", data.body, "Content-Type", "application/octet-stream"))
	retired := into[api.RetiredStreams](t, g.ask(at, "GET", "/v1/retired-streams", nil))
	into[api.DeletedStream](t, g.ask(at, "DELETE", "/v1/retired-streams/"+retired.Streams[0].Name, nil))
	g.cluster.EmbedNATS()
	into[api.Outcome](t,
		g.ask(at, "PUT", "/v1/cluster/core", api.Core{Size: 3, Preferred: []string{"n1"}, Convert: new(true)}))
	for _, id := range []string{
		"getEvents", "watchMessages", "trace", "listRegions", "inviteRegion", "linkRegion",
		"unlinkRegion", "matchTenant",
	} {
		g.seen[id] = true // covered by TestEvents, TestLive, TestRegions and TestMatchTenant
	}
	for _, id := range admin.OperationIDs() {
		if !g.seen[id] {
			t.Errorf("%s: no test had a good answer", id)
		}
	}
}

func joinNode(id string) api.JoinNode {
	return api.JoinNode{
		ID:          id,
		Incarnation: 1,
		PublicURL:   "ws://" + id + ".invalid:8080",
		PeerAddr:    id + ".invalid:7946",
		AdminURL:    "http://" + id + ".invalid:8090",
		CommandSet:  ring.CommandSet,
	}
}

func TestCluster(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	c := into[api.Cluster](t, g.ask("n2", "GET", "/v1/cluster", nil))
	if c.ClusterID != "c1" || c.Leader != "n1" || c.Nodes["active"] != 2 || c.Sessions != 2000 ||
		c.Source.Node != "n1" || c.Source.Consistency != "leader" {
		t.Errorf("got %+v", c)
	}
	c = into[api.Cluster](t, g.ask("n2", "GET", "/v1/cluster?consistency=stale", nil))
	if c.Source.Node != "n2" || c.Source.Consistency != "stale" || c.Source.AgeMS != 5 {
		t.Errorf("stale: got %+v", c.Source)
	}
}

func TestRingUpdate(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	a := g.ask("n1", "GET", "/v1/ring", nil, "Accept", "application/x-protobuf")
	var update clusterv1.RingUpdate
	if err := proto.Unmarshal(a.body, &update); err != nil {
		t.Fatal(err)
	}
	view := g.cluster.View()
	if update.GetClusterId() != "c1" || update.GetModifyIndex() != view.State.GetModifyIndex() ||
		update.GetState().GetRingHash() != view.Ring.Hash() {
		t.Errorf("got %v", &update)
	}
	index := view.State.GetModifyIndex()
	r := into[api.Ring](t, g.ask("n1", "GET", "/v1/ring?from="+text(index), nil))
	if r.Changed || r.State != nil {
		t.Errorf("up to date: got %+v", r)
	}
}

func TestLongPoll(t *testing.T) {
	g := newRig(t, nil, "n1")
	index := g.cluster.View().State.GetModifyIndex()
	got := make(chan answer, 1)
	go func() { got <- g.ask("n1", "GET", "/v1/ring?wait=30s&from="+text(index), nil) }()
	g.cluster.SetAdminURL("n1", "http://elsewhere.invalid:1")
	if r := into[api.Ring](t, <-got); !r.Changed || r.ModifyIndex <= index {
		t.Errorf("got %+v, want something newer than %d", r, index)
	}
	index = g.cluster.View().State.GetModifyIndex()
	if r := into[api.Ring](t, g.ask("n1", "GET", "/v1/ring?wait=10ms&from="+text(index), nil)); r.Changed {
		t.Errorf("got %+v, want nothing new", r)
	}
}

func TestLongPollLimit(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) { c.MaxWaits = 1 }, "n1")
	index := g.cluster.View().State.GetModifyIndex()
	path := "/v1/ring?wait=30s&from=" + text(index)
	done := make(chan answer, 1)
	go func() {
		a := answer{status: 429}
		for a.status == 429 { // the short polls below may take the slot first
			a = g.ask("n1", "GET", path, nil)
		}
		done <- a
	}()
	if !testkit.Poll(func() bool {
		return g.ask("n1", "GET", "/v1/ring?wait=1ms&from="+text(index), nil).status == 429
	}) {
		t.Fatal("a second long poll was never refused")
	}
	if err := g.servers["n1"].Close(); err != nil {
		t.Fatal(err)
	}
	wantReason(t, <-done, api.ReasonUnavailable) // Close ends the pending long polls
}

func TestLookup(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3")
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/pins", api.Pin{Tenant: "acme", Session: "s1", Node: "n3"}))
	l := into[api.Lookup](t, g.ask("n1", "GET", "/v1/ring/lookup?tenant=acme&session=s1&n=2", nil))
	if l.Key != "acme/s1" || len(l.Owners) != 2 || l.Pinned != "n3" || len(l.Hash) != 16 {
		t.Errorf("got %+v", l)
	}
	for _, query := range []string{
		"tenant=acme", "tenant=acme&session=s.1", "tenant=a.b&session=s1", "tenant=acme&session=s1&n=x",
		"tenant=acme&session=s1&n=0",
	} {
		if a := g.ask("n1", "GET", "/v1/ring/lookup?"+query, nil); a.status != 400 {
			t.Errorf("%s: got %d %s, want 400", query, a.status, a.body)
		}
	}
}

func TestSimulate(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3", "n4")
	before := g.cluster.View()
	sim := into[api.Simulation](t, g.ask("n3", "POST", "/v1/ring/simulate", api.Simulate{
		Changes: []api.Change{{Op: "remove", Node: "n4"}},
	}))
	if sim.Effect.MovedPercent < 15 || sim.Effect.MovedPercent > 35 {
		t.Errorf("got %v percent moved, want about 25", sim.Effect.MovedPercent)
	}
	for _, m := range sim.Effect.Moves {
		if m.From != "n4" {
			t.Errorf("got %+v: only n4's keys may move", m)
		}
	}
	for w, want := range map[uint32]float64{100: 0, 300: 25} { // n1 owns 1/4 of the keys, or 3/6 with triple weight
		sim = into[api.Simulation](t, g.ask("n3", "POST", "/v1/ring/simulate", api.Simulate{
			Changes: []api.Change{{Op: "add", Node: "n1", Weight: weight(w)}},
		}))
		if got := sim.Effect.MovedPercent; got < want*0.6 || got > want*1.4 {
			t.Errorf("n1 comes back with weight %d: got %v percent moved, want about %v", w, got, want)
		}
	}
	if g.cluster.View() != before {
		t.Error("a simulation changed the ring")
	}
	for _, change := range []string{
		`{"op":"weight","node":"n1"}`,
		`{"op":"health","node":"n1"}`,
		`{"op":"config"}`,
		`{"op":"fly","node":"n1"}`,
		`{"op":"weight","node":"n1","weight":10001}`,
	} {
		wantReason(t, g.ask("n1", "POST", "/v1/ring/simulate", `{"changes":[`+change+`]}`), api.ReasonInvalid)
	}
	wantReason(t,
		g.ask("n1", "POST", "/v1/ring/simulate", `{"changes":[{"op":"remove","node":"n9"}]}`), api.ReasonNotFound)
	wantReason(t, g.ask("n1", "POST", "/v1/ring/simulate", `{"changes":[]}`), api.ReasonInvalid)
}

// TestSimulateBounded verifies that a viewer cannot make a node build very large rings or
// run several simulations concurrently.
func TestSimulateBounded(t *testing.T) {
	g := newRig(t, nil, "n1")
	most := api.RingConfig{PointsPerWeight100: 10_000, MaxPoints: 4_000_000, BoundedLoadPercent: 125}
	changes := []api.Change{{Op: "config", Config: &most}}
	for _, id := range []string{"a", "b", "c"} {
		changes = append(changes, api.Change{Op: "add", Node: id, Weight: weight(10_000)})
	}
	refused := wantReason(t,
		g.ask("n1", "POST", "/v1/ring/simulate", api.Simulate{Changes: changes}), api.ReasonInvalid)
	if !strings.Contains(refused.Message, "the limit is 4000000") {
		t.Errorf("got %q, want the bound", refused.Message)
	}
	count := 100
	if testkit.Sampled() {
		count = 10 // each request builds a ring, which is slow with the race detector
	}
	many := make([]api.Change, count)
	for i := range many {
		many[i] = api.Change{Op: "add", Node: fmt.Sprintf("m%d", i)}
	}
	into[api.Simulation](t, g.ask("n1", "POST", "/v1/ring/simulate", api.Simulate{Changes: many}))

	leave := g.servers["n1"].FillSimulations(t)
	wantReason(t, g.ask("n1", "POST", "/v1/ring/simulate", api.Simulate{Changes: many[:1]}), api.ReasonTooManyRequests)
	leave()
	into[api.Simulation](t, g.ask("n1", "POST", "/v1/ring/simulate", api.Simulate{Changes: many[:1]}))
}

func TestDryRun(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	before := g.cluster.View()
	o := into[api.Outcome](t, g.ask("n2", "PUT", "/v1/nodes/n1/weight?dry_run=1", api.SetWeight{Weight: weight(50)}))
	if !o.DryRun || o.Outcome != "ok" || o.Effect == nil || o.Effect.MovedPercent <= 0 || len(o.Effect.Shares) != 2 {
		t.Errorf("got %+v", o)
	}
	wantReason(t,
		g.ask("n1", "PUT", "/v1/nodes/n1/weight?dry_run=1", api.SetWeight{Weight: weight(20_000)}), api.ReasonInvalid)
	for _, path := range []string{"/v1/nodes/n2/drain", "/v1/freeze", "/v1/tokens", "/v1/raft/transfer-leadership"} {
		if a := g.ask("n1", "POST", path+"?dry_run=1", nil); a.status != 200 {
			t.Errorf("%s: got %d %s", path, a.status, a.body)
		}
	}
	if leader, _ := g.cluster.Member("n1").Leader(); g.cluster.View() != before || leader != "n1" {
		t.Error("a dry run changed something")
	}
	wantReason(t,
		g.ask("n1", "PUT", "/v1/nodes/n1/weight?dry-run=1", api.SetWeight{Weight: weight(50)}), api.ReasonBadRequest)
}

func TestIfMatch(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	a := g.ask("n2", "GET", "/v1/nodes/n2", nil)
	n, etag := into[api.Node](t, a), a.header.Get("ETag")
	if etag != `"`+text(n.ModifyIndex)+`"` {
		t.Errorf("got ETag %s, want %d", etag, n.ModifyIndex)
	}
	into[api.Outcome](t, g.ask("n2", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(50)}, "If-Match", etag))
	wantReason(t, g.ask("n2", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(60)}, "If-Match", etag),
		api.ReasonPreconditionFailed)
	wantReason(t, g.ask("n2", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(60)}, "If-Match", "soon"),
		api.ReasonBadRequest)
	if got := g.cluster.View().Node("n2").GetWeight(); got != 50 {
		t.Errorf("got weight %d, want 50", got)
	}
}

func TestIdempotencyKey(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	into[api.Outcome](t,
		g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(50)}, "Idempotency-Key", "k1"))
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(70)}))
	again := into[api.Outcome](t,
		g.ask("n2", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(50)}, "Idempotency-Key", "k1"))
	if got := g.cluster.View().Node("n2").GetWeight(); got != 70 || again.Outcome != "ok" {
		t.Errorf("got weight %d and %+v: a repeat must change nothing and get the first answer", got, again)
	}
	// A different request with the same key is not treated as a retry.
	into[api.Outcome](t,
		g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(60)}, "Idempotency-Key", "k1"))
	if got := g.cluster.View().Node("n2").GetWeight(); got != 60 {
		t.Errorf("got weight %d, want 60", got)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/freeze", nil, "Idempotency-Key", string(slices.Repeat([]byte("k"), 300))),
		api.ReasonBadRequest)
}

func TestLostAnswer(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	g.cluster.LoseAnswer()
	wantReason(t, g.ask("n2", "POST", "/v1/freeze", api.Note{Reason: "x"}, "Idempotency-Key", "k2"),
		api.ReasonUnknownOutcome)
	index := g.cluster.View().State.GetModifyIndex()
	o := into[api.Outcome](t, g.ask("n2", "POST", "/v1/freeze", api.Note{Reason: "x"}, "Idempotency-Key", "k2"))
	if o.Outcome != "ok" || o.ModifyIndex != index {
		t.Errorf("got %+v, want the first answer", o)
	}
}

func TestDrainProgress(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n2/drain", api.StartDrain{
		Rate:  new(uint32(250)),
		Leave: new(true),
	}))
	p := into[api.DrainProgress](t, g.ask("n1", "GET", "/v1/nodes/n2/drain", nil))
	if p.State != "draining" || p.Pending != 1000 || p.ETASeconds != 4 || p.Percent != 0 {
		t.Errorf("got %+v", p)
	}
	// Raise the rate.
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n2/drain", api.StartDrain{Rate: new(uint32(500))}))
	g.cluster.Tick()
	p = into[api.DrainProgress](t, g.ask("n1", "GET", "/v1/nodes/n2/drain", nil))
	if p.Pending != 500 || p.Done != 500 || p.Percent != 50 || p.ETASeconds != 1 {
		t.Errorf("half way: got %+v", p)
	}
	g.cluster.Tick()
	p = into[api.DrainProgress](t, g.ask("n1", "GET", "/v1/nodes/n2/drain", nil))
	if p.State != "left" || p.Percent != 100 {
		t.Errorf("done: got %+v", p)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/nodes/n1/drain", nil), api.ReasonConflict) // n1 is the last active node
	wantReason(t, g.ask("n1", "GET", "/v1/nodes/n9/drain", nil), api.ReasonNotFound)
}

// TestDrainETA verifies that the time estimate for a drain at the default rate matches the
// actual progress.
func TestDrainETA(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	g.cluster.SetSessions("n2", 100_000)
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n2/drain", nil))
	for left := uint64(50); left > 0; left-- {
		p := into[api.DrainProgress](t, g.ask("n1", "GET", "/v1/nodes/n2/drain", nil))
		if p.Rate != 2000 || p.ETASeconds != left {
			t.Fatalf("got %+v, want rate 2000 and %d s left", p, left)
		}
		g.cluster.Tick()
	}
}

// TestChangeDrain verifies that updating a running drain preserves the omitted settings.
func TestChangeDrain(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	change := func(what api.StartDrain) *clusterv1.Drain {
		t.Helper()
		into[api.Outcome](t, g.ask("n2", "POST", "/v1/nodes/n2/drain", what))
		return g.cluster.View().Node("n2").GetDrain()
	}
	first := change(api.StartDrain{Rate: new(uint32(1)), Leave: new(true)})
	timed := change(api.StartDrain{TimeoutSeconds: new(uint32(300))})
	if timed.GetId() != first.GetId() || timed.GetRate() != 1 || !timed.GetLeave() || timed.GetDeadlineMs() == 0 {
		t.Errorf("another deadline: got %v, want it beside rate 1 and leave", timed)
	}
	faster := change(api.StartDrain{Rate: new(uint32(0))})
	if faster.GetRate() != 0 || !faster.GetLeave() || faster.GetDeadlineMs() != timed.GetDeadlineMs() {
		t.Errorf("the default rate: got %v, want the rest of %v", faster, timed)
	}
	stays := change(api.StartDrain{TimeoutSeconds: new(uint32(0)), Leave: new(false)})
	if stays.GetLeave() || stays.GetDeadlineMs() != 0 {
		t.Errorf("neither deadline nor leave: got %v", stays)
	}
}

// racing is a Raft group in which another caller changes the drain just before each
// proposal.
type racing struct {
	admin.Group
	before func()
}

func (r racing) Propose(ctx context.Context, cmd *clusterv1.Command) (*clusterv1.Result, error) {
	r.before()
	return r.Group.Propose(ctx, cmd)
}

// TestChangeDrainRace verifies that the later of two concurrent drain updates does not undo
// the earlier one.
func TestChangeDrainRace(t *testing.T) {
	var before func()
	g := newRig(t, func(_ *admin.Config, d *admin.Deps) {
		voter := *d.Voter()
		voter.Group = racing{voter.Group, func() { before() }}
		d.Voter = func() *admin.Voter { return &voter }
	}, "n1", "n2")
	before = func() {}
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n2/drain", api.StartDrain{Rate: new(uint32(1))}))
	before = func() {
		drain := &clusterv1.Drain{Id: g.cluster.View().Node("n2").GetDrain().GetId(), Rate: 7}
		g.cluster.Apply(&clusterv1.Command{
			Body: &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{Id: "n2", Drain: drain}},
		})
	}
	wantReason(t, g.ask("n1", "POST", "/v1/nodes/n2/drain", api.StartDrain{Leave: new(true)}),
		api.ReasonPreconditionFailed)
	if got := g.cluster.View().Node("n2").GetDrain(); got.GetRate() != 7 {
		t.Errorf("got %v, want rate 7", got)
	}
}

func TestRebalance(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	none := into[api.Outcome](t, g.ask("n1", "POST", "/v1/rebalance", nil))
	if none.Outcome != "unchanged" {
		t.Errorf("balanced: got %+v", none)
	}
	g.cluster.SetSessions("n1", 3000)
	a := g.ask("n2", "POST", "/v1/rebalance/plan", nil)
	plan, etag := into[api.RebalancePlan](t, a), a.header.Get("ETag")
	if plan.Sessions < 900 || plan.Sessions > 1000 || len(plan.Transfers) != 1 || plan.Rate != 200 ||
		plan.Nodes[0].Share != 2000 {
		t.Errorf("got %+v", plan)
	}
	into[api.Outcome](t, g.ask("n2", "POST", "/v1/rebalance",
		api.StartRebalance{Transfers: plan.Transfers, Rate: 500}, "If-Match", etag))
	wantReason(t,
		g.ask("n2", "POST", "/v1/rebalance", api.StartRebalance{Transfers: plan.Transfers}), api.ReasonConflict)
	g.cluster.Tick()
	r := into[api.RebalanceStatus](t, g.ask("n2", "GET", "/v1/rebalance", nil)).Rebalance
	if r.State != "running" || r.Moved != 500 || r.ETASeconds != 1 {
		t.Errorf("got %+v", r)
	}
	into[api.Outcome](t, g.ask("n2", "POST", "/v1/rebalance/pause", api.RebalanceRef{ID: r.ID}))
	g.cluster.Tick()
	into[api.Outcome](t, g.ask("n2", "POST", "/v1/rebalance/resume", nil))
	g.cluster.Tick()
	r = into[api.RebalanceStatus](t, g.ask("n2", "GET", "/v1/rebalance", nil)).Rebalance
	if r.State != "done" || r.Percent != 100 {
		t.Errorf("got %+v", r)
	}
	wantReason(t, g.ask("n2", "POST", "/v1/rebalance/cancel", nil), api.ReasonConflict)
	wantReason(t, g.ask("n2", "POST", "/v1/rebalance/pause", api.RebalanceRef{ID: "other"}), api.ReasonNotFound)
}

func TestMembership(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3")
	servers := into[api.RaftServers](t, g.ask("n2", "GET", "/v1/raft/servers", nil))
	if servers.Quorum != 2 || len(servers.Servers) != 3 || !servers.Servers[0].Leader ||
		servers.Servers[0].Addr != "n1.invalid:7946" {
		t.Errorf("got %+v", servers)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/raft/remove", api.RaftMember{ID: "n2", Index: servers.Index + 1}),
		api.ReasonPreconditionFailed)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/remove", api.RaftMember{ID: "n1"}), api.ReasonConflict)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/demote", api.RaftMember{ID: "n9"}), api.ReasonNotFound)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/promote", api.RaftMember{ID: "n9"}), api.ReasonNotFound)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/transfer-leadership", api.RaftTransfer{To: "n9"}), api.ReasonNotFound)
	done := into[api.RaftDone](t, g.ask("n1", "POST", "/v1/raft/promote", api.RaftMember{ID: "n2"}))
	if done.Outcome != "unchanged" {
		t.Errorf("promote a voter: got %+v", done)
	}
	into[api.RaftDone](t, g.ask("n1", "POST", "/v1/raft/demote", api.RaftMember{ID: "n2", Index: servers.Index}))
	into[api.RaftDone](t, g.ask("n2", "POST", "/v1/raft/transfer-leadership", nil))
	if leader, _ := g.cluster.Member("n1").Leader(); leader != "n3" {
		t.Errorf("got leader %s, want n3, the only other voter", leader)
	}
}

func TestNoVoter(t *testing.T) {
	g := newRig(t, nil, "n1")
	g.serve("n5", g.cluster.Follower("n5").Deps(), nil)
	if c := into[api.Cluster](t, g.ask("n5", "GET", "/v1/cluster", nil)); c.Source.Node != "n1" {
		t.Errorf("got %+v, want the leader's", c.Source)
	}
	into[api.Outcome](t, g.ask("n5", "POST", "/v1/freeze", nil))
	wantReason(t, g.ask("n5", "GET", "/v1/raft/stats", nil), api.ReasonUnsupported)
	if c := into[api.Cluster](t, g.ask("n5", "GET", "/v1/cluster?consistency=stale", nil)); c.Source.Node != "n5" {
		t.Errorf("stale: got %+v", c.Source)
	}
}

func TestCommandSet(t *testing.T) {
	g := newRig(t, nil, "n1")
	wantReason(t, g.ask("n1", "PUT", "/v1/cluster/command-set", api.CommandSet{CommandSet: ring.CommandSet + 1}),
		api.ReasonUnsupported)
	wantReason(t, g.ask("n1", "PUT", "/v1/cluster/command-set", api.CommandSet{}), api.ReasonConflict)
}

// TestWrongCluster verifies that every node rejects a command that is intended for another
// cluster.
func TestWrongCluster(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	for _, node := range []string{"n1", "n2"} {
		wantReason(t, g.ask(node, "POST", "/v1/freeze", nil, "Hawser-Cluster", "c2"), api.ReasonRefused)
		if g.cluster.View().State.GetFrozen() {
			t.Fatalf("%s: the ring is frozen by a command for another cluster", node)
		}
	}
	into[api.Outcome](t, g.ask("n2", "POST", "/v1/freeze", nil, "Hawser-Cluster", "c1"))
}

func TestSnapshot(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(7)}))
	backup := g.ask("n2", "GET", "/v1/raft/snapshot", nil)
	if backup.status != 200 || backup.header.Get("Content-Disposition") == "" {
		t.Fatalf("got %d %v", backup.status, backup.header)
	}
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(100)}))
	into[api.RaftDone](t,
		g.ask("n1", "PUT", "/v1/raft/snapshot", backup.body, "Content-Type", "application/octet-stream"))
	if got := g.cluster.View().Node("n2").GetWeight(); got != 7 {
		t.Errorf("got weight %d, want that of the backup", got)
	}
	wantReason(t,
		g.ask("n1", "PUT", "/v1/raft/snapshot", []byte("nonsense"), "Content-Type", "application/octet-stream"),
		api.ReasonInvalid)
	wantReason(t, g.ask("n1", "PUT", "/v1/raft/snapshot", backup.body), api.ReasonMediaType)
}
