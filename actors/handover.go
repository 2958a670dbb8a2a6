package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// This file stops the connections for a handover to a new process. handover_export.go writes
// their state, handover_import.go reads it, and handover_rejoin.go restores their subscriptions.

// HandoverVersion is the version of the state that Handover.Export writes. System.Import accepts
// all versions from 1 to this one.
const HandoverVersion = 1

const (
	// settleTime is how long Quiesce waits for the commands in flight. It is part of the pause
	// that every client sees, so it does not allow for slow backends.
	settleTime = 150 * time.Millisecond
	// WriteSettleTime replaces settleTime for publications and updates, because a client cannot safely repeat them.
	WriteSettleTime = 1500 * time.Millisecond
	// visitTimeout limits the wait for a connection's actor if the caller has no deadline. Actors never
	// block, so it expires only if a panic has discarded the event or the process gets no CPU time.
	visitTimeout = 5 * time.Second
	// exportTimeout only guards against a deadlock. The sockets have been released by the time of
	// the export, so giving up closes every connection.
	exportTimeout = time.Minute
)

// Handover is an attempt to pass a System's connections to a new process. Call Carry for each
// connection, and then either Resume, or Commit and Export. Nothing is modified before Commit, so
// Resume always restores normal service. The methods must not be called concurrently.
type Handover struct {
	system *System

	// Owned by the caller.
	carried []*frozenConn // indexed by record number
	gated   bool          // this handover holds System.gate

	// exporting is read-locked by each shard while it reads the state of its connections.
	exporting sync.RWMutex
	resumed   bool // guarded by exporting

	mu      sync.Mutex
	frozen  map[*Conn]*frozenConn // guarded by mu
	busy    map[*Conn]bool        // guarded by mu; connections with commands in flight, true if one is a write; nil after Quiesce
	writers int                   // guarded by mu; number of true values in busy
	settled chan struct{}         // has capacity 1; signaled when busy changes; never closed
}

// frozenConn is a connection whose actor postpones its events until the handover is over.
type frozenConn struct {
	conn    *Conn
	journal []byte // the exported journal handle; immutable

	// Owned by the connection's actor.
	postponed []session.Event // bounded like the mailbox, because the socket is not being read
	sealed    bool            // Export has begun, so even responses are postponed
}

// deliveryGate holds back the deliveries that advance a channel's position, so that positions
// stay fixed during a handover.
type deliveryGate struct {
	mu     sync.RWMutex
	closed atomic.Bool // the handover was committed, so the new process recovers the deliveries
}

// enter blocks during a handover. It reports whether to deliver. The caller must call leave
// in both cases.
func (g *deliveryGate) enter() (open bool) {
	g.mu.RLock()
	return !g.closed.Load()
}

func (g *deliveryGate) leave() { g.mu.RUnlock() }

// Quiesce starts a handover. The caller must have stopped reading the sockets that it wants to
// carry, and must not call System.Change until Resume, because a change is not carried.
//
// Quiesce stops the timeout sweeps and waits briefly for the commands in flight. From then
// until Resume or Commit, deliveries on channels with history and on state channels block. If
// Quiesce fails, service has already resumed.
func (s *System) Quiesce(ctx context.Context) (*Handover, error) {
	return s.quiesce(ctx, settleTime, WriteSettleTime)
}

func (s *System) quiesce(ctx context.Context, maxWait, maxWriteWait time.Duration) (*Handover, error) {
	h := &Handover{system: s, frozen: make(map[*Conn]*frozenConn, s.Conns()), busy: make(map[*Conn]bool), settled: make(chan struct{}, 1)}
	if !s.handover.CompareAndSwap(nil, h) {
		return nil, errors.New("actors: another handover is in progress")
	}
	if err := h.settle(ctx, maxWait, maxWriteWait); err != nil {
		h.Resume()
		return nil, fmt.Errorf("actors: wait for commands in flight: %w", err)
	}
	s.gate.mu.Lock()
	h.gated = true
	return h, nil
}

// settle waits until no command is in flight, or for maxWait. It waits up to maxWriteWait for writes.
func (h *Handover) settle(ctx context.Context, maxWait, maxWriteWait time.Duration) error {
	conns := append(h.system.Snapshot(), h.system.writes.conns()...)
	if err := visitConns(ctx, len(conns), func(i int) *Conn { return conns[i] }, func(i int) { h.updateBusy(conns[i]) }); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.awaitSettled(ctx, maxWait, func() bool { return len(h.busy) == 0 })
	h.awaitSettled(ctx, maxWriteWait-maxWait, func() bool { return h.writers == 0 })
	h.busy = nil
	return context.Cause(ctx)
}

// HasWriters reports whether Quiesce has stopped waiting for a publication or an update.
func (h *Handover) HasWriters() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writers > 0
}

// awaitSettled waits for a condition on the busy connections. The caller must hold mu, which is released meanwhile.
func (h *Handover) awaitSettled(ctx context.Context, limit time.Duration, isSettled func() bool) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !isSettled() && limited.Err() == nil {
		h.mu.Unlock()
		select {
		case <-h.settled:
		case <-limited.Done():
		}
		h.mu.Lock()
	}
}

// updateBusy records whether c has commands in flight. Only c's actor calls it.
func (h *Handover) updateBusy(c *Conn) {
	isWriting := c.isDeciding() || c.shard.outstanding.contains(c, isWrite)
	busy := isWriting || c.isBusy()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.busy == nil {
		return
	}
	if h.busy[c] {
		h.writers--
	}
	if delete(h.busy, c); busy {
		h.busy[c] = isWriting
	}
	if isWriting {
		h.writers++
	}
	if len(h.settled) == 0 {
		h.settled <- struct{}{}
	}
}

