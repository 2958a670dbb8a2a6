//go:build slow

package webhook

import (
	"net/http"
	"sync/atomic"
	"testing"
)

// TestTenantOutletLifetime verifies that both the end of a term and a change of settings abort a
// request that hangs, without losing its event or counting a failure. It also verifies that the
// idle outlet is removed, and that a later event creates another outlet.
func TestTenantOutletLifetime(t *testing.T) {
	t.Parallel()
	w, hanging, repaired := newWorld(), newTarget(t), newTarget(t)
	hanging.Timeout = 2 * patience
	var requests atomic.Int32
	hanging.reply(func(_ http.ResponseWriter, r *http.Request, _ []message) bool {
		requests.Add(1)
		<-r.Context().Done()
		return false
	})
	targets := map[string]*target{"acme": hanging}
	first := w.beginTenants(t, targets)
	w.writeSessions("acme", 0, 1)
	await(t, "the first node's request", func() bool { return requests.Load() == 1 })
	first.end()

	second := w.beginTenants(t, targets)
	await(t, "the second node's request", func() bool { return requests.Load() == 2 })
	second.SetTenantReceivers("acme", 1, []Receiver{repaired.Receiver})
	repaired.checkSessions(t, "acme", 1)
	failed := first.Stats().Failed + second.Stats().Failed
	if failed != 0 {
		t.Errorf("got %d failed requests, want 0", failed)
	}

	await(t, "the removal of the outlet", func() bool { return second.countOutlets() == 0 })
	w.writeSessions("acme", 1, 2)
	repaired.checkSessions(t, "acme", 2)
}

// TestTenantLostBatches verifies that discarded batches count as lost from the first batch that a
// receiver still needed.
func TestTenantLostBatches(t *testing.T) {
	t.Parallel()
	w, x := newWorld(), newTarget(t)
	w.first = 6
	w.writeSessions("acme", 0, 1)
	const stored = `{"stream":"one","next":[5,0],"pending":{"` + acmeID + `":3}}`
	if _, err := w.Save(t.Context(), tenantsName, []byte(stored), 0); err != nil {
		t.Fatal(err)
	}
	n := w.beginTenants(t, map[string]*target{"acme": x})
	x.checkSessions(t, "acme", 1)
	lost := n.Stats().Lost
	if lost != 3 {
		t.Errorf("got %d lost batches, want 3", lost)
	}
}
