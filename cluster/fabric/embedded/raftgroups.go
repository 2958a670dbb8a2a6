package embedded

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/textfile"
)

// This file contains the code that depends on unexported parts of nats-server's Raft: the map of a
// server's Raft groups, two fields of a group, and the file that lists its members.
// nats-server has no public way to request an election, to add a member or to start a cluster of
// one. Code that only reads the state of a group uses the public Raftz.

// metaGroup is the name of the Raft group that decides which streams exist.
const metaGroup = "_meta_"

// checkedRelease is the release series of nats-server whose peers.idx format setFirstMember writes.
// Before changing it, compare that function with encodePeerState in the new raft.go.
const checkedRelease = "2.15."

// errInternals is returned if hawser was built with a nats-server whose internals it does not know.
var errInternals = errors.New("fabric: this binary was built with nats-server " + server.VERSION + ", which hawser cannot run in a cluster; build it with the version in hawser's go.mod")

// checkInternals returns an error unless the nats-server of the given version and type has the
// internals that this package uses. Without them, a cluster would start and then never elect a leader.
func checkInternals(version string, serverType reflect.Type) error {
	if !strings.HasPrefix(version, checkedRelease) {
		return fmt.Errorf("%w: the format of peers.idx is known only for %sx", errInternals, checkedRelease)
	}
	for name, want := range map[string]reflect.Type{
		"rnMu":      reflect.TypeFor[sync.RWMutex](),
		"raftNodes": reflect.TypeFor[map[string]server.RaftNode](),
		"mu":        reflect.TypeFor[sync.RWMutex](),
		"listener":  reflect.TypeFor[net.Listener](),
		"ldm":       reflect.TypeFor[bool](),
		"ldmCh":     reflect.TypeFor[chan bool](),
	} {
		if field, found := serverType.FieldByName(name); !found || field.Type != want {
			return fmt.Errorf("%w: Server has no field %s of type %v", errInternals, name, want)
		}
	}
	return nil
}

// checkGroupInternals is like checkInternals for the type of a Raft group, which is known only from
// a running group.
func checkGroupInternals(group any) error {
	_, locks := group.(groupLocker)
	field, found := reflect.TypeOf(group).Elem().FieldByName("removed")
	if !locks || !found || field.Type.Kind() != reflect.Map || field.Type.Key().Kind() != reflect.String {
		return fmt.Errorf("%w: a Raft group has no map named removed", errInternals)
	}
	if field, found := reflect.TypeOf(group).Elem().FieldByName("initializing"); !found || field.Type.Kind() != reflect.Bool {
		return fmt.Errorf("%w: a Raft group has no flag named initializing", errInternals)
	}
	return nil
}

type groupLocker interface {
	sync.Locker
	RLock()
	RUnlock()
}

// raftGroups returns the server's Raft groups by name. nats-server exports the type of a
// group but no way to obtain one.
func raftGroups(s *server.Server) map[string]server.RaftNode {
	mu, groups := fieldOf[sync.RWMutex](s, "rnMu"), fieldOf[map[string]server.RaftNode](s, "raftNodes")
	mu.RLock()
	defer mu.RUnlock()
	return maps.Clone(*groups)
}

// setInitializing sets whether the vote of this server counts toward a quorum while its log is empty.
// It does nothing once the group has had a leader.
func setInitializing(group server.RaftNode, on bool) {
	mu := group.(groupLocker)
	mu.Lock()
	defer mu.Unlock()
	if !group.HadPreviousLeader() { // does not take the lock
		*fieldOf[bool](group, "initializing") = on
	}
}

// fieldOf returns a pointer to a field of a server or a group. The type of the field must have been checked.
func fieldOf[T any](s any, name string) *T {
	return (*T)(reflect.ValueOf(s).Elem().FieldByName(name).Addr().UnsafePointer())
}

// removedPeers returns the peers that a group remembers as removed.
func removedPeers(group server.RaftNode) (peers []string) {
	mu := group.(groupLocker)
	mu.RLock()
	defer mu.RUnlock()
	for _, key := range reflect.ValueOf(group).Elem().FieldByName("removed").MapKeys() {
		peers = append(peers, key.String())
	}
	return peers
}

// isOnlyMember reports whether the local server is the only member of a group.
func isOnlyMember(group server.RaftNode) bool {
	if group.ClusterSize() != 1 {
		return false
	}
	peers := group.PeerNames()
	return len(peers) == 1 && peers[0] == group.ID()
}

// membersFile returns the path of the file that lists the members of the JetStream cluster.
func (s *store) membersFile() string {
	return filepath.Join(s.dir, server.JetStreamStoreDir, server.DEFAULT_SYSTEM_ACCOUNT, "_js_", metaGroup, "peers.idx")
}

// isNew reports whether no clustered server has used the store yet.
func (s *store) isNew() bool {
	_, err := os.Stat(s.membersFile())
	return errors.Is(err, fs.ErrNotExist)
}

// setFirstMember records in a new store that the JetStream cluster consists of the named
// server. Without this record, nats-server expects at least two members, and accepts any two
// servers as those members. The format is that of encodePeerState in raft.go.
func (s *store) setFirstMember(name string) error {
	const clusterSize, knownPeers, domainUndetermined = 1, 1, 0
	state := binary.LittleEndian.AppendUint32(nil, clusterSize)
	state = binary.LittleEndian.AppendUint32(state, knownPeers)
	state = append(state, PeerID(name)...)
	state = binary.LittleEndian.AppendUint16(state, domainUndetermined)
	err := os.MkdirAll(filepath.Dir(s.membersFile()), 0o700)
	if err == nil {
		err = textfile.Replace(s.membersFile(), state)
	}
	if err != nil {
		return fmt.Errorf("fabric: cannot record the members of the NATS cluster: %w", err)
	}
	return nil
}
