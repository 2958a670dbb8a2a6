package place

import (
	"net/netip"
	"testing"
)

// TestNamedNode: a name leads to an address, and to the same while it has no answer.
func TestNamedNode(t *testing.T) {
	teller := &RingPublisher{hosts: map[string]netip.Addr{}}
	want, err := teller.resolveAddress(t.Context(), "localhost:7946", false)
	if err != nil || !want.IsLoopback() {
		t.Fatalf("got %v, %v", want, err)
	}
	const unanswered = "no..name" // no server is asked for it
	teller.hosts[unanswered] = want
	for fresh, fails := range map[bool]bool{false: false, true: true} {
		if got, err := teller.resolveAddress(t.Context(), unanswered+":7946", fresh); got != want || (err != nil) != fails {
			t.Errorf("fresh %t: got %v, %v", fresh, got, err)
		}
	}
}
