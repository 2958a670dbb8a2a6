package fabric

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
)

// inside is a cluster of embedded servers, each with its own route address.
type inside struct {
	t        *testing.T
	name     string // name of the NATS cluster; set by open
	routes   []string
	receiver Receiver // for the next node; if nil, it gets a recorder
}

// clusterName returns a unique NATS cluster name. Servers keep dialing their stopped peers,
// and another test may have reused those ports.
func clusterName() string { return "c-" + rand.Text() }

// open starts a node whose server has routes to all previously opened nodes. The first node
// creates the streams.
func (c *inside) open(id string, change func(*Config)) *Fabric {
	c.t.Helper()
	c.name = cmp.Or(c.name, clusterName())
	for {
		cfg, listen := storedConfig(c.t), freeAddress(c.t)
		cfg.NodeID, cfg.Embedded.Cluster = id, embedded.Cluster{Name: c.name, Listen: listen}
		// NATS requires a route, and a route to itself is harmless.
		for _, route := range append(slices.Clone(c.routes), listen) {
			cfg.Embedded.Cluster.Routes = append(cfg.Embedded.Cluster.Routes, "nats://"+route)
		}
		if change != nil {
			change(&cfg)
		}
		f, err := Open(c.t.Context(), cfg, cmp.Or[Receiver](c.receiver, newRecorder()))
		if err != nil && strings.Contains(err.Error(), "cannot listen on "+listen) {
			continue // another server took the port first
		}
		if err != nil {
			c.t.Fatalf("open: %v", err)
		}
		c.t.Cleanup(func() { closeFabric(c.t, f) })
		c.routes = append(c.routes, listen)
		return f
	}
}

func TestPeerIDIsThatOfNATS(t *testing.T) {
	f := (&inside{t: t}).open("n1", nil)
	if got, want := embedded.PeerID("n1"), core.ServerOf(f.role).NATS().Node(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
