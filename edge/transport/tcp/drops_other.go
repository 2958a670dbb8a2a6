//go:build !linux

package tcp

import "syscall"

// ListenDrops reports false, because only Linux counts the drops of one listening socket.
func ListenDrops(syscall.Conn) (drops uint32, ok bool) { return 0, false }
