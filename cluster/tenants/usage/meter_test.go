package usage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hawser/cluster/tenants"
	"hawser/tests/testkit"
)

// testNode is a Meter with a count of connections. It must be used in a synctest bubble.
type testNode struct {
	*Meter
	mu        sync.Mutex
	conns     map[string]int
	cut, gone bool // the node's reports are lost; the node has been evicted
	sentBytes int
}

func (n *testNode) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *testNode) count(tenant string) (count int) {
	n.with(func() { count = n.conns[tenant] })
	return count
}

func (n *testNode) connect(tenant string, resumes bool) error {
	err := n.AdmitConnection(tenant, n.count(tenant), resumes)
	if err == nil {
		n.with(func() { n.conns[tenant]++ })
	}
	return err
}

// connectAll connects clients until one is refused, and returns their number.
func (n *testNode) connectAll(tenant string, resumes bool) (admitted int) {
	for n.connect(tenant, resumes) == nil {
		admitted++
	}
	return admitted
}

func startNodes(t *testing.T, count int, registry *tenants.Registry) []*testNode {
	nodes := make([]*testNode, count)
	byID := map[string]*testNode{}
	for i := range nodes {
		n := &testNode{conns: map[string]int{}}
		id := fmt.Sprint("node-", i)
		n.Meter = New(Deps{Node: id, Tenants: registry, Connections: n.count,
			Connected: func() (names []string) { n.with(func() { names = slices.Collect(maps.Keys(n.conns)) }); return names },
			IsGone:    func(id string) (gone bool) { byID[id].with(func() { gone = byID[id].gone }); return gone },
			Send: func(report []byte) error {
				cut := false
				n.with(func() { cut, n.sentBytes = n.cut, n.sentBytes+len(report) })
				for _, to := range nodes {
					if !cut {
						to.Receive(report)
					}
				}
				return nil
			}})
		nodes[i], byID[id] = n, n
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, n := range nodes {
		running.Go(func() { n.Run(t.Context()) })
	}
	synctest.Wait()
	return nodes
}

func limitedTo(l tenants.Limits) *tenants.Registry {
	return tenants.NewRegistry(&tenants.Tenant{Name: "a", Settings: tenants.Settings{Limits: l}}, &tenants.Tenant{Name: "free"})
}

func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func wantLimit(t *testing.T, err error, limit string, value int64) {
	t.Helper()
	if want := (LimitError{limit, value}); !errors.Is(err, want) {
		t.Errorf("got error %v, want %v", err, want)
	}
}

func TestConnectionLimitSpansNodes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		nodes := startNodes(t, 3, limitedTo(tenants.Limits{Connections: 10}))
		for range 7 {
			nodes[0].connect("a", false)
		}
		advance(partialInterval)
		if got := nodes[1].connectAll("a", false); got != 3 {
			t.Errorf("the second node admitted %d clients, want 3", got)
		}
		advance(completeInterval)
		wantLimit(t, nodes[2].connect("a", false), tenants.LimitConnections, 10)
		if u := nodes[0].Usage("a"); u.Connections != 10 || u.Refused[tenants.LimitConnections] != 1 || !slices.Equal(u.AtLimit, []string{tenants.LimitConnections}) {
			t.Errorf("usage: got %+v, want 10 connections and the second node's refusal", u)
		}
		if err := errors.Join(nodes[2].connect("free", false), nodes[2].connect("unregistered", false)); err != nil {
			t.Error(err)
		}
		nodes[0].with(func() { delete(nodes[0].conns, "a") })
		advance(partialInterval)
		if got := nodes[2].connectAll("a", false); got != 7 {
			t.Errorf("after 7 clients left, %d were admitted", got)
		}
		advance(recentRefusal + completeInterval)
		if u, limited := nodes[2].Usage("a"), nodes[2].Limited(); u.AtLimit != nil || limited != nil {
			t.Errorf("a minute after the last refusal: got %v and %v, want no limit", u.AtLimit, limited)
		}
	})
}

