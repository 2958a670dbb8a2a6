//go:build slow

package stack

import "testing"

// TestCutOff runs the scenarios in which a node cannot serve its clients.
func TestCutOff(t *testing.T) {
	for _, name := range []string{"cut-off-node", "all-cut-off", "evicted-in-pause"} {
		t.Run(name, func(t *testing.T) { play(t, name) })
	}
}
