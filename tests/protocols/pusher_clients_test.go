//go:build slow

package protocols

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/tests/harness"
)

// TestPusherClients runs pusher-js and Laravel Echo in Node.js against "hawser dev". The tests
// from the pusher-js package spend more than a minute waiting for events that must not arrive.
func TestPusherClients(t *testing.T) {
	requireNode(t)
	h := harness.Start(t, harness.Setup{
		Command: "dev",
		Config:  "node: {log_format: json}",
		Args:    []string{"--nodes=1"},
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var suites sync.WaitGroup
	for suite, want := range map[string]string{"package": "38 passed", "cases": "17 passed"} {
		command := nodeCommand(ctx, t, []string{"HAWSER_EDGE=" + h.Edge}, "pusher_node.js", suite)
		suites.Go(func() {
			out, err := command.CombinedOutput()
			if got := strings.TrimSpace(string(out)); got != want || err != nil {
				t.Errorf("suite %s: got %v and the output below, want %q\n%s", suite, err, want, got)
			}
		})
	}
	t.Parallel() // the suites are already running, so they do not wait for a slot for parallel tests
	suites.Wait()
}
