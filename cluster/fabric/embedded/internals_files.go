package embedded

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/textfile"
)

// This file describes the files in nats-server's store. See INTERNALS.md.

const (
	// metaGroup is the name of the Raft group that decides which streams exist.
	metaGroup = "_meta_"
	// blocksName is the directory with the records of a stream or a Raft log, and indexName is their index.
	blocksName, indexName = "msgs", "index.db"
	// blockDirs matches all such directories, relative to the store.
	blockDirs = server.JetStreamStoreDir + "/*/*/*/" + blocksName
	// indexFiles matches the index of every stream, relative to the store.
	indexFiles = server.JetStreamStoreDir + "/*/streams/*/" + blocksName + "/" + indexName
	// blockSuffix ends the name of each file that holds the records of a stream or a Raft log.
	blockSuffix = ".blk"
)

// streamBlocksDir returns the directory that holds the records of a stream.
func (s *store) streamBlocksDir(stream string) string {
	return filepath.Join(s.dir, server.JetStreamStoreDir, server.DEFAULT_GLOBAL_ACCOUNT, "streams", stream, blocksName)
}

// logBlocksDir returns the directory that holds the log of a Raft group.
func (s *store) logBlocksDir(group string) string {
	return filepath.Join(s.groupDir(group), blocksName)
}

func (s *store) groupDir(group string) string {
	return filepath.Join(s.dir, server.JetStreamStoreDir, server.DEFAULT_SYSTEM_ACCOUNT, "_js_", group)
}

// membersFile returns the path of the file that lists the members of the JetStream cluster.
func (s *store) membersFile() string { return filepath.Join(s.groupDir(metaGroup), "peers.idx") }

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
