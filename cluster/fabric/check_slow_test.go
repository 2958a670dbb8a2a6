//go:build slow

package fabric

import (
	"testing"
	"time"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/natstest"
)

// wantCheckAfterSilence simulates a network partition in which another node's server sends
// no heartbeats, although not for so long that f forgets it. It verifies that f compares its
// channels with their streams when the heartbeats resume.
func wantCheckAfterSilence(t *testing.T, f *Fabric, other string) {
	t.Helper()
	before := f.ordered.Counters.CheckAlls.Load()
	core.ServerOf(f.role).Servers().RecordHeartbeat(other, "", time.Now().Add(-2*f.cfg.CanaryTimeout))
	natstest.Eventually(t, "the channels are checked", func() bool {
		return f.ordered.Counters.CheckAlls.Load() > before
	})
}
