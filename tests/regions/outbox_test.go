//go:build slow

package regions

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestOutbox runs rows in west for channels whose home is east, through a partition and a crash. A client
// at the home publishes on the same channel several times in each round trip.
func TestOutbox(t *testing.T) {
	t.Parallel()
	const config = `
auth: {allow_anonymous: true}
edge: {rate_messages: 0}
channels:
  - {pattern: "chat", subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 100000, home: east}
  - {pattern: "board", subscribe: allow, class: state, home: east}
  - {pattern: "local", subscribe: allow, class: history}
`
	db := harness.StartPostgres(t)
	p := startPair(t, setup{RoundTrip: 40 * time.Millisecond, Config: config, Errors: harness.EvictionErrors})
	east, west := p.East.Nodes[0], p.West.Nodes[0]
	enable := func() {
		west.Configure(config + fmt.Sprintf("outbox: {url: %q, tenants: [demo]}", db.URL()))
		west.Signal(syscall.SIGHUP)
	}
	sdk, local := harness.DialSDK(t, east.Process, client.Config{}), newHomeReader(t, west, "local")
	chat := harness.SubscribeSDK(t, sdk, "chat")
	rows := func() (all []string) {
		for _, data := range chat.All() {
			if string(data) != "0" {
				all = append(all, string(data))
			}
		}
		return all
	}
	ctx, cancel := context.WithCancel(t.Context())
	var publisher sync.WaitGroup
	defer publisher.Wait()
	defer cancel()
	publisher.Go(func() {
		for range ticks.Each(ctx, 10*time.Millisecond) {
			_, _ = sdk.PublishWith(ctx, "chat", []byte("0"), client.PublishOptions{}) // only competes with the rows
		}
	})
	db.Run(t, `SELECT hawser.publish('demo', 'chat', to_jsonb(n)),
		hawser.enqueue('update', '{"tenant":"demo","channel":"board","ops":[{"op":"increment","key":"n","data":1}]}') FROM generate_series(1, 80) n`)
	enable()
	testkit.Eventually(t, "the first rows arrive", func() bool { return len(rows()) >= 10 })
	p.cut()
	db.Run(t, "SELECT hawser.publish('demo', 'local', '1')")
	local.expect("local", "1")
	p.heal()
	testkit.Eventually(t, "more rows arrive", func() bool { return len(rows()) >= 40 })
	p.West.Crash(west)
	// As if the message IDs had expired.
	db.Run(t, `UPDATE hawser.outbox SET params = params || jsonb_build_object('idempotency_key', id::text) WHERE method = 'publish'`)
	p.West.Start(west)
	enable()
	db.AwaitEmpty(t)
	if !testkit.Poll(func() bool { return slices.Equal(rows(), countTo(80)) }) {
		t.Errorf("got %v, want each number up to 80 once", rows())
	}
	board, err := sdk.Watch(testkit.Context(t), "board")
	if err != nil {
		t.Fatal(err)
	}
	if all, _ := board.Snapshot(); string(all["n"].Data()) != "80" {
		t.Errorf("got %s increments, want 80", all["n"].Data())
	}
}
