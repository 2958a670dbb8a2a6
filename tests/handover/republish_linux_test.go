//go:build slow

package handover

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestQuietRepublishingStream upgrades a client node and a core node. A backend's stream republishes on hw.fire, and
// receives a channel's first messages only when the subscriber's node has paused.
func TestQuietRepublishingStream(t *testing.T) {
	s := startCoreSite(t, 1)
	backend, err := nats.Connect(s.Nodes[0].NATS)
	must(t, err)
	defer backend.Close()
	api, err := jetstream.New(backend)
	must(t, err)
	_, err = api.CreateStream(testkit.Context(t), jetstream.StreamConfig{
		Name:      "ORDERS",
		Subjects:  []string{"orders.*"},
		Replicas:  3,
		MaxBytes:  1 << 20,
		RePublish: &jetstream.RePublish{Source: "orders.*", Destination: "hw.fire.demo.fire.{{wildcard(1)}}"},
	})
	must(t, err)

	for _, n := range []*harness.Node{s.Nodes[3], s.Nodes[2]} {
		var mu sync.Mutex
		var sent, got []string
		c, _ := s.join(t, n)
		_, err := c.Subscribe(testkit.Context(t), "fire."+n.ID, func(_ context.Context, p client.Publication) {
			mu.Lock()
			defer mu.Unlock()
			got = append(got, string(p.Data))
		})
		must(t, err)

		s.delayStart(n, "sleep 2")
		attempts := 0
		s.runCommand(func() {
			if n.Log.Count("starting the new binary") == 0 || n.Log.Count("upgraded in place") > 0 {
				return
			}
			attempts++
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := api.Publish(ctx, "orders."+n.ID, []byte(strconv.Itoa(attempts))); err == nil {
				sent = append(sent, strconv.Itoa(attempts))
			}
		}, "node", "upgrade", n.ID)

		var missing []string
		testkit.Poll(func() bool {
			mu.Lock()
			defer mu.Unlock()
			missing = slices.DeleteFunc(slices.Clone(sent), func(m string) bool { return slices.Contains(got, m) })
			return len(missing) == 0
		})
		if len(sent) == 0 || len(missing) > 0 {
			t.Errorf("%s: of %d acknowledged messages, these are missing: %v", n.ID, len(sent), missing)
		}
	}
}
