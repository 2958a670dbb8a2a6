package client

import (
	"net"
	"testing"
)

// closeHook is a connection that calls a function when it is closed.
type closeHook struct {
	net.Conn
	onClose func()
}

func (h closeHook) Close() error {
	h.onClose()
	return nil
}

// TestAbandonedSocketIsClosedWithoutTheLock covers connections from Config.Dial whose Close
// blocks or calls the client.
func TestAbandonedSocketIsClosedWithoutTheLock(t *testing.T) {
	c, unlocked := new(Client), false
	c.socket = &socket{quit: make(chan struct{}), wire: &wire{Conn: closeHook{onClose: func() {
		if unlocked = c.mu.TryLock(); unlocked {
			c.mu.Unlock()
		}
	}}}}
	c.abandonSocket(c.socket)
	if !unlocked || !c.held {
		t.Errorf("got closed without the lock %v, commands held %v; want both", unlocked, c.held)
	}
}
