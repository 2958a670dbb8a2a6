//go:build slow

package placement

import (
	"testing"

	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
)

// TestPeerPort verifies that three voters reach consensus over real peer ports with mutual
// TLS.
func TestPeerPort(t *testing.T) {
	ca := peertest.NewCA(t)
	ports := map[string]*peer.Port{}
	for _, node := range []string{"n1", "n2", "n3"} {
		ports[node] = peertest.Open(t, peertest.Config(node, ca.Files(t, node)), peer.Deps{})
	}
	c := newTestCluster(t, func(cfg *Config, deps *Deps) {
		_ = deps.Layer.Close() // close the default test Layer
		deps.Layer = ports[cfg.NodeID].Layer(peer.Raft)
	})
	for node, port := range ports {
		c.net.addrs[node] = port.Addr()
	}
	c.net.taken = true
	c.bootstrap("n1", "n2", "n3")
	c.register("n1", "n2", "n3")
	c.do(setWeight("n2", 333))
	for _, g := range c.running() {
		weightAt(t, g, "n2", 333)
	}
	c.stop(c.leader())
	c.do(setWeight("n2", 444))
}
