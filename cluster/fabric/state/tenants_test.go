package state_test

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
)

// openWithTenants is like openPair, but the nodes share a registry and only a is the leader.
func openWithTenants(t *testing.T, registry *tenants.Registry) (a, b *node) {
	return openPair(t, func(c *fabric.Config) {
		c.Tenants, c.Reconcile = registry, func() bool { return c.NodeID == "a" }
	})
}

func TestRegistrationAndRemoval(t *testing.T) {
	registry := tenants.NewRegistry()
	a, b := openWithTenants(t, registry)
	a.write(set("old", "1"))
	b.watch()
	a.write(set("older", "0"), set("old", "2"))

	registry.Store(registry.Current().With(&tenants.Tenant{Name: tenant, Created: 1}))
	b.write(set("new", "3"))
	a.expectRead("new=3 old=2 older=0")
	a.write(del("older"))
	b.expect("new=3 old=2")
	info, err := natstest.StreamOf(t, natstest.Connect(t, a.fabric.URL()), stream).Info(t.Context(), jetstream.WithSubjectFilter(">"))
	if err != nil || info.State.Msgs != 1 || info.State.Subjects["_hw.state.STATE_s_all."+tenant] != 1 {
		t.Errorf("the shared stream: got %+v, %v, want only the tenant's floor", info, err)
	}

	registry.Store(registry.Current().Without(tenant))
	b.expect("")
	a.expectCode(403, updateOf(set("a", "1")))
	js, _ := jetstream.New(natstest.Connect(t, a.fabric.URL()))
	natstest.Eventually(t, "the tenant's stream is deleted", func() bool {
		account, err := js.AccountInfo(t.Context())
		return err == nil && account.Streams == 1
	})

	registry.Store(registry.Current().With(&tenants.Tenant{Name: tenant, Created: 2, Successor: true}))
	a.expectRead("")
	a.write(set("next", "4"))
	b.expect("next=4")
}

// TestLateNodeRefusesUpdates has a node write after a registration that it has not learned of.
func TestLateNodeRefusesUpdates(t *testing.T) {
	registries := map[string]*tenants.Registry{"a": tenants.NewRegistry(), "b": tenants.NewRegistry()}
	a, b := openPair(t, func(c *fabric.Config) {
		c.Tenants, c.Reconcile = registries[c.NodeID], func() bool { return c.NodeID == "a" }
	})
	registered := tenants.NewSet(&tenants.Tenant{Name: tenant, Created: 1})
	registries["a"].Store(registered)
	a.expectRead("") // creates the tenant's stream, which has nothing to inherit

	result := make(chan error, 1)
	b.Update(tenant, updateOf(set("late", "1")), "ann", "", false, func(_ *clientv1.Position, err error) {
		result <- err
	})
	natstest.Eventually(t, "the update is answered or held back", func() bool {
		return len(result) > 0 || b.Stats().Failures > 0
	})
	registries["b"].Store(registered)
	if err := natstest.Take(t, "the result", result); err == nil {
		a.expectRead("late=1")
	} else if codeOf(err) != 503 {
		t.Errorf("got %v, want a temporary error", err)
	}
	b.write(set("late", "2"))
	a.expectRead("late=2")
}
