//go:build slow

package handover

import (
	"context"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestBinaryFallback verifies that an upgrade carries an event stream with the binary subprotocol. Release 0.5.0
// cannot serve such a stream, so a rollback must close it, and the client must continue with JSON.
func TestBinaryFallback(t *testing.T) {
	t.Parallel()
	_, old := harness.Releases[4].Build(t)
	n := startNode(t, false, harness.Setup{Config: baseConfig,
		Errors: []string{"cannot restore some connections after the upgrade; closing them"}})
	c, got := harness.DialSDK(t, n.Process, client.Config{Dial: new(harness.Firewall).Dial}), new(harness.Sink)
	if _, err := c.Subscribe(testkit.Context(t), "room.a",
		func(_ context.Context, p client.Publication) { got.Add(p.Data) }); err != nil {
		t.Fatal(err)
	}
	n.upgrade(1, 0)
	text, number := []byte("plain text"), []byte("1")
	if err := c.Publish(testkit.Context(t), "room.a", text); err != nil {
		t.Fatal(err)
	}
	got.Want(t, text)

	n.install(old)
	n.upgrade(0, 1)
	if err := harness.DialSDK(t, n.Process, client.Config{}).Publish(testkit.Context(t), "room.a", number); err != nil {
		t.Fatal(err)
	}
	got.Want(t, text, number)
}
