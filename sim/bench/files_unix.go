//go:build unix

package bench

import (
	"fmt"
	"syscall"
)

// checkFiles returns an error if the open file limit is too low for conns connections. It
// checks the hard limit, because Go raises the soft limit automatically.
func checkFiles(conns int) error {
	const others = 100 // descriptors reserved for other uses
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("bench: getrlimit: %w", err)
	}
	if uint64(conns)+others > uint64(limit.Max) {
		return fmt.Errorf("--conns %d: the open file limit is %d; use at most %d connections or raise the limit (ulimit -n)",
			conns, limit.Max, limit.Max-others)
	}
	return nil
}
