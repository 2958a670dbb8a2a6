package state

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
)

// removedEpoch is the epoch of the empty copy that replaces the keys of a removed tenant.
const removedEpoch = "removed"

// MoveChannels moves the channels to their streams after the tenants or the classes have changed. It does not
// block.
func (s *Store) MoveChannels() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stream := range s.cfg.History.StateStreams() {
		s.groupOf(stream) // Stats reports the usage of each group
	}
	maps.DeleteFunc(s.groups, func(stream *history.Stream, _ *group) bool { return stream.Refusal() != nil })
	for _, c := range s.channels {
		if c.hasMoved() {
			s.schedule(c)
		}
	}
}

// groupOf returns the group of a stream. The caller must hold mu.
func (s *Store) groupOf(stream *history.Stream) *group {
	if s.groups[stream] == nil {
		s.groups[stream] = newGroup(stream)
	}
	return s.groups[stream]
}

func newGroup(stream *history.Stream) *group {
	g := &group{stream: stream}
	g.stored, g.live = stream.StateSubjects()
	return g
}

// hasMoved reports whether the channel now belongs in another stream. The caller must hold
// store.mu or be the worker.
func (c *channel) hasMoved() bool {
	return c.currentStream() != c.group.stream
}

// currentStream returns the stream in which the channel belongs. A channel that is no longer a state
// channel keeps its stream until its copy expires.
func (c *channel) currentStream() *history.Stream {
	h := c.store.cfg.History
	return h.Of(cmp.Or(h.FindState(c.name), c.group.stream), c.tenant)
}

// move switches the channel to its current stream. The next sync finds another
// epoch and loads the channel again.
func (c *channel) move() {
	s, old := c.store, c.group
	s.mu.Lock()
	g := s.groupOf(c.currentStream())
	rest := c.subject[len(old.stored):]
	delete(s.bySubject, c.live)
	c.group, c.subject, c.live, c.currentUntil = g, g.stored+rest, g.live+rest, time.Time{}
	s.bySubject[c.live] = c
	s.mu.Unlock()
	if c.subscription != nil {
		_ = c.subscription.Unsubscribe() // fails only if the NATS connection is closed
	}
	c.subscription, c.created, c.stale, c.retryAt, c.checkAt, c.turns = nil, 0, true, time.Time{}, time.Time{}, turns{}
	if c.attempt != nil {
		c.failAttempt(errUnknown)
	}
	if old.stream.Refusal() == status.ErrTenantRemoved || g.stream.Refusal() == status.ErrTenantRemoved {
		// A later tenant with the same name must receive neither the keys nor the waiting updates.
		c.failRequests(func(r *request) bool { return r.stream != g.stream }, status.ErrTenantRemoved)
		if c.log != nil {
			c.replace(emptyLog(), removedEpoch)
		}
	}
}

// confirmWrite reports whether a stored write may be acknowledged. See history.Stream.ConfirmWrite.
func (c *channel) confirmWrite() bool {
	result := make(chan *status.Error, 1)
	c.group.stream.ConfirmWrite(c.tenant, func(err *status.Error) { result <- err })
	select {
	case err := <-result:
		return err == nil
	case <-c.store.ctx.Done():
		return false
	}
}

// explainFull replaces an error about full storage with one that names the tenant's limit, if
// that limit is the cause.
func (c *channel) explainFull(err error) error {
	limit := c.group.stream.TenantLimit()
	if limit == 0 {
		return err
	}
	if refused := c.store.cfg.OnTenantLimit; refused != nil {
		refused(c.tenant)
	}
	advice := "delete keys or increase the limit"
	if err == error(errClientsFull) {
		advice = "clients can only delete keys and end streaming keys"
	}
	return status.Unavailable(fmt.Sprintf("the tenant has reached its limit state_bytes of %d; %s", limit, advice))
}
