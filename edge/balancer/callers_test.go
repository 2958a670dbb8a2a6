package balancer

import (
	"net/netip"
	"testing"
	"time"
)

// TestCallers verifies that a load balancer is listed while it is connected and for some
// time afterward. It also verifies that the list is bounded.
func TestCallers(t *testing.T) {
	s := &Server{callers: callers{all: map[netip.Addr]*caller{}}}
	now, first, second := time.Now(), netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	s.callers.recordConnect(first, now)
	s.callers.recordConnect(second, now)
	s.callers.recordDisconnect(second, now.Add(-2*time.Minute))
	all := s.Callers()
	if len(all) != 2 || all[0].Silent != 0 || all[1].Silent < 2*time.Minute {
		t.Fatalf("got %+v, want one that asks and one that is silent for 2 minutes", all)
	}
	s.callers.recordDisconnect(first, now.Add(-callerRetention-time.Second))
	if all = s.Callers(); len(all) != 1 || all[0].Addr != second {
		t.Errorf("got %+v, want the old one forgotten", all)
	}
	for at := second.Next(); len(s.callers.all) < maxCallers; at = at.Next() {
		s.callers.recordConnect(at, now)
	}
	stranger := netip.MustParseAddr("198.51.100.1")
	s.callers.recordConnect(stranger, now)
	s.callers.recordDisconnect(stranger, now)
	if len(s.callers.all) != maxCallers || s.callers.all[stranger] != nil {
		t.Errorf("got %d, want %d, and not the last", len(s.callers.all), maxCallers)
	}
}
