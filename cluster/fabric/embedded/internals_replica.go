package embedded

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
)

// This file reads the store of a stream inside the process. See INTERNALS.md.

// A Replica is a server's copy of a stream. Two values are equal while the server uses the same store.
type Replica struct {
	account *server.Account
	name    string
	stream  storeOwner
	store   server.StreamStore
}

// ReplicasOf returns a server's replicas of the history streams that republish on the given subject, by name.
func ReplicasOf(s *server.Server, live string) map[string]Replica {
	all := listReplicas(s)
	maps.DeleteFunc(all, func(_ string, r Replica) bool { return !r.isHistory(live) })
	return all
}

// listReplicas omits the replicas whose types it does not know.
func listReplicas(s *server.Server) map[string]Replica {
	all, account := map[string]Replica{}, s.GlobalAccount()
	for name, stream := range listStreams(account) {
		if r := (Replica{account, name, stream, stream.Store()}); r.store != nil && r.hasKnownTypes() {
			all[name] = r
		}
	}
	return all
}

func listStreams(a *server.Account) map[string]storeOwner {
	if a == nil { // the server has stopped
		return nil
	}
	unlock := readLock(a, "mu")
	jetStream := fieldValue(a, "js").Interface()
	unlock()
	if reflect.ValueOf(jetStream).IsNil() {
		return nil
	}
	defer readLock(jetStream, "mu")()
	all := map[string]storeOwner{}
	for name, stream := range fieldValue(jetStream, "streams").Seq2() {
		all[name.String()] = stream.Interface().(storeOwner)
	}
	return all
}

// knownStores caches the result of hasKnownTypes for each type of store.
var knownStores sync.Map

func (r Replica) hasKnownTypes() bool {
	store := reflect.TypeOf(r.store)
	if isKnown, found := knownStores.Load(store); found {
		return isKnown.(bool)
	}
	has := func(t reflect.Type, owner string) bool { return checkFields(t, owner, errFileStore) == nil }
	field := func(pointer reflect.Type, name string) reflect.Type {
		f, _ := pointer.Elem().FieldByName(name)
		return f.Type
	}
	isKnown := has(reflect.TypeOf(r.stream), "stream") && has(reflect.TypeFor[server.StoreMsg](), "StoreMsg")
	if r.store.Type() == server.FileStorage {
		isKnown = isKnown && has(store, "fileStore") && has(field(store, "blks").Elem(), "msgBlock") &&
			has(field(field(store, "blks").Elem(), "last"), "msgId")
	}
	knownStores.Store(store, isKnown)
	return isKnown
}

// config returns the stream's configuration, whose maps and pointers must not be modified.
func (r Replica) config() server.StreamConfig {
	defer readLock(r.stream, "cfgMu")()
	return *fieldOf[server.StreamConfig](r.stream, "cfg")
}

// isHistory requires that nobody can delete messages, because a reader of the new messages would not notice.
func (r Replica) isHistory(live string) bool {
	cfg := r.config()
	return cfg.RePublish != nil && cfg.RePublish.Destination == live && cfg.DenyDelete && cfg.DenyPurge
}

// group returns the replica's Raft group, or nil if the stream has one replica.
func (r Replica) group() server.RaftNode {
	defer readLock(r.stream, "mu")()
	return *fieldOf[server.RaftNode](r.stream, "node")
}

// isOpen reports whether the server still uses the replica. It removes a stream from its account before it stops the store.
func (r Replica) isOpen() bool { return findStream(r.account, r.name) == r.stream }

// IsServing reports whether the replica is open, and its Raft log has every entry that it has yet to apply. If the log
// starts later, the server is copying the leader's messages, and has already removed those that the leader lacks.
func (r Replica) IsServing() bool {
	if group := r.group(); group != nil {
		index, _, applied := group.Progress()
		if entries, _ := group.Size(); applied+entries < index {
			return false
		}
	}
	return r.isOpen()
}

func (r Replica) state() (state server.StreamState) {
	r.store.FastState(&state)
	return state
}

// Bounds implements ends.Store.
func (r Replica) Bounds() (first, last uint64, lastNanos int64) {
	state := r.state()
	return state.FirstSeq, state.LastSeq, state.LastTime.UnixNano()
}

// DroppedUntil implements ends.Store.
func (r Replica) DroppedUntil() (nanos int64) {
	switch cfg := r.config(); {
	case !streams.HasRoom(r.state().Bytes, cfg.MaxBytes):
		return math.MaxInt64
	case cfg.MaxAge > 0:
		return time.Now().Add(-cfg.MaxAge).UnixNano()
	}
	return 0
}

