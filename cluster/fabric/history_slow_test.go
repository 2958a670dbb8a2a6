//go:build slow

package fabric

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
)

func TestStreamIsMadeAndUpdated(t *testing.T) {
	t.Parallel()
	ns := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() })
	cfg := externalConfig(ns.ClientURL())
	cfg.Classes = history.Classes{historyClass("h.>")}
	var leads sync.Map
	cfg.Reconcile = func() bool { _, yes := leads.Load("yes"); return yes }
	s := newStory(t)
	f := openFabric(t, cfg, s)
	natstest.Eventually(t, "the stream is missing", func() bool {
		return strings.Contains(fmt.Sprint(f.history.Ready()), "waiting for the leader node to create it")
	})
	_, err := tryFollow(t, f, s, "h.room")
	wantError(t, err, status.CodeUnavailable, true)
	wantError(t, publish(f, "acme", "h.room", nil), status.CodeUnavailable, true)
	eventuallyReady(t, f) // channels without history work
	leads.Store("yes", true)
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	say(t, f, "h.room", "1")
	closeFabric(t, f)

	cfg.Classes[0].HistoryMessages = 7
	f = openFabric(t, cfg, s)
	eventuallyStored(t, f)
	nc := natstest.Connect(t, ns.ClientURL())
	info := natstest.StreamOf(t, nc, "HW_hw_h_all").CachedInfo()
	if info.Config.MaxMsgsPerSubject != 7 {
		t.Errorf("got %d messages, want 7", info.Config.MaxMsgsPerSubject)
	}
	wantFetch(t, catchUp(t, f, "h.room", p), "1")
	closeFabric(t, f)
	nc.Close()
}
