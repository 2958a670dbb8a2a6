package actors

import (
	"sync"
	"sync/atomic"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

const (
	// statePartBytes limits the estimated size of one state frame. An operation is never split,
	// so a frame with a single large value can exceed the limit.
	statePartBytes = 48 << 10
	// opOverheadBytes approximates the JSON syntax around the contents of one operation.
	opOverheadBytes = 48
	// A snapshot of at least minBaseBytes is reused after the state has changed, as long as the
	// changes are at most 1/baseRatio of its size. See stateTopic.buildSnapshot.
	minBaseBytes, baseRatio = 8 << 10, 16
	// maxCatchUps limits the number of catch-up messages that are cached for one channel.
	maxCatchUps = 8
	// stateCacheMillis is how long a channel's cached messages are kept after their last use.
	stateCacheMillis = 2000
)

// stateTopic holds the part of a topic that only state channels need.
type stateTopic struct {
	latest  atomic.Pointer[stateChange] // the last reported change; never nil
	watched atomic.Bool                 // States.Watch has succeeded
	// syncedMs is the value that topics.droppedMs had when the node last began to load or confirm its copy.
	syncedMs atomic.Int64

	enteredMu sync.Mutex
	entered   map[*Conn]struct{} // guarded by enteredMu; connections for which States.Enter was called

	// Guarded by mu, which is held during States.ChangesSince so that shards share the result.
	mu         sync.Mutex
	catchUps   map[statePosition]*catchUp // by the position that they start from; nil if nothing is cached
	serial     uint64                     // stateChange.serial for which catchUps is valid
	base       *stateParts                // a large snapshot, possibly outdated; may be nil
	baseResets uint64                     // stateChange.resets for which base is valid
	used       uint32                     // value of System.millis when the cache was last used
}

func newStateTopic() *stateTopic {
	st := new(stateTopic)
	st.latest.Store(new(stateChange))
	return st
}

// setEntered records whether c's session has entered the channel, and reports whether that is a
// change.
func (st *stateTopic) setEntered(c *Conn, entered bool) (changed bool) {
	st.enteredMu.Lock()
	defer st.enteredMu.Unlock()
	_, was := st.entered[c]
	switch {
	case !entered:
		delete(st.entered, c)
	case st.entered == nil:
		st.entered = map[*Conn]struct{}{c: {}}
	default:
		st.entered[c] = struct{}{}
	}
	return was != entered
}

// catchUp is one state message that brings subscribers to the node's position. It is immutable
// and is shared by the subscribers that start from the same position.
type catchUp struct {
	runs     []*stateParts // the message consists of the parts of each run
	to       statePosition
	serial   uint64 // the message includes the changes up to this stateChange.serial
	snapshot bool
	empty    bool // the message has no operations
}

// stateParts is a run of consecutive parts of a state message. A part is encoded when the first
// subscriber needs it, so a subscriber that stops reading costs no more encoding.
type stateParts struct {
	parts   []*clientv1.State
	bytes   int          // estimated size of all parts
	readers atomic.Int32 // number of connections that are receiving the parts

	mu     sync.Mutex
	frames [ports.WireCount][]*outbox.Frame // guarded by mu; indexed by Wire.Index and then by part
}

// splitState divides m into parts. The first part has the fields of the whole message if
// the run opens a message. The last part has the "more" flag unless the run closes a message.
func splitState(m *clientv1.State, opens, closes bool) *stateParts {
	r := new(stateParts)
	for ops := m.Ops; len(ops) > 0 || len(r.parts) == 0; {
		n, bytes := 0, 0
		for n < len(ops) && (n == 0 || bytes+opBytes(ops[n]) <= statePartBytes) {
			bytes += opBytes(ops[n])
			n++
		}
		r.parts = append(r.parts, &clientv1.State{Channel: m.Channel, Seq: m.Seq, Ops: ops[:n:n], More: n < len(ops) || !closes})
		r.bytes += bytes
		ops = ops[n:]
	}
	r.parts[len(r.parts)-1].Applied = m.Applied
	if opens {
		first := r.parts[0]
		first.Incarnation, first.Snapshot, first.StartSeq, first.Purged = m.Incarnation, m.Snapshot, m.StartSeq, m.Purged
	}
	return r
}

func opBytes(op *clientv1.Operation) int {
	return opOverheadBytes + len(op.Key) + len(op.Data) + len(op.Text) + len(op.Status) + len(op.Session) + len(op.User)
}

func opsBytes(ops []*clientv1.Operation) (bytes int) {
	for _, op := range ops {
		bytes += opBytes(op)
	}
	return bytes
}

// partFrame returns part i of r in the wire format w.
func (s *System) partFrame(r *stateParts, i int, w ports.Wire) *outbox.Frame {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.frames[w.Index()] == nil {
		r.frames[w.Index()] = make([]*outbox.Frame, len(r.parts))
	}
	frames := r.frames[w.Index()]
	if frames[i] == nil {
		frames[i] = s.stateFrame(w, r.parts[i])
	}
	return frames[i]
}

func (s *System) stateFrame(w ports.Wire, m *clientv1.State) *outbox.Frame {
	f := s.encoder.Message(w, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_State{State: m}})
	f.Paced = true
	return f
}

