package integration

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

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// openTenantPair returns the leader node, which also forwards, and another node. They share an
// external server that has 64 MiB of storage.
func openTenantPair(t *testing.T, registered ...*tenants.Tenant) (leader, other *fabrictest.TenantNode) {
	// With the race detector, several pairs on a busy machine cannot create their streams within streams.CheckTimeout.
	if !testkit.RaceEnabled {
		t.Parallel()
	}
	return openSerialTenantPair(t, registered...)
}

// openSerialTenantPair is like openTenantPair, but does not make the test parallel.
func openSerialTenantPair(t *testing.T, registered ...*tenants.Tenant) (leader, other *fabrictest.TenantNode) {
	cfg := fabrictest.StoredConfig(t)
	cfg.PendingMessages = fabric.DefaultPendingMessages
	cfg.URL = natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir, o.JetStreamMaxStore = true, t.TempDir(), 64<<20
	}).ClientURL()
	leader = fabrictest.OpenTenantNode(t, cfg, registered...)
	cfg.NodeID, cfg.Reconcile, cfg.Forward = "n2", func() bool { return false }, func() bool { return false }
	return leader, fabrictest.OpenTenantNode(t, cfg, registered...)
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

// TestReservationGrowsAheadOfABurst has both nodes write several times the first reservation at
// once.
func TestReservationGrowsAheadOfABurst(t *testing.T) {
	leader, other := openTenantPair(t, fabrictest.TenantOf("acme", 0))
	js := leader.Backend()
	results := make(chan error, 200)
	for _, text := range fabrictest.Numbers(1, 100) {
		for _, n := range []*fabrictest.TenantNode{leader, other} {
			n.Publish("acme", "",
				&clientv1.Publication{Channel: "h." + n.Parts().Config.NodeID, Data: fabrictest.Padded(text, 16<<10)},
				func(_ *clientv1.Position, err error) { results <- err })
		}
	}
	for range cap(results) {
		if err := natstest.Take(t, "a result", results); err != nil {
			t.Fatal(err)
		}
	}
	leader.WantStored("acme", "h.n2", fabrictest.Numbers(1, 100)...)
	other.WantStored("acme", "h.n1", fabrictest.Numbers(1, 100)...)

	// A lower limit removes the oldest publications, which a client at an older position must notice.
	first := &clientv1.Position{Seq: 1}
	first.Incarnation, _ = findStream(leader.Fabric, "acme", "h.n1").Current()
	for _, n := range []*fabrictest.TenantNode{leader, other} {
		n.Register(fabrictest.TenantOf("acme", 128<<10))
	}
	natstest.Eventually(t, "the stream has shrunk", func() bool {
		return tenantStreams(t, js)[0].State.Bytes <= 128<<10
	})
	if got := fabrictest.CatchUp(t, other.Fabric, "h.n1", first); got.Recovered || got.Err != nil {
		t.Errorf("got recovered %v, %v, want a gap", got.Recovered, got.Err)
	}
}

// TestExhaustedStorage verifies that a tenant whose reservation cannot grow loses only its own
// history.
func TestExhaustedStorage(t *testing.T) {
	leader, other := openTenantPair(t, fabrictest.TenantOf("acme", 0), fabrictest.TenantOf("noisy", 0))
	fabrictest.Say(t, other.Fabric, "h.room", "kept")
	_, err := leader.Backend().CreateStream(t.Context(), jetstream.StreamConfig{Name: "filler", MaxBytes: 46 << 20})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range fabrictest.Numbers(1, 40) {
		if err := fabrictest.Publish(other.Fabric, "noisy", "h.room", fabrictest.Padded(text, 64<<10)); err != nil {
			t.Fatal(err)
		}
	}
	if got := other.Stored("noisy", "h.room"); len(got) == 0 || len(got) > 16 || got[len(got)-1] != "40" {
		t.Errorf("got %q, want the newest 1 MiB", got)
	}
	leader.WantStored("acme", "h.room", "kept")
	if got := leader.TenantProblems(); len(got) != 1 || !strings.Contains(got[0], "tenant noisy cannot store") {
		t.Errorf("got problems %q, want one about the noisy tenant", got)
	}
}

