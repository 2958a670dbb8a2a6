//go:build race || !linux

package tcp

import "syscall"

// Read reads from a socket without blocking. This version uses syscall.Read, so that the
// race detector treats a write to the socket as happening before the corresponding read.
func Read(fd int, b []byte) (n int, err error) {
	var next [1]byte
	if _, _, err := syscall.Recvfrom(fd, next[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT); err != nil {
		return 0, err
	}
	return syscall.Read(fd, b)
}
