package embedded

import (
	"errors"
	"reflect"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
)

// This file reads the store of a stream inside the process. See INTERNALS.md.

// A Replica is a server's copy of a stream. Two values are equal while the server uses the same store.
type Replica struct {
	stream storeOwner
	store  server.StreamStore
}

// Replicas is like ReplicasOf for this server. It accepts a nil receiver.
func (e *Server) Replicas(live string) map[string]Replica {
	if e == nil || e.store == nil || !e.running.Load() {
		return nil
	}
	return ReplicasOf(e.server, live)
}

// ReplicasOf returns a server's replicas of the history streams that republish on the given subject, by name. It omits
// those whose types it does not know.
func ReplicasOf(s *server.Server, live string) map[string]Replica {
	all := map[string]Replica{}
	for name, stream := range listStreams(s.GlobalAccount()) {
		if r := (Replica{stream, stream.Store()}); r.store != nil && r.hasKnownTypes() && r.isHistory(live) {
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

// isHistory requires that nobody can delete messages, because a reader of the new messages would not notice.
func (r Replica) isHistory(live string) bool {
	defer readLock(r.stream, "cfgMu")()
	cfg := fieldOf[server.StreamConfig](r.stream, "cfg")
	return cfg.RePublish != nil && cfg.RePublish.Destination == live && cfg.DenyDelete && cfg.DenyPurge
}

// IsServing reports whether the server lets the replica answer direct gets. It does not while the replica is
// catching up after its start, or after it has stopped.
func (r Replica) IsServing() bool {
	defer readLock(r.stream, "mu")()
	return !fieldValue(r.stream, "directSub").IsNil()
}

// Bounds implements ends.Store.
func (r Replica) Bounds() (first, last uint64, lastNanos int64) {
	var state server.StreamState
	r.store.FastState(&state)
	return state.FirstSeq, state.LastSeq, state.LastTime.UnixNano()
}

// Scan implements ends.Store.
func (r Replica) Scan(from uint64, visit func(subject string, seq uint64, nanos int64, bytes int) bool) error {
	m := new(server.StoreMsg)
	subject, data := fieldOf[string](m, "subj"), fieldOf[[]byte](m, "msg")
	seq, nanos := fieldOf[uint64](m, "seq"), fieldOf[int64](m, "ts")
	for {
		// Only LoadNextMsg skips removed messages, but it makes writes wait while it loads a block.
		_, err := r.store.LoadMsg(from, m)
		if err != nil {
			_, _, err = r.store.LoadNextMsg(">", true, from, m)
		}
		if errors.Is(err, server.ErrStoreEOF) {
			return nil
		}
		if err != nil || !visit(*subject, *seq, *nanos, len(*data)) {
			return err
		}
		from = *seq + 1
	}
}

// Release lets the server drop its caches of the blocks that end at or after the first sequence number, and before the
// second. It would otherwise keep a list of each block's subjects for two minutes, so that reading a whole
// stream would need memory for every message.
func (r Replica) Release(from, before uint64) {
	if r.store.Type() != server.FileStorage {
		return
	}
	defer readLock(r.store, "mu")()
	blocks := fieldValue(r.store, "blks")
	endOf := func(i int) uint64 {
		last := fieldValue(blocks.Index(i).Interface(), "last").Addr().Interface()
		return atomic.LoadUint64(fieldOf[uint64](last, "seq"))
	}
	first := sort.Search(blocks.Len(), func(i int) bool { return endOf(i) >= from })
	for i := first; i < blocks.Len() && endOf(i) < before; i++ {
		expireBlock(blocks.Index(i).Interface(), "llts", "lsts")
	}
}
