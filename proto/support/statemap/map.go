package statemap

import (
	"bytes"
	"cmp"
	"container/list"
	"maps"
	"slices"

	clientv1 "hawser/proto/client/v1"
	statev1 "hawser/proto/support/statemap/v1"
)

// maxTombstones is the number of deleted keys that a Map remembers. A client that has missed
// more deletions receives a snapshot.
const maxTombstones = 1024

// entryMemoryBytes estimates the memory that a key takes in addition to its size.
const entryMemoryBytes = 256

// A Map is the state of one channel. Apply must not run concurrently with other methods,
// which only read.
type Map struct {
	entries    map[string]*entry
	tombstones map[string]*entry
	live       list.List // the entries, by increasing version
	deleted    list.List // the tombstones, by increasing version
	due        [2]deadlineHeap
	owned      map[string]map[string]*entry // the ephemeral keys of each session
	bytes      int
	version    uint64
	floor      uint64 // oldest version after which all changes are known
	progress   progressTable
	start      uint64 // see Start
	isPurged   bool
}

// New returns the Map that a snapshot describes. It is empty if s is nil.
func New(s *statev1.Snapshot) *Map {
	m := &Map{entries: make(map[string]*entry, len(s.GetEntries())), tombstones: map[string]*entry{}, owned: map[string]map[string]*entry{},
		version: s.GetVersion(), floor: s.GetVersion(), start: s.GetStartSeq(), isPurged: s.GetPurged()}
	m.due[lease].which = lease
	m.progress = newProgressTable(s)
	var version uint64
	for i, c := range s.GetEntries() {
		if i < len(s.VersionSteps) {
			version += s.VersionSteps[i]
		} else {
			version = m.version
		}
		m.applyChange(version, c)
	}
	return m
}

// Snapshot returns the stored form of the Map.
func (m *Map) Snapshot() *statev1.Snapshot {
	s := &statev1.Snapshot{Version: m.version, StartSeq: m.start, Purged: m.isPurged, Entries: make([]*statev1.Change, 0, len(m.entries))}
	s.Progress, s.ProgressAfter = slices.Clone(m.progress.writers), new(m.progress.after)
	var previous uint64
	for at := m.live.Front(); at != nil; at = at.Next() {
		e := at.Value.(*entry)
		c := e.change(statev1.Change_KIND_SET, e.key, e.data)
		c.CreatedSeq = e.created
		s.Entries = append(s.Entries, c)
		s.VersionSteps, previous = append(s.VersionSteps, e.version-previous), e.version
	}
	return s
}

// Version returns the sequence number of the last changes that were visible to clients.
func (m *Map) Version() uint64 { return m.version }

// ForgetBefore makes ChangesSince reject the versions before the given one.
func (m *Map) ForgetBefore(version uint64) { m.floor = max(m.floor, version) }

// Start returns the sequence number of the channel's last purge or else of its first record, and whether
// it is that of a purge. The number is 0 if it is unknown.
func (m *Map) Start() (seq uint64, isPurge bool) { return m.start, m.isPurged }

// StartAt records the sequence number of the channel's first record.
func (m *Map) StartAt(seq uint64) { m.start = seq }

// Len returns the number of keys.
func (m *Map) Len() int { return len(m.entries) }

// Streaming returns the number of keys that are streaming. It visits every key.
func (m *Map) Streaming() (n int) {
	for _, e := range m.entries {
		if e.status == streaming {
			n++
		}
	}
	return n
}

// Bytes returns the size of the state, as it counts toward the size limit.
func (m *Map) Bytes() int { return m.bytes }

// MemoryBytes estimates the memory that the Map takes.
func (m *Map) MemoryBytes() int {
	return m.bytes + len(m.entries)*entryMemoryBytes + len(m.tombstones)*(entryMemoryBytes+MaxKeyBytes) + len(m.progress.writers)*progressMemoryBytes
}

// NextDeadlines returns the earliest expiry and the earliest end of a lease. Each is 0 if no
// key has such a deadline.
func (m *Map) NextDeadlines() (expiryMs, leaseMs int64) {
	return m.due[expiry].first(), m.due[lease].first()
}

// Owners returns the sessions that have ephemeral keys, in sorted order.
func (m *Map) Owners() []string { return slices.Sorted(maps.Keys(m.owned)) }

// HasOwner reports whether a session has ephemeral keys.
func (m *Map) HasOwner(session string) bool { return m.owned[session] != nil }

// CheckStreaming returns nil if a key is streaming. Otherwise it returns an error with code
// 410 that states what has happened to the key.
func (m *Map) CheckStreaming(key string) error {
	switch e := m.entries[key]; {
	case e == nil || e.status == notStream:
		return errReplaced(key)
	case e.status != streaming:
		return errEnded(key, e.status)
	}
	return nil
}

// Apply applies the changes that were stored with the sequence number seq. It returns the
// operations for clients, which are empty if no change was visible, and the total size of
// the values that it has patched.
func (m *Map) Apply(seq uint64, changes []*statev1.Change) (ops []*clientv1.Operation, patchedBytes int) {
	for _, c := range changes {
		if c.Kind == statev1.Change_KIND_PROGRESS {
			m.progress.record(seq, c.Progress)
			continue
		}
		if e := m.entries[c.Key]; e != nil && c.Kind == statev1.Change_KIND_PATCH {
			patchedBytes += len(e.data)
		}
		if m.applyChange(seq, c) {
			m.version = seq
			ops = append(ops, m.operationOf(c))
		}
	}
	return ops, patchedBytes
}

