//go:build !linux

package tcp

import (
	"net"
	"syscall"
	"time"
)

// socketOptions has nothing to add to what net sets.
func socketOptions(time.Duration) func(string, string, syscall.RawConn) error { return nil }

// BoundUnsent has no such option here.
func BoundUnsent(net.Conn) {}
