package embedded

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
)

// countsFile has the last count of each trusted replica, as JSON. It also names itself by a fileID, and is replaced
// by a new file at each start and each change. A restored copy therefore names another file, whether the restore has
// replaced the file or has overwritten it. An older data directory has no such file.
const countsFile = "hawser.counts"

// A fileID tells a file from its copies. It survives a reboot, a change of the owner, and the move of its
// volume to another machine.
type fileID struct {
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born"` // in Unix nanoseconds; 0 if the system does not provide it
}

// isUnique reports whether no later file can have the same ID.
func (id fileID) isUnique() bool { return id.Born != 0 || hasUniqueInodes }

// anchorPrefix starts the name of an anchor's file.
const anchorPrefix = countsFile + ".anchor-"

// An anchor identifies countsFile if its fileID is not unique. It is an empty file that is created for one version of
// countsFile, and deleted with it. A restore must therefore create the file again, and cannot set its change time.
// countsFile cannot contain its own change time, because writing and renaming it changes that time.
type anchor struct {
	Name    string `json:"name"`
	Changed int64  `json:"changed"` // in Unix nanoseconds
}

func createAnchor(dir string) (anchor, error) {
	name := anchorPrefix + rand.Text()
	path := filepath.Join(dir, name)
	if err := errors.Join(os.WriteFile(path, nil, 0o600), syncPath(path)); err != nil {
		return anchor{Name: name}, err
	}
	return anchor{Name: name, Changed: changeTime(path)}, nil
}

func (a anchor) isOriginal(dir string) bool {
	return a.Changed != 0 && a.Changed == changeTime(filepath.Join(dir, a.Name))
}

// removeOthers removes the earlier anchors, once the version of countsFile that names this one is on the disk.
func (a anchor) removeOthers(dir string) error {
	err := syncPath(dir)
	paths, _ := filepath.Glob(filepath.Join(escapeGlob(dir), anchorPrefix+"*")) // the pattern is valid
	for _, path := range paths {
		if err == nil && filepath.Base(path) != a.Name {
			err = os.Remove(path)
		}
	}
	return err
}

type countsContents struct {
	Version int              `json:"version"`
	File    fileID           `json:"file"`
	Anchor  anchor           `json:"anchor,omitzero"` // release 0.7.0 neither reads nor writes it
	Streams map[string]count `json:"streams"`
}

// isOriginal reports whether the contents were written to the file in dir that has the given ID. In doubt, it returns false.
func (c countsContents) isOriginal(dir string, id fileID) bool {
	if c.File.isUnique() {
		return c.File == id
	}
	return c.File.Inode == id.Inode && c.Anchor.isOriginal(dir)
}

// savedCounts maintains countsFile. It is safe for concurrent use, but save must not be called concurrently.
type savedCounts struct {
	// Immutable after readCounts.
	path     string
	identify func(*os.File) fileID // replaced in tests
	isCopy   bool                  // the file is a copy, or is damaged
	isKnown  bool                  // the file lists every replica that the store has had

	mu      sync.Mutex
	streams map[string]count // guarded by mu

	written map[string]count // owned by save; nil until this process has written the file
}

func readCounts(s *store, identify func(*os.File) fileID) *savedCounts {
	c := &savedCounts{path: filepath.Join(s.dir, countsFile), identify: identify, streams: map[string]count{}}
	f, err := os.Open(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		c.isKnown = s.isNew()
		return c
	}
	var contents countsContents
	if err == nil {
		defer f.Close()
		err = json.NewDecoder(f).Decode(&contents)
	}
	c.isCopy = err != nil || !contents.isOriginal(s.dir, identify(f))
	if c.isKnown = !c.isCopy; c.isKnown {
		maps.Copy(c.streams, contents.Streams)
	}
	return c
}

func (c *savedCounts) get(stream string) (saved count, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	saved, found = c.streams[stream]
	return saved, found
}

// set takes effect on the disk with the next call to save, as does remove.
func (c *savedCounts) set(stream string, now count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.streams[stream] = now
}

func (c *savedCounts) remove(stream string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.streams, stream)
}

// forgetMessages makes a stream's count prove nothing. The stream stays listed.
func (c *savedCounts) forgetMessages(stream string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if saved, found := c.streams[stream]; found {
		c.streams[stream] = count{IsDiscarded: saved.IsDiscarded}
	}
}

// names returns the streams that have a count.
func (c *savedCounts) names() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.streams {
		all = append(all, name)
	}
	return all
}

// save replaces the file if the counts have changed.
func (c *savedCounts) save() error {
	c.mu.Lock()
	now := maps.Clone(c.streams)
	c.mu.Unlock()
	if c.written != nil && maps.Equal(now, c.written) {
		return nil
	}
	next := c.path + ".next"
	_ = os.Remove(next) // it remains only after a crash; otherwise, OpenFile reports the problem
	f, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	dir, contents := filepath.Dir(c.path), countsContents{Version: 1, File: c.identify(f), Streams: now}
	needsAnchor := !contents.File.isUnique()
	if needsAnchor {
		contents.Anchor, err = createAnchor(dir)
	}
	if err = errors.Join(err, json.NewEncoder(f).Encode(contents), f.Sync(), f.Close()); err == nil {
		err = os.Rename(next, c.path)
	}
	switch {
	case needsAnchor && err == nil:
		err = contents.Anchor.removeOthers(dir)
	case needsAnchor:
		_ = os.Remove(filepath.Join(dir, contents.Anchor.Name)) // otherwise, the next successful call removes it
	}
	if err == nil {
		c.written = now
	}
	return err
}
