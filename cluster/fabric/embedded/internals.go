package embedded

import (
	"maps"
	"net"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/embedded/private"
)

// This file uses unexported fields of nats-server, which package private declares. See INTERNALS.md.

// checkRunningTypes completes private.Check with the types that only a running server reveals.
func checkRunningTypes(s *server.Server) error {
	for _, group := range raftGroups(s) {
		if err := private.CheckGroup(group); err != nil {
			return err
		}
	}
	for _, r := range listReplicas(s) {
		if err := private.CheckStore(r.store); err != nil {
			return err
		}
	}
	return nil
}

// lockForReading takes a read lock on one of the owner's mutexes, and returns the function that releases it.
func lockForReading(owner any, lock private.Field[sync.RWMutex]) (unlock func()) {
	mu := lock.Of(owner)
	mu.RLock()
	return mu.RUnlock
}

// clientListener returns the listener of the NATS port. It needs no lock between Start and Shutdown, which are the
// only calls of this package that write the field.
func clientListener(s *server.Server) net.Listener { return *private.ServerListener.Of(s) }

// raftGroups returns the server's Raft groups by name. nats-server exports the type of a
// group but no way to obtain one.
func raftGroups(s *server.Server) map[string]server.RaftNode {
	defer lockForReading(s, private.ServerGroupsLock)()
	return maps.Clone(*private.ServerGroups.Of(s))
}

// setInitializing sets whether the vote of this server counts toward a quorum while its log is empty.
// It does nothing once the group has had a leader.
func setInitializing(group server.RaftNode, on bool) {
	mu := group.(private.GroupLock)
	mu.Lock()
	defer mu.Unlock()
	if !group.HadPreviousLeader() { // does not take the lock
		*private.GroupInitializing.Of(group) = on
	}
}

// standForElection makes a follower start an election now, unless it has found or lost a leader since the caller has
// looked. The rules of the election are unchanged, so a decision that is out of date costs at most one more election.
func standForElection(group server.RaftNode, wasLeaderless bool) (stands bool) {
	mu := group.(private.GroupLock)
	mu.RLock()
	defer mu.RUnlock()
	timer := *private.GroupElectionTimer.Of(group)
	// State and Leaderless do not take the lock.
	stands = timer != nil && group.State() == server.Follower && group.Leaderless() == wasLeaderless
	if stands {
		timer.Reset(0)
	}
	return stands
}

// A fileStore controls the periodic sync of one stream's files. The zero value does nothing.
type fileStore struct{ store server.StreamStore }

// findFileStore returns the store of a stream, or the zero value if the stream has no files.
func findFileStore(a *server.Account, stream string) fileStore {
	owner := findStream(a, stream)
	if owner == nil {
		return fileStore{}
	}
	store := owner.Store()
	if store == nil || store.Type() != server.FileStorage {
		return fileStore{}
	}
	return fileStore{store}
}

// jetStreamOf returns the owner of an account's streams, or nil if JetStream or the server has stopped.
func jetStreamOf(a *server.Account) any {
	if a == nil {
		return nil
	}
	defer lockForReading(a, private.AccountLock)()
	if jetStream := private.AccountJetStream.Of(a); !jetStream.IsNil() {
		return jetStream.Pointer()
	}
	return nil
}

// findStream returns nil if the stream does not exist or JetStream has stopped.
func findStream(a *server.Account, name string) private.Stream {
	jetStream := jetStreamOf(a)
	if jetStream == nil {
		return nil
	}
	defer lockForReading(jetStream, private.JetStreamLock)()
	stream, found := private.JetStreamStreams.Of(jetStream).Lookup(name)
	if !found {
		return nil
	}
	return stream.Pointer().(private.Stream)
}

// positionOf returns the sequence number of a stored message, and its time in Unix nanoseconds.
func positionOf(m *server.StoreMsg) (seq uint64, storedAt int64) {
	return *private.MessageSeq.Of(m), *private.MessageNanos.Of(m)
}

// compact makes the server start the periodic sync of the store now. The sync rewrites each file,
// except the last, of which more than half is dead (see syncBlocks in filestore.go). It then sets
// the timer to its usual interval again.
func (f fileStore) compact() {
	if f.store == nil {
		return
	}
	defer lockForReading(f.store, private.StoreLock)()
	if timer := *private.StoreSyncTimer.Of(f.store); timer != nil { // nil if the store is closed
		timer.Reset(0)
	}
}

// isSyncing reports whether the server is compacting or syncing the files.
func (f fileStore) isSyncing() bool {
	if f.store == nil {
		return false
	}
	mu := private.StoreSyncLock.Of(f.store)
	if !mu.TryLock() {
		return true
	}
	mu.Unlock()
	return false
}
