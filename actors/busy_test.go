package actors

import (
	"testing"
	"time"
)

// TestBusiest verifies that the channel with the highest publication rate is listed first,
// along with its rate. Channels without subscribers are omitted.
func TestBusiest(t *testing.T) {
	w := newWorld(t, nil)
	w.dial("ann").subscribe("quiet", "loud")
	w.dial("bob").subscribe("quiet")
	w.deliver("loud", 1, 30)
	w.deliver("other", 1, 1)
	w.tick(10 * time.Second)
	got := w.system.Busiest("acme", 10)
	if len(got) != 2 || got[0].Channel != "loud" || got[0].Rate != 3 || got[0].Subscribers != 1 || got[1].Subscribers != 2 || got[1].Rate != 0 {
		t.Errorf("got %+v, want loud at 3 a second, then quiet", got)
	}
	if one := w.system.Busiest("", 1); len(one) != 1 || one[0].Channel != "loud" {
		t.Errorf("got %+v, want the first only", one)
	}
	if other := w.system.Busiest("rival", 10); len(other) != 0 {
		t.Errorf("got %+v of a tenant without channels", other)
	}
	w.tick(20 * time.Second)
	if later := w.system.Busiest("acme", 1); later[0].Rate != 0 {
		t.Errorf("got %+v, want silence after a while", later)
	}
}
