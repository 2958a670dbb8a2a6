//go:build slow

package fabric

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/natstest"
)

// TestLoneReturnIsForming verifies that a clustered node is not ready if it restarts with
// its old streams but without its peers.
func TestLoneReturnIsForming(t *testing.T) {
	name, listen, routes := clusterName(), make([]string, 3), make([]string, 3)
	for i := range listen {
		listen[i] = freeAddress(t)
		routes[i] = "nats://" + listen[i]
	}
	var nodes []*Fabric
	for i := range listen {
		cfg := testConfig()
		cfg.NodeID = fmt.Sprintf("n%d", i+1)
		cfg.Embedded.JetStream, cfg.Embedded.StoreDir = true, t.TempDir()
		cfg.Embedded.Cluster = embedded.Cluster{Name: name, Listen: listen[i], Routes: routes}
		nodes = append(nodes, openFabric(t, cfg, newRecorder()))
	}
	for _, f := range nodes {
		eventuallyReady(t, f)
	}
	js := jetStream(t, nodes[0])
	natstest.Eventually(t, "the cluster makes a stream", func() bool {
		_, err := js.AddStream(&nats.StreamConfig{Name: "S", Subjects: []string{"s.>"}, Replicas: 3})
		return err == nil
	})
	for _, f := range nodes {
		closeFabric(t, f)
	}
	alone := openFabric(t, nodes[2].cfg, newRecorder())
	natstest.Eventually(t, "its own canary comes back", func() bool {
		return alone.canaryError(alone.endpoint.Lanes[0], time.Now()) == nil
	})
	if err := alone.Ready(); err == nil || !strings.Contains(err.Error(), "no JetStream leader yet") {
		t.Errorf("got %v, want an error about the missing JetStream leader", err)
	}
}

// TestSmallPartOfAClusterIsRed verifies that the last of three embedded servers is not
// ready. It cannot deliver messages to other nodes, even though it still receives its own
// canary.
func TestSmallPartOfAClusterIsRed(t *testing.T) {
	t.Parallel()
	name := clusterName()
	var nodes []*Fabric
	for i := range 3 {
		cfg := testConfig()
		cfg.NodeID = fmt.Sprintf("n%d", i+1)
		cfg.Embedded.Cluster = embedded.Cluster{Name: name, Listen: "127.0.0.1:0"}
		for _, f := range nodes {
			cfg.Embedded.Cluster.Routes = append(cfg.Embedded.Cluster.Routes,
				"nats://"+core.ServerOf(f.role).NATS().ClusterAddr().String())
		}
		nodes = append(nodes, openFabric(t, cfg, newRecorder()))
	}
	for _, f := range nodes {
		eventuallyReady(t, f)
		natstest.Eventually(t, f.cfg.NodeID+" hears the others", func() bool {
			there, _ := core.ServerOf(f.role).Servers().Count(time.Now())
			return there == 3
		})
	}
	closeFabric(t, nodes[0])
	natstest.Eventually(t, "one is missed", func() bool {
		there, _ := core.ServerOf(nodes[2].role).Servers().Count(time.Now())
		return there == 2
	})
	if err := nodes[2].Ready(); err != nil {
		t.Errorf("two of three: got %v", err)
	}
	closeFabric(t, nodes[1])
	natstest.Eventually(t, "the last one is red", func() bool {
		err := nodes[2].Ready()
		return err != nil && strings.Contains(err.Error(), "only 1 of 3")
	})
}
