//go:build !linux

package tcp

import (
	"net"
	"syscall"
	"time"
)

// socketOptions returns nil, because no additional options are set on this system.
func socketOptions(time.Duration) func(string, string, syscall.RawConn) error { return nil }

// LimitUnsent does nothing on this system.
func LimitUnsent(net.Conn) {}
