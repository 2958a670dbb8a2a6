package state

import (
	"context"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
)

// requestTimeout is how long a request may wait. A step that has begun can add ioTimeout, and
// the sum stays within the clients' timeout of 10s.
const requestTimeout = 7500 * time.Millisecond

type requestKind uint8

const (
	kindRead    requestKind = iota // waits until the copy is verified and has no expired keys
	kindUpdate                     // stores an update
	kindRelease                    // deletes the ephemeral keys of writer.Session
	kindPurge                      // deletes all keys
)

// A request is a call that waits for the worker of its channel.
type request struct {
	kind   requestKind
	update *clientv1.Update
	writer statemap.Writer
	// subscribes is true for a read that serves a client's subscription.
	subscribes bool
	// done is called on the worker. If err is nil, it may read the copy of c.
	done func(c *channel, p *clientv1.Position, err error)

	stream   *history.Stream // the tenant's stream when the request arrived
	arrived  time.Time
	bytes    int
	verified bool
}

// share returns the part of the limits that the request may use.
func (r *request) share() float64 {
	isClientUpdate := r.kind == kindUpdate && r.writer.Session != ""
	if r.subscribes || isClientUpdate {
		return clientShare
	}
	return backendShare
}

// submit passes a request to the worker of a channel, or fails it.
func (s *Store) submit(tenant, name string, r *request) {
	err := error(errNotState)
	if s != nil {
		err = s.enqueue(tenant, name, r)
	}
	if err != nil {
		r.done(nil, nil, err)
	}
}

func (s *Store) enqueue(tenant, name string, r *request) error {
	r.arrived, r.bytes = time.Now(), requestBytes+statemap.UpdateBytes(r.update)+operationBytes*len(r.update.GetOps())
	session := r.writer.Session
	if !s.Link.IsConnected() && !s.mayReconnect() {
		return status.ErrDown
	}
	if check := s.cfg.CheckRoute; check != nil && r.kind == kindUpdate {
		if err := check(name); err != nil {
			return err
		}
	}
	r.stream = s.cfg.History.Of(s.cfg.History.FindState(name), tenant)
	if r.stream == nil {
		if s.isChanging(name) {
			return status.ErrRuleChanging
		}
		return errNotState
	}
	if err := r.stream.Refusal(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.kind == kindUpdate && session != "" && s.bySession.Held(session)+r.bytes > maxSessionBytes:
		s.count.refusedWaiting.Add(1)
		return errSessionFull
	case !s.waiting.hasRoom(tenant, r.bytes, r.share()):
		s.count.refusedWaiting.Add(1)
		return errWaitingFull
	}
	c, err := s.findOrAdd(r.stream, tenant, name, r.share())
	if err != nil {
		return err
	}
	s.countWaiting(tenant, r, r.bytes)
	c.arrivals = append(c.arrivals, r)
	s.schedule(c)
	return nil
}

func (s *Store) mayReconnect() bool { return s.cfg.MayReconnect != nil && s.cfg.MayReconnect() }

// countWaiting adds n to the waiting bytes. The caller must hold mu.
func (s *Store) countWaiting(tenant string, r *request, n int) {
	s.waiting.Add(n, tenant)
	if r.writer.Session != "" {
		s.bySession.Add(n, r.writer.Session)
	}
}

// visit calls fn while it holds mu, if the node has the channel.
func (s *Store) visit(tenant, name string, fn func(*channel)) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.channels[channelID{tenant, name}]; c != nil {
		fn(c)
	}
}

// Watch implements ports.States.
func (s *Store) Watch(tenant, name string, ready func(error)) {
	var loaded bool
	s.visit(tenant, name, func(c *channel) {
		isCurrent := c.watchers > 0
		if !isCurrent && !c.suspect {
			isCurrent = time.Now().Before(c.currentUntil)
		}
		loaded = isCurrent && !c.hasMoved()
		if loaded {
			c.watchers++
		}
	})
	if loaded {
		ready(nil)
		return
	}
	s.submit(tenant, name, &request{subscribes: true, done: func(_ *channel, _ *clientv1.Position, err error) {
		if err == nil {
			s.visit(tenant, name, func(c *channel) { c.watchers++ })
		}
		ready(err)
	}})
}

