//go:build slow

package fabric

import (
	"fmt"
	"testing"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

// TestBurstToIndirectStream verifies that a burst that is larger than the publish queue
// reaches a replicated indirect stream completely and in order.
func TestBurstToIndirectStream(t *testing.T) {
	skipShort(t)
	const burst = 1000
	c := &inside{t: t}
	var nodes []*Fabric
	for i := range 3 {
		nodes = append(nodes, c.open(fmt.Sprint("n", i), func(cfg *Config) {
			cfg.Classes, cfg.PendingPublishes = history.Classes{retaining("chat:*", burst), historyClass(">")}, 64
			cfg.Forward = func() bool { return i == 0 }
		}))
	}
	f := nodes[2]
	awaitCopies(t, f, 3)
	eventuallyStored(t, f)
	nc := natstest.Connect(t, f.URL())
	natstest.Eventually(t, "the first node forwards", func() bool {
		_, err := nc.Request("hw.pub.acme.chat:first", nil, time.Second)
		return err == nil
	})
	for i := range burst {
		if err := nc.Publish("hw.pub.acme.chat:a.b", []byte(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	var stored []*clientv1.Publication
	natstest.Eventually(t, "all publications are stored", func() bool {
		stored = turn(t, f, &clientv1.GetHistory{Channel: "chat:a.b", Limit: burst}).h.GetPublications()
		return len(stored) == burst
	})
	for i, p := range stored {
		if string(p.Data) != fmt.Sprint(i) {
			t.Fatalf("publication %d is %s", i, p.Data)
		}
	}
}
