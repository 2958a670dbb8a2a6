package identity

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"hawser/cluster/regions"
	"hawser/cluster/regions/regionstest"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

type node struct {
	*Service
	registry *tenants.Registry
	index    atomic.Uint64
}

// start must be called in a bubble. The node does not know its tenants until store is called.
func start(t *testing.T, w *regionstest.Network, region, id string) *node {
	n, log := &node{registry: new(tenants.Registry)}, conditions.NewLog(slog.New(slog.DiscardHandler))
	var stop func()
	n.Service, stop = New(Deps{Links: w.Add(region, id), Tenants: n.registry, Log: log, Changed: func() {},
		Position: func() *clusterv1.TenantsCopy {
			return &clusterv1.TenantsCopy{ClusterId: region, ModifyIndex: n.index.Load()}
		}})
	var running sync.WaitGroup
	running.Go(func() { n.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		stop()
		log.Close()
	})
	synctest.Wait()
	return n
}

func (n *node) store(all ...*tenants.Tenant) {
	n.index.Add(1)
	n.registry.Store(tenants.NewSet(all...))
	synctest.Wait()
}

func (n *node) wantCheck(t *testing.T, region, tenant string, want error) {
	t.Helper()
	if got := n.Check(region, tenant); !errors.Is(got, want) {
		t.Errorf("tenant %s with region %s: got %v, want %v", tenant, region, got, want)
	}
}

var (
	acme = &tenants.Tenant{Name: "acme", Created: 5}
)

func TestLinkIsDownUntilTheTenantsAreKnown(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, west := start(t, w, "east", "n1"), start(t, w, "west", "n1")
		var received, notified atomic.Int32
		defer east.Links().Listen("test", func(regions.Message) { received.Add(1) })()
		defer east.Links().Watch(func(p regions.Peer) {
			if p.Up {
				notified.Add(1)
			}
		})()
		east.store(acme)
		_ = west.deps.Links.Tell(regions.Address{Region: "east"}, "test", nil)
		ticks.Sleep(t.Context(), 2*maxHold)
		east.wantCheck(t, "west", "plain", regions.ErrDown)
		if err := east.Links().Tell(regions.Address{Region: "west"}, "test", nil); !errors.Is(err, regions.ErrDown) || east.Links().Peer("west").Up || received.Load()+notified.Load() != 0 {
			t.Errorf("the link is usable: error %v, %d messages, %d notifications", err, received.Load(), notified.Load())
		}

		west.store()
		if err := west.Links().Tell(regions.Address{Region: "east"}, "test", nil); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); received.Load() != 1 || notified.Load() == 0 {
			t.Errorf("got %d messages and %d notifications, want one message and a notification", received.Load(), notified.Load())
		}
		east.wantCheck(t, "west", "plain", nil)
		east.wantCheck(t, "west", "acme", regions.ErrTenantDiffers)
		west.wantCheck(t, "east", "acme", regions.ErrTenantDiffers)
	})
}

func TestLaggingNodeDoesNotReplaceTheList(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, current, lagging := start(t, w, "east", "n1"), start(t, w, "west", "n1"), start(t, w, "west", "n2")
		east.store(acme)
		lagging.store()
		current.store()
		current.store(acme)
		for range 4 {
			east.wantCheck(t, "west", "acme", nil)
			ticks.Sleep(t.Context(), pollInterval)
			synctest.Wait()
		}
		lagging.wantCheck(t, "east", "acme", regions.ErrTenantDiffers)
	})
}

// An outdated release has no listener for the list.
func TestOutdatedRegionIsRefused(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const advice = "region west, because its release is too old"
		w := new(regionstest.Network)
		w.Add("west", "n1")
		east := start(t, w, "east", "n1")
		east.store(acme)
		east.wantCheck(t, "west", "plain", regions.ErrDown)
		east.wantCheck(t, "west", "acme", regions.ErrDown)
		link, finding := east.Links().Peer("west"), east.Trouble()
		if link.Up || !strings.Contains(link.Cause, advice) || !strings.Contains(finding, advice) {
			t.Errorf("got the link %+v and the finding %q, want a refusal", link, finding)
		}

		start(t, w, "west", "n2").store(acme)
		east.wantCheck(t, "west", "acme", nil)
		if got := east.Trouble(); got != "" || !east.Links().Peer("west").Up {
			t.Errorf("the link does not work after the upgrade: %q", got)
		}
	})
}
