package client

import (
	"context"
	"time"

	clientv1 "hawser/proto/client/v1"
)

type ephemeralKey struct{ channel, key string }

// waitingSets holds the calls that wait to set one ephemeral key. Only the newest is sent.
type waitingSets struct {
	// Guarded by Client.mu.
	newest  *clientv1.ClientMessage
	replace context.CancelFunc // stops the wait of the newest call

	done   chan struct{} // closed by the newest call after it has set the result
	answer *clientv1.ServerMessage
	err    error
}

// sendEphemeral sends an update that sets one ephemeral key, unless a later one replaces it first.
func (c *Client) sendEphemeral(ctx context.Context, m *clientv1.ClientMessage) (*clientv1.ServerMessage, error) {
	key := ephemeralKey{m.GetUpdate().Channel, m.GetUpdate().Ops[0].Key}
	waiting, replace := context.WithCancel(ctx)
	defer replace()
	sets := c.addSet(key, m, replace)
	err := c.awaitSpareRate(waiting, m)
	if c.takeSet(key, sets, m) {
		defer close(sets.done)
		if sets.err = err; err == nil {
			sets.answer, sets.err = c.call(ctx, m)
		}
		return sets.answer, sets.err
	}
	select {
	case <-sets.done:
		return sets.answer, sets.err
	case <-ctx.Done():
		return nil, markUnsent(context.Cause(ctx))
	}
}

func (c *Client) addSet(key ephemeralKey, m *clientv1.ClientMessage, replace context.CancelFunc) *waitingSets {
	c.mu.Lock()
	defer c.mu.Unlock()
	sets := c.ephemeral[key]
	if sets == nil {
		sets = &waitingSets{done: make(chan struct{})}
		c.ephemeral[key] = sets
	} else {
		sets.replace()
	}
	sets.newest, sets.replace = m, replace
	return sets
}

// takeSet reports whether m is the newest of the sets. It can then no longer be replaced.
func (c *Client) takeSet(key ephemeralKey, sets *waitingSets, m *clientv1.ClientMessage) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sets.newest == m {
		delete(c.ephemeral, key)
	}
	return sets.newest == m
}

// awaitSpareRate waits until m can be sent without using the part of the rate limit that is reserved
// for other commands.
func (c *Client) awaitSpareRate(ctx context.Context, m *clientv1.ClientMessage) error {
	for {
		s, err := c.awaitTurn(ctx, m)
		if err != nil {
			return err
		}
		delay := s.spareDelay(time.Now())
		if delay == 0 {
			return nil
		}
		if err := sleep(ctx, delay); err != nil {
			return markUnsent(err)
		}
	}
}

// spareDelay returns 0 if a disposable command may be sent now, and otherwise when to ask again.
func (s *socket) spareDelay(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pace.hasSpareToken(now) {
		return 0
	}
	return s.pace.tokenInterval()
}
