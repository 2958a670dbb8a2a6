package embedded

import (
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
// replaced the file or has overwritten it. Release 0.6.0 and earlier neither read nor change the file.
const countsFile = "hawser.counts"

// A fileID tells a file from its copies. It survives a reboot, a change of the owner, and the move of its
// volume to another machine.
type fileID struct {
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born"` // in Unix nanoseconds; 0 if the system does not provide it
}

func (id fileID) matches(other fileID) bool {
	return id.Inode == other.Inode && (id.Born == other.Born || id.Born == 0 || other.Born == 0)
}

type countsContents struct {
	Version int              `json:"version"`
	File    fileID           `json:"file"`
	Streams map[string]count `json:"streams"`
}

// savedCounts maintains countsFile. It is safe for concurrent use, but save must not be called concurrently.
type savedCounts struct {
	// Immutable after readCounts.
	path    string
	isCopy  bool // the file is a copy, or is damaged
	isKnown bool // the file lists every replica that the store has had

	mu      sync.Mutex
	streams map[string]count // guarded by mu

	written map[string]count // owned by save; nil until this process has written the file
}

func readCounts(s *store) *savedCounts {
	c := &savedCounts{path: filepath.Join(s.dir, countsFile), streams: map[string]count{}}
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
	c.isCopy = err != nil || !contents.File.matches(identify(f))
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
	err = json.NewEncoder(f).Encode(countsContents{Version: 1, File: identify(f), Streams: now})
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(next, c.path)
	}
	if err == nil {
		c.written = now
	}
	return err
}
