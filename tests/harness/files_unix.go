//go:build unix

package harness

import (
	"testing"

	"golang.org/x/sys/unix"
)

// NeedFiles raises the open file limit to the hard limit. It skips the test if the hard
// limit is less than n.
func NeedFiles(t *testing.T, n int) {
	t.Helper()
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if limit.Max < uint64(n) {
		t.Skipf("this test needs %d open files in each of two processes, but the hard limit is %d; raise it with ulimit -Hn", n, limit.Max)
	}
	limit.Cur = limit.Max
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
}
