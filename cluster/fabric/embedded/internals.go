package embedded

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// This file uses unexported fields of nats-server. INTERNALS.md gives the reason for each, and names
// the test of its behavior. The checks in this file can verify only the types.

// privateFields holds the type of each unexported field, by the type that contains the field.
var privateFields = map[string]map[string]string{
	"Server": {"listener": "net.Listener", "rnMu": "sync.RWMutex", "raftNodes": "map[string]server.RaftNode"},
	"raft": {
		"RWMutex": "sync.RWMutex", "removed": "map[string]time.Time", "initializing": "bool",
		"elect": "*time.Timer", "leader": "string", "vote": "string",
	},
	"Account":       {"mu": "sync.RWMutex", "js": "*server.jsAccount", "sl": "*server.Sublist"},
	"SublistResult": {"psubs": "[]*server.subscription", "qsubs": "[][]*server.subscription"},
	"jsAccount":     {"mu": "sync.RWMutex", "streams": "map[string]*server.stream"},
	"fileStore":     {"mu": "sync.RWMutex", "syncTmr": "*time.Timer", "syncMu": "sync.Mutex", "blks": "[]*server.msgBlock", "ld": "*server.LostStreamData"},
	"msgBlock":      {"mu": "sync.RWMutex", "last": "server.msgId", "rbytes": "uint64", "llts": "int64", "lsts": "int64", "ctmr": "*time.Timer"},
	"msgId":         {"seq": "uint64"},
	"stream":        {"mu": "sync.RWMutex", "node": "server.RaftNode", "cfgMu": "sync.RWMutex", "cfg": "server.StreamConfig"},
	"StoreMsg":      {"subj": "string", "hdr": "[]uint8", "msg": "[]uint8", "seq": "uint64", "ts": "int64"},
}

// checkedRelease is the release series of nats-server whose peers.idx format setFirstMember writes.
// Before changing it, follow the steps in INTERNALS.md.
const checkedRelease = "2.15."

// These errors are returned if hawser was built with a nats-server whose internals it does not know.
var (
	errInternals = errors.New("fabric: this binary was built with nats-server " + server.VERSION +
		", which hawser cannot run in a cluster; build it with the version in hawser's go.mod")
	errFileStore = errors.New("fabric: this binary was built with nats-server " + server.VERSION +
		", whose disk use hawser cannot limit; build it with the version in hawser's go.mod")
)

// checkInternals returns an error unless the nats-server of the given version and type has the
// internals that a cluster needs. Without them, a cluster would start and then never elect a leader.
func checkInternals(version string, serverType reflect.Type) error {
	if !strings.HasPrefix(version, checkedRelease) {
		return fmt.Errorf("%w: the format of peers.idx is known only for %sx", errInternals, checkedRelease)
	}
	return errors.Join(
		checkFields(serverType, "Server", errInternals),
		checkFields(reflect.TypeFor[server.Account](), "Account", errInternals),
		checkFields(reflect.TypeFor[server.SublistResult](), "SublistResult", errInternals),
		checkFields(reflect.TypeFor[server.StoreMsg](), "StoreMsg", errInternals),
	)
}

// checkGroupInternals is like checkInternals for the type of a Raft group, which is known only from
// a running group.
func checkGroupInternals(group any) error {
	return checkFields(reflect.TypeOf(group), "raft", errInternals)
}

// checkAccountInternals returns an error unless findFileStore can reach the streams of an account.
func checkAccountInternals(account reflect.Type) error {
	if err := checkFields(account, "Account", errFileStore); err != nil {
		return err
	}
	jetStream, _ := account.FieldByName("js")
	if err := checkFields(jetStream.Type, "jsAccount", errFileStore); err != nil {
		return err
	}
	streams, _ := jetStream.Type.Elem().FieldByName("streams")
	if stream := streams.Type.Elem(); !stream.Implements(reflect.TypeFor[storeOwner]()) {
		return fmt.Errorf("%w: %v has no method Store", errFileStore, stream)
	}
	return nil
}

// checkFields returns an error that wraps mismatch unless t, or the type that t points to, has the
// fields that privateFields lists for owner.
func checkFields(t reflect.Type, owner string, mismatch error) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return fmt.Errorf("%w: %v is not a struct", mismatch, t)
	}
	for name, want := range privateFields[owner] {
		if field, found := t.FieldByName(name); !found || field.Type.String() != want {
			return fmt.Errorf("%w: %v has no field %s of type %s", mismatch, t, name, want)
		}
	}
	return nil
}

