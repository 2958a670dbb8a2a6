//go:build slow

package stored

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// birthTime returns the time that a node records for a file, in Unix nanoseconds.
func birthTime(t *testing.T, path string) int64 {
	var stat unix.Statx_t
	must(t, unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat))
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)).UnixNano()
}
