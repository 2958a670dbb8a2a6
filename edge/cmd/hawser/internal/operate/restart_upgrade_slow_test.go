//go:build slow

package operate

import (
	"context"
	"strings"
	"sync"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
)

// TestClusterUpgradeFallsBack verifies that a node that cannot be upgraded in place is drained
// and restarted, and that the reason is printed once.
func TestClusterUpgradeFallsBack(t *testing.T) {
	f := hawser.Cluster(t, nil)
	f.RefuseUpgrade("n2", api.Errorf(api.ReasonUnsupported, "it is not running on Linux"))
	ctx, stop := context.WithCancel(t.Context())
	var ticking sync.WaitGroup
	ticking.Go(func() { f.TickUntil(ctx) })
	r := f.Run("cluster", "restart", "--upgrade", "n1", "n2")
	stop()
	ticking.Wait()
	for _, want := range []string{
		"n2 will be drained and restarted, because it cannot be upgraded in place: it is not running on Linux\n",
		"n2 restarted in ",
		"n1 upgraded in ",
		"sessions are balanced",
	} {
		if r.Code != command.ExitOK || strings.Count(r.Stdout, want) != 1 {
			t.Errorf("got %+v, want %q once", r, want)
		}
	}
}