func TestResumingClientsAreNotCountedTwice(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		nodes := startNodes(t, 3, limitedTo(tenants.Limits{Connections: 20}))
		nodes[0].connectAll("a", false)
		advance(partialInterval)
		if got := nodes[1].connectAll("a", true); got != 20 {
			t.Errorf("%d clients could move, want all 20", got)
		}
		advance(partialInterval)
		if got := nodes[2].connectAll("a", true); got > len(nodes) {
			t.Errorf("resume tokens admitted %d clients beyond twice the limit", got)
		}
	})
}

// sendFor offers messages to the nodes at the given rate each, and returns the number admitted.
func sendFor(d time.Duration, perSecond int, nodes ...*testNode) (admitted int) {
	for end := time.Now().Add(d); time.Now().Before(end); advance(time.Second / time.Duration(perSecond)) {
		for _, n := range nodes {
			if n.AdmitMessage("a") == nil {
				admitted++
			}
		}
	}
	return admitted
}

func TestMessageRateSpansNodes(t *testing.T) {
	const limit, seconds = 100, 20
	for _, c := range []struct {
		name                        string
		nodes, offered, least, most int
	}{
		{"one node uses the whole limit", 1, 100, limit * seconds, limit * seconds},
		{"three nodes just below the limit", 3, 32, 3 * 32 * seconds, 3*32*seconds + 3},
		{"one node floods", 1, 1000, limit * seconds, limit * (seconds + 1)},
		{"three nodes flood", 3, 1000, limit * (seconds - 1), limit * (seconds + 3)},
	} {
		t.Run(c.name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				nodes := startNodes(t, 3, limitedTo(tenants.Limits{MessagesPerSecond: limit}))
				got := sendFor(seconds*time.Second, c.offered, nodes[:c.nodes]...)
				if got < c.least || got > c.most {
					t.Errorf("admitted %d messages, want %d to %d", got, c.least, c.most)
				}
				advance(3 * completeInterval)
				if u := nodes[2].Usage("a"); u.Messages != uint64(got) || u.MessagesPerSecond != 0 {
					t.Errorf("usage: got %+v, want %d messages and no current rate", u, got)
				}
			})
		})
	}
}

func TestSilentNodeCountsUntilItIsGone(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		nodes := startNodes(t, 2, limitedTo(tenants.Limits{Connections: 10, MessagesPerSecond: 100}))
		nodes[0].connectAll("a", false)
		sendFor(3*time.Second, 40, nodes[0])
		nodes[0].with(func() { nodes[0].cut = true })
		advance(time.Minute)
		wantLimit(t, nodes[1].connect("a", false), tenants.LimitConnections, 10)
		if got := sendFor(10*time.Second, 1000, nodes[1]); got < 650 || got > 750 {
			t.Errorf("admitted %d messages in 10s, want a burst of 100 and about 60 per second", got)
		}
		nodes[0].with(func() { nodes[0].gone = true })
		advance(2 * completeInterval)
		if got := nodes[1].connectAll("a", false); got != 10 {
			t.Errorf("after the eviction, %d clients were admitted, want 10", got)
		}
		if got := sendFor(10*time.Second, 1000, nodes[1]); got < 1000 {
			t.Errorf("after the eviction, %d messages were admitted in 10s, want the whole limit", got)
		}
	})
}

func TestHandshakes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := startNodes(t, 1, limitedTo(tenants.Limits{Connections: 2}))[0]
		n.SetAcceptRate(20, 20)
		for i := range 1000 {
			if flooding, err := n.AdmitHandshake("a", true, 0, 1000); err != nil || flooding != (i >= 10) {
				t.Fatalf("unauthenticated handshake %d: got %t, %v; want no refusal, and a flood beyond half of the burst", i, flooding, err)
			}
		}
		_, err := n.AdmitHandshake("a", true, 13, 30)
		wantLimit(t, err, tenants.LimitSockets, 13)
		if got := n.connectAll("a", false); got != 2 {
			t.Fatalf("admitted %d clients during the flood, want 2", got)
		}
		_, err = n.AdmitHandshake("a", true, 2, 1000)
		wantLimit(t, err, tenants.LimitConnections, 2)

		advance(time.Second)
		if _, err := n.AdmitHandshake("a", true, 2, 1000); err != nil {
			t.Errorf("a client that may resume was refused before its first message: %v", err)
		}
		_, err = n.AdmitHandshake("a", false, 2, 1000)
		wantLimit(t, err, tenants.LimitConnections, 2)
		for range 10 {
			n.AdmitConnection("a", 0, true)
		}
		wantLimit(t, n.AdmitConnection("a", 0, true), tenants.LimitConnectionRate, 10)
	})
}

