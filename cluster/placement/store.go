package placement

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Buckets and keys of the store.
var (
	logBucket    = []byte("log")    // maps an 8-byte big-endian index to an entry; see entry.go
	stableBucket = []byte("stable") // stores the Raft term and vote, as well as the keys defined below
	commitKey    = []byte("hawser.commit")
	clusterKey   = []byte("hawser.cluster") // the cluster ID, once it is known
)

// errNotFound is returned for a missing key in the stable store. Its text must not change,
// because raft matches on that text (see HasExistingState in api.go of raft 1.8.0).
var errNotFound = errors.New("not found")

// lockWait is how long to wait for another process to release the log file. It is long
// enough for an overlapping restart, and short enough to report the conflict promptly.
const lockWait = time.Second

// store keeps the Raft log, the current term and vote, and the commit index in one bbolt
// file. Every write is a transaction with fsync, so completed writes survive kill -9 and
// power loss.
//
// hawser implements its own store for two reasons. First, raft-boltdb 2.3.1 does not build
// with raft 1.8. Second, the store must implement raft.CommitTrackingLogStore, so that a
// restarted voter can serve the last ring without a quorum. Do not wrap the store in
// raft.LogCache, which hides that interface.
//
// A store is safe for concurrent use.
type store struct {
	// Immutable after openStore.
	path string
	db   *bbolt.DB

	staged  atomic.Uint64               // commit index that the next call to StoreLogs writes to disk
	changes atomic.Uint64               // number of writes that may have changed the result of membersIndex
	members atomic.Pointer[cachedIndex] // cached result of membersIndex; nil until the first call
}

var (
	_ raft.LogStore               = (*store)(nil)
	_ raft.StableStore            = (*store)(nil)
	_ raft.CommitTrackingLogStore = (*store)(nil)
)

// cachedIndex is a cached result of membersIndex. It is valid as long as
// cachedIndex.changes equals store.changes.
type cachedIndex struct{ changes, index uint64 }

// openStore opens or creates the log file. It returns ErrLocked if another process has the
// file open, and a *CorruptError if the file is damaged.
func openStore(path string) (*store, error) {
	// Verify the whole file in read-only mode first. In write mode, bbolt scans for free
	// pages on a separate goroutine. If a damaged page caused a panic on that goroutine,
	// this code could not recover from the panic.
	switch s, err := readStore(path); {
	case err == nil:
		if err := s.Close(); err != nil {
			return nil, err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	db, err := openFile(path, false)
	if err != nil {
		return nil, err
	}
	s := &store{path: path, db: db}
	if err := s.createBuckets(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// readStore opens the log file read-only and verifies all of it. It returns fs.ErrNotExist
// if the file is missing or empty.
func readStore(path string) (*store, error) {
	db, err := openFile(path, true)
	if err != nil {
		return nil, err
	}
	s := &store{path: path, db: db}
	if err := guardFaults(path, func() error { return db.View(s.verify) }); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// createBuckets creates the buckets and syncs the directory, because bbolt only syncs the
// file's contents.
func (s *store) createBuckets() error {
	err := s.db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{logBucket, stableBucket} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("placement: prepare %s: %w", s.path, err)
	}
	return syncDir(filepath.Dir(s.path))
}

// verify reads every page and decodes every log entry. It returns fs.ErrNotExist if the
// buckets are missing, which indicates that the file was created but never used.
func (s *store) verify(tx *bbolt.Tx) error {
	if tx.Bucket(logBucket) == nil || tx.Bucket(stableBucket) == nil {
		return fmt.Errorf("placement: open the Raft log: %s was never used: %w", s.path, fs.ErrNotExist)
	}
	return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
		return bucket.ForEach(func(key, value []byte) error {
			if !bytes.Equal(name, logBucket) {
				return nil
			}
			var entry raft.Log
			return s.decode(key, value, &entry)
		})
	})
}

func (s *store) decode(key, value []byte, entry *raft.Log) error {
	if err := decodeEntry(key, value, entry); err != nil {
		return &CorruptError{Path: s.path, Reason: fmt.Sprintf("log entry %x: %v", key, err)}
	}
	return nil
}

// Close closes the file and releases its lock.
func (s *store) Close() error {
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("placement: close %s: %w", s.path, err)
	}
	return nil
}

// FirstIndex returns the lowest index in the log, or 0 if the log is empty.
func (s *store) FirstIndex() (uint64, error) { return s.boundaryIndex((*bbolt.Cursor).First) }

// LastIndex returns the highest index in the log, or 0 if the log is empty.
func (s *store) LastIndex() (uint64, error) { return s.boundaryIndex((*bbolt.Cursor).Last) }

func (s *store) boundaryIndex(end func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		if key, _ := end(tx.Bucket(logBucket).Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

// GetLog reads the entry at index. It returns raft.ErrLogNotFound if there is no such
// entry.
func (s *store) GetLog(index uint64, entry *raft.Log) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		key := indexKey(index)
		value := tx.Bucket(logBucket).Get(key)
		if value == nil {
			return raft.ErrLogNotFound
		}
		return s.decode(key, value, entry)
	})
}

