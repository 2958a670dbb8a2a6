package check

import (
	"strings"
	"time"

	"hawser/sim/event"
)

// tenants checks invariant I10: tenants are isolated from each other.
type tenants struct {
	*runState
	*verdict
	homes map[string]string // each client's tenant, taken from the client's first subscription
}

func newTenants(s *runState, v *verdict) Checker {
	return &tenants{s, v, make(map[string]string)}
}

func (c *tenants) Observe(e *event.Event) {
	tenant, _, _ := strings.Cut(e.Channel, "/")
	switch e.Kind {
	case event.Subscribed:
		if c.homes[e.Client] == "" {
			c.homes[e.Client] = tenant
		}
	case event.Delivered:
		c.countChecks(1)
		if home := c.homes[e.Client]; home != "" && home != tenant {
			c.recordViolation("%s in tenant %s received %s from %s", e.Client, home, e.ID, e.Channel)
		} else if p := c.ledger.delivery.post; p != nil && p.channel != e.Channel {
			c.recordViolation("client %s on channel %s received publication %s, which was published to %s", e.Client, e.Channel, e.ID, p.channel)
		}
	}
}

// Finish implements Checker.
func (*tenants) Finish(time.Duration) {}