// catchUpFrom returns the message that brings a subscriber of t from the given position to the
// node's position.
func (s *System) catchUpFrom(t *topic, since statePosition) *catchUp {
	st := t.state
	st.mu.Lock()
	defer st.mu.Unlock()
	latest := st.latest.Load()
	if st.catchUps == nil {
		st.catchUps = make(map[statePosition]*catchUp)
		s.stateCaches.add(st)
	}
	if st.serial != latest.serial || len(st.catchUps) >= maxCatchUps {
		clear(st.catchUps)
	}
	if st.baseResets != latest.resets {
		st.base = nil
	}
	st.serial, st.baseResets, st.used = latest.serial, latest.resets, s.millis.Load()
	return st.catchUpFrom(since, func(p statePosition) *clientv1.State {
		return s.topics.states.ChangesSince(t.key.tenant, t.key.channel, p.proto())
	})
}

// catchUpFrom returns a cached message or builds one. The caller must hold st.mu.
func (st *stateTopic) catchUpFrom(since statePosition, changesSince func(statePosition) *clientv1.State) *catchUp {
	m := st.catchUps[since]
	if m != nil {
		return m
	}
	if since == (statePosition{}) {
		m = st.buildSnapshot(changesSince)
	} else if changes := changesSince(since); changes.Snapshot {
		m = st.catchUpFrom(statePosition{}, changesSince)
	} else {
		m = &catchUp{runs: []*stateParts{splitState(changes, true, true)}, to: positionAfter(changes), serial: st.serial, empty: len(changes.Ops) == 0}
	}
	st.catchUps[since] = m
	return m
}

// buildSnapshot returns the whole state. On a busy channel, nearly every new subscriber would
// need its own copy of a snapshot. A large snapshot therefore consists of the shared parts of
// an earlier snapshot, called the base, followed by the changes since then.
func (st *stateTopic) buildSnapshot(changesSince func(statePosition) *clientv1.State) *catchUp {
	if st.base != nil {
		if changes := changesSince(positionAfter(st.base.parts[0])); !changes.Snapshot && opsBytes(changes.Ops) <= st.base.bytes/baseRatio {
			return st.extendBase(changes)
		}
	}
	whole := changesSince(statePosition{})
	if opsBytes(whole.Ops) < minBaseBytes {
		st.base = nil
		return &catchUp{runs: []*stateParts{splitState(whole, true, true)}, to: positionAfter(whole), serial: st.serial, snapshot: true}
	}
	st.base = splitState(whole, true, false)
	return st.extendBase(&clientv1.State{Channel: whole.Channel, Incarnation: whole.Incarnation, Seq: whole.Seq})
}

func (st *stateTopic) extendBase(changes *clientv1.State) *catchUp {
	return &catchUp{runs: []*stateParts{st.base, splitState(changes, false, true)}, to: positionAfter(changes), serial: st.serial, snapshot: true}
}

// stateCaches lists the state channels that have cached messages.
type stateCaches struct {
	mu     sync.Mutex
	topics []*stateTopic // guarded by mu
}

func (c *stateCaches) add(topics ...*stateTopic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.topics = append(c.topics, topics...)
}

// expire discards the cached messages of each channel that has not used them for
// stateCacheMillis. Tick calls it.
func (c *stateCaches) expire(now uint32) {
	c.mu.Lock()
	all := c.topics
	c.topics = nil
	c.mu.Unlock()
	var kept []*stateTopic
	for _, st := range all {
		st.mu.Lock()
		if now-st.used < stateCacheMillis {
			kept = append(kept, st)
		} else {
			st.catchUps, st.base = nil, nil
		}
		st.mu.Unlock()
	}
	c.add(kept...)
}
