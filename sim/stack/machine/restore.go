package machine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing/synctest"

	"hawser/cluster/fabric/embedded"
)

// RestoreMethod is a way to put a copy of the NATS stores back. Each method preserves the mtime of the files.
type RestoreMethod string

// The methods of RestoreStores.
const (
	ReplaceDirectory RestoreMethod = "replacing the directory"       // like "rm -r" and "cp -a"
	OverwriteAll     RestoreMethod = "overwriting all files"         // like "rsync -a --inplace --delete --ignore-times"
	OverwriteChanged RestoreMethod = "overwriting the changed files" // like "rsync -a --inplace --delete --checksum"
)

func (m *Machine) savedDir() string { return filepath.Join(m.Disk, "saved") }

// SaveStores copies the NATS stores for RestoreStores. The node may be running.
func (m *Machine) SaveStores() error {
	synctest.Wait() // wait until no goroutine is writing
	return copyStores(m.dir(), m.savedDir(), ReplaceDirectory)
}

// RestoreStores returns the NATS stores to the last call of SaveStores. The node must have exited.
func (m *Machine) RestoreStores(method RestoreMethod) error {
	return copyStores(m.savedDir(), m.dir(), method)
}

func copyStores(fromData, toData string, method RestoreMethod) error {
	for _, store := range embedded.StoreDirs() {
		from, to := filepath.Join(fromData, store), filepath.Join(toData, store)
		if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if method == ReplaceDirectory {
			if err := os.RemoveAll(to); err != nil {
				return err
			}
		}
		if err := (mirror{skipsEqual: method == OverwriteChanged, keepsTimes: true}).run(from, to); err != nil {
			return err
		}
	}
	return nil
}
