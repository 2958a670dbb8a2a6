package actors

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// A connection that ends with unfinished writes is *finishing*. It has left its channels, presence and the journal,
// but its actor still handles the results of those writes, and the directory lists it as superseded, so that every
// removal reaches it. The waiting messages of a raw connection count as writes.

const (
	// These approximate the memory of a finishing connection, and of a write apart from its data.
	finishingConnBytes, pendingWriteBytes = 1024, 1024
	// finishingShare is the divisor of Config.OutboxTotalBytes that limits the memory of all finishing connections.
	finishingShare = 4
)

// finishingConn is the immutable record of a finishing connection.
type finishingConn struct {
	bytes       int
	permitUsers []string // see session.Session.PermitUsers
}

// writeTable holds what a node knows about unfinished writes. It is stored outside Conn, so that an idle connection
// needs no memory for it.
type writeTable struct {
	isPaused atomic.Bool // see System.PauseWrites

	mu        sync.Mutex
	finishing map[*Conn]finishingConn // guarded by mu; nil if empty
	bytes     int                     // guarded by mu; the total of finishing
	waiters   map[*Conn][]func()      // guarded by mu; see Conn.afterWrites
}

// add records a finishing connection, unless that would exceed the limit on bytes.
func (t *writeTable) add(c *Conn, f finishingConn, limit int) (ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bytes > 0 && t.bytes+f.bytes > limit {
		return false
	}
	if t.finishing == nil {
		t.finishing = make(map[*Conn]finishingConn)
	}
	t.finishing[c], t.bytes = f, t.bytes+f.bytes
	return true
}

func (t *writeTable) remove(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes -= t.finishing[c].bytes
	if delete(t.finishing, c); len(t.finishing) == 0 {
		t.finishing = nil
	}
}

func (t *writeTable) has(c *Conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, found := t.finishing[c]
	return found
}

func (t *writeTable) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.finishing)
}

// conns returns the finishing connections. Call it after Snapshot, so that a connection cannot escape both.
func (t *writeTable) conns() (conns []*Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.finishing {
		conns = append(conns, c)
	}
	return conns
}

// members returns the finishing connections whose permits name a user.
func (t *writeTable) members(key userKey) (conns []*Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c, f := range t.finishing {
		if c.tenant == key.tenant && slices.Contains(f.permitUsers, key.user) {
			conns = append(conns, c)
		}
	}
	return conns
}

func (t *writeTable) addWaiter(c *Conn, done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiters == nil {
		t.waiters = make(map[*Conn][]func())
	}
	t.waiters[c] = append(t.waiters[c], done)
}

// releaseWaiters calls the functions that are waiting for c's writes.
func (t *writeTable) releaseWaiters(c *Conn) {
	t.mu.Lock()
	waiters := t.waiters[c]
	delete(t.waiters, c)
	t.mu.Unlock()
	for _, done := range waiters {
		done()
	}
}

// post is like send, but also reaches a finishing connection.
func (c *Conn) post(e session.Event) { c.mailbox.Post(e, (*connActor)(c)) }

// hasOrderedWrites reports whether the session's next connection must wait for c.
func (c *Conn) hasOrderedWrites() bool {
	if c.failed.Load() {
		return false
	}
	pending, _ := c.session.PendingWrites()
	return pending > 0 || c.shard.outstanding.contains(c, isWrite)
}

// hasWrites reports whether a connection that has ended still has work to finish.
func (c *Conn) hasWrites() bool {
	if c.session.HasCanceledWrites() {
		return c.hasOrderedWrites() // what is already being stored cannot be called back
	}
	hasMessages, _ := c.rawBacklog()
	return hasMessages || c.hasOrderedWrites() || c.shard.outstanding.contains(c, isUnaryRPC)
}

func isUnaryRPC(effect session.Effect) bool {
	r, isRPC := effect.(session.Request)
	return isRPC && r.Stream == 0
}

// lastWrites returns the writes that still wait in the translator of a connection whose socket has closed.
func (c *Conn) lastWrites() []*clientv1.ClientMessage {
	if t := c.translated(); t == nil || !c.established.Load() {
		return nil
	}
	return c.translate(func(t ports.Translator, out *ports.Translation) {
		if backlog, ok := t.(ports.Backlogger); ok {
			backlog.TakeWrites(out)
		}
	}).Commands
}

// beginFinishing reports whether a connection that is ending has become a finishing connection.
func (c *Conn) beginFinishing() bool {
	if !c.established.Load() || c.failed.Load() || !c.hasWrites() {
		return false
	}
	s := c.system
	writes, bytes := c.session.PendingWrites()
	f := finishingConn{finishingConnBytes + writes*pendingWriteBytes + bytes, c.session.PermitUsers()}
	if !s.writes.add(c, f, s.config.OutboxTotalBytes/finishingShare) {
		c.abandonWrites()
		return false
	}
	s.directory.noteSuperseded(c)
	for _, effect := range c.shard.outstanding.list(c) {
		if r, isRPC := effect.(session.Request); isRPC && r.Stream > 0 {
			c.controlStream(session.ControlStream{ID: r.ID, End: true})
		}
	}
	return true
}