func TestIdleTenantsHaveNoStreams(t *testing.T) {
	var all []*tenants.Tenant
	for i := range 1000 {
		all = append(all, fabrictest.TenantOf(fmt.Sprint("t", i), 0))
	}
	leader, other := openTenantPair(t, all...)
	js := leader.Backend()
	n := len(tenantStreams(t,
		js)) + len(leader.Parts().History.TenantStreams()) + len(other.Parts().History.TenantStreams())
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
			return slices.Equal(other.Stored(tenant.Name, "h.room"), []string{tenant.Name})
		})
	}
	if n := len(tenantStreams(t, js)); n != 20 {
		t.Errorf("got %d streams, want 20", n)
	}
}

func TestRegistrationKeepsHistory(t *testing.T) {
	leader, other := openTenantPair(t)
	old := fabrictest.Follow(t, leader.Fabric, leader.Story, "h.room")
	fabrictest.Say(t, leader.Fabric, "h.room", "1")
	if err := fabrictest.Publish(leader.Fabric, "unregistered", "h.room", []byte("theirs")); err != nil {
		t.Fatal(err)
	}
	fabrictest.Say(t, leader.Fabric, "h.room", "2")
	sharedEpoch := leader.Streams()[0].Epoch
	if leader.Parts().History.HasTenants() || leader.Parts().History.Find("h.room").IsIndirect() {
		t.Fatal("a cluster without tenants has changed its stream")
	}

	leader.Register(&tenants.Tenant{Name: "acme", Created: time.Now().UnixMilli()})
	for range 20 { // the copy must not answer in place of the shared stream
		other.WantStored("unregistered", "h.room", "theirs")
	}
	leader.WaitForLosses("h.room", 1)
	leader.WantStored("acme", "h.room", "1", "2")
	if got := fabrictest.CatchUp(t, leader.Fabric, "h.room", old); got.Recovered || got.Err != nil {
		t.Errorf("a position in the shared stream: got recovered %v, %v, want a gap", got.Recovered, got.Err)
	}
	moved := leader.Story.Snapshot("h.room").At
	fabrictest.Say(t, leader.Fabric, "h.room", "3")
	leader.Story.Wait("h.room", "3")
	fabrictest.WantFetch(t, fabrictest.CatchUp(t, leader.Fabric, "h.room", moved), "3")

	// The other node has not learned of the tenant. It refuses the publication once it has seen the
	// fence, and does not acknowledge one that it had already sent.
	js := leader.Backend()
	other.Parts().History.Invalidate()
	shared := other.Parts().History.Find("h.room")
	natstest.Eventually(t, "the other node has seen the fence", func() bool {
		return other.Parts().History.HasTenants() && shared.CheckFence("acme") != nil
	})
	if err := fabrictest.Publish(other.Fabric, "acme", "h.room", []byte("late")); err != error(status.ErrTenantMoved) {
		t.Errorf("a late publication: got %v, want %v", err, status.ErrTenantMoved)
	}
	if _, err := js.Publish(t.Context(), shared.SeparatedSubject("hw.pub.acme.h.room"), []byte("late")); err != nil {
		t.Fatal(err)
	}
	leader.WaitForLosses("h.room", 2)
	if got := fabrictest.CatchUp(t, leader.Fabric, "h.room", moved); got.Recovered || got.Err != nil {
		t.Errorf("a position before the late publication: got recovered %v, %v, want a gap", got.Recovered, got.Err)
	}

	for range 20 {
		other.WantStored("unregistered", "h.room", "theirs")
	}
	if got := leader.Streams()[0].Epoch; got != sharedEpoch {
		t.Errorf("the shared stream's epoch changed from %s to %s", sharedEpoch, got)
	}
}

func TestReleaseOfRemovedName(t *testing.T) {
	leader, _ := openTenantPair(t)
	fabrictest.Say(t, leader.Fabric, "h.room", "before the registration")
	leader.Register(fabrictest.TenantOf("acme", 0))
	leader.Register(fabrictest.TenantOf("fresh", 0))
	js := leader.Backend()
	if err := fabrictest.Publish(leader.Fabric, "fresh", "h.room", []byte("secret")); err != nil {
		t.Fatal(err)
	}
	leader.Remove("acme")
	leader.Remove("fresh")
	var retained *history.RetainedError
	if err := leader.ReleaseTenant(t.Context(), "acme"); !errors.As(err, &retained) || retained.Pattern != "h.>" {
		t.Errorf("a name with earlier history: got %v, want a RetainedError", err)
	}
	if err := leader.ReleaseTenant(t.Context(), "fresh"); err != nil || len(tenantStreams(t, js)) != 0 {
		t.Fatalf("a name without earlier history: got %v and %d streams, want none", err, len(tenantStreams(t, js)))
	}
	leader.Registry.Store(tenants.NewSet())
	if err := fabrictest.Publish(leader.Fabric, "fresh", "h.room", []byte("new")); err != nil {
		t.Fatal(err)
	}
	leader.WantStored("fresh", "h.room", "new")
}

