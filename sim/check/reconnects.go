package check

import (
	"time"

	"hawser/sim/event"
)

// reconnectWithin is the minimum time that clients are given to reconnect and catch up.
const reconnectWithin = 30 * time.Second

// reconnects checks invariant L2: clients reconnect and catch up after the last fault.
type reconnects struct {
	*runState
	*verdict
	once
}

func newReconnects(s *runState, v *verdict) Checker {
	c := &reconnects{runState: s, verdict: v}
	c.once = once{verdict: v, within: s.times.reconnectLimit(), check: c.checkAllClients}
	return c
}

func (c *reconnects) Observe(e *event.Event) {
	c.once.Observe(e)
	if e.Kind == event.Settled {
		c.checkOnline(reconnectWithin) // also check clients that disconnected after the last fault
	}
}

// checkAllClients verifies that every client has reconnected and caught up after the last
// fault.
func (c *reconnects) checkAllClients() {
	c.checkOnline(0)
	for _, r := range c.ledger.allReaders() {
		if c.hostile[r.client] || !r.subscribed || !c.Client(r.client).Online {
			continue
		}
		if due, ok := c.ledger.lastDue(r, c.Healed.At); ok {
			c.countChecks(1)
			if due.epoch == r.at.epoch && due.seq > r.at.seq {
				c.recordViolation("client %s on channel %s is still at position %s, but %s was stored at %s before the last fault ended at %.3fs", r.client, r.channel, r.at, due.id, due.position, c.Healed.At.Seconds())
			}
		}
	}
}

// checkOnline reports the clients that have been disconnected for at least the given
// duration.
func (c *reconnects) checkOnline(least time.Duration) {
	clients := c.Clients()
	for _, name := range sortedKeys(clients) {
		who := clients[name]
		if !who.EverConnected || who.Ended || c.hostile[name] {
			continue
		}
		since := max(who.Changed, c.Healed.At)
		if least == 0 {
			c.countChecks(1)
			since = c.Healed.At
			if who.Changed > since {
				continue // the client disconnected after the last fault
			}
		}
		if !who.Online && c.Now-since >= least {
			c.recordViolation("%s has been disconnected since %.3fs, although the last fault ended at %.3fs", name, who.Changed.Seconds(), c.Healed.At.Seconds())
		}
	}
}
