package state

import (
	"fmt"
	"maps"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
)

// removedEpoch is the epoch of the empty copy that replaces the keys of a removed tenant.
const removedEpoch = "removed"

// UpdateTenants moves the channels of new and removed tenants to their streams. It does not
// block.
func (s *Store) UpdateTenants() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.sweepsTenants && !s.closed {
		s.sweepsTenants = true
		s.loops.Go(s.sweepTenantsLoop)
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

// hasMoved reports whether the channel's tenant now uses another stream. The caller must hold
// store.mu or be the worker.
func (c *channel) hasMoved() bool {
	return c.store.cfg.History.Of(c.group.stream, c.tenant) != c.group.stream
}

// move switches the channel to the current stream of its tenant. The next sync finds another
// epoch and loads the channel again.
func (c *channel) move() {
	s, old := c.store, c.group
	s.mu.Lock()
	g := s.groupOf(s.cfg.History.Of(old.stream, c.tenant))
	rest := c.subject[len(old.stored):]
	delete(s.bySubject, c.live)
	c.group, c.subject, c.live, c.currentUntil = g, g.stored+rest, g.live+rest, time.Time{}
	s.bySubject[c.live] = c
	s.mu.Unlock()
	if c.subscription != nil {
		_ = c.subscription.Unsubscribe() // fails only if the link is closed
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

// sweepTenantsLoop is like sweepLoop, but for the streams of all registered tenants.
func (s *Store) sweepTenantsLoop() {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	sweepers := map[*history.Stream]*sweeper{}
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-ticker.C:
		}
		last := sweepers
		sweepers = map[*history.Stream]*sweeper{}
		for _, stream := range s.cfg.History.TenantStreams() {
			if !stream.Class.IsState() || !s.cfg.IsLeader() || s.ctx.Err() != nil {
				continue
			}
			if sweepers[stream] = last[stream]; last[stream] == nil {
				sweepers[stream] = new(sweeper)
			}
			s.sweepNow(newGroup(stream), sweepers[stream])
		}
	}
}
