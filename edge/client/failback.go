package client

import (
	"context"
	"slices"
	"time"

	"hawser/edge/client/machine"
)

// failbackWithin is how long running calls may continue on the old connection after a
// move that the server did not request.
const failbackWithin = 30 * time.Second

// Group returns the priority group of the current or most recent connection. Group 0 consists
// of Config.URL and Config.MoreURLs, and group n is Config.FailoverURLs[n-1].
func (c *Client) Group() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.groups.active
}

// notifyGroup queues a call to OnGroup if the group has changed. It returns the group of s.
func (c *Client) notifyGroup(s *socket) int {
	c.mu.Lock()
	group, reported := c.groups.active, c.groups.reported
	c.mu.Unlock()
	if group != reported {
		c.cfg.Logger.Info("client connected to another URL group", "group", group)
		c.queue.push(func() func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.groups.reported = group
			return c.addNotice(&c.groupNotices, func() { c.cfg.OnGroup(c.life, group) })
		})
	}
	return group
}

// retryDelay returns the delay before the next attempt, which may go to another group.
func (c *Client) retryDelay(e machine.StartRetryTimer) time.Duration {
	backoff := c.jitter(e.Jitter)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.groups.current
	delay := c.groups.planRetry(time.Now(), e.Floor, backoff)
	if after := c.groups.current; after != before {
		// The client tries HTTP streaming after every few blocked handshakes. Each group has its
		// own count, because otherwise all streaming attempts could go to the group that is down.
		c.idleWays[before], c.way = c.way, c.idleWays[after]
	}
	return delay
}

// monitorPreferred checks the groups with a higher priority than "own", the group of s, until
// ctx ends. If two consecutive checks find the same group healthy, it starts a move there.
func (c *Client) monitorPreferred(ctx context.Context, s *socket, own int) {
	timer := stoppedTimer()
	defer timer.Stop()
	for previous := own; ; {
		c.mu.Lock()
		timer.Reset(c.groups.checkInterval(time.Now(), c.cfg.FailbackAfter, c.rand))
		c.mu.Unlock()
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		group, t := c.findHealthy(ctx, own, s.streams)
		if group == own || group != previous {
			previous = group
			continue
		}
		previous = own
		c.mu.Lock()
		c.groups.recordFailback(time.Now(), group, t)
		c.mu.Unlock()
		c.post(machine.MoveRequested{Attempt: s.attempt, To: machine.Destination{Failback: true, Group: group, Within: failbackWithin}})
	}
}

// findHealthy returns the first group before "own" that has a healthy URL, and that URL. It
// returns "own" if there is no such group.
func (c *Client) findHealthy(ctx context.Context, own int, streams bool) (int, target) {
	for group := range own {
		c.mu.Lock()
		urls := slices.Clone(c.groups.routes[group].order)
		c.mu.Unlock()
		for _, t := range urls {
			if ctx.Err() == nil && c.checkHealth(ctx, t, streams) {
				return group, t
			}
		}
	}
	return own, target{}
}
