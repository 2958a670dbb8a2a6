package client

import (
	"context"

	clientv1 "hawser/proto/client/v1"
)

// Degraded describes whether the current node is able to deliver publications.
type Degraded struct {
	// On is true while the node is degraded. Publications may not arrive, and commands may
	// fail with code 503. The connection stays open, and channels with history do not lose
	// any publications.
	On bool
	// Reason is a machine-readable cause. It is "nats" if the node cannot reach NATS,
	// "evicted" if the node was evicted from the cluster, "history" if history is
	// unavailable, "link" if publications without history may be lost between nodes,
	// or "region" if a shared channel is cut off from another region. Newer
	// servers may send other values.
	Reason string
}

// Degraded returns the status that the current node last reported. It returns the zero
// value if the client is disconnected or the node has not reported a status on this
// connection.
func (c *Client) Degraded() Degraded {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.health()
}

// blocksDelivery reports whether moving to another node could help with the given degraded
// status. Moving does not help if the reason is "history" or "region", which affect the whole
// cluster, or "link", which ends by itself.
func blocksDelivery(on bool, reason string) bool {
	return on && reason != "history" && reason != "region" && reason != "link"
}

// health returns the current node's status. The caller must hold c.mu.
func (c *Client) health() Degraded {
	if c.socket == nil {
		return Degraded{}
	}
	return c.socket.health
}

// handleDegraded records a node's status. It returns a callback that notifies the
// application. It returns nil if s is not the current socket.
func (c *Client) handleDegraded(s *socket, m *clientv1.Degraded) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.health = Degraded{}
	if m.On {
		s.health = Degraded{On: true, Reason: m.Reason}
	}
	if s != c.socket {
		return nil // the status is reported later, when s becomes the current socket
	}
	return c.healthCallback(c.health())
}

// notifyMove queues a callback that reports that the client has moved to another node. The
// callback also reports the new node's status.
func (c *Client) notifyMove(s *socket) {
	c.queue.push(func() func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		session, health := c.session, c.health()
		return c.addNotice(&c.moveNotices, func() {
			c.cfg.OnMove(c.life, session)
			c.notifyHealth(c.life, health)
		})
	})
}

// healthCallback returns a callback that calls notifyHealth with the given status, or nil. The
// caller must hold c.mu.
func (c *Client) healthCallback(now Degraded) func() {
	return c.addNotice(&c.healthNotices, func() { c.notifyHealth(c.life, now) })
}

// notifyHealth calls OnDegraded if the status has changed since the last call. It must run
// on the dispatch goroutine.
func (c *Client) notifyHealth(ctx context.Context, now Degraded) {
	if now == c.reportedHealth {
		return
	}
	c.reportedHealth = now
	c.cfg.OnDegraded(ctx, now)
}
