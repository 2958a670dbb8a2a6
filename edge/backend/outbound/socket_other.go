//go:build !linux

package outbound

import "syscall"

// setPeerTimeout does nothing, because only Linux has TCP_USER_TIMEOUT.
func setPeerTimeout(_, _ string, _ syscall.RawConn) error { return nil }
