//go:build race || !linux

package tcp

import "syscall"

// Read is read(2) for a socket, and never blocks. The race detector knows it: what one side
// of a socket did before it wrote comes before what the other does after it has read.
func Read(fd int, b []byte) (n int, err error) {
	var next [1]byte
	if _, _, err := syscall.Recvfrom(fd, next[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT); err != nil {
		return 0, err
	}
	return syscall.Read(fd, b)
}