func isWrite(e session.Effect) bool {
	switch e.(type) {
	case session.Publish, session.Update:
		return true
	}
	return false
}

// isBusy reports whether c is waiting for a result that will probably arrive soon. A streaming RPC
// does not count.
func (c *Conn) isBusy() bool {
	if c.session.State() >= session.Disconnecting {
		return false
	}
	if d := c.raw(); d != nil && d.IsCalling(rawConn{c}) {
		return true
	}
	if _, ok := c.translatorState(); !ok || c.session.IsWaiting() {
		return true
	}
	return slices.ContainsFunc(c.shard.outstanding.list(c), func(effect session.Effect) bool {
		r, isRPC := effect.(session.Request)
		return !isRPC || r.Stream == 0
	})
}

// Carry freezes a connection and returns its record number for Import.Attach. If the connection
// cannot be carried, Carry closes it with cause.Shutdown and returns false. Connections that are
// not passed to Carry keep running.
func (h *Handover) Carry(c *Conn) (record uint32, ok bool) {
	var f *frozenConn
	if visitConns(context.Background(), 1, func(int) *Conn { return c }, func(int) { f = h.freeze(c) }) != nil || f == nil {
		c.Kick(cause.Shutdown, h.system.config.RetryAfter)
		return 0, false
	}
	h.carried = append(h.carried, f)
	return uint32(len(h.carried) - 1), true
}

// freeze makes c's actor postpone its events. It returns nil if c cannot be carried. Only c's
// actor calls it.
func (h *Handover) freeze(c *Conn) *frozenConn {
	_, awaitsLogin := c.session.LoginEpoch()
	if c.isDown() || c.session.IsOpening() && c.sessionID != "" && !awaitsLogin {
		return nil // the journal may or may not have recorded a session that is being opened
	}
	if _, ok := c.translatorState(); !ok {
		return nil
	}
	if c.shard.heldConns.find(c) != nil {
		return nil // the new process would run the commands before it knows of the missed removals
	}
	f := &frozenConn{conn: c}
	if journal, ok := h.system.journal.(ports.JournalCarrier); ok && c.journalHandle != nil {
		f.journal = journal.ExportHandle(c.journalHandle)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frozen[c] = f
	return f
}

// Resume abandons the handover. The connections handle their postponed events, and deliveries
// continue. Resume does nothing after Commit or an earlier Resume.
func (h *Handover) Resume() {
	if h.system.gate.closed.Load() || h.system.handover.Load() != h {
		return
	}
	h.exporting.Lock()
	h.resumed = true
	h.exporting.Unlock()
	h.openGate()
	_ = h.visitCarried(context.Background(), func(i int) { // an error means that an actor has panicked, which has closed its connection
		f := h.carried[i]
		h.mu.Lock()
		delete(h.frozen, f.conn)
		h.mu.Unlock()
		for _, e := range f.postponed {
			f.conn.admit(e)
		}
	})
	h.system.handover.Store(nil)
}

// Commit makes the handover final. It discards the blocked deliveries and all later ones, so that
// the broker can be closed. The new process recovers them from each subscription's position.
func (h *Handover) Commit() {
	if h.gated {
		h.system.gate.closed.Store(true)
		h.openGate()
	}
}

func (h *Handover) openGate() {
	if h.gated {
		h.gated = false
		h.system.gate.mu.Unlock()
	}
}

// dispatch passes an event to Conn.admit, unless a handover postpones it.
func (c *Conn) dispatch(e session.Event) {
	if v, ok := e.(visit); ok {
		v.run()
		return
	}
	h := c.system.handover.Load()
	if h == nil {
		c.admit(e)
		return
	}
	h.mu.Lock()
	f, settling := h.frozen[c], h.busy != nil
	h.mu.Unlock()
	if f != nil && (f.sealed || !isResponse(e)) {
		f.postponed = append(f.postponed, e)
		return
	}
	if c.admit(e); settling {
		h.updateBusy(c)
	}
}

// isResponse reports whether e only adds a response to the outbox. A frozen connection still
// handles such an event, because the client would otherwise not learn the command's outcome.
func isResponse(e session.Event) bool {
	switch e.(type) {
	case session.Published, session.Updated, session.Responded:
		return true
	}
	return false
}

// visit is an event that runs a function in a connection's actor, even if the actor is frozen or
// has stopped. The session never sees it.
type visit struct {
	session.Event
	run func()
}

// visitConns calls run(i) in the actor of conn(i) for each i below n, and waits for the calls.
func visitConns(ctx context.Context, n int, conn func(i int) *Conn, run func(i int)) error {
	done := make(chan struct{}, n)
	for i := range n {
		c := conn(i)
		c.mailbox.Post(visit{run: func() {
			defer func() { done <- struct{}{} }()
			run(i)
		}}, (*connActor)(c))
	}
	if len(done) == n { // no other goroutine was running the actors
		return nil
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, visitTimeout)
		defer cancel()
	}
	return awaitAll(ctx, done, n)
}

func (h *Handover) visitCarried(ctx context.Context, run func(i int)) error {
	carried := h.carried
	return visitConns(ctx, len(carried), func(i int) *Conn { return carried[i].conn }, run)
}

// awaitAll receives n values from done.
func awaitAll(ctx context.Context, done <-chan struct{}, n int) error {
	for range n {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// translatorState returns the state of c's translator, or nil if c has none. It returns false if
// the translator cannot be handed over at the moment.
func (c *Conn) translatorState() (state []byte, ok bool) {
	t := c.translated()
	if t == nil {
		return nil, true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.translator.AppendState(nil)
}

// Wire returns the connection's message format.
func (c *Conn) Wire() ports.Wire { return c.wire }
