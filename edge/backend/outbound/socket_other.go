//go:build !linux

package outbound

import "syscall"

// setPeerTimeout does nothing, because TCP_USER_TIMEOUT is available only on Linux.
func setPeerTimeout(_, _ string, _ syscall.RawConn) error { return nil }
