package embedded

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/sync/errgroup"
)

// parallelSyncs is the number of directories that are synced at once, so that they can share the commits
// of the file system's journal.
const parallelSyncs = 8

// A syncer writes the changed files of streams and Raft logs to the disk. It takes no lock of nats-server, so
// writers do not wait for the disk. Its methods must not be called concurrently.
type syncer struct {
	root     string                  // the store's directory
	syncPath func(path string) error // replaced in tests

	mu     sync.Mutex
	synced map[string]fileVersions // by the directory of a stream or a Raft group; guarded by mu
}

// fileVersions holds the size and the modification time of files, by path.
type fileVersions map[string][2]int64

func newSyncer(root string) *syncer {
	return &syncer{root: root, syncPath: syncPath, synced: map[string]fileVersions{}}
}

// syncAll syncs every stream and every Raft log, and forgets the deleted ones.
func (s *syncer) syncAll() error {
	exists := map[string]bool{}
	dirs, _ := filepath.Glob(filepath.Join(escapeGlob(s.root), blockDirs)) // the pattern is valid
	for i := range dirs {
		dirs[i] = filepath.Dir(dirs[i])
		exists[dirs[i]] = true
	}
	maps.DeleteFunc(s.synced, func(dir string, _ fileVersions) bool { return !exists[dir] })
	return s.syncDirs(dirs)
}

// syncDirs syncs the given directories of streams or Raft groups.
func (s *syncer) syncDirs(dirs []string) error {
	var group errgroup.Group
	group.SetLimit(parallelSyncs)
	for _, dir := range dirs {
		group.Go(func() error { return s.syncDir(dir) })
	}
	return group.Wait()
}

func (s *syncer) syncDir(dir string) error {
	s.mu.Lock()
	before := s.synced[dir]
	s.mu.Unlock()
	now, err := readVersions(dir)
	if err != nil {
		return err
	}
	for path := range s.changedPaths(before, now) {
		if err := s.syncPath(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.synced[dir] = now
	return nil
}

// changedPaths returns the changed files, and the directories that lead to a new or replaced file.
func (s *syncer) changedPaths(before, now fileVersions) map[string]bool {
	changed := map[string]bool{}
	for path, version := range now {
		old, isKnown := before[path]
		if version == old {
			continue
		}
		changed[path] = true
		isBlock := strings.HasSuffix(path, blockSuffix)
		if isAppended := isBlock && isKnown && version[0] > old[0]; !isAppended {
			changed[filepath.Dir(path)] = true
		}
		for dir := filepath.Dir(path); !isBlock && len(dir) >= len(s.root); dir = filepath.Dir(dir) {
			changed[dir] = true // the stream may be new
		}
	}
	return changed
}

// readVersions lists the records and the configuration of a stream or a Raft log. nats-server can rebuild
// the index, and itself syncs the votes and snapshots of Raft. It may remove any file at any time.
func readVersions(dir string) (fileVersions, error) {
	blocks := filepath.Join(dir, blocksName)
	entries, err := os.ReadDir(blocks)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	paths := []string{filepath.Join(dir, server.JetStreamMetaFile), filepath.Join(dir, server.JetStreamMetaFileSum)}
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), blockSuffix) {
			paths = append(paths, filepath.Join(blocks, entry.Name()))
		}
	}
	versions := make(fileVersions, len(paths))
	for _, path := range paths {
		switch info, err := os.Stat(path); {
		case err == nil:
			versions[path] = [2]int64{info.Size(), info.ModTime().UnixNano()}
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return versions, nil
}
