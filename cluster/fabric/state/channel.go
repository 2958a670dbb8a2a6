package state

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/statemap"
)

const (
	linger = 10 * time.Second // how long an unused copy is kept
	// firstCheck is the delay of the first comparison of a copy with the stream. The
	// subscription may not have reached every NATS server when the copy was loaded.
	firstCheck = time.Second
	// checkEvery is the shortest interval between comparisons of an idle copy with the stream.
	// Up to half of it is added at random.
	checkEvery = 30 * time.Second
)

// retryBackoff is the pause after a failed read or write.
var retryBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// A channel is the node's copy of one state channel and the requests that wait for it.
type channel struct {
	// Immutable after Store.findOrAdd.
	store *Store
	channelID
	checkEvery time.Duration
	timer      *time.Timer // schedules the next step

	// The worker changes these fields while it holds store.mu. See move.
	group         *group
	subject, live string

	// Guarded by store.mu.
	scheduled    bool // the channel is runnable or has a worker
	dirty        bool // another step is needed
	removed      bool
	suspect      bool // live messages may have been lost
	entered      bool // a session with ephemeral keys has entered
	arrivals     []*request
	inbox        []*nats.Msg
	inboxBytes   int
	watchers     int
	sessions     map[string]int // the number of times that each session has entered
	usedAt       time.Time
	currentUntil time.Time // until then, Watch can use the copy without a sync
	memoryBytes  int

	// The worker holds view while it changes these fields or the keys. It reads the log and
	// the epoch without the lock. view may be acquired while store.mu is held.
	view     sync.RWMutex
	log      *channelLog // nil until the channel is loaded
	epoch    string
	snapshot func() *clientv1.State // builds the snapshot message once

	// Owned by the worker.
	subscription *nats.Subscription
	created      int64 // Record.StreamCreated of the stream that the copy was loaded from
	reads        []*request
	writes       []*request // in the order of their arrival
	followers    []follower
	attempt      *attempt
	stale        bool // the copy must be synced before it is used for a write
	watched      bool
	checkAt      time.Time
	retryAt      time.Time
	backoff      time.Duration // 0 unless the last read or write failed
	holdUntil    time.Time     // when a write that has been postponed is due
	renewAt      time.Time
	leasesFrom   time.Time // leases do not end before this time
	clockReadAt  time.Time // see allowForClockStep
	compactFrom  time.Time // compaction is suspended until this time
	turns        turns
	joiner       joiner
}

// A follower waits for the end of a streaming key.
type follower struct {
	key   string
	ended chan<- error    // has room for one error; never closed
	gone  <-chan struct{} // closed when the follower has stopped waiting
}

// step does the work that is due, with at most one sync and one write.
func (c *channel) step() {
	inbox := c.collect()
	if c.hasMoved() {
		c.move()
	}
	for _, m := range inbox {
		c.handleLive(m)
	}
	now := time.Now()
	c.failRequests(func(r *request) bool { return now.Sub(r.arrived) >= requestTimeout }, errUnavailable)
	isActive := c.log != nil || len(c.reads)+len(c.writes) > 0
	if !now.Before(c.retryAt) && isActive {
		c.holdUntil = time.Time{}
		c.recordOutcome(c.advance(now))
	}
	c.finishReads()
	c.notifyFollowers()
	c.finishStep()
}

// collect takes over the requests and flags that other goroutines have left, and returns the
// live messages.
func (c *channel) collect() []*nats.Msg {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range c.arrivals {
		c.usedAt = r.arrived
		if r.kind == kindRead {
			c.reads = append(c.reads, r)
		} else {
			c.writes = append(c.writes, r)
		}
	}
	if c.suspect {
		c.stale, c.currentUntil, c.checkAt = true, time.Time{}, time.Time{}
	}
	if c.entered {
		c.renewAt = time.Time{}
	}
	inbox := c.inbox
	s.inboxBytes -= c.inboxBytes
	c.watched = c.watchers > 0
	c.arrivals, c.inbox, c.inboxBytes, c.dirty, c.suspect, c.entered = nil, nil, 0, false, false, false
	return inbox
}

