package admin_test

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// TestDeadline verifies that a late change is refused, also if it becomes late on its way to the leader.
func TestDeadline(t *testing.T) {
	now := time.Now()
	g := newRig(t, func(cfg *admin.Config, deps *admin.Deps) {
		arrival := map[string]time.Time{"n1": now.Add(time.Minute), "n2": now}[cfg.NodeID]
		deps.Now = func() time.Time { return arrival }
	}, "n1", "n2")
	after := func(d time.Duration) string { return strconv.FormatInt(now.Add(d).UnixMilli(), 10) }
	freeze := func(deadline string) answer {
		return g.ask("n2", "POST", "/v1/freeze", nil, "Hawser-Deadline", deadline)
	}
	wantReason(t, freeze("soon"), api.ReasonBadRequest)
	wantReason(t, freeze(after(-time.Second)), api.ReasonDeadlinePassed)
	wantReason(t, freeze(after(time.Second)), api.ReasonDeadlinePassed)
	if g.cluster.View().State.GetFrozen() {
		t.Fatal("a late request has frozen the ring")
	}
	a := freeze(after(time.Hour))
	if a.status != http.StatusOK || !g.cluster.View().State.GetFrozen() {
		t.Errorf("got %d %s, want a frozen ring", a.status, a.body)
	}
	if got := a.header.Get("Hawser-Time"); got != after(0) {
		t.Errorf("got the time %q, want %s", got, after(0))
	}
}
