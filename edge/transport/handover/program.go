package handover

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Version is the version of the state that this binary writes and reads. Increase it if an older
// binary would misread the state. Adding a field that may be ignored does not require a new version.
const Version = 1

// ErrUnsupported is wrapped by errors that mean that a handover is impossible, although a restart
// may work.
var ErrUnsupported = errors.New("an in-place upgrade is not possible")

// Program describes how a process was started.
type Program struct {
	Path    string   // absolute path of the binary; symbolic links are not resolved
	Args    []string // command line, including the program's name
	Environ []string // variables in the form NAME=value

	// StopRequested reports whether the process has received a signal to stop. Exec passes the
	// request on to the next program. It may be nil.
	StopRequested func() bool
}

// Locate returns the absolute path from which this process was started, given the first word of
// its command line. It keeps symbolic links, so that an operator can install a release by changing
// a link. Call it at startup, before the file can be replaced.
func Locate(name string) (string, error) {
	running, err := os.Executable()
	if err != nil {
		return "", err
	}
	path, err := exec.LookPath(name)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil || !isSameFile(path, running) { // the parent process can choose any name
		return running, nil
	}
	return path, nil
}

func isSameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

// Checked identifies the file that has passed Check.
type Checked struct {
	Release string // the version of hawser in the binary
	path    string
	file    os.FileInfo
}

// Unchanged returns an error if the binary has been replaced or modified since the check began.
func (c Checked) Unchanged() error {
	now, err := os.Stat(c.path)
	if err != nil || !os.SameFile(now, c.file) || !now.ModTime().Equal(c.file.ModTime()) ||
		now.Size() != c.file.Size() {
		return fmt.Errorf("%s has changed since it was checked", c.path)
	}
	return nil
}