func TestTenantChanges(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		registry := tenants.NewRegistry()
		nodes := startNodes(t, 2, registry)
		nodes[0].connect("a", false)
		advance(time.Minute)
		if nodes[0].sentBytes != 0 {
			t.Error("a node without registered tenants sent a report")
		}
		registry.Store(limitedTo(tenants.Limits{Connections: 1, MessagesPerSecond: 1}).Current())
		advance(2 * completeInterval)
		wantLimit(t, nodes[1].connect("a", false), tenants.LimitConnections, 1)
		nodes[1].AdmitMessage("a")
		wantLimit(t, nodes[1].AdmitMessage("a"), tenants.LimitMessages, 1)

		registry.Store(registry.Current().With(&tenants.Tenant{Name: "a"}))
		if err := errors.Join(nodes[1].AdmitMessage("a"), nodes[1].connect("a", false)); err != nil || nodes[1].Usage("a").Messages != 2 {
			t.Errorf("without limits: got %v and %+v, want no error and 2 messages", err, nodes[1].Usage("a"))
		}
		registry.Store(registry.Current().With(&tenants.Tenant{Name: "a", Created: 1}))
		if u := nodes[1].Usage("a"); u.Messages != 0 || u.Refused != nil {
			t.Errorf("a new tenant inherited the usage of its predecessor: %+v", u)
		}
	})
}

func TestIdleTenantsAreNotReported(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var all []*tenants.Tenant
		for i := range 1000 {
			all = append(all, &tenants.Tenant{Name: fmt.Sprint("t", i)})
		}
		n := startNodes(t, 1, tenants.NewRegistry(all...))[0]
		for _, tenant := range all {
			n.AdmitMessage(tenant.Name)
		}
		advance(4 * completeInterval)
		n.with(func() { n.sentBytes = 0 })
		advance(10 * completeInterval)
		if active := len(n.activeAccounts()); active != 0 || n.sentBytes > 10*16 {
			t.Errorf("got %d active accounts and %d bytes in 10 reports, want none and only the node's name", active, n.sentBytes)
		}
	})
}

func TestPoolLeavesRoomForOthers(t *testing.T) {
	pool := New(Deps{Tenants: limitedTo(tenants.Limits{})}).NewPool(100)
	fill := func(tenant string) (n int) {
		for pool.Acquire(tenant, 1) == nil {
			n++
		}
		return n
	}
	if a, free := fill("a"), fill("free"); a != 50 || free != 25 {
		t.Errorf("got shares of %d and %d, want 50 and 25", a, free)
	}
	wantLimit(t, pool.Acquire("a", 1), tenants.LimitPending, 50)
	for range 50 {
		pool.Release("a", 1)
	}
	if pool.cost.Keys() != 1 || pool.requests.Keys() != 1 || pool.cost.Free() != 75 {
		t.Errorf("after the release: got %d tenants and %d free, want 1 and 75", pool.cost.Keys(), pool.cost.Free())
	}
}

func TestUnregisteredNamesDoNotAllocate(t *testing.T) {
	m := New(Deps{Tenants: tenants.NewRegistry()})
	if got := testing.AllocsPerRun(100, func() {
		m.AdmitMessage("a")
		m.CountDeliveries("a", 1, 1)
		m.AdmitHandshake("a", true, 0, 0)
		m.AdmitConnection("a", 0, false)
	}); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}
