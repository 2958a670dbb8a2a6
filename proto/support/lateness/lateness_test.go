package lateness

import (
	"os"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// pass lets virtual time pass.
func pass(d time.Duration) { <-time.After(d) }

func TestOnlyRecurringDelaysAreLateness(t *testing.T) {
	for name, c := range map[string]struct {
		delay, every time.Duration
		count        int
		want         bool
	}{
		"a busy node":                       {80 * time.Millisecond, 200 * time.Millisecond, 500, false},
		"one long pause":                    {time.Minute, time.Minute, 1, false},
		"one pause that delays many things": {time.Minute, time.Millisecond, 500, false},
		"a long pause every 20 s":           {3 * time.Second, 20 * time.Second, 10, false},
		"a short pause every 3 s":           {300 * time.Millisecond, 3 * time.Second, 50, false},
		"two long delays":                   {2 * time.Second, 2 * time.Second, 2, true},
		"short delays all the time":         {400 * time.Millisecond, 600 * time.Millisecond, 8, true},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			var m Meter
			wasLate := false
			for range c.count {
				pass(c.every)
				m.Record(c.delay)
				wasLate = wasLate || m.IsLate()
			}
			if wasLate != c.want {
				t.Errorf("%s: late is %t, want %t", name, wasLate, c.want)
			}
			if pass(memory - time.Millisecond); m.IsLate() != c.want {
				t.Errorf("%s: late is %t just before the end of the memory, want %t", name, !c.want, c.want)
			}
			if pass(time.Millisecond); m.IsLate() {
				t.Errorf("%s: the node is still late %v after its last delay", name, memory)
			}
		})
	}
}