// fieldValue returns a field of the struct that owner points to, as if the field were exported. The
// struct must have passed checkFields.
func fieldValue(owner any, name string) reflect.Value {
	key := fieldKey{reflect.TypeOf(owner), name}
	index, isKnown := fieldIndexes.Load(key)
	if !isKnown {
		field, _ := key.owner.Elem().FieldByName(name)
		index, _ = fieldIndexes.LoadOrStore(key, field.Index)
	}
	field := reflect.ValueOf(owner).Elem().FieldByIndex(index.([]int))
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

type fieldKey struct {
	owner reflect.Type
	name  string
}

// fieldIndexes spares fieldValue the search among a hundred fields.
var fieldIndexes sync.Map

// fieldOf is like fieldValue, but returns a pointer to the field.
func fieldOf[T any](owner any, name string) *T {
	return fieldValue(owner, name).Addr().Interface().(*T)
}

// readLock takes a read lock on the named mutex, and returns the function that releases it.
func readLock(owner any, name string) (unlock func()) {
	mu := fieldOf[sync.RWMutex](owner, name)
	mu.RLock()
	return mu.RUnlock
}

// clientListener returns the listener of the client port, or nil if the field has changed. It needs no
// lock between Start and Shutdown, which are the only calls of this package that write the field.
func clientListener(s *server.Server) net.Listener {
	if checkFields(reflect.TypeOf(s), "Server", errInternals) != nil {
		return nil // only a standalone server starts in this case
	}
	return *fieldOf[net.Listener](s, "listener")
}

// raftGroups returns the server's Raft groups by name. nats-server exports the type of a
// group but no way to obtain one.
func raftGroups(s *server.Server) map[string]server.RaftNode {
	defer readLock(s, "rnMu")()
	return maps.Clone(*fieldOf[map[string]server.RaftNode](s, "raftNodes"))
}

// setInitializing sets whether the vote of this server counts toward a quorum while its log is empty.
// It does nothing once the group has had a leader.
func setInitializing(group server.RaftNode, on bool) {
	mu := fieldOf[sync.RWMutex](group, "RWMutex")
	mu.Lock()
	defer mu.Unlock()
	if !group.HadPreviousLeader() { // does not take the lock
		*fieldOf[bool](group, "initializing") = on
	}
}

// standIf makes a follower start an election now if the condition holds for its leader and for its vote in the current
// term, which are peer IDs or empty. The rules of the election are unchanged. A message from a leader or a vote for
// another server still cancels it, because both restart the timer.
func standIf(group server.RaftNode, condition func(leader, vote string) bool) (stands bool) {
	defer readLock(group, "RWMutex")()
	timer := *fieldOf[*time.Timer](group, "elect")
	stands = timer != nil && group.State() == server.Follower && // State does not take the lock
		condition(*fieldOf[string](group, "leader"), *fieldOf[string](group, "vote"))
	if stands {
		timer.Reset(0)
	}
	return stands
}

// removedPeers returns the peers that a group remembers as removed.
func removedPeers(group server.RaftNode) []string {
	defer readLock(group, "RWMutex")()
	return slices.Collect(maps.Keys(*fieldOf[map[string]time.Time](group, "removed")))
}

// countSubscriptions counts the subscriptions of an account that match a subject. Account.Interest stops at the first
// wildcard that matches, unless the subject is in the server's cache.
func countSubscriptions(a *server.Account, subject string) int {
	unlock := readLock(a, "mu")
	list := *fieldOf[*server.Sublist](a, "sl")
	unlock()
	matches := list.Match(subject) // the server never modifies a result
	count, groups := fieldValue(matches, "psubs").Len(), fieldValue(matches, "qsubs")
	for i := range groups.Len() {
		count += groups.Index(i).Len()
	}
	return count
}

// storeOwner is the exported part of nats-server's stream type.
type storeOwner interface{ Store() server.StreamStore }

// A fileStore controls the periodic sync of one stream's files. The zero value does nothing.
type fileStore struct{ store server.StreamStore }

// findFileStore returns the store of a stream, or the zero value if the stream has no files. The type
// of a store is known only from a running stream, so it is checked here.
func findFileStore(a *server.Account, stream string) (fileStore, error) {
	owner := findStream(a, stream)
	if owner == nil {
		return fileStore{}, nil
	}
	store := owner.Store()
	if store == nil || store.Type() != server.FileStorage {
		return fileStore{}, nil
	}
	if err := checkFields(reflect.TypeOf(store), "fileStore", errFileStore); err != nil {
		return fileStore{}, err
	}
	return fileStore{store}, nil
}

// findStream returns nil if the stream does not exist or JetStream has stopped.
func findStream(a *server.Account, name string) storeOwner {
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
	stream := fieldValue(jetStream, "streams").MapIndex(reflect.ValueOf(name))
	if !stream.IsValid() {
		return nil
	}
	return stream.Interface().(storeOwner)
}

// positionOf returns the sequence number of a stored message, and its time in Unix nanoseconds.
func positionOf(m *server.StoreMsg) (seq uint64, storedAt int64) {
	return *fieldOf[uint64](m, "seq"), *fieldOf[int64](m, "ts")
}

// compact makes the server start the periodic sync of the store now. The sync rewrites each file,
// except the last, of which more than half is dead (see syncBlocks in filestore.go). It then sets
// the timer to its usual interval again.
func (f fileStore) compact() {
	if f.store == nil {
		return
	}
	defer readLock(f.store, "mu")()
	if timer := *fieldOf[*time.Timer](f.store, "syncTmr"); timer != nil { // nil if the store is closed
		timer.Reset(0)
	}
}

// isSyncing reports whether the server is compacting or syncing the files.
func (f fileStore) isSyncing() bool {
	if f.store == nil {
		return false
	}
	mu := fieldOf[sync.Mutex](f.store, "syncMu")
	if !mu.TryLock() {
		return true
	}
	mu.Unlock()
	return false
}
