//go:build slow

package integration

import (
	"fmt"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/lagtest"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

// A burst of publications once ended the epoch, because a node took its positions from a follower and compared them with
// the leader.
func TestLaggingLeaderIsNoLoss(t *testing.T) {
	for name, isEmbedded := range map[string]bool{"embedded": true, "external": false} {
		t.Run(name, func(t *testing.T) {
			trio := lagtest.NewTrio(t, isEmbedded)
			var nodes []*fabric.Fabric
			var stories []*fabrictest.Story
			for i := range trio.URLs {
				cfg, s := fabrictest.StoredConfig(t), fabrictest.NewStory(t)
				cfg.NodeID, cfg.Classes[0].Replicas, cfg.Reconcile = fmt.Sprint("n", i), len(trio.URLs), func() bool { return i == 0 }
				if cfg.URL = trio.URLs[i]; isEmbedded {
					cfg.Embedded.Listen, cfg.Embedded.StoreDir, cfg.Embedded.Cluster = "127.0.0.1:0", t.TempDir(), trio.Clusters[i]
				}
				nodes, stories = append(nodes, fabrictest.Open(t, cfg, s)), append(stories, s)
			}
			for i, f := range nodes {
				fabrictest.EventuallyStored(t, f)
				fabrictest.Follow(t, f, stories[i], "h.room")
			}
			fabrictest.Say(t, nodes[0], "h.room", "0") // a repair that starts at a message needs no proof from the slow leader
			for _, s := range stories {
				s.Wait("h.room", "0")
			}
			lag := lagtest.Start(trio, nodes, fabric.ServerOf, "HW_hw_h_all", "hw.pub.acme.h.other", &nats.Msg{Subject: "hw.pub.acme.h.room", Data: []byte("1")})
			leader := nodes[lag.Leader]
			epoch := leader.Streams()[0].Epoch
			checkAll := func() {
				for _, f := range nodes {
					f.Parts().CheckChannels()
				}
			}
			natstest.Eventually(t, "a node reads the publication from a follower", func() bool {
				checkAll()
				return slices.ContainsFunc(stories, func(s *fabrictest.Story) bool { return len(s.Snapshot("h.room").Texts) > 1 })
			})
			remaining := lag.Remaining() // meanwhile, a third of the checks reach the leader
			natstest.Eventually(t, "the leader stores a part of the burst", func() bool {
				checkAll()
				return lag.Remaining()+160 < remaining
			})
			ahead := &clientv1.Position{Incarnation: epoch, Seq: lag.End}
			if got := fabrictest.CatchUp(t, leader, "h.room", ahead); isEmbedded && !got.Recovered && got.Err == nil {
				t.Error("a client that moves to the leader's node is told of a gap")
			}
			if lag.Remaining() == 0 {
				t.Fatal("the leader has caught up too early")
			}
			lag.CatchUp()
			fabrictest.Say(t, leader, "h.room", "2")
			for i, s := range stories {
				s.Wait("h.room", "0", "1", "2")
				if got := nodes[i].Streams()[0].Epoch; got != epoch {
					t.Errorf("node %d has the epoch %s, want %s", i, got, epoch)
				}
			}
			fabrictest.WantFetch(t, fabrictest.CatchUp(t, leader, "h.room", ahead), "2")
			invalid := &clientv1.Position{Incarnation: epoch, Seq: 2 * lag.End}
			if got := fabrictest.CatchUp(t, leader, "h.room", invalid); got.Recovered || got.Err != nil {
				t.Errorf("a position that no replica has reached: got %+v, want not recovered", got)
			}
		})
	}
}
