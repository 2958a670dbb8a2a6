package webhook

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/memlimit"
)

// beginTenants starts a leader for the given tenants and waits until it is delivering.
func (w *world) beginTenants(t *testing.T, targets map[string]*target) *node {
	t.Helper()
	n := w.start(t)
	for tenant, x := range targets {
		n.SetTenantReceivers(tenant, 1, []Receiver{x.Receiver})
	}
	await(t, "the term", func() bool { return n.countOutlets() >= 0 })
	return n
}

// countOutlets returns -1 unless the node is delivering the events of tenants.
func (n *node) countOutlets() int {
	n.tenants.mu.Lock()
	defer n.tenants.mu.Unlock()
	term, delivering := n.tenants.current.(*tenantTerm)
	if !delivering {
		return -1
	}
	return len(term.outlets)
}

// writeSessions records sessions that open and close.
func (w *world) writeSessions(tenant string, from, to int) {
	for i := from; i < to; i++ {
		session, user := fmt.Sprint(tenant, i), fmt.Sprint("user", i)
		w.write("node-1", as(tenant, user, opened(session, uint64(i), 1, "")),
			as(tenant, user, closed(session, uint64(i), 1, 1000)))
	}
}

func (x *target) checkSessions(t *testing.T, tenant string, n int) {
	t.Helper()
	x.await(t, 2*n)
	for i := range n {
		if got := x.of(fmt.Sprint(tenant, i)); !slices.Equal(got, []string{SessionOpened, SessionClosed}) {
			t.Fatalf("session %d of %s: got %v", i, tenant, got)
		}
	}
}

// TestTenantHangs verifies that a receiver that overflows its queue delays no other tenant, and that
// it gets all of its events afterward.
func TestTenantHangs(t *testing.T) {
	w, slow, fast, release := newWorld(), newTarget(t), newTarget(t), make(chan struct{})
	w.capacity, slow.Timeout = 20, time.Hour
	slow.reply(func(_ http.ResponseWriter, r *http.Request, _ []message) bool {
		select {
		case <-release:
			return true
		case <-r.Context().Done():
			return false
		}
	})
	w.beginTenants(t, map[string]*target{"slow": slow, "fast": fast})
	w.writeSessions("slow", 0, 100)
	w.writeSessions("other", 0, 5)
	w.writeSessions("fast", 0, 100)
	fast.checkSessions(t, "fast", 100)
	close(release)
	slow.checkSessions(t, "slow", 100)
}

