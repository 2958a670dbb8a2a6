package fabric

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// A tenantNode is a fabric with its own copy of the registry.
type tenantNode struct {
	*Fabric
	t        *testing.T
	story    *story
	registry *tenants.Registry
}

func openTenantNode(t *testing.T, cfg Config, registered ...*tenants.Tenant) *tenantNode {
	n := &tenantNode{t: t, story: newStory(t), registry: tenants.NewRegistry(registered...)}
	cfg.Tenants = n.registry
	n.Fabric = openFabric(t, cfg, n.story)
	eventuallyStored(t, n.Fabric)
	return n
}

// openTenantPair returns the leader node, which also forwards, and another node. They share an
// external server that has 64 MiB of storage.
func openTenantPair(t *testing.T, registered ...*tenants.Tenant) (leader, other *tenantNode) {
	t.Parallel()
	return openSerialTenantPair(t, registered...)
}

// openSerialTenantPair is like openTenantPair, but does not make the test parallel.
func openSerialTenantPair(t *testing.T, registered ...*tenants.Tenant) (leader, other *tenantNode) {
	cfg := storedConfig(t)
	cfg.PendingMessages = DefaultPendingMessages
	cfg.URL = natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir, o.JetStreamMaxStore = true, t.TempDir(), 64<<20
	}).ClientURL()
	leader = openTenantNode(t, cfg, registered...)
	cfg.NodeID, cfg.Reconcile, cfg.Forward = "n2", func() bool { return false }, func() bool { return false }
	return leader, openTenantNode(t, cfg, registered...)
}

func tenantOf(name string, historyBytes int64) *tenants.Tenant {
	return &tenants.Tenant{
		Name:     name,
		Created:  1,
		Settings: tenants.Settings{Limits: tenants.Limits{HistoryBytes: historyBytes}},
	}
}

func (n *tenantNode) register(t *tenants.Tenant) { n.registry.Store(n.registry.Current().With(t)) }
func (n *tenantNode) remove(name string)         { n.registry.Store(n.registry.Current().Without(name)) }

// backend returns a JetStream client once the node forwards the publications of backends.
func (n *tenantNode) backend() jetstream.JetStream {
	n.t.Helper()
	js, err := jetstream.New(natstest.Connect(n.t, n.URL()))
	if err != nil {
		n.t.Fatal(err)
	}
	natstest.Eventually(n.t, "publications are forwarded", func() bool {
		if slices.ContainsFunc(n.history.All(), func(s *history.Stream) bool { return !s.IsIndirect() }) {
			return false
		}
		_, err := js.Publish(n.t.Context(), "hw.pub.unregistered.h.probe", nil)
		return err == nil
	})
	return js
}

// stored returns the payloads in a channel's history, without trailing spaces.
func (n *tenantNode) stored(tenant, channel string) (texts []string) {
	n.t.Helper()
	for q := (&clientv1.GetHistory{Channel: channel, Limit: 100}); ; {
		h, err := awaitCallback(n.t.Context(), func(done func(*clientv1.History, error)) { n.History(tenant, q, done) })
		if err != nil {
			n.t.Fatal(err)
		}
		for _, p := range h.Publications {
			texts = append(texts, strings.TrimRight(string(p.Data), " "))
		}
		q.Since = h.Position
		if !h.More {
			return texts
		}
	}
}

func (n *tenantNode) wantStored(tenant, channel string, want ...string) {
	n.t.Helper()
	if got := n.stored(tenant, channel); !slices.Equal(got, want) {
		n.t.Fatalf("history of %s/%s: got %q, want %q", tenant, channel, got, want)
	}
}

func (n *tenantNode) waitForLosses(channel string, want int) {
	n.t.Helper()
	natstest.Eventually(n.t, "a loss is reported", func() bool { return n.story.snapshot(channel).lost >= want })
}

// tenantStreams returns the streams of tenants that exist in NATS.
func tenantStreams(t *testing.T, js jetstream.JetStream) (all []*jetstream.StreamInfo) {
	t.Helper()
	list := js.ListStreams(t.Context())
	for info := range list.Info() {
		if strings.Contains(info.Config.Name, "+") {
			all = append(all, info)
		}
	}
	if err := list.Err(); err != nil {
		t.Fatal(err)
	}
	return all
}