// Unwatch implements ports.States. The copy is kept for a few seconds, in case the channel is
// used again.
func (s *Store) Unwatch(tenant, name string) {
	s.visit(tenant, name, func(c *channel) {
		c.watchers = max(c.watchers-1, 0)
		if c.watchers == 0 {
			c.usedAt = time.Now()
			s.schedule(c)
		}
	})
}

// ChangesSince implements ports.States. After Close, it returns a message without
// operations.
func (s *Store) ChangesSince(tenant, name string, since *clientv1.Position) *clientv1.State {
	var found *channel
	s.visit(tenant, name, func(c *channel) { found = c })
	if found != nil {
		if change := found.changesSince(since); change != nil {
			return change
		}
	}
	return &clientv1.State{Channel: name, Incarnation: since.GetIncarnation(), Seq: since.GetSeq()}
}

// Sync implements ports.States.
func (s *Store) Sync(tenant, name string, done func(error)) {
	s.submit(tenant, name, &request{
		subscribes: true,
		done:       func(_ *channel, _ *clientv1.Position, err error) { done(err) },
	})
}

// Update implements ports.States. The update must not be modified before done is called.
func (s *Store) Update(
	tenant string,
	u *clientv1.Update,
	session, user string,
	cancelOnly bool,
	done func(*clientv1.Position, error),
) {
	if err := statemap.Validate(u); err != nil {
		done(nil, err)
		return
	}
	r := &request{
		kind:   kindUpdate,
		update: u,
		writer: statemap.Writer{Session: session, User: user, CancelOnly: cancelOnly},
		done:   func(_ *channel, p *clientv1.Position, err error) { done(p, err) },
	}
	if !s.isChanging(u.Channel) {
		s.submit(tenant, u.Channel, r)
		return
	}
	s.cfg.Hold(tenant, statemap.UpdateBytes(u), func(err *status.Error) {
		if err != nil {
			done(nil, err)
			return
		}
		s.submit(tenant, u.Channel, r)
	})
}

func (s *Store) isChanging(name string) bool {
	return s != nil && s.cfg.Hold != nil && s.cfg.IsChanging(name)
}

// Enter implements ports.States.
func (s *Store) Enter(tenant, name, session string) {
	s.visit(tenant, name, func(c *channel) {
		if c.sessions == nil {
			c.sessions = map[string]int{}
		}
		c.sessions[session]++
		if c.hasOwner(session) { // the session has moved or reconnected, so its leases may be about to end
			c.entered = true
			s.schedule(c)
		}
	})
}

// Leave implements ports.States. If the keys cannot be deleted, they expire.
func (s *Store) Leave(tenant, name, session string, forGood bool) {
	var mayOwn bool
	s.visit(tenant, name, func(c *channel) {
		if c.sessions != nil {
			c.sessions[session]--
			if c.sessions[session] <= 0 {
				delete(c.sessions, session)
			}
		}
		mayOwn = s.bySession.Held(session) > 0 || c.hasOwner(session)
	})
	if forGood && mayOwn && session != "" {
		s.submit(tenant, name, &request{
			kind:   kindRelease,
			writer: statemap.Writer{Session: session},
			done:   func(*channel, *clientv1.Position, error) {},
		})
	}
}

// Purge deletes all keys of a channel, after the updates that were submitted before it.
// Subscribers receive an empty snapshot. Purge also repairs a channel whose log is damaged.
// The callback is called once and must not block.
func (s *Store) Purge(tenant, name string, done func(error)) {
	s.submit(tenant, name, &request{
		kind: kindPurge,
		done: func(_ *channel, _ *clientv1.Position, err error) { done(err) },
	})
}

// CatchUp brings this node's copy of a channel up to date with the stream's leader. It calls done
// once, after Config.OnChange has returned for every record that was stored before the call. If the
// node has no copy, CatchUp loads none and succeeds. After an error, the copy may still be outdated.
// The callback must not block.
func (s *Store) CatchUp(tenant, name string, done func(error)) {
	r := &request{arrived: time.Now(), bytes: requestBytes, done: func(c *channel, _ *clientv1.Position, err error) {
		if c.log == nil {
			err = nil // a later load starts at the leader's last record
		}
		done(err)
	}}
	var isQueued bool
	var err error
	s.visit(tenant, name, func(c *channel) {
		if s.closed {
			err = status.ErrStopping
			return
		}
		c.suspect = true // the copy is synced even if the request is refused
		s.schedule(c)
		if isQueued = s.waiting.hasRoom(tenant, r.bytes, r.share()); !isQueued {
			s.count.refusedWaiting.Add(1)
			err = errWaitingFull
			return
		}
		r.stream = c.currentStream()
		s.countWaiting(tenant, r, r.bytes)
		c.arrivals = append(c.arrivals, r)
	})
	if !isQueued {
		done(err)
	}
}