// TestTenantFailover verifies that a new leader delivers what a failing receiver has missed, and
// repeats nothing to a healthy receiver.
func TestTenantFailover(t *testing.T) {
	w, broken, healthy := newWorld(), newTarget(t), newTarget(t)
	var repaired atomic.Bool
	broken.reply(func(w http.ResponseWriter, _ *http.Request, _ []message) bool {
		ok := repaired.Load()
		if !ok {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return ok
	})
	targets := map[string]*target{"broken": broken, "healthy": healthy}
	first := w.beginTenants(t, targets)
	w.writeSessions("broken", 0, 10)
	w.writeSessions("healthy", 0, 10)
	healthy.await(t, 20)
	await(t, "the status of the failing receiver", func() bool {
		all, err := first.Statuses(t.Context())
		return err == nil &&
			slices.ContainsFunc(all, func(s Status) bool {
				return s.Name == "broken/crm" && s.Waiting == 20 && s.Down != ""
			})
	})
	first.end()

	repaired.Store(true)
	w.writeSessions("healthy", 10, 11)
	w.beginTenants(t, targets)
	broken.checkSessions(t, "broken", 10)
	healthy.checkSessions(t, "healthy", 11)
	healthy.mu.Lock()
	defer healthy.mu.Unlock()
	if len(healthy.got) != 22 {
		t.Errorf("got %d requests, want 22", len(healthy.got))
	}
}

// TestTenantChanges verifies that queued events follow a new URL, and that they never reach a later
// tenant with the same name.
func TestTenantChanges(t *testing.T) {
	w, broken, repaired, successor := newWorld(), newTarget(t), newTarget(t), newTarget(t)
	broken.reply(func(w http.ResponseWriter, _ *http.Request, _ []message) bool {
		w.WriteHeader(http.StatusGone)
		return false
	})
	n := w.beginTenants(t, map[string]*target{"acme": broken})
	for i := range 1000 {
		n.SetTenantReceivers(fmt.Sprint("idle", i), 1, []Receiver{broken.Receiver})
	}
	w.writeSessions("acme", 0, 3)
	await(t, "a failure", func() bool { s := n.Stats(); return s.Failed > 0 && s.Waiting == 6 })
	if got := n.countOutlets(); got != 1 {
		t.Errorf("got %d outlets, want none for the idle tenants", got)
	}
	n.SetTenantReceivers("acme", 1, []Receiver{repaired.Receiver})
	repaired.checkSessions(t, "acme", 3)
	// A change would cancel the requests and queue their events again.
	await(t, "the responses", func() bool { return n.Stats().Waiting == 0 })

	n.SetTenantReceivers("acme", 1, []Receiver{broken.Receiver})
	w.writeSessions("acme", 3, 6)
	await(t, "queued events", func() bool { return n.Stats().Waiting == 6 })
	created := time.Now().Add(time.Hour).UnixMilli()
	n.SetTenantReceivers("acme", created, []Receiver{successor.Receiver})
	late := as("acme", "ann", closed("old", 7, 1, uint32(cause.TenantRemoved)))
	own := as("acme", "ann", opened("new", 8, 1, ""))
	late.TimeMs, own.TimeMs = created, created
	w.write("node-1", as("acme", "ann", opened("old", 7, 1, "")), late, own)
	await(t, "the new tenant's event", func() bool { return len(successor.of("new")) == 1 && n.Stats().Waiting == 0 })
	successor.await(t, 1)
}

func TestTenantFilters(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	x.Channels = []string{"room.*"}
	w.beginTenants(t, map[string]*target{"acme": x})
	w.mu.Lock()
	w.batches = append(w.batches, &clusterv1.JournalBatch{
		Node:        "node-1",
		Incarnation: 1,
		TimeMs:      time.Now().UnixMilli(),
		Holds: []*clusterv1.JournalHold{
			{Tenant: "acme", Channel: "room.1"},
			{Tenant: "acme", Channel: "hall"},
			{Tenant: "other", Channel: "room.2"},
		},
		Members: []*clusterv1.JournalMember{{Tenant: "acme", Channel: "room.1", Session: "s", User: "ann"}},
	})
	w.mu.Unlock()
	w.write("node-1", as("acme", "ann", opened("last", 1, 1, "")))
	await(t, "the last event", func() bool { return len(x.of("last")) == 1 })
	x.await(t, 2)
	if got := x.of(""); !slices.Equal(got, []string{ChannelOccupied}) {
		t.Errorf("got %v, want one %s", got, ChannelOccupied)
	}
}

// TestTenantCheckpointSize verifies that the checkpoint fits into the store, and still covers every
// undelivered event, if all receivers are failing.
func TestTenantCheckpointSize(t *testing.T) {
	const first, receivers = 1e11, 5000
	term := &tenantTerm{
		term:    &term{sender: new(sender)},
		tenants: new(tenantSender),
		read:    first + receivers,
		outlets: make(map[string]*tenantOutlet),
	}
	for i := range uint64(receivers) {
		o := &tenantOutlet{outlet: newOutlet(newQueue(1, 1))}
		o.queue.push(&event{at: position{batch: first + i}, time: time.Now()}, time.Now())
		o.queue.setDown(errors.New(strings.Repeat("<\x00\"", 500)), time.Now())
		term.outlets[fmt.Sprintf("%012d", i)] = o
	}
	m := term.snapshot(time.Now())
	if text, _ := json.Marshal(m); len(text) > 60<<10 {
		t.Errorf("the checkpoint has %d bytes", len(text))
	}
	for id, o := range term.outlets {
		if batch := o.queue.oldest().at.batch; batch < m.Next[0] && m.Pending[id] != batch {
			t.Fatalf("the checkpoint loses batch %d", batch)
		}
	}
}

// TestTenantDirect verifies that only a tenant with events has a sender, that the sender follows the
// tenant's settings, and that its memory is released.
func TestTenantDirect(t *testing.T) {
	n, first, second := newWorld().start(t), newTarget(t), newTarget(t)
	for i, x := range []*target{first, second} {
		x.Format = plainFormat{}
		n.SetTenantReceivers("idle", 1, []Receiver{x.Receiver})
		n.SetTenantReceivers("demo", 1, []Receiver{x.Receiver})
		n.Send(x.Name, directEvent("client", i, 0))
		x.await(t, 1)
	}
	n.SetTenantReceivers("demo", 1, nil)
	n.Send(second.Name, directEvent("client", 2, 0))
	n.tenantDirects.mu.Lock()
	active := len(n.tenantDirects.active)
	n.tenantDirects.mu.Unlock()
	n.end()
	if active > 0 || n.Stats().Waiting != 0 || n.tenantDirects.budget.bytes != 0 ||
		!slices.Equal(second.of("client"), []string{"1"}) {
		t.Errorf("got %d senders, %+v and the events %q, want only event 1", active, n.Stats(), second.of("client"))
	}
}

// TestTenantDirectBudget verifies that tenants with full queues stay within the node's limit together.
func TestTenantDirectBudget(t *testing.T) {
	td, body := New(newWorld().start(t).deps, nil).tenantDirects, make([]byte, 1<<20)
	for i := range 12 * 16 {
		e := Direct{
			Tenant: fmt.Sprint(i / 16),
			Source: fmt.Sprint(i),
			Lane:   fmt.Sprint(i),
			Encode: func() []byte { return body },
		}
		td.setReceivers(e.Tenant, []Receiver{{Name: "app"}})
		td.open("app", e).add(e, time.Now())
	}
	last := td.active["11"].waiting()
	if td.budget.bytes > memlimit.TenantWebhooks.Bytes() || last < 2 || td.base.dropped.Load() == 0 {
		t.Errorf("got %d bytes and %d events of the last tenant, want at most the limit and several events",
			td.budget.bytes, last)
	}
}

// channelFormat reports the events of a channel as those of a session with the channel's name.
type channelFormat struct{ plainFormat }

func (channelFormat) Accepts(c Change) bool { return c.Channel != "0" }

func (channelFormat) Encode(c Change) []byte {
	return fmt.Appendf(nil, `{"id":"%s%s","type":%[1]q,"data":{"session":%[2]q}}`, c.Type, c.Channel)
}

// TestTenantFormat verifies that a receiver with a Format also gets the events that overflow its queue.
func TestTenantFormat(t *testing.T) {
	const channels = 100
	w, x := newWorld(), newTarget(t)
	w.capacity, x.Format, x.Channels = 20, channelFormat{}, []string{">"}
	w.start(t).SetTenantReceivers("demo", 1, []Receiver{x.Receiver})
	await(t, "the checkpoint", func() bool { _, number, _ := w.Load(t.Context(), formattedName); return number > 0 })
	w.mu.Lock()
	for step := range 3 { // the channels are occupied, are left, and reach the end of their delay
		b := &clusterv1.JournalBatch{
			Node:   "node-1",
			TimeMs: time.Now().Add(time.Duration(step) * FormatVacateDelay).UnixMilli(),
		}
		for i := range channels {
			b.Holds = append(b.Holds, &clusterv1.JournalHold{Tenant: "demo", Channel: fmt.Sprint(i), Ended: step > 0})
		}
		w.batches = append(w.batches, b)
	}
	w.mu.Unlock()
	x.await(t, 2*(channels-1))
	for i := 1; i < channels; i++ {
		if got := x.of(fmt.Sprint(i)); !slices.Equal(got, []string{ChannelOccupied, ChannelVacated}) {
			t.Fatalf("channel %d: got %v", i, got)
		}
	}
}
