package actors

import (
	"testing"
	"time"
)

// TestMoveKeepsURL verifies that a move request for a client behind a proxy does not
// contain a node's URL.
func TestMoveKeepsURL(t *testing.T) {
	w := newWorld(t, nil)
	client := w.dial("ann")
	client.connected()
	client.take()
	client.conn.keepsURL = true
	shared := moveTo("ws://10.0.0.2:8080", 10*time.Second)
	client.conn.Move(shared)
	client.wants(`{"move":{"node":"n2","within_ms":10000,"reason":"drain"}}`)
	if shared.GetUrl() == "" {
		t.Error("Move has changed its argument")
	}
}