// Read returns a "set" operation for each of the given keys that exists, sorted by key, and
// the position of that state. An empty list selects all keys. The result includes every
// update that was confirmed before the call, and must not be modified.
func (s *Store) Read(
	ctx context.Context,
	tenant, name string,
	keys []string,
) ([]*clientv1.Operation, *clientv1.Position, error) {
	type result struct {
		ops      []*clientv1.Operation
		position *clientv1.Position
	}
	r, err := readCopy(ctx, s, tenant, name, func(c *channel) result {
		if len(keys) == 0 {
			return result{c.changesSince(nil).Ops, c.position()}
		}
		return result{c.log.keys.Read(keys), c.position()}
	})
	return r.ops, r.position, err
}

// End returns the position of a channel's last record, even if that record is invisible to clients.
func (s *Store) End(ctx context.Context, tenant, name string) (*clientv1.Position, error) {
	return readCopy(ctx, s, tenant, name, func(c *channel) *clientv1.Position {
		return &clientv1.Position{Incarnation: c.epoch, Seq: c.log.seq}
	})
}

// ReadOldestTime returns when a channel's oldest record was stored, or the zero time if it has no
// record or ends with a purge. A channel without keys can still have records with the deleted values.
func (s *Store) ReadOldestTime(ctx context.Context, tenant, name string) (time.Time, error) {
	type location struct {
		stream   *history.Stream
		subject  string
		isPurged bool
	}
	at, err := readCopy(ctx, s, tenant, name, func(c *channel) location {
		return location{c.group.stream, c.subject, c.log.purged}
	})
	if err != nil || at.isPurged {
		return time.Time{}, err
	}
	found, err := s.cfg.History.ReadFromLeader(ctx, at.stream, streams.Query{Seq: 1, NextFor: at.subject, Batch: 1})
	if err != nil || len(found) == 0 {
		return time.Time{}, err
	}
	oldest, err := decodeMessage(&found[0])
	if err != nil {
		return time.Time{}, err
	}
	return oldest.time, nil
}

// Description summarizes a channel for operators.
type Description struct {
	Stream          string // name of the JetStream stream
	Keys, Streaming int    // the number of keys, and how many of them are streaming
	Bytes, MaxBytes int    // the size of the state and its limit
	Position        *clientv1.Position
	Written         time.Time // when the last record was stored; zero if there is none
}

// Describe summarizes the current state of a channel.
func (s *Store) Describe(ctx context.Context, tenant, name string) (Description, error) {
	return readCopy(ctx, s, tenant, name, func(c *channel) Description {
		return Description{Stream: c.group.stream.Name, Keys: c.log.keys.Len(), Streaming: c.log.keys.Streaming(),
			Bytes: c.log.keys.Bytes(), MaxBytes: s.maxStateBytes(), Position: c.position(), Written: c.log.written}
	})
}

// WaitEnded blocks while a key is streaming. It returns an error with code 410 as soon as the
// key has ended or has been deleted or replaced, so call it after the first append has been
// confirmed. It returns another error if ctx is done or the channel cannot be loaded.
func (s *Store) WaitEnded(ctx context.Context, tenant, name, key string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	_, err := readCopy(ctx, s, tenant, name, func(c *channel) bool {
		c.followers = append(c.followers, follower{key: key, ended: ended, gone: ctx.Done()})
		return true
	})
	if err != nil {
		return err
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.ctx.Done():
		return status.ErrStopping
	}
}

// readCopy returns the result of calling read on the worker of a channel, once its copy is
// verified.
func readCopy[T any](ctx context.Context, s *Store, tenant, name string, read func(*channel) T) (T, error) {
	var result, none T
	finished := make(chan error, 1)
	s.submit(tenant, name, &request{done: func(c *channel, _ *clientv1.Position, err error) {
		if err == nil {
			result = read(c)
		}
		finished <- err
	}})
	select {
	case err := <-finished:
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}
