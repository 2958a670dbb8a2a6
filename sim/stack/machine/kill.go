package machine

import (
	"errors"
	"io/fs"
	"os"
)

// Untouched is the state of a disk after kill -9. The next process finds the same files, with the same inodes. A file
// also keeps its ctime, unless the crashed process had it open for writing. See Crash.
const Untouched = "untouched"

// crashed is the suffix of the directory that has the contents of a data directory at the moment of its crash.
const crashed = ".crashed"

// keepFiles moves the files to the next process's directory, and leaves a copy for the crashed process.
func (m *Machine) keepFiles(before string) error {
	if err := os.Rename(before, m.dir()); err != nil {
		return err
	}
	files := os.DirFS(m.dir())
	return errors.Join(os.CopyFS(before, files), os.CopyFS(m.dir()+crashed, files))
}

// undoLateWrites reverts what a crashed process has written through the files that it had open.
func (m *Machine) undoLateWrites() error {
	saved := m.dir() + crashed
	if _, err := os.Stat(saved); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(mirror{skipsEqual: true}.run(saved, m.dir()), os.RemoveAll(saved))
}
