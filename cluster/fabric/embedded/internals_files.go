package embedded

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/minio/highwayhash"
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

// streamDirs returns the directories of the streams in a store. The name of a deleted stream's directory starts with a dot.
func streamDirs(store string) []string {
	pattern := filepath.Join(escapeGlob(store), server.JetStreamStoreDir, server.DEFAULT_GLOBAL_ACCOUNT, "streams", "[^.]*")
	dirs, _ := filepath.Glob(pattern) // the pattern is valid
	return dirs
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

// checksumOf returns the checksum with which nats-server protects the configuration and the index of a stream.
func checksumOf(stream string, contents []byte) []byte {
	key := sha256.Sum256([]byte(stream))
	return binary.LittleEndian.AppendUint64(nil, highwayhash.Sum64(contents, key[:]))
}

// writeStreamConfig creates the directory of a stream, as writeStreamMeta in filestore.go does.
func writeStreamConfig(dir string, info server.FileStreamInfo) error {
	text, err := json.Marshal(info)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, server.JetStreamMetaFile), text, 0o600),
		os.WriteFile(filepath.Join(dir, server.JetStreamMetaFileSum), hex.AppendEncode(nil, checksumOf(info.Name, text)), 0o600))
}

// isIndexCurrent reports whether nats-server will accept the index in a stream's directory of records (see
// recoverFullState). No file may have been added or removed since the index was saved.
func isIndexCurrent(dir, stream string) bool {
	files, errFiles := os.Stat(dir)
	index, errIndex := os.Stat(filepath.Join(dir, indexName))
	return errFiles == nil && errIndex == nil && index.ModTime().After(files.ModTime()) && isIndexComplete(dir, stream)
}

// isIndexComplete reports whether an index is intact and includes the newest record. It ends with the checksum of that
// record and with its own.
func isIndexComplete(dir, stream string) bool {
	const size = highwayhash.Size64
	index, err := os.ReadFile(filepath.Join(dir, indexName))
	end := len(index) - size
	if err != nil || end < size || !bytes.Equal(index[end:], checksumOf(stream, index[:end])) {
		return false
	}
	newest, err := readNewestChecksum(dir)
	return err == nil && bytes.Equal(index[end-size:end], newest)
}

// readNewestChecksum returns the last bytes of the newest block in dir, or zeros if that block is empty.
func readNewestChecksum(dir string) ([]byte, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	newest := 0
	for _, entry := range entries {
		if number, err := strconv.Atoi(strings.TrimSuffix(entry.Name(), blockSuffix)); err == nil {
			newest = max(newest, number)
		}
	}
	f, err := os.Open(filepath.Join(dir, strconv.Itoa(newest)+blockSuffix))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	checksum := make([]byte, highwayhash.Size64)
	info, err := f.Stat()
	if err == nil && info.Size() >= highwayhash.Size64 {
		_, err = f.ReadAt(checksum, info.Size()-highwayhash.Size64)
	}
	return checksum, err
}