func padded(text string, bytes int) []byte { return fmt.Appendf(nil, "%-*s", bytes, text) }

// TestReservationGrowsAheadOfABurst has both nodes write several times the first reservation at
// once.
func TestReservationGrowsAheadOfABurst(t *testing.T) {
	leader, other := openTenantPair(t, tenantOf("acme", 0))
	js := leader.backend()
	results := make(chan error, 200)
	for _, text := range numbers(1, 100) {
		for _, n := range []*tenantNode{leader, other} {
			n.Publish("acme", "", &clientv1.Publication{Channel: "h." + n.cfg.NodeID, Data: padded(text, 16<<10)},
				func(_ *clientv1.Position, err error) { results <- err })
		}
	}
	for range cap(results) {
		if err := natstest.Take(t, "a result", results); err != nil {
			t.Fatal(err)
		}
	}
	leader.wantStored("acme", "h.n2", numbers(1, 100)...)
	other.wantStored("acme", "h.n1", numbers(1, 100)...)

	// A lower limit removes the oldest publications, which a client at an older position must notice.
	first := &clientv1.Position{Seq: 1}
	first.Incarnation, _ = leader.findStream("acme", "h.n1").Current()
	for _, n := range []*tenantNode{leader, other} {
		n.register(tenantOf("acme", 128<<10))
	}
	natstest.Eventually(t, "the stream has shrunk", func() bool {
		return tenantStreams(t, js)[0].State.Bytes <= 128<<10
	})
	if got := catchUp(t, other.Fabric, "h.n1", first); got.recovered || got.err != nil {
		t.Errorf("got recovered %v, %v, want a gap", got.recovered, got.err)
	}
}

// TestExhaustedStorage verifies that a tenant whose reservation cannot grow loses only its own
// history.
func TestExhaustedStorage(t *testing.T) {
	leader, other := openTenantPair(t, tenantOf("acme", 0), tenantOf("noisy", 0))
	say(t, other.Fabric, "h.room", "kept")
	_, err := leader.backend().CreateStream(t.Context(), jetstream.StreamConfig{Name: "filler", MaxBytes: 46 << 20})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range numbers(1, 40) {
		if err := publish(other.Fabric, "noisy", "h.room", padded(text, 64<<10)); err != nil {
			t.Fatal(err)
		}
	}
	if got := other.stored("noisy", "h.room"); len(got) == 0 || len(got) > 16 || got[len(got)-1] != "40" {
		t.Errorf("got %q, want the newest 1 MiB", got)
	}
	leader.wantStored("acme", "h.room", "kept")
	if got := leader.TenantProblems(); len(got) != 1 || !strings.Contains(got[0], "tenant noisy cannot store") {
		t.Errorf("got problems %q, want one about the noisy tenant", got)
	}
}