// StoreLog appends or replaces one entry.
func (s *store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends or replaces log entries. In the same transaction, it writes the commit
// index that was passed to StageCommitIndex.
func (s *store) StoreLogs(entries []*raft.Log) error {
	staged := s.staged.Load()
	for _, entry := range entries {
		if entry.Type == raft.LogConfiguration {
			defer s.changes.Add(1)
			break
		}
	}
	return s.db.Update(func(tx *bbolt.Tx) error {
		logs := tx.Bucket(logBucket)
		logs.FillPercent = 0.9 // keys are appended in order, so pages can be nearly full
		for _, entry := range entries {
			if err := logs.Put(indexKey(entry.Index), encodeEntry(entry)); err != nil {
				return err
			}
		}
		if staged == 0 {
			return nil
		}
		return tx.Bucket(stableBucket).Put(commitKey, indexKey(staged))
	})
}

// DeleteRange deletes the entries from min to max, inclusive.
func (s *store) DeleteRange(min, max uint64) error {
	defer s.changes.Add(1)
	return s.db.Update(func(tx *bbolt.Tx) error {
		logs := tx.Bucket(logBucket)
		for _, key := range keysBetween(logs, min, max) {
			if err := logs.Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
}

// keysBetween returns the keys from min to max, inclusive. Keys are collected before any
// are deleted, because a bbolt cursor may skip a key after a deletion.
func keysBetween(logs *bbolt.Bucket, min, max uint64) (keys [][]byte) {
	cursor := logs.Cursor()
	for key, _ := cursor.Seek(indexKey(min)); key != nil; key, _ = cursor.Next() {
		if binary.BigEndian.Uint64(key) > max {
			break
		}
		keys = append(keys, append([]byte{}, key...))
	}
	return keys
}

// StageCommitIndex stores the index in memory until the next call to StoreLogs writes it to
// disk. If the index were written separately, a crash could leave it ahead of the stored
// entries.
func (s *store) StageCommitIndex(index uint64) error {
	s.staged.Store(index)
	return nil
}

// GetCommitIndex returns the commit index that the last StoreLogs wrote, or 0 if there is
// none.
func (s *store) GetCommitIndex() (uint64, error) {
	committed, err := s.GetUint64(commitKey)
	if errors.Is(err, errNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	last, err := s.LastIndex()
	if err != nil {
		return 0, err
	}
	return min(committed, last), nil
}

// membersIndex returns the index of the last configuration entry in the log, or 0 if there
// is none. The log must be searched because GetConfiguration in raft 1.8.0 always returns
// index 0.
func (s *store) membersIndex() (index uint64, err error) {
	changes := s.changes.Load() // read the counter first, so that a concurrent write invalidates the cached result
	if last := s.members.Load(); last != nil && last.changes == changes {
		return last.index, nil
	}
	err = s.db.View(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket(logBucket).Cursor()
		for key, value := cursor.Last(); key != nil; key, value = cursor.Prev() {
			var entry raft.Log
			if err := s.decode(key, value, &entry); err != nil {
				return err
			}
			if entry.Type == raft.LogConfiguration {
				index = entry.Index
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	s.members.Store(&cachedIndex{changes, index})
	return index, nil
}

// Set stores a value in the stable store.
func (s *store) Set(key, value []byte) error {
	return s.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(stableBucket).Put(key, value) })
}

// Get returns a value from the stable store, or errNotFound if the key is missing.
func (s *store) Get(key []byte) (value []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		held := tx.Bucket(stableBucket).Get(key)
		if held == nil {
			return errNotFound
		}
		value = append([]byte{}, held...) // bbolt's memory is only valid during the transaction
		return nil
	})
	return value, err
}

// SetUint64 stores a number in the stable store.
func (s *store) SetUint64(key []byte, value uint64) error { return s.Set(key, indexKey(value)) }

// GetUint64 returns a number from the stable store, or errNotFound if the key is missing.
func (s *store) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != indexBytes {
		return 0, &CorruptError{Path: s.path, Reason: fmt.Sprintf("%s has %d bytes, expected %d", key, len(value), indexBytes)}
	}
	return binary.BigEndian.Uint64(value), nil
}
