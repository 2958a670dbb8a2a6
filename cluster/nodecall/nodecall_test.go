package nodecall_test

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/nodecall"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// The transports are tested with their implementations, in packages fabric and membership.

func TestAllLimitsParallelCallsAndSeparatesFailures(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var running atomic.Int32
		start := time.Now()
		responses, failures := nodecall.All([]string{"a", "b", "c", "d", "e"}, 2, func(node string) (string, error) {
			if n := running.Add(1); n > 2 {
				t.Errorf("%d calls run at once, want at most 2", n)
			}
			defer running.Add(-1)
			if ticks.Sleep(t.Context(), time.Second); node == "c" {
				return "ignored", nodecall.ErrNotServed
			}
			return node + "!", nil
		})
		if got := fmt.Sprint(responses); got != "map[a:a! b:b! d:d! e:e!]" || len(failures) != 1 || !errors.Is(failures["c"], nodecall.ErrNotServed) {
			t.Errorf("got %s and the failures %v", got, failures)
		}
		if got := time.Since(start); got != 3*time.Second {
			t.Errorf("the calls took %v, want three rounds of a second", got)
		}
	})
}