// abandonWrites cancels the writes of a connection that has ended, although its user has not been removed.
func (c *Conn) abandonWrites() {
	if writes, _ := c.session.PendingWrites(); writes > 0 {
		c.system.recorder.Dropped(ports.DropUnfinished, writes)
	}
	c.session.CancelWrites()
}

// handleAfterEnd is Conn.handle for a connection that is down.
func (c *Conn) handleAfterEnd(e session.Event) {
	if c.failed.Load() || !c.system.writes.has(c) {
		c.system.changes.failIfChange(e)
		return
	}
	switch e := e.(type) {
	case filteredRPC:
		c.startFilteredRPC(e.request)
	case session.Disconnect:
		if e.IsRemoval() && c.system.router != nil {
			c.system.router.Leave(c)
		}
		c.step(e)
	case session.Published:
		c.countIfLost(e.Err)
		c.step(e)
	case session.Updated:
		c.countIfLost(e.Err)
		c.step(e)
	case session.Decided, session.Responded, session.Accepted, session.PredecessorsDone, session.ServerUnsubscribe:
		c.step(e)
	default:
		c.system.changes.failIfChange(e)
	}
}

// countIfLost counts a write that has failed with an error after which its client would have tried again.
func (c *Conn) countIfLost(err error) {
	if err != nil && session.ErrorMessageFor(0, err).GetError().Temporary {
		c.system.recorder.Dropped(ports.DropUnfinished, 1)
	}
}

// reviewWrites reacts if the last write of a closed or superseded connection has finished.
func (c *Conn) reviewWrites() {
	if c.session.IsOpen() || !c.established.Load() || c.hasOrderedWrites() {
		return
	}
	if c.stopped.Load() && c.system.writes.has(c) && !c.hasWrites() {
		c.endFinishing()
	}
	c.system.writes.releaseWaiters(c)
}

// endFinishing turns a finishing connection into one that has ended completely.
func (c *Conn) endFinishing() {
	defer c.system.writes.remove(c)
	c.system.directory.forgetSuperseded(c)
	c.releaseWriteState()
}

// releaseWriteState frees what a connection that has ended needs only for its writes.
func (c *Conn) releaseWriteState() {
	s := c.system
	if s.router != nil {
		s.router.Leave(c)
	}
	s.private.remove(c)
	c.shard.outstanding.forget(c)
	s.writes.releaseWaiters(c)
}

// stopFinishing gives up the writes of a finishing connection. Only its actor calls it.
func (c *Conn) stopFinishing() {
	if c.system.writes.has(c) {
		c.abandonWrites()
		c.endFinishing()
	}
}

// PauseWrites keeps new writes away from the backend until resume is called, so that those in progress can finish
// before a handover. Everything else is served meanwhile, and the handover carries the paused writes.
func (s *System) PauseWrites() (resume func()) {
	s.writes.isPaused.Store(true)
	return func() {
		s.writes.isPaused.Store(false)
		for _, c := range s.Snapshot() {
			c.send(session.Unpaused{})
		}
	}
}

// WriteWatch follows the writes that are in progress on a node that starts no new ones, because it has paused them
// or has closed its connections. It is not safe for concurrent use.
type WriteWatch struct {
	system *System
	conns  []*Conn // those that were still writing at the last poll
}

// WatchWrites returns a WriteWatch for the current connections, and for all that are finishing.
func (s *System) WatchWrites() *WriteWatch { return &WriteWatch{s, s.Snapshot()} }

// Poll returns the number of connections with unfinished writes, and how many of them have a publication or an
// update that the backend may have approved. If ctx is done first, all connections count for both.
func (w *WriteWatch) Poll(ctx context.Context) (writing, deciding int) {
	conns := append(slices.DeleteFunc(w.conns, w.system.writes.has), w.system.writes.conns()...)
	type state struct{ isWriting, isDeciding bool }
	states := make([]state, len(conns))
	err := visitConns(ctx, len(conns), func(i int) *Conn { return conns[i] }, func(i int) {
		states[i] = state{conns[i].isAwaited(), conns[i].isDeciding()}
	})
	if err != nil {
		w.conns = slices.Clone(conns)
		return len(conns), len(conns)
	}
	w.conns = nil
	for i, s := range states {
		if s.isWriting {
			w.conns = append(w.conns, conns[i])
		}
		if s.isDeciding {
			deciding++
		}
	}
	return len(w.conns), deciding
}

// isDeciding reports whether c has a publication or an update that the backend may have approved.
func (c *Conn) isDeciding() bool {
	return !c.failed.Load() && (c.session.AwaitsBackend() || c.shard.outstanding.contains(c, isApproved))
}

func isApproved(effect session.Effect) bool {
	switch e := effect.(type) {
	case session.Publish:
		return e.Approved
	case session.Update:
		return e.Approved
	}
	return false
}

// isAwaited reports whether a WriteWatch waits for c. It does not wait for the direct writes of an open connection,
// which may never end, or for raw messages that a failing backend has to be offered again.
func (c *Conn) isAwaited() bool {
	if d := c.raw(); d != nil {
		hasMessages, isFailing := c.rawBacklog()
		return !isFailing && (d.IsCalling(rawConn{c}) || hasMessages && c.isClosing())
	}
	return c.isDeciding() || c.shard.outstanding.contains(c, isUnaryRPC) || c.isClosing() && c.hasOrderedWrites()
}
