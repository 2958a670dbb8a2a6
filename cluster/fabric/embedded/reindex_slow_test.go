//go:build slow

package embedded

import (
	"slices"
	"testing"

	"hawser/tests/testkit"
)

func TestCrashedReplicasKeepRetainedMessages(t *testing.T) {
	for name, crashed := range map[string]int{"one": 1, "all": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := startReplicatedWith(t, crowdedConfig(3))
			all[0].crowd()
			awaitAllTrusted(all)
			testkit.Eventually(t, "all replicas have the last message", func() bool {
				return !slices.ContainsFunc(all, func(p *poweredServer) bool {
					return p.witness.find(poweredStream).replica.state().LastSeq < quietChannels*(1+displacedPerQuiet)
				})
			})
			for _, p := range all[:crashed] {
				p.crash()
			}
			for _, p := range all[:crashed] {
				p.start()
			}
			for _, p := range all {
				p.wantCrowd()
				if repairs := p.TrustStats().Repairs; repairs > 0 {
					t.Errorf("%s has made %d repairs, want none", p.options.NodeID, repairs)
				}
			}
		})
	}
}
