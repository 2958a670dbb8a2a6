//go:build slow

package placement

import (
	"testing"
	"time"
)

// TestFirstElectionWaitsForNobody verifies that a leader is elected as soon as the voters
// are running, even with one-minute timeouts. It covers the first start and a restart of
// all voters.
func TestFirstElectionWaitsForNobody(t *testing.T) {
	for name, ids := range map[string][]string{"three": {"a", "b", "c"}, "one": {"a"}} {
		t.Run(name, func(t *testing.T) {
			var c *testCluster
			c = newTestCluster(t, func(cfg *Config, _ *Deps) {
				cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaseTimeout = time.Minute, time.Minute, time.Minute
				for _, id := range ids {
					if addr := c.net.addr(id); addr != "" { // a real node reads this address from its last ring
						cfg.Peers = append(cfg.Peers, Voter{id, addr})
					}
				}
			})
			c.bootstrap(ids...)
			for _, g := range c.running() {
				c.stop(g)
			}
			for _, id := range ids {
				c.start(id)
			}
			c.leader()
		})
	}
}
