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
	for _, store := range embedded.StoreDirs() {
		from, to := filepath.Join(before+synced, store), filepath.Join(m.dir(), store)
		if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := errors.Join(os.RemoveAll(to), os.Rename(from, to)); err != nil {
			return err
		}
	}
	return nil
}
