package testkit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// SharedDir returns a directory that the test binaries of all packages share and that
// outlives them. It creates the directory if necessary.
func SharedDir(name string) (string, error) {
	for _, base := range sharedBases {
		if dir := filepath.Join(base, name); os.MkdirAll(dir, 0o700) == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("cannot create the directory %s in any of %q", name, sharedBases)
}

// sharedBases is computed before a test can change HOME or TMPDIR.
var sharedBases = func() (all []string) {
	if cache, err := os.UserCacheDir(); err == nil {
		all = append(all, filepath.Join(cache, "hawser-tests"))
	}
	return append(all, filepath.Join(os.TempDir(), fmt.Sprintf("hawser-tests-of-%d", os.Getuid())))
}()

// Lock waits until no other goroutine or process holds the lock on the file at path, and
// takes it. Closing the returned file releases the lock, and so does the death of the process.
func Lock(path string) (*os.File, error) { return lock(path, syscall.LOCK_EX) }

func lock(path string, how int) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	for {
		err := syscall.Flock(int(f.Fd()), how)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, syscall.EINTR) {
			f.Close()
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
	}
}
