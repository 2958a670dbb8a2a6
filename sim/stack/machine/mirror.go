package machine

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// mirror makes one directory equal to another. It overwrites existing files in place, so they keep their inodes.
type mirror struct {
	skipsEqual bool // a file that already has the right contents is not touched
	keepsTimes bool // a written file gets the mtime of its source
}

func (m mirror) run(from, to string) error {
	if err := errors.Join(os.MkdirAll(to, 0o700), removeExtra(from, to)); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		transfer := m.copyFile
		if e.IsDir() {
			transfer = m.run
		}
		err = errors.Join(err, transfer(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	return err
}

func (m mirror) copyFile(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if m.skipsEqual {
		if present, err := os.ReadFile(to); err == nil && bytes.Equal(present, content) {
			return nil
		}
	}
	if err := os.WriteFile(to, content, 0o600); err != nil || !m.keepsTimes {
		return err
	}
	source, err := os.Stat(from)
	if err != nil {
		return err
	}
	return os.Chtimes(to, time.Time{}, source.ModTime())
}

// removeExtra removes the entries of the directory "to" that the directory "from" lacks.
func removeExtra(from, to string) error {
	entries, err := os.ReadDir(to)
	for _, e := range entries {
		if _, missing := os.Lstat(filepath.Join(from, e.Name())); errors.Is(missing, fs.ErrNotExist) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(to, e.Name())))
		}
	}
	return err
}
