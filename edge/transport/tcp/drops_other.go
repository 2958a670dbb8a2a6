//go:build !linux

package tcp

import "syscall"

// ListenDrops always returns false, because only Linux counts drops per listening socket.
func ListenDrops(syscall.Conn) (drops uint32, ok bool) { return 0, false }
