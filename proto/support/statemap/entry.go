package statemap

import (
	"bytes"
	"container/heap"
	"container/list"
	"encoding/json"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/mergepatch"
	statev1 "hawser/proto/support/statemap/v1"
)

const (
	notStream = statev1.Change_STATUS_UNSPECIFIED
	streaming = statev1.Change_STATUS_STREAMING
	done      = statev1.Change_STATUS_DONE
	cancelled = statev1.Change_STATUS_CANCELLED
)

var statusNames = map[statev1.Change_Status]string{streaming: Streaming, done: Done, cancelled: Cancelled}

// The indexes of a key's deadlines.
const (
	expiry = iota
	lease
)

// A value is everything that is stored about a key.
type value struct {
	// data is JSON, or plain text if the key has a status. Existing bytes are never
	// modified, so messages can share them.
	data          []byte
	patched       bool // data is the result of a patch
	status        statev1.Change_Status
	cancellable   bool
	failed        bool // the key is cancelled because its writer failed
	session, user string
	deadlines     [2]int64 // 0 if there is none
	ttlMs         int64    // of a streaming key, whose expiry is set when it ends
	created       uint64   // sequence number of the record that created a key that has a status
}

// patch applies a merge patch. It leaves v unchanged if it fails.
func (v *value) patch(patch []byte) error {
	apply := mergepatch.Apply
	if v.patched {
		apply = mergepatch.ApplyAgain
	}
	data, err := apply(v.data, patch)
	if err == nil {
		v.data, v.patched = data, true
	}
	return err
}

func (v *value) size(key string) int {
	return v.overhead() + len(key) + len(v.data) + len(v.session) + len(v.user)
}

func (v *value) overhead() int {
	if v.status == notStream && v.deadlines == [2]int64{} { // an ephemeral key has a lease
		return KeyOverheadBytes
	}
	return KeyOverheadBytes + detailBytes
}

// change returns a change that gives a key the status and the deadlines of v.
func (v *value) change(kind statev1.Change_Kind, key string, data []byte) *statev1.Change {
	c := &statev1.Change{Kind: kind, Key: key, Data: data, Status: v.status, Cancellable: v.cancellable, Failed: v.failed,
		ExpiresMs: v.deadlines[expiry], LeaseMs: v.deadlines[lease], TtlMs: v.ttlMs}
	if kind == statev1.Change_KIND_SET {
		c.Session, c.User = v.session, v.user
	}
	return c
}

// operation returns the "set" operation that gives a client the value.
func (v *value) operation(key string) *clientv1.Operation {
	op := &clientv1.Operation{Op: OpSet, Key: key, Data: v.data, Session: v.session, User: v.user}
	if v.status != notStream {
		op.Data, op.Status, op.Failed = quote(v.data), statusNames[v.status], v.failed
	}
	return op
}

func quote(text []byte) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(string(text)) // a string can always be encoded
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// An entry is a key of a Map, or a tombstone.
type entry struct {
	value
	key     string
	version uint64        // when the key last changed visibly
	element *list.Element // in Map.live or Map.deleted
	index   [2]int        // positions in Map.due, for the deadlines that are set
}

// versionedOperation returns the "set" operation for a message that may be newer than the key.
func (e *entry) versionedOperation() *clientv1.Operation {
	op := e.operation(e.key)
	op.Version = e.version
	return op
}

// A deadlineHeap orders entries by one of their deadlines.
type deadlineHeap struct {
	which   int
	entries []*entry
}

func (h *deadlineHeap) Len() int           { return len(h.entries) }
func (h *deadlineHeap) Less(i, j int) bool { return h.at(i) < h.at(j) }
func (h *deadlineHeap) at(i int) int64     { return h.entries[i].deadlines[h.which] }

func (h *deadlineHeap) Swap(i, j int) {
	h.entries[i], h.entries[j] = h.entries[j], h.entries[i]
	h.entries[i].index[h.which], h.entries[j].index[h.which] = i, j
}

func (h *deadlineHeap) Push(x any) {
	e := x.(*entry)
	e.index[h.which] = len(h.entries)
	h.entries = append(h.entries, e)
}

func (h *deadlineHeap) Pop() any {
	last := len(h.entries) - 1
	h.entries[last], h.entries = nil, h.entries[:last]
	return nil
}

// set changes the deadline of e. The deadline 0 removes e from the heap.
func (h *deadlineHeap) set(e *entry, deadline int64) {
	if e.deadlines[h.which] == deadline {
		return
	}
	if e.deadlines[h.which] != 0 {
		heap.Remove(h, e.index[h.which])
	}
	if e.deadlines[h.which] = deadline; deadline != 0 {
		heap.Push(h, e)
	}
}

// first returns the earliest deadline, or 0 if there is none.
func (h *deadlineHeap) first() int64 {
	if len(h.entries) == 0 {
		return 0
	}
	return h.at(0)
}

// visitDue calls visit for each entry in the subtree at i whose deadline is not after now.
func (h *deadlineHeap) visitDue(i int, now int64, visit func(*entry)) {
	if i < len(h.entries) && h.at(i) <= now {
		visit(h.entries[i])
		h.visitDue(2*i+1, now, visit)
		h.visitDue(2*i+2, now, visit)
	}
}