func TestRemovalDeletesHistory(t *testing.T) {
	leader, other := openTenantPair(t)
	fabrictest.Say(t, other.Fabric, "h.room", "before the registration")
	both := []*fabrictest.TenantNode{leader, other}
	for _, n := range both {
		n.Register(fabrictest.TenantOf("acme", 0))
	}
	js := leader.Backend()
	old := fabrictest.Follow(t, other.Fabric, other.Story, "h.room")
	fabrictest.Say(t, other.Fabric, "h.room", "secret")

	for _, n := range both {
		n.Remove("acme")
	}
	natstest.Eventually(t, "the stream is deleted", func() bool { return len(tenantStreams(t, js)) == 0 })
	if err := fabrictest.Publish(other.Fabric, "acme", "h.room", nil); err != error(status.ErrTenantRemoved) {
		t.Errorf("publish: got %v, want %v", err, status.ErrTenantRemoved)
	}
	if got := fabrictest.CatchUp(t, leader.Fabric, "h.room", old); got.Err != error(status.ErrTenantRemoved) {
		t.Errorf("fetch: got %v, want %v", got.Err, status.ErrTenantRemoved)
	}
	var refusal *jetstream.APIError
	if _, err := js.Publish(t.Context(), "hw.pub.acme.h.room", nil); !errors.As(err, &refusal) || refusal.Code != 403 {
		t.Errorf("a backend's publication: got %v, want code 403", err)
	}
	natstest.Eventually(t, "the dropped publication is reported", func() bool {
		return strings.Contains(strings.Join(leader.TenantProblems(), ""), "backend of tenant acme")
	})

	for _, n := range both {
		n.Register(&tenants.Tenant{Name: "acme", Created: 2, Successor: true})
	}
	other.WaitForLosses("h.room", 1)
	other.WantStored("acme", "h.room")
	fabrictest.Say(t, leader.Fabric, "h.room", "new")
	other.Story.Wait("h.room", "new")
}

// TestTenantsWithOverlappingRules covers the subject mappings of an embedded server, and what a
// new leader does with the streams that it finds.
func TestTenantsWithOverlappingRules(t *testing.T) {
	t.Parallel()
	cfg := fabrictest.StoredConfig(t)
	rules := history.Classes{fabrictest.HistoryClass("h.vip.>"), fabrictest.HistoryClass("h.>"),
		{Rule: channelrule.Rule{Pattern: ">"}}}
	cfg.Classes = rules
	n := fabrictest.OpenTenantNode(t, cfg)
	n.Register(fabrictest.TenantOf("acme", 0))
	js := n.Backend()
	fabrictest.Subscribe(t, n.Fabric, "acme", "plain")
	for _, subject := range []string{"pub.acme.h.vip.a", "pub.acme.h.a", "fire.acme.h.a", "pub.acme.plain"} {
		ack, err := js.Publish(t.Context(), "hw."+subject, []byte(subject))
		if err != nil || strings.Contains(ack.Stream, "+acme+") == strings.HasSuffix(subject, "plain") {
			t.Fatalf("%s: got %+v, %v", subject, ack, err)
		}
	}
	n.WantStored("acme", "h.a", "pub.acme.h.a", "fire.acme.h.a")
	epoch, _ := findStream(n.Fabric, "acme", "h.vip.a").Current()

	restart := func(classes history.Classes, registered ...*tenants.Tenant) jetstream.JetStream {
		if err := n.Close(context.WithoutCancel(t.Context())); err != nil {
			t.Fatal(err)
		}
		cfg.Classes = classes
		n = fabrictest.OpenTenantNode(t, cfg, registered...)
		return n.Backend()
	}
	js = restart(rules[1:], fabrictest.TenantOf("acme", 0))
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
	n.Register(fabrictest.TenantOf("acme", 0))
	n.WantStored("acme", "h.vip.a", "pub.acme.h.vip.a")
	if now, _ := findStream(n.Fabric, "acme", "h.vip.a").Current(); now == epoch {
		t.Error("a stream that was retired has kept its epoch")
	}
}

// findStream returns the stream that stores a tenant's channel.
func findStream(f *fabric.Fabric, tenant, channel string) *history.Stream {
	h := f.Parts().History
	return h.Of(h.Find(channel), tenant)
}
