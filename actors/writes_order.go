package actors

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/support/steady"
)

// A connection finishes its writes even after its client has resumed the session, so the first write of the new
// connection waits for the session's earlier connections. This node knows its own from the directory. It asks another
// node only when a client writes, and that node answers for all connections before its own.

// PredecessorTime is how long after a takeover an earlier connection is expected to have unfinished writes.
// A later write does not ask, and no write waits longer for another node.
const PredecessorTime = time.Minute

// predecessor records that a connection on this node has taken over a session from another node.
type predecessor struct {
	// Immutable.
	key       sessionKey
	node      string
	successor takeoverRank // of the connection on this node
	at        int64        // from steady.Nanos

	waiters []func() // guarded by predecessors.mu; not empty while the node is being asked
}

// predecessors holds the takeovers whose previous nodes have not reported the end of their writes. An entry
// outlives its connection, because the client may reconnect again before the writes have finished.
type predecessors struct {
	mu        sync.Mutex
	bySession map[sessionKey][]*predecessor // guarded by mu; nil if empty
	order     []*predecessor                // guarded by mu; oldest first; includes the entries that were answered
}

func (ps *predecessors) add(p *predecessor) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.bySession == nil {
		ps.bySession = make(map[sessionKey][]*predecessor)
	}
	ps.bySession[p.key], ps.order = append(ps.bySession[p.key], p), append(ps.order, p)
}

func (ps *predecessors) has(key sessionKey) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return len(ps.bySession[key]) > 0
}

// remove deletes an entry from bySession. The caller must hold mu.
func (ps *predecessors) remove(p *predecessor) {
	rest := slices.DeleteFunc(ps.bySession[p.key], func(other *predecessor) bool { return other == p })
	if len(rest) == 0 {
		delete(ps.bySession, p.key)
	} else {
		ps.bySession[p.key] = rest
	}
}

// expire removes the entries that are older than PredecessorTime. It also enforces maxResumable.
func (ps *predecessors) expire(now time.Time) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	n, limit := 0, steady.Nanos(now.Add(-PredecessorTime))
	for ; n < len(ps.order) && (ps.order[n].at < limit || len(ps.order)-n > maxResumable); n++ {
		ps.remove(ps.order[n])
	}
	if ps.order = slices.Delete(ps.order, 0, n); len(ps.order) == 0 {
		ps.bySession, ps.order = nil, nil // a map does not shrink
	}
}

// join makes w wait for the entries of a session whose successors rank at most as high as the given connection. It
// returns those whose nodes the caller must ask.
func (ps *predecessors) join(key sessionKey, rank takeoverRank, w *countdown) (unasked []*predecessor) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.bySession[key] {
		if rank.isBelow(p.successor) {
			continue
		}
		if p.waiters = append(p.waiters, w.add()); len(p.waiters) == 1 {
			unasked = append(unasked, p)
		}
	}
	return unasked
}

// complete removes an entry and calls its waiters.
func (ps *predecessors) complete(p *predecessor) {
	ps.mu.Lock()
	ps.remove(p)
	waiters := p.waiters
	p.waiters = nil
	ps.mu.Unlock()
	for _, done := range waiters {
		done()
	}
}

// countdown calls done when all functions that add has returned have been called.
type countdown struct {
	left atomic.Int32
	done func()
}

func (w *countdown) add() func() {
	w.left.Add(1)
	return func() {
		if w.left.Add(-1) == 0 {
			w.done()
		}
	}
}

// notePredecessors records the nodes from which c has taken over its session. It reports whether an earlier
// connection may have unfinished writes.
func (c *Conn) notePredecessors(nodes ...string) bool {
	s := c.system
	_, canAsk := s.fence.(ports.WriteFence)
	for _, node := range slices.Compact(nodes) {
		if canAsk && node != "" && node != s.config.Node {
			s.predecessors.add(&predecessor{
				key:       c.key(),
				node:      node,
				successor: c.rank(s.config.Node),
				at:        steady.Nanos(s.clock.Now()),
			})
		}
	}
	return s.predecessors.has(c.key()) || len(s.directory.supersededConns(c.tenant, "", c.sessionID)) > 0
}

func (c *Conn) awaitPredecessors() {
	s := c.system
	s.awaitWrites(c.key(), c.rank(s.config.Node), func() { c.post(session.PredecessorsDone{}) })
}

// AwaitWrites serves ports.WriteFence. It handles the takeover, in case its notification was lost, and calls done when
// the session's earlier connections have no unfinished publications or updates. It does not block.
func (s *System) AwaitWrites(t ports.Takeover, done func()) {
	s.HandleTakeover(t)
	s.awaitWrites(takeoverKey(t), takeoverRankOf(t), done)
}

// awaitWrites waits for the connections below a rank. Each node that it asks is given a lower rank than this node
// was, so the requests cannot form a cycle.
func (s *System) awaitWrites(key sessionKey, rank takeoverRank, done func()) {
	w := &countdown{done: done}
	defer w.add()()
	for _, c := range s.directory.supersededConns(key.tenant, "", key.session) {
		if c.rank(s.config.Node).isBelow(rank) { // the rank does not change once a connection has had its session
			c.afterWrites(w.add())
		}
	}
	for _, p := range s.predecessors.join(key, rank, w) {
		s.fence.(ports.WriteFence).AwaitWrites(p.node, p.successor.takeoverOf(key), func() { s.predecessors.complete(p) })
	}
}

// afterWrites calls done when a connection that has lost its session has no unfinished publications or updates. The
// check runs in c's actor, after the commands that arrived before c was fenced.
func (c *Conn) afterWrites(done func()) {
	c.post(rawTask{passesGate: true, run: func() {
		if c.hasOrderedWrites() {
			c.system.writes.addWaiter(c, done)
		} else {
			done()
		}
	}})
}