func (c *channel) advance(now time.Time) error {
	if err := c.group.stream.CheckFence(c.tenant); err != nil {
		return err // the requests wait until this node learns of the tenant
	}
	if len(c.writes) > 0 && c.writes[0].kind == kindPurge {
		return c.purge()
	}
	hasUnverifiedRead := len(c.reads) > 0 && !c.reads[len(c.reads)-1].verified
	if c.stale || !now.Before(c.checkAt) || hasUnverifiedRead {
		if err := c.sync(); err != nil {
			return err
		}
	}
	if c.attempt != nil {
		return c.resolveAttempt()
	}
	now = time.Now()
	c.allowForClockStep(now, c.group.stream.Class().StateLease)
	return c.write(now)
}

// recordOutcome arranges a retry after a failure.
func (c *channel) recordOutcome(err error) {
	if err == nil {
		c.backoff = 0
		return
	}
	if errors.Is(err, errMemoryFull) {
		c.failRequests(func(*request) bool { return true }, err)
		return
	}
	s, now := c.store, time.Now()
	s.count.failures.Add(1)
	c.backoff = retryBackoff.Next(c.backoff)
	c.stale, c.retryAt = true, now.Add(c.backoff)
	if c.log != nil { // the owners of leases could probably not renew them either
		c.leasesFrom = c.retryAt.Add(c.group.stream.Class().StateLease / 2)
	}
	if errors.Is(err, errDamaged) {
		s.logDamage(c.group.stream, c.tenant, c.name)
		first := slices.IndexFunc(c.writes, func(r *request) bool { return r.kind == kindPurge })
		if first >= 0 {
			purge := c.writes[first]
			c.failRequests(func(r *request) bool { return r.kind != kindPurge && !r.arrived.After(purge.arrived) },
				errUnavailable)
		}
		return
	}
	s.cfg.Log.Debug("state channel will retry", "tenant", c.tenant, "channel", c.name, "err", err)
	c.group.stream.ScheduleCheck()
}

func (s *Store) logDamage(stream *history.Stream, tenant, channel string) {
	s.cfg.Log.Error("state channel cannot be loaded because its records were removed or modified outside hawser; purge the channel",
		"stream", stream.Name, "tenant", tenant, "channel", channel)
}

// finish completes a request that has been removed from its list.
func (c *channel) finish(r *request, p *clientv1.Position, err error) {
	s := c.store
	s.mu.Lock()
	s.countWaiting(c.tenant, r, -r.bytes)
	s.mu.Unlock()
	switch {
	case err == nil && r.kind == kindUpdate:
		s.count.updates.Add(1)
	case errors.Is(err, statemap.ErrRepeated):
		s.count.repeated.Add(1)
		p, err = &clientv1.Position{Incarnation: p.Incarnation, Seq: c.log.keys.VersionAfter(r.update, r.writer)}, nil
	case errors.Is(err, statemap.ErrForgotten):
		s.count.forgotten.Add(1)
	case errors.Is(err, errStorageFull) || errors.Is(err, errClientsFull):
		s.count.refusedStorage.Add(1)
		err = c.explainFull(err)
	case errors.Is(err, status.ErrDiskShare):
		s.cfg.OnPaused(c.tenant)
	case errors.Is(err, errMemoryFull):
		s.count.refusedMemory.Add(1)
	}
	if err != nil {
		p = nil
	}
	r.done(c, p, err)
}

// failRequests fails the oldest requests for as long as they are selected.
func (c *channel) failRequests(selects func(*request) bool, err error) {
	if c.attempt != nil && selects(c.writes[0]) {
		c.failAttempt(errUnknown)
	}
	for _, list := range [...]*[]*request{&c.reads, &c.writes} {
		for len(*list) > 0 && selects((*list)[0]) {
			c.finish(shift(list), nil, err)
		}
	}
}

// shift removes and returns the first request of a list.
func shift(list *[]*request) *request {
	r := (*list)[0]
	(*list)[0], *list = nil, (*list)[1:]
	return r
}

