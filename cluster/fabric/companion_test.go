//go:build slow

package fabric

import (
	"testing"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/natstest"
)

// TestLastServer verifies that the last of three servers can remove the other two and
// restart on its own without losing data.
func TestLastServer(t *testing.T) {
	skipShort(t)
	t.Parallel()
	c := &inside{t: t}
	dir := t.TempDir()
	own := func(cfg *Config) { cfg.Embedded.StoreDir = dir }
	nodes := []*Fabric{c.open("n1", own), c.open("n2", nil), c.open("n3", nil)}
	for _, f := range nodes {
		eventuallyReady(t, f)
	}
	awaitCopies(t, nodes[0], 3)
	natstest.Eventually(t, "a publication is stored", func() bool {
		return publish(nodes[0], "acme", "h.room", []byte("kept")) == nil
	})
	for _, f := range nodes {
		closeFabric(t, f)
	}
	last := c.open("n1", own)
	for _, gone := range []string{"n2", "n3"} {
		expel(t, last, gone, embedded.RemovalOptions{Abandon: true})
	}
	eventuallyReady(t, last)
	eventuallyStored(t, last)
	// The stream elects its leader again when it loses its other replicas.
	natstest.Eventually(t, "the last server stores a publication", func() bool {
		return publish(last, "acme", "h.room", []byte("on")) == nil
	})
	if n := last.Streams()[0]; n.Messages < 1 {
		t.Errorf("got %+v, want what was kept", n)
	}
	closeFabric(t, last)
	last = c.open("n1", own) // starts without any peers
	eventuallyReady(t, last)
	eventuallyStored(t, last)
}
