package actors

import (
	"context"
	"sync"
	"sync/atomic"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// This file holds the clients' commands, and the results of those in progress, while the node may have missed the
// removal of a user. The removals pass, so they take effect first. See Deps.HoldsCommands and Deps.EndsHold.

const (
	// heldFrameBytes approximates the memory of a decoded frame apart from its payload.
	heldFrameBytes = 256
	// maxHeldBytes limits the held frames of one connection, which may always hold one frame. The limit for the
	// node is Config.OutboxTotalBytes divided by heldShare.
	maxHeldBytes, heldShare = 1 << 20, 4
)

// releaseHeld tells a shard that the node may have stopped holding commands.
type releaseHeld struct{}

// heldEvents holds the events of one connection, oldest first. Only the frames need a limit, because each other event
// belongs to a command in progress.
type heldEvents struct {
	events []session.Event
	bytes  int // of the frames
}

// heldConns stores the held events of a shard's connections. They are stored outside Conn, so that they take no
// memory on a healthy node. Only a connection's own actor changes its entry.
type heldConns struct {
	count  atomic.Int64 // len(byConn)
	mu     sync.Mutex
	byConn map[*Conn]*heldEvents // guarded by mu; nil if empty
	due    []*Conn               // guarded by mu; the connections that the shard has not told to continue
}

// find returns nil if c has no held events.
func (h *heldConns) find(c *Conn) *heldEvents {
	if h.count.Load() == 0 {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byConn[c]
}

func (h *heldConns) add(c *Conn) *heldEvents {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byConn == nil {
		h.byConn = make(map[*Conn]*heldEvents)
	}
	h.byConn[c], h.due = new(heldEvents), append(h.due, c)
	h.count.Add(1)
	return h.byConn[c]
}

func (h *heldConns) remove(c *Conn) *heldEvents {
	h.mu.Lock()
	defer h.mu.Unlock()
	held := h.byConn[c]
	if delete(h.byConn, c); len(h.byConn) == 0 {
		h.byConn = nil
	}
	h.count.Add(-1)
	return held
}

func (h *heldConns) takeDue() (due []*Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	due, h.due = h.due, nil
	return due
}

// ReleaseCommands runs the held commands if Deps.HoldsCommands has become false. It does not wait for them. Without
// this call, they run at the next Tick.
func (s *System) ReleaseCommands() {
	for _, sh := range s.shards {
		sh.send(releaseHeld{})
	}
}

func (s *System) isHolding() bool { return s.holdsCommands != nil && s.holdsCommands() }

// AwaitAllActors is like AwaitActors for all connections.
func (s *System) AwaitAllActors(ctx context.Context) { awaitActors(ctx, s.Snapshot()) }

// admit passes an event to Conn.handle, unless the event must wait.
func (c *Conn) admit(e session.Event) {
	held := c.shard.heldConns.find(c)
	if held == nil && !c.system.isHolding() {
		c.handle(e)
		return
	}
	if c.passesGate(e, held) {
		c.handleWhileHolding(e)
		return
	}
	if c.system.isRefusing() && c.refuse(e, held) {
		return
	}
	bytes := frameBytes(e)
	if bytes > 0 {
		c.frames.Add(-1) // the socket's reader must not wait, because it may serve other sockets too
		if !c.reserveHeld(held, bytes) {
			c.system.recorder.Dropped(ports.DropHeld, 1)
			c.handleWhileHolding(session.Disconnect{Code: cause.Overload, RetryAfter: c.system.config.RetryAfter})
			return
		}
	}
	if held == nil {
		held = c.shard.heldConns.add(c)
		if !c.system.isHolding() { // the shard may have missed the new entry
			c.shard.send(releaseHeld{})
		}
	}
	held.events, held.bytes = append(held.events, e), held.bytes+bytes
}

// passesGate reports whether an event may overtake the connection's held events, which may be nil. Every event that is
// not listed waits, so that a new command needs no change here.
func (c *Conn) passesGate(e session.Event, held *heldEvents) bool {
	isClosing := c.isClosing()
	switch e := e.(type) {
	case session.Disconnect, session.Terminate, session.Fenced, session.Move, session.RulesChanged, topicsEnded,
		session.ServerSubscribe, session.ServerUnsubscribe, session.ServerRefresh, expired, reviewDue, renewed, rawAnswer:
		return true
	case session.Acquired, retryRejoins: // a rejoin must precede the deliveries, and the shard holds what a join reads
		return true
	case session.Received: // the session ignores the commands of a closing connection
		return isClosing
	case session.PingFrame, session.PongFrame: // the rate limit needs the frames in the order of their arrival
		return isClosing || held == nil || held.bytes == 0
	case session.SocketClosed: // a client may close its socket right after a command or a raw message
		return isClosing || held == nil && !c.IsRaw()
	case rawTask:
		return e.passesGate
	}
	return false
}

// frameBytes returns the memory that a client's frame takes, or 0 if e is another event.
func frameBytes(e session.Event) int {
	switch e := e.(type) {
	case session.Received:
		return e.Bytes + heldFrameBytes*max(len(e.Messages), 1)
	case session.PingFrame, session.PongFrame:
		return heldFrameBytes
	}
	return 0
}

// reserveHeld reports whether a frame fits after the connection's held events, which may be nil. If so, it counts the
// frame in System.heldBytes.
func (c *Conn) reserveHeld(held *heldEvents, bytes int) bool {
	if held != nil && held.bytes > 0 && held.bytes+bytes > maxHeldBytes {
		return false
	}
	s := c.system
	if s.heldBytes.Add(int64(bytes)) > int64(s.config.OutboxTotalBytes/heldShare) {
		s.heldBytes.Add(-int64(bytes))
		return false
	}
	return true
}

// runHeld admits the connection's held events again. Those that must still wait are held again.
func (c *Conn) runHeld() {
	held := c.shard.heldConns.remove(c)
	c.system.heldBytes.Add(-int64(held.bytes))
	for _, e := range held.events {
		if frameBytes(e) > 0 {
			c.frames.Add(1)
		}
		c.admit(e)
	}
}

// holdIfResult reports whether it has held a message with which the shard would send a client the result of a read.
func (s *shard) holdIfResult(m any) bool {
	switch m.(type) {
	case fetchResult, sharedFetchResult, newestResult, matchSearched, resyncResult, membersRead:
		return s.hold(m)
	case *presenceChange: // it must not overtake a list of members
		return len(s.heldResults) > 0 && s.hold(m)
	}
	return false
}

// hold reports whether m must wait. If so, the shard handles it later.
func (s *shard) hold(m any) bool {
	if len(s.heldResults) == 0 && !s.system.isHolding() {
		return false
	}
	s.heldResults = append(s.heldResults, m)
	return true
}

// releaseHeld continues everything that the shard and its connections have held, unless the node still holds commands.
// If the node is refusing commands, it releases the connections so that their commands fail, and keeps holding the
// results of reads.
func (s *shard) releaseHeld() {
	isEmpty := len(s.heldResults) == 0 && s.heldConns.count.Load() == 0
	switch {
	case isEmpty:
		return
	case !s.system.isHolding():
		results := s.heldResults
		s.heldResults = nil
		for _, m := range results {
			s.handle(m)
		}
	case !s.system.isRefusing():
		return
	}
	for _, c := range s.heldConns.takeDue() {
		c.mailbox.Post(rawTask{run: c.runHeld, passesGate: true}, (*connActor)(c))
	}
}