// markVerified records that the copy includes everything that was confirmed before the
// collected requests arrived.
func (c *channel) markVerified() {
	for _, list := range [...][]*request{c.reads, c.writes} {
		for i := len(list) - 1; i >= 0 && !list[i].verified; i-- {
			list[i].verified = true
		}
	}
}

func (c *channel) finishReads() {
	for len(c.reads) > 0 && c.reads[0].verified && !c.hasDeadlineBy(c.reads[0].arrived) {
		c.finish(shift(&c.reads), nil, nil)
	}
}

func (c *channel) notifyFollowers() {
	c.followers = slices.DeleteFunc(c.followers, func(f follower) bool {
		select {
		case <-f.gone:
			return true
		default:
		}
		err := c.log.keys.CheckStreaming(f.key)
		if err != nil {
			f.ended <- err
		}
		return err != nil
	})
}

// finishStep updates the memory accounts, and either sets the timer or removes the channel.
func (c *channel) finishStep() {
	s, now := c.store, time.Now()
	next, bytes, currentUntil := c.nextStep(now), channelBytes, time.Time{}
	if c.log != nil {
		bytes += 2 * c.log.keys.MemoryBytes() // the keys and their snapshot message
	}
	if c.log != nil && !c.stale {
		currentUntil = earliest(c.checkAt, c.nextDeadline())
	}
	s.mu.Lock()
	if c.watchers+len(c.arrivals)+len(c.reads)+len(c.writes)+len(c.followers) == 0 {
		until := c.usedAt.Add(linger)
		c.removed = c.log == nil || !now.Before(until)
		next = earliest(next, until)
	}
	if c.removed {
		bytes = 0
		s.inboxBytes -= c.inboxBytes
		delete(s.channels, c.channelID)
		delete(s.bySubject, c.live)
	}
	s.memory.Add(bytes-c.memoryBytes, c.tenant)
	c.memoryBytes, c.currentUntil = bytes, currentUntil
	c.dirty = c.dirty || !next.After(now)
	removed := c.removed
	s.mu.Unlock()
	if !removed {
		c.timer.Reset(next.Sub(now))
		return
	}
	c.timer.Stop()
	if c.subscription != nil {
		_ = c.subscription.Unsubscribe() // fails only if the NATS connection is closed
	}
}

// nextStep returns when the next step is due if nothing else happens.
func (c *channel) nextStep(now time.Time) time.Time {
	var next time.Time
	switch {
	case now.Before(c.retryAt):
		next = c.retryAt
	case c.stale || c.attempt != nil:
		return now
	case !c.holdUntil.IsZero():
		next = c.holdUntil
	case len(c.writes) > 0 || c.wantsCompaction(now):
		return now
	default:
		next = earliest(c.checkAt, c.nextUpkeep(now))
	}
	for _, list := range [...][]*request{c.reads, c.writes} {
		if len(list) > 0 {
			next = earliest(next, list[0].arrived.Add(requestTimeout))
		}
	}
	return next
}

// earliest returns the earlier of two times. The zero time stands for never.
func earliest(a, b time.Time) time.Time {
	isEarlier := !b.IsZero() && b.Before(a)
	if a.IsZero() || isEarlier {
		return b
	}
	return a
}

// postponeCheck records that the copy has just been found to be current.
func (c *channel) postponeCheck() {
	if c.checkAt.IsZero() {
		c.checkAt = time.Now().Add(firstCheck)
	} else {
		c.checkAt = time.Now().Add(c.checkEvery + rand.N(c.checkEvery/2))
	}
}

// handleLive processes a claim or a republished record.
func (c *channel) handleLive(m *nats.Msg) {
	if c.log == nil {
		return // the load starts later, so it includes the record
	}
	if text := m.Header.Get(headerClaim); text != "" {
		c.turns.handleClaim(text, c.store.writer, c.log)
		return
	}
	stored, ok := streams.ReadMessage(m)
	if !ok {
		return
	}
	switch r, err := decodeMessage(&stored); {
	case err != nil || r.StreamCreated != c.created:
		c.stale = true
	case c.log.isFollowedBy(r), r.Purge && r.seq > c.log.seq:
		c.apply(r)
	case !c.log.includes(r):
		c.stale = true
	}
}
