package machine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing/synctest"

	"hawser/cluster/fabric/embedded"
)

// StreamsLost is the state of a disk whose NATS stores have lost all writes since SyncStreams. See Crash.
const StreamsLost = "streams-lost"

// synced is the suffix of the directory in which SyncStreams saves the stores of a data directory.
const synced = ".synced"

// SyncStreams records the NATS stores as they will be after a crash with StreamsLost. It may be called
// once per process.
func (m *Machine) SyncStreams() error {
	synctest.Wait() // wait until no goroutine is writing
	return os.CopyFS(m.dir()+synced, os.DirFS(m.dir()))
}

// loseStreams replaces the stores with those that SyncStreams has saved. A node treats a copy of a store
// that was in use like a store that has lost power.
func (m *Machine) loseStreams(before string) error {
	return m.replaceInStores(before+synced, ".", os.Rename)
}

// keepStreams makes the copied stores count as the originals, which a node recognizes by their lock files.
func (m *Machine) keepStreams(before string) error {
	return m.replaceInStores(before, "hawser.lock", os.Link)
}

// replaceInStores replaces a path in each store with the same path of another data directory, if that exists.
func (m *Machine) replaceInStores(source, path string, place func(from, to string) error) error {
	for _, store := range embedded.StoreDirs() {
		from, to := filepath.Join(source, store, path), filepath.Join(m.dir(), store, path)
		if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := errors.Join(os.RemoveAll(to), place(from, to)); err != nil {
			return err
		}
	}
	return nil
}
