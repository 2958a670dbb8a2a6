package scenario

import (
	"slices"
	"testing"
)

func TestFits(t *testing.T) {
	hosts := []string{"c0", "c12", "n1", "nats", "nats2", "ops", ""}
	for word, want := range map[string][]string{
		"*":       hosts,
		"clients": {"c0", "c12"},
		"node*":   {"n1"},
		"nats":    {"nats", "nats2"},
		"nats2":   {"nats2"},
		"n1":      {"n1"},
	} {
		for _, host := range hosts {
			if got := MatchesHost(word, host); got != slices.Contains(want, host) {
				t.Errorf("MatchesHost(%q, %q) = %v", word, host, got)
			}
		}
	}
}
