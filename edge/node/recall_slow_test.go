//go:build slow

package node

import (
	"testing"
	"time"

	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestNewDisk verifies that a node can rejoin with an empty disk. The cluster treats it as
// a later incarnation, even though the node has no record of its earlier incarnations.
func TestNewDisk(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Node.ID, cfg.Node.DataDir, cfg.Auth.ResumeSecret = "first", t.TempDir(), "a secret that both nodes of this know"
	first, stop := start(t, cfg)
	defer stop()

	cfg.Node.ID, cfg.Cluster.Join, cfg.Cluster.Voter = "second", []string{"http://" + first.Addrs().Admin}, false
	cfg.NATS.URL = first.Addrs().NATS
	for incarnation := range uint64(3) {
		cfg.Node.DataDir = t.TempDir()
		_, leave := start(t, cfg)
		ticker := time.NewTicker(20 * time.Millisecond)
		for deadline := time.After(time.Minute); ; {
			r := first.member().View().Node("second")
			if r.GetIncarnation() == incarnation+1 && r.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
				break
			}
			select {
			case <-ticker.C:
				continue
			case <-deadline:
				t.Errorf("the record of start %d is %v", incarnation+1, r)
			}
			break
		}
		ticker.Stop()
		leave()
	}
}
