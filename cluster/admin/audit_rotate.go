package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// keptAuditFiles is the number of rotated audit files to keep. The newest is <path>.1.
const keptAuditFiles = 4

// rotate starts a new audit file when the current file reaches the size limit. If the files
// cannot be renamed, the current file keeps growing, because a failed rotation must not
// block changes. The caller must hold mu.
func (a *auditLog) rotate() error {
	info, err := a.file.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() < a.limit {
		return err
	}
	_ = a.file.Close() // Windows cannot rename an open file
	a.file = nil
	if err := a.shiftFiles(); err != nil {
		a.log.Error("cannot rotate the audit file, so it will keep growing; give hawser write access to the file's directory, or rotate the file with an external tool", "err", err)
	}
	return a.reopen()
}

// shiftFiles renames each audit file to the next higher number, overwriting the oldest file.
func (a *auditLog) shiftFiles() error {
	name := func(n int) string { return fmt.Sprintf("%s.%d", a.path, n) }
	for n := keptAuditFiles; n > 1; n-- {
		if err := os.Rename(name(n-1), name(n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.Rename(a.path, name(1))
}
