package clustering

import (
	"slices"
	"testing"
)

// TestLeaderBeforeTheStream verifies that a leader elected before the admin endpoint opens
// is reported in the first event.
func TestLeaderBeforeTheStream(t *testing.T) {
	s, got := new(eventRelay), new(leaders)
	s.LeaderChanged("n1")
	s.LeaderChanged("n2")
	s.Attach(got)
	s.LeaderChanged("")
	if want := []string{"n2", ""}; !slices.Equal(*got, want) {
		t.Errorf("got %q, want %q", *got, want)
	}
}

type leaders []string

func (l *leaders) LeaderChanged(leader string)           { *l = append(*l, leader) }
func (*leaders) HealthChanged(node, what, reason string) {}
