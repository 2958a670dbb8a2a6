package actors

import (
	"strings"
	"testing"
)

const toldLink = `{"degraded":{"on":true,"reason":"link"}}`

// TestRiskIsToldToSubscribersWithoutHistory includes a client that subscribes during the risk, and a
// history outage, whose notice would say that channels without history still work.
func TestRiskIsToldToSubscribersWithoutHistory(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("kept")
	live, stored, late := w.dial("ann").subscribe("live"), w.dial("bob").subscribe("kept"), w.dial("cid")
	w.system.SetAtRisk(true)
	w.hear(toldLink, live)
	late.say(subscribeMessage(2, "live"))
	w.hear(toldLink, late)
	if got := w.system.Degraded(); got != "" || strings.Contains(stored.got(), "degraded") {
		t.Errorf("got the reason %q for the node and %s for a channel with history, want neither", got, stored.got())
	}

	const toldHistory = `{"degraded":{"on":true,"reason":"history"}}`
	w.system.SetDegraded(true, DegradedHistory)
	w.hear(toldHistory, stored)
	w.hear(toldLink, live, late)
	w.system.SetAtRisk(false)
	w.hear(toldHistory, live, late)
	w.system.SetDegraded(false, "")
	w.hear(toldOver, live, stored, late)
}
