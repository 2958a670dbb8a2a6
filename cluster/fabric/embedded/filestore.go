package embedded

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server has no public way to learn the size of a stream's files or to have them compacted.
// This file reads unexported fields for both purposes. It writes none of them, and only makes the
// server's own periodic compaction run early. TestDeadRecordsAreCompacted in package fabric fails
// if a new version of nats-server changes what that timer does.

var errFileStore = errors.New("fabric: this binary was built with nats-server " + server.VERSION +
	", whose disk use hawser cannot limit; build it with the version in hawser's go.mod")

// A field is an unexported field of type T.
type field[T any] struct{ index int }

// of returns the field of the struct that owner points to.
func (f field[T]) of(owner reflect.Value) *T {
	return (*T)(owner.Elem().Field(f.index).Addr().UnsafePointer())
}

// A fieldFinder looks up fields and keeps the first error.
type fieldFinder struct{ err error }

// find returns a field of the struct that owner points to. The field must have the given kind.
func (f *fieldFinder) find(owner reflect.Type, name string, kind reflect.Kind) reflect.StructField {
	if f.err == nil && owner.Kind() == reflect.Pointer && owner.Elem().Kind() == reflect.Struct {
		if found, ok := owner.Elem().FieldByName(name); ok && len(found.Index) == 1 && found.Type.Kind() == kind {
			return found
		}
	}
	if f.err == nil {
		f.err = fmt.Errorf("%w: %v has no field %s of kind %v", errFileStore, owner, name, kind)
	}
	return reflect.StructField{Index: []int{0}, Type: reflect.TypeFor[map[string]any]()}
}

func findField[T any](f *fieldFinder, owner reflect.Type, name string) field[T] {
	want := reflect.TypeFor[T]()
	found := f.find(owner, name, want.Kind())
	if f.err == nil && found.Type != want {
		f.err = fmt.Errorf("%w: field %s of %v is not of type %v", errFileStore, name, owner, want)
	}
	return field[T]{found.Index[0]}
}

// streamFields leads from an account to its streams.
type streamFields struct {
	accountMu, streamsMu, streamMu field[sync.RWMutex]
	jetStream, streams             int
	group                          field[server.RaftNode]
}

// storeOwner is the exported part of nats-server's stream type.
type storeOwner interface{ Store() server.StreamStore }

func findStreamFields(account reflect.Type) (streamFields, error) {
	var f fieldFinder
	jetStream := f.find(account, "js", reflect.Pointer)
	streams := f.find(jetStream.Type, "streams", reflect.Map)
	stream := streams.Type.Elem()
	all := streamFields{
		accountMu: findField[sync.RWMutex](&f, account, "mu"),
		streamsMu: findField[sync.RWMutex](&f, jetStream.Type, "mu"),
		streamMu:  findField[sync.RWMutex](&f, stream, "mu"),
		jetStream: jetStream.Index[0],
		streams:   streams.Index[0],
		group:     findField[server.RaftNode](&f, stream, "node"),
	}
	if f.err == nil && !stream.Implements(reflect.TypeFor[storeOwner]()) {
		f.err = fmt.Errorf("%w: %v has no method Store", errFileStore, stream)
	}
	return all, f.err
}

// list returns pointers to the streams of an account.
func (f *streamFields) list(a *server.Account) (all []reflect.Value) {
	account := reflect.ValueOf(a)
	f.accountMu.of(account).RLock()
	jetStream := copyPointer(account.Elem().Field(f.jetStream))
	f.accountMu.of(account).RUnlock()
	if jetStream.IsNil() {
		return nil
	}
	f.streamsMu.of(jetStream).RLock()
	defer f.streamsMu.of(jetStream).RUnlock()
	for each := jetStream.Elem().Field(f.streams).MapRange(); each.Next(); {
		all = append(all, copyPointer(each.Value()))
	}
	return all
}

// copyPointer returns the current value of a pointer in an unexported field.
func copyPointer(p reflect.Value) reflect.Value {
	return reflect.NewAt(p.Type().Elem(), p.UnsafePointer())
}

// storeFields holds the fields of the types that are known only from running streams.
type storeFields struct {
	storeType, groupType reflect.Type // nil until the fields below have been found

	mu      field[sync.RWMutex]
	indexMu field[sync.Mutex]            // held by writeFullState
	config  field[server.FileStreamInfo] // guarded by mu
	timer   field[*time.Timer]           // guarded by mu; runs syncBlocks
	syncing field[sync.Mutex]            // held by syncBlocks

	groupMu field[sync.RWMutex]
	log     field[server.WAL]
}

