package actors

import (
	"fmt"
	"testing"
	"time"

	"hawser/actors/ports"
)

// TestUnconfirmedTakeovers verifies that an unresponsive node is sent one takeover every 5
// seconds, and is sent the rest once it confirms one. Takeovers are discarded if they are
// too old or exceed the limit.
func TestUnconfirmedTakeovers(t *testing.T) {
	var u unconfirmedTakeovers
	start := time.Unix(0, 0)
	of := func(i int) ports.Takeover {
		return ports.Takeover{Tenant: "acme", Session: fmt.Sprint("s", i), Generation: 2, Since: 2, Node: "a"}
	}
	for i := range maxUnconfirmed + 10 {
		u.add("b", of(i), start)
	}
	u.add("c", of(0), start)
	u.confirm("c", of(0))
	for i, step := range []struct {
		at   time.Duration
		want int
	}{{time.Second, 0}, {takeoverRetryInterval, 1}, {takeoverRetryInterval + time.Second, 0}, {2 * takeoverRetryInterval, 1}} {
		got := u.dueRetries(start.Add(step.at))
		if len(got) != step.want || step.want > 0 && got[0].to != "b" {
			t.Errorf("step %d: told of %d, want %d", i, len(got), step.want)
		}
	}
	u.confirm("b", ports.Takeover{Tenant: "acme", Session: "s10", Generation: 1, Since: 1, Node: "z"}) // confirms an older takeover, which shows only that b is responsive
	if got := u.dueRetries(start.Add(3 * takeoverRetryInterval)); len(got) != maxRetriesPerTick || got[0].Takeover != of(10) {
		t.Errorf("told of %d, the first is %v; want %d from s10 on", len(got), got[0].Takeover, maxRetriesPerTick)
	}
	u.confirm("b", of(10))
	if got := u.dueRetries(start.Add(4 * takeoverRetryInterval)); len(got) != maxRetriesPerTick || got[0].Takeover != of(11) {
		t.Errorf("told of %d, the first is %v; want %d from s11 on", len(got), got[0].Takeover, maxRetriesPerTick)
	}
	if got := u.dueRetries(start.Add(takeoverRetryTimeout + time.Second)); len(got) != 0 || len(u.nodes) != 0 {
		t.Errorf("after %v: told of %d, %d nodes remembered", takeoverRetryTimeout, len(got), len(u.nodes))
	}
}
