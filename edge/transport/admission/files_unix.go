//go:build unix

package admission

import (
	"math"
	"net"
	"syscall"
)

// FileLimit is how many files this process may have open, or 0 without a limit.
// Go has raised the soft limit to the hard one when the process started.
func FileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || uint64(limit.Cur) > math.MaxInt32 {
		return 0
	}
	return int(limit.Cur)
}

// DescriptorOf is the number of a socket's descriptor, or -1 where it has none.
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