// Limit implements ends.Store.
func (r Replica) Limit() int {
	if limit := r.config().MaxMsgsPer; limit > 0 {
		return int(limit)
	}
	return math.MaxInt
}

// losses counts the messages that the server has found missing from its files.
type losses struct {
	all int
	// retained omits those that limits had already removed. The server also reports the messages of a block that it has
	// removed as a whole during a read (see purgeMsgBlock).
	retained int
	// isTruncated is true if the server has only cut off files without an index, and therefore cannot name the messages.
	isTruncated bool
}

func (r Replica) reportedLosses() losses {
	if r.store.Type() != server.FileStorage {
		return losses{}
	}
	defer readLock(r.store, "mu")()
	lost, blocks := *fieldOf[*server.LostStreamData](r.store, "ld"), fieldValue(r.store, "blks")
	if lost == nil || blocks.Len() == 0 {
		return losses{}
	}
	oldest := blocks.Index(0).Interface()
	defer readLock(oldest, "mu")()
	removed := 0
	if *fieldOf[uint64](oldest, "rbytes") > 0 { // a block that is cut off ends before its lost messages, unless its file is missing
		removed, _ = slices.BinarySearch(lost.Msgs, lastSeqOf(oldest)+1)
	}
	return losses{all: len(lost.Msgs), retained: len(lost.Msgs) - removed, isTruncated: len(lost.Msgs) == 0}
}

func lastSeqOf(block any) uint64 {
	return atomic.LoadUint64(fieldOf[uint64](fieldValue(block, "last").Addr().Interface(), "seq"))
}

// mayBeTorn reports whether the server has cut off only a write that a killed process had begun. The kernel
// interrupts a write only between two pages. It must be called before the replica stores a message.
func (r Replica) mayBeTorn() bool {
	const sector = 512 // bytes; a divisor of every page size
	defer readLock(r.store, "mu")()
	lost, blocks := *fieldOf[*server.LostStreamData](r.store, "ld"), fieldValue(r.store, "blks")
	if lost == nil || blocks.Len() == 0 {
		return false
	}
	newest := blocks.Index(blocks.Len() - 1).Interface()
	defer readLock(newest, "mu")()
	return (*fieldOf[uint64](newest, "rbytes")+lost.Bytes)%sector == 0
}

// fieldsOf returns the fields of a message that may be loaded repeatedly.
func fieldsOf(m *server.StoreMsg) (subject *string, data *[]byte, seq *uint64, nanos *int64) {
	return fieldOf[string](m, "subj"), fieldOf[[]byte](m, "msg"), fieldOf[uint64](m, "seq"), fieldOf[int64](m, "ts")
}

// storedMessageOf does not copy the message's bytes.
func storedMessageOf(m *server.StoreMsg) streams.StoredMessage {
	at, start := storeMsgOffsets(), unsafe.Pointer(m)
	return streams.StoredMessage{
		Seq:     *(*uint64)(unsafe.Add(start, at["seq"])),
		Nanos:   *(*int64)(unsafe.Add(start, at["ts"])),
		Subject: *(*string)(unsafe.Add(start, at["subj"])),
		Header:  *(*[]byte)(unsafe.Add(start, at["hdr"])),
		Data:    *(*[]byte)(unsafe.Add(start, at["msg"])),
	}
}

// storeMsgOffsets spares each message of a read the search for its fields, whose types hasKnownTypes has checked.
var storeMsgOffsets = sync.OnceValue(func() map[string]uintptr {
	offsets := map[string]uintptr{}
	for field := range reflect.TypeFor[server.StoreMsg]().Fields() {
		offsets[field.Name] = field.Offset
	}
	return offsets
})

// Release lets the server drop its caches of the blocks that end at or after the first sequence number, and before the
// second. It would otherwise keep a list of each block's subjects for two minutes, so that reading a whole
// stream would need memory for every message.
func (r Replica) Release(from, before uint64) {
	if r.store.Type() != server.FileStorage {
		return
	}
	defer readLock(r.store, "mu")()
	blocks := fieldValue(r.store, "blks")
	endOf := func(i int) uint64 { return lastSeqOf(blocks.Index(i).Interface()) }
	first := sort.Search(blocks.Len(), func(i int) bool { return endOf(i) >= from })
	for i := first; i < blocks.Len() && endOf(i) < before; i++ {
		expireBlock(blocks.Index(i).Interface(), "llts", "lsts")
	}
}
