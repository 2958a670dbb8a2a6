//go:build slow

package handover

import (
	"context"
	"fmt"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestBinaryFallback verifies that an event stream with the binary subprotocol stays open through an upgrade, a rollback
// to the previous release and another upgrade.
func TestBinaryFallback(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	n := startNode(t, false, harness.Setup{Config: baseConfig})
	c, got := harness.DialSDK(t, n.Process, client.Config{Dial: new(harness.Firewall).Dial}), new(harness.Sink)
	if _, err := c.Subscribe(testkit.Context(t), "room.a",
		func(_ context.Context, p client.Publication) { got.Add(p.Data) }); err != nil {
		t.Fatal(err)
	}
	var sent [][]byte
	for _, binary := range []string{harness.HawserBinary(t), old, harness.HawserBinary(t)} {
		n.install(binary)
		n.upgrade(1, 0)
		text := fmt.Appendf(nil, "plain text %d", len(sent))
		if err := c.Publish(testkit.Context(t), "room.a", text); err != nil {
			t.Fatal(err)
		}
		sent = append(sent, text)
		got.Want(t, sent...)
	}
}