func (s *storeFields) findInStore(store reflect.Type) error {
	if s.storeType == store {
		return nil
	}
	var f fieldFinder
	s.mu, s.config = findField[sync.RWMutex](&f, store, "mu"), findField[server.FileStreamInfo](&f, store, "cfg")
	s.timer, s.syncing = findField[*time.Timer](&f, store, "syncTmr"), findField[sync.Mutex](&f, store, "syncMu")
	s.indexMu = findField[sync.Mutex](&f, store, "wfsmu")
	if f.err == nil {
		s.storeType = store
	}
	return f.err
}

func (s *storeFields) findInGroup(group reflect.Type) error {
	if s.groupType == group {
		return nil
	}
	var f fieldFinder
	s.groupMu, s.log = findField[sync.RWMutex](&f, group, "RWMutex"), findField[server.WAL](&f, group, "wal")
	if f.err == nil {
		s.groupType = group
	}
	return f.err
}

// fileStores gives access to the streams that a server stores on disk. It is not safe for
// concurrent use.
type fileStores struct {
	streamFields
	storeFields
}

// A measuredStore is a file store and its size at one moment.
type measuredStore struct {
	Footprint
	store     server.StreamStore
	isSyncing bool // the server is compacting or syncing the files
}

// measure returns the account's streams on disk, sorted by name.
func (f *fileStores) measure(a *server.Account) (all []measuredStore, err error) {
	for _, stream := range f.list(a) {
		store := stream.Interface().(storeOwner).Store()
		if store == nil || store.Type() != server.FileStorage {
			continue
		}
		m, err := f.measureStore(store)
		if err != nil {
			return nil, err
		}
		if m.LogBytes, err = f.measureLog(stream); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b measuredStore) int { return strings.Compare(a.Stream, b.Stream) })
	return all, nil
}

func (f *fileStores) measureStore(store server.StreamStore) (measuredStore, error) {
	m, v := measuredStore{store: store}, reflect.ValueOf(store)
	if err := f.findInStore(v.Type()); err != nil {
		return m, err
	}
	if m.isSyncing = !f.syncing.of(v).TryLock(); !m.isSyncing {
		f.syncing.of(v).Unlock()
	}
	f.mu.of(v).RLock()
	c := f.config.of(v)
	m.Stream, m.Replicas, m.LimitBytes, m.maxAge = c.Name, c.Replicas, c.MaxBytes, c.MaxAge
	f.mu.of(v).RUnlock()
	var state server.StreamState
	store.FastState(&state)
	m.FileBytes, m.StoredBytes = f.utilization(store)
	m.oldest, m.newest = state.FirstTime, state.LastTime
	return m, nil
}

// utilization returns the size of a store's files and of the messages in them. It waits while the server
// writes the index of a file store, because the server then updates the size of an empty file under a read lock.
func (f *fileStores) utilization(store server.StreamStore) (fileBytes, storedBytes int64) {
	if v := reflect.ValueOf(store); v.Type() == f.storeType {
		f.indexMu.of(v).Lock()
		defer f.indexMu.of(v).Unlock()
	}
	files, stored, _ := store.Utilization() // never fails
	return int64(files), int64(stored)
}

// measureLog returns the size of the files of a stream's Raft log.
func (f *fileStores) measureLog(stream reflect.Value) (int64, error) {
	f.streamMu.of(stream).RLock()
	group := reflect.ValueOf(*f.group.of(stream))
	f.streamMu.of(stream).RUnlock()
	if !group.IsValid() {
		return 0, nil
	}
	if err := f.findInGroup(group.Type()); err != nil {
		return 0, err
	}
	f.groupMu.of(group).RLock()
	log, ok := (*f.log.of(group)).(server.StreamStore)
	f.groupMu.of(group).RUnlock()
	if !ok {
		return 0, nil
	}
	fileBytes, _ := f.utilization(log)
	return fileBytes, nil
}

// compact makes the server start the periodic sync of a store now. The sync rewrites each file,
// except the last, of which more than half is dead (see syncBlocks in filestore.go). It then sets
// the timer to its usual interval again.
func (f *fileStores) compact(store server.StreamStore) {
	v := reflect.ValueOf(store)
	f.mu.of(v).RLock()
	defer f.mu.of(v).RUnlock()
	if timer := *f.timer.of(v); timer != nil { // nil if the store is closed
		timer.Reset(0)
	}
}
