package diskprobe

import (
	"os"
	"path/filepath"
)

// fileName is the name of the probe's file in the data directory. Its contents are never read.
const fileName = "disk.probe"

// A probeFile is the target of a node's probes. It stays open, so that a node without spare file descriptors can still
// probe its disk. It is owned by Probe.Run.
type probeFile struct {
	dir  string
	file *os.File
}

// ForDirectory returns a Probe that writes to a file in the given directory.
func ForDirectory(dir string) *Probe {
	f := &probeFile{dir: dir}
	return &Probe{write: f.write, close: f.close, countWrites: deviceWrites(dir)}
}

// write overwrites the file's only sector, and syncs it.
func (f *probeFile) write() (err error) {
	if f.file == nil {
		if f.file, err = os.OpenFile(filepath.Join(f.dir, fileName), os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
			return err
		}
	}
	if _, err = f.file.WriteAt(make([]byte, 512), 0); err == nil {
		err = f.file.Sync()
	}
	if err != nil {
		f.close() // the file system may be mounted again
	}
	return err
}

func (f *probeFile) close() {
	if f.file != nil {
		_ = f.file.Close() // write has reported the errors
		f.file = nil
	}
}
