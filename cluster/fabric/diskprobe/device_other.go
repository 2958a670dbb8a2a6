//go:build !linux

package diskprobe

import "syscall"

// deviceFaults are the further errors with which a network file system fails any operation on a file.
var deviceFaults = []syscall.Errno{syscall.ETIMEDOUT, syscall.ENOTCONN}

// deviceWrites knows no counter on this system.
func deviceWrites(string) func() (uint64, bool) {
	return func() (uint64, bool) { return 0, false }
}
