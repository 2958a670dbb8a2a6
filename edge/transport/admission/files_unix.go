//go:build unix

package admission

import (
	"math"
	"net"
	"syscall"
)

// FileLimit returns the process's open file limit, or 0 if there is no limit. Go raises the
// soft limit to the hard limit at startup.
func FileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || uint64(limit.Cur) > math.MaxInt32 {
		return 0
	}
	return int(limit.Cur)
}

// DescriptorOf returns the file descriptor of a TCP connection, or -1 if it has none.
func DescriptorOf(nc net.Conn) (fd int) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return -1
	}
	raw, err := tcp.SyscallConn()
	if err != nil || raw.Control(func(descriptor uintptr) { fd = int(descriptor) }) != nil {
		return -1
	}
	return fd
}

// readArrived returns the bytes that a socket has already received, without waiting.
func readArrived(descriptor int, buf []byte) []byte {
	n, _, err := syscall.Recvfrom(descriptor, buf, syscall.MSG_DONTWAIT)
	if err != nil {
		return nil
	}
	return buf[:n]
}