func TestIdleTenantsHaveNoStreams(t *testing.T) {
	var all []*tenants.Tenant
	for i := range 1000 {
		all = append(all, tenantOf(fmt.Sprint("t", i), 0))
	}
	leader, other := openTenantPair(t, all...)
	js := leader.backend()
	n := len(tenantStreams(t, js)) + len(leader.history.TenantStreams()) + len(other.history.TenantStreams())
	if n != 0 {
		t.Fatalf("got %d streams of idle tenants, want 0", n)
	}
	// The storage would suffice for three tenants if each reserved the rule's limit.
	for _, tenant := range all[:20] {
		if err := js.Conn().Publish("hw.pub."+tenant.Name+".h.room", []byte(tenant.Name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, tenant := range all[:20] {
		natstest.Eventually(t, "the first publication is stored", func() bool {
			return slices.Equal(other.stored(tenant.Name, "h.room"), []string{tenant.Name})
		})
	}
	if n := len(tenantStreams(t, js)); n != 20 {
		t.Errorf("got %d streams, want 20", n)
	}
}

func TestRegistrationKeepsHistory(t *testing.T) {
	leader, other := openTenantPair(t)
	old := follow(t, leader.Fabric, leader.story, "h.room")
	say(t, leader.Fabric, "h.room", "1")
	if err := publish(leader.Fabric, "unregistered", "h.room", []byte("theirs")); err != nil {
		t.Fatal(err)
	}
	say(t, leader.Fabric, "h.room", "2")
	sharedEpoch := leader.Streams()[0].Epoch
	if leader.history.HasTenants() || leader.history.Find("h.room").IsIndirect() {
		t.Fatal("a cluster without tenants has changed its stream")
	}

	leader.register(&tenants.Tenant{Name: "acme", Created: time.Now().UnixMilli()})
	for range 20 { // the copy must not answer in place of the shared stream
		other.wantStored("unregistered", "h.room", "theirs")
	}
	leader.waitForLosses("h.room", 1)
	leader.wantStored("acme", "h.room", "1", "2")
	if got := catchUp(t, leader.Fabric, "h.room", old); got.recovered || got.err != nil {
		t.Errorf("a position in the shared stream: got recovered %v, %v, want a gap", got.recovered, got.err)
	}
	moved := leader.story.snapshot("h.room").at
	say(t, leader.Fabric, "h.room", "3")
	leader.story.wait("h.room", "3")
	wantFetch(t, catchUp(t, leader.Fabric, "h.room", moved), "3")

	// The other node has not learned of the tenant. It refuses the publication once it has seen the
	// fence, and does not acknowledge one that it had already sent.
	js := leader.backend()
	other.history.Invalidate()
	shared := other.history.Find("h.room")
	natstest.Eventually(t, "the other node has seen the fence", func() bool {
		return other.history.HasTenants() && shared.CheckFence("acme") != nil
	})
	if err := publish(other.Fabric, "acme", "h.room", []byte("late")); err != error(status.ErrTenantMoved) {
		t.Errorf("a late publication: got %v, want %v", err, status.ErrTenantMoved)
	}
	if _, err := js.Publish(t.Context(), shared.SeparatedSubject("hw.pub.acme.h.room"), []byte("late")); err != nil {
		t.Fatal(err)
	}
	leader.waitForLosses("h.room", 2)
	if got := catchUp(t, leader.Fabric, "h.room", moved); got.recovered || got.err != nil {
		t.Errorf("a position before the late publication: got recovered %v, %v, want a gap", got.recovered, got.err)
	}

	for range 20 {
		other.wantStored("unregistered", "h.room", "theirs")
	}
	if got := leader.Streams()[0].Epoch; got != sharedEpoch {
		t.Errorf("the shared stream's epoch changed from %s to %s", sharedEpoch, got)
	}
}

func TestReleaseOfRemovedName(t *testing.T) {
	leader, _ := openTenantPair(t)
	say(t, leader.Fabric, "h.room", "before the registration")
	leader.register(tenantOf("acme", 0))
	leader.register(tenantOf("fresh", 0))
	js := leader.backend()
	if err := publish(leader.Fabric, "fresh", "h.room", []byte("secret")); err != nil {
		t.Fatal(err)
	}
	leader.remove("acme")
	leader.remove("fresh")
	var retained *history.RetainedError
	if err := leader.ReleaseTenant(t.Context(), "acme"); !errors.As(err, &retained) || retained.Pattern != "h.>" {
		t.Errorf("a name with earlier history: got %v, want a RetainedError", err)
	}
	if err := leader.ReleaseTenant(t.Context(), "fresh"); err != nil || len(tenantStreams(t, js)) != 0 {
		t.Fatalf("a name without earlier history: got %v and %d streams, want none", err, len(tenantStreams(t, js)))
	}
	leader.registry.Store(tenants.NewSet())
	if err := publish(leader.Fabric, "fresh", "h.room", []byte("new")); err != nil {
		t.Fatal(err)
	}
	leader.wantStored("fresh", "h.room", "new")
}

func TestRemovalDeletesHistory(t *testing.T) {
	leader, other := openTenantPair(t)
	say(t, other.Fabric, "h.room", "before the registration")
	both := []*tenantNode{leader, other}
	for _, n := range both {
		n.register(tenantOf("acme", 0))
	}
	js := leader.backend()
	old := follow(t, other.Fabric, other.story, "h.room")
	say(t, other.Fabric, "h.room", "secret")

	for _, n := range both {
		n.remove("acme")
	}
	natstest.Eventually(t, "the stream is deleted", func() bool { return len(tenantStreams(t, js)) == 0 })
	if err := publish(other.Fabric, "acme", "h.room", nil); err != error(status.ErrTenantRemoved) {
		t.Errorf("publish: got %v, want %v", err, status.ErrTenantRemoved)
	}
	if got := catchUp(t, leader.Fabric, "h.room", old); got.err != error(status.ErrTenantRemoved) {
		t.Errorf("fetch: got %v, want %v", got.err, status.ErrTenantRemoved)
	}
	var refusal *jetstream.APIError
	if _, err := js.Publish(t.Context(), "hw.pub.acme.h.room", nil); !errors.As(err, &refusal) || refusal.Code != 403 {
		t.Errorf("a backend's publication: got %v, want code 403", err)
	}
	natstest.Eventually(t, "the dropped publication is reported", func() bool {
		return strings.Contains(strings.Join(leader.TenantProblems(), ""), "backend of tenant acme")
	})

	for _, n := range both {
		n.register(&tenants.Tenant{Name: "acme", Created: 2, Successor: true})
	}
	other.waitForLosses("h.room", 1)
	other.wantStored("acme", "h.room")
	say(t, leader.Fabric, "h.room", "new")
	other.story.wait("h.room", "new")
}

// TestTenantsWithOverlappingRules covers the subject mappings of an embedded server, and what a
// new leader does with the streams that it finds.
func TestTenantsWithOverlappingRules(t *testing.T) {
	t.Parallel()
	cfg := storedConfig(t)
	rules := history.Classes{historyClass("h.vip.>"), historyClass("h.>"), {Rule: channelrule.Rule{Pattern: ">"}}}
	cfg.Classes = rules
	n := openTenantNode(t, cfg)
	n.register(tenantOf("acme", 0))
	js := n.backend()
	subscribe(t, n.Fabric, "acme", "plain")
	for _, subject := range []string{"pub.acme.h.vip.a", "pub.acme.h.a", "fire.acme.h.a", "pub.acme.plain"} {
		ack, err := js.Publish(t.Context(), "hw."+subject, []byte(subject))
		if err != nil || strings.Contains(ack.Stream, "+acme+") == strings.HasSuffix(subject, "plain") {
			t.Fatalf("%s: got %+v, %v", subject, ack, err)
		}
	}
	n.wantStored("acme", "h.a", "pub.acme.h.a", "fire.acme.h.a")
	epoch, _ := n.findStream("acme", "h.vip.a").Current()

	restart := func(classes history.Classes, registered ...*tenants.Tenant) jetstream.JetStream {
		if err := n.Close(context.WithoutCancel(t.Context())); err != nil {
			t.Fatal(err)
		}
		cfg.Classes = classes
		n = openTenantNode(t, cfg, registered...)
		return n.backend()
	}
	js = restart(rules[1:], tenantOf("acme", 0))
	natstest.Eventually(t, "the unused stream is retired and the other is maintained", func() bool {
		return len(n.Streams()) == 2 &&
			slices.ContainsFunc(tenantStreams(t, js), func(s *jetstream.StreamInfo) bool {
				return s.Config.RePublish == nil
			})
	})
	js = restart(rules)
	if len(tenantStreams(t, js)) != 2 {
		t.Error("a node that does not know the tenant has deleted its streams")
	}
	n.register(tenantOf("acme", 0))
	n.wantStored("acme", "h.vip.a", "pub.acme.h.vip.a")
	if now, _ := n.findStream("acme", "h.vip.a").Current(); now == epoch {
		t.Error("a stream that was retired has kept its epoch")
	}
}