// operationOf converts a visible change that has just been applied.
func (m *Map) operationOf(c *statev1.Change) *clientv1.Operation {
	switch c.Kind {
	case statev1.Change_KIND_PATCH:
		return &clientv1.Operation{Op: OpPatch, Key: c.Key, Data: c.Data}
	case statev1.Change_KIND_APPEND:
		return &clientv1.Operation{Op: OpAppend, Key: c.Key, Text: string(c.Data)}
	case statev1.Change_KIND_END:
		return &clientv1.Operation{Op: OpEnd, Key: c.Key, Status: statusNames[c.Status], Failed: c.Failed}
	case statev1.Change_KIND_DELETE:
		return &clientv1.Operation{Op: OpDelete, Key: c.Key}
	}
	return m.entries[c.Key].operation(c.Key)
}

// applyChange reports whether the change is visible to clients. It ignores a change that
// does not fit the state, which only a damaged log can contain.
func (m *Map) applyChange(seq uint64, c *statev1.Change) (visible bool) {
	e := m.entries[c.Key]
	v := value{data: c.Data, status: c.Status, cancellable: c.Cancellable, failed: c.Failed, session: c.Session, user: c.User, ttlMs: c.TtlMs}
	if c.Status != notStream {
		v.created = cmp.Or(c.CreatedSeq, seq)
	}
	switch {
	case c.Kind == statev1.Change_KIND_SET:
	case c.Kind == statev1.Change_KIND_APPEND && e == nil:
		v.data = bytes.Clone(c.Data)
	case e == nil:
		return false
	case c.Kind == statev1.Change_KIND_DELETE:
		m.remove(e, seq)
		return true
	case c.Kind == statev1.Change_KIND_RENEW:
		e.ttlMs = c.TtlMs
		m.setDeadlines(e, c.ExpiresMs, c.LeaseMs)
		return false
	case c.Kind == statev1.Change_KIND_PATCH && e.status == notStream:
		if v = e.value; v.patch(c.Data) != nil {
			return false
		}
	case (c.Kind == statev1.Change_KIND_APPEND || c.Kind == statev1.Change_KIND_END) && e.status == streaming:
		v.data, v.created = append(e.data, c.Data...), e.created
	default:
		return false
	}
	if c.Kind == statev1.Change_KIND_SET {
		v.data = slices.Clip(v.data) // a later append must not write into memory that the change shares
	}
	if e == nil {
		e = m.add(c.Key)
	}
	m.setValue(e, v)
	m.setDeadlines(e, c.ExpiresMs, c.LeaseMs)
	e.version = seq
	m.live.MoveToBack(e.element)
	return true
}

func (m *Map) add(key string) *entry {
	if old := m.tombstones[key]; old != nil {
		m.dropTombstone(old)
	}
	e := &entry{key: key}
	e.element = m.live.PushBack(e)
	m.entries[key] = e
	m.bytes += e.size(key)
	return e
}

func (m *Map) remove(e *entry, seq uint64) {
	m.setValue(e, value{})
	m.setDeadlines(e, 0, 0)
	m.bytes -= e.size(e.key)
	delete(m.entries, e.key)
	m.live.Remove(e.element)
	e.version, e.element = seq, m.deleted.PushBack(e)
	m.tombstones[e.key] = e
	if len(m.tombstones) > maxTombstones {
		oldest := m.deleted.Front().Value.(*entry)
		m.floor = oldest.version
		m.dropTombstone(oldest)
	}
}

func (m *Map) dropTombstone(e *entry) {
	m.deleted.Remove(e.element)
	delete(m.tombstones, e.key)
}

// setValue replaces everything but the deadlines.
func (m *Map) setValue(e *entry, v value) {
	if v.session != e.session {
		if delete(m.owned[e.session], e.key); len(m.owned[e.session]) == 0 {
			delete(m.owned, e.session)
		}
		if v.session != "" {
			if m.owned[v.session] == nil {
				m.owned[v.session] = map[string]*entry{}
			}
			m.owned[v.session][e.key] = e
		}
	}
	v.deadlines = e.deadlines
	m.bytes += v.size(e.key) - e.size(e.key)
	e.value = v
}

func (m *Map) setDeadlines(e *entry, expiryMs, leaseMs int64) {
	m.bytes -= e.overhead()
	m.due[expiry].set(e, expiryMs)
	m.due[lease].set(e, leaseMs)
	m.bytes += e.overhead()
}

// Read returns a "set" operation for each of the given keys that exists, sorted by key. If
// the list is empty, it returns all keys.
func (m *Map) Read(keys []string) []*clientv1.Operation {
	if len(keys) == 0 {
		keys = slices.Sorted(maps.Keys(m.entries))
	} else {
		keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	}
	ops := make([]*clientv1.Operation, 0, min(len(keys), len(m.entries)))
	for _, key := range keys {
		if e := m.entries[key]; e != nil {
			ops = append(ops, e.versionedOperation())
		}
	}
	return ops
}

// ChangesSince returns the "delete" and "set" operations that bring a client from the given
// version to the current one. The result is false if that version is too old or is ahead
// of the Map.
func (m *Map) ChangesSince(version uint64) (ops []*clientv1.Operation, ok bool) {
	if version < m.floor || version > m.version {
		return nil, false
	}
	for at := m.live.Back(); at != nil && at.Value.(*entry).version > version; at = at.Prev() {
		e := at.Value.(*entry)
		ops = append(ops, e.versionedOperation())
	}
	for at := m.deleted.Back(); at != nil && at.Value.(*entry).version > version; at = at.Prev() {
		ops = append(ops, &clientv1.Operation{Op: OpDelete, Key: at.Value.(*entry).key})
	}
	slices.Reverse(ops)
	return ops, true
}
