//go:build slow

package fabric

import (
	"testing"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
)

// TestElectionsAreAnnounced verifies the subject on which a node learns of a stream's new leader.
func TestElectionsAreAnnounced(t *testing.T) {
	t.Parallel()
	cluster := newTrio(t)
	cfg := externalConfig(cluster.urls())
	cfg.Classes = history.Classes{historyClass("h.>")}
	f := openFabric(t, cfg, newStory(t))
	eventuallyStored(t, f)
	nc, stream := f.endpoint.Control.Connection, f.history.All()[0].Name
	elections, err := nc.SubscribeSync("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED." + stream)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "a new leader is announced", func() bool {
		_, _ = nc.Request("$JS.API.STREAM.LEADER.STEPDOWN."+stream, nil, natstest.Patience/10) // fails during an election
		_, err := elections.NextMsg(natstest.Patience / 10)
		return err == nil
	})
}
