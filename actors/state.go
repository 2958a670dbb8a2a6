package actors

import (
	"fmt"
	"slices"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

// This file connects state channels to ports.States. state_reader.go delivers their messages,
// and state_message.go encodes and shares them.

var errNoStates = status.Permanent(status.Unavailable, "state channels are not available on this node")

// stateChange describes a change that ports.States has reported. It is immutable.
type stateChange struct {
	serial   uint64 // number of changes that the topic has received, including this one
	resets   uint64 // number of those changes that were snapshots
	snapshot bool
	from, to statePosition // from is zero for the topic's first change
}

// statePosition is a comparable form of clientv1.Position. The zero value means "none".
type statePosition struct {
	epoch string
	seq   uint64
}

func positionOf(p *clientv1.Position) statePosition {
	return statePosition{p.GetIncarnation(), p.GetSeq()}
}

func positionAfter(m *clientv1.State) statePosition { return statePosition{m.Incarnation, m.Seq} }

func (p statePosition) proto() *clientv1.Position {
	if p.epoch == "" {
		return nil
	}
	return &clientv1.Position{Incarnation: p.epoch, Seq: p.seq}
}

// includes reports whether the state at p contains all changes up to q.
func (p statePosition) includes(q statePosition) bool { return p.epoch == q.epoch && p.seq >= q.seq }

// StateChanged sends a change of a watched state channel to the local subscribers. Calls for
// one channel must be in order and must not overlap. Like Deliver, it blocks if a shard is
// behind. The shards call ports.States in the meantime, so the caller must not hold a lock
// that those methods need. The change must not be modified afterward.
func (s *System) StateChanged(tenant string, change *clientv1.State) {
	defer s.gate.leave()
	if !s.gate.enter() {
		return
	}
	t := s.topics.findFed(channelKey{tenant, change.Channel})
	if t == nil || t.state == nil {
		return // the last subscriber left while the change was in transit
	}
	last := t.state.latest.Load()
	next := &stateChange{serial: last.serial + 1, resets: last.resets, snapshot: change.Snapshot, from: last.to, to: positionAfter(change)}
	if change.Snapshot {
		next.resets++
	}
	t.state.latest.Store(next) // must precede the check for subscribers; see stateCursor
	d := &delivery{topic: t, change: next}
	t.rate.Add(s.millis.Load())
	// A snapshot or a large change has no frames. Each subscriber then catches up at its own pace.
	if !change.Snapshot && opsBytes(change.Ops) <= statePartBytes {
		live := &clientv1.State{Channel: change.Channel, Seq: change.Seq, Ops: change.Ops, Applied: change.Applied}
		for i := range d.frames {
			if t.usesWire(i, nil) {
				d.frames[i] = s.stateFrame(ports.WireAt(i), live)
			}
		}
	}
	s.sendToShards(d)
}

// watchState is the equivalent of a broker subscription for a state channel.
func (ts *topics) watchState(t *topic) {
	if ts.states == nil {
		ts.finishSubscribe(t, nil, errNoStates)
		return
	}
	t.state.syncedMs.Store(ts.droppedMs.Load())
	ts.states.Watch(t.key.tenant, t.key.channel, func(err error) {
		t.state.watched.Store(err == nil)
		ts.finishSubscribe(t, nil, err)
	})
}

// retain takes another reference to a topic that the caller has already acquired.
func (ts *topics) retain(t *topic) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t.refs++
}

// stateSynced delivers an Acquired event that was delayed by Conn.syncState.
type stateSynced struct{ session.Acquired }

// syncState reports whether e must wait, because the client may have seen a newer state on
// another node, or this node may have missed a purge. The subscription then continues when this node
// has caught up. Otherwise the client would receive an older snapshot.
func (c *Conn) syncState(e session.Acquired) (delayed bool) {
	i := c.findHeld(e.Channel)
	if e.Err != nil || i < 0 {
		return false
	}
	st, topics := c.held[i].state, c.system.topics
	if st == nil || !st.watched.Load() {
		return false
	}
	droppedMs, since := topics.droppedMs.Load(), positionOf(e.Since)
	if st.syncedMs.Load() == droppedMs && (since.epoch == "" || st.latest.Load().to.includes(since) ||
		positionAfter(topics.states.ChangesSince(c.tenant, e.Channel, e.Since)).includes(since)) {
		return false
	}
	topics.states.Sync(c.tenant, e.Channel, func(err error) {
		if e.Err = err; err == nil {
			st.syncedMs.Store(droppedMs)
		}
		c.send(stateSynced{e})
	})
	return true
}

// joinState adds the connection to the subscribers of a state channel.
func (c *Conn) joinState(t *topic, e session.Join) {
	if t.state.setEntered(c, true) {
		c.system.topics.states.Enter(c.tenant, t.key.channel, c.sessionID)
	}
	t.adjustCount(c, 1)
	c.sendJoin(join{
		conn:      c,
		topic:     t,
		id:        e.ID,
		attempt:   e.Attempt,
		since:     e.Since,
		watch:     e.Watch,
		grant:     c.issueGrant(e),
		expiresMs: c.expiryInMs(e),
	})
}

// leaveState reports that the session has left t, if t is a state channel that the connection
// had joined.
func (c *Conn) leaveState(t *topic, forGood bool) {
	if t.state != nil && t.state.setEntered(c, false) {
		c.system.topics.states.Leave(c.tenant, t.key.channel, c.sessionID, forGood)
	}
}

// endsForGood reports whether the session's ephemeral keys are deleted when the connection ends
// with the given cause. That is the case if the client does not reconnect, unless the session
// continues on another connection.
func (c *Conn) endsForGood(code cause.Code) bool {
	return (isFinalCause(code) || !cause.Of(code).Reconnect() && code != cause.Replaced) && (code != cause.ClientClosed || !c.session.WasInvited())
}

// updateState stores a client's update.
func (c *Conn) updateState(e session.Update) {
	s, id, channel, numbered := c.system, e.ID, e.Update.Channel, e.Update.Writer != ""
	if s.topics.states == nil {
		c.post(session.Updated{ID: id, Channel: channel, Err: errNoStates})
		return
	}
	s.noteIfUnheard(c.tenant, channel)
	var event *ports.TraceEvent
	if s.traces.Load() != nil {
		event = &ports.TraceEvent{SessionRef: c.sessionRef(), Channel: channel, Kind: "updated", Detail: fmt.Sprintf("%d operations", len(e.Update.Ops))}
	}
	s.topics.states.Update(c.tenant, e.Update, c.sessionID, e.User, e.CancelOnly, func(p *clientv1.Position, err error) {
		if event != nil && err == nil {
			event.Seq = p.GetSeq()
			s.emitTrace(*event)
		}
		c.post(session.Updated{ID: id, Channel: channel, Position: p, Numbered: numbered, Err: err})
	})
	hasLeft := e.HasLeft || c.session.State() == session.Disconnected && c.endsForGood(c.session.Cause())
	if hasLeft && slices.ContainsFunc(e.Update.Ops, (*clientv1.Operation).GetEphemeral) {
		// The session's ephemeral keys may already have been deleted, so call Leave again for the keys of this update.
		s.topics.states.Enter(c.tenant, channel, c.sessionID)
		s.topics.states.Leave(c.tenant, channel, c.sessionID, true)
	}
}
