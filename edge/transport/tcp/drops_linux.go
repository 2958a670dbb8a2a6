package tcp

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ListenDrops returns the number of packets that the kernel dropped at a listening socket,
// which happens when the accept queue is full. Unlike ListenOverflows in /proc/net/netstat,
// the count covers only this socket. ok is false if the socket is closed or the kernel is
// older than Linux 4.12.
func ListenDrops(listener syscall.Conn) (drops uint32, ok bool) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return 0, false
	}
	var info [unix.SK_MEMINFO_DROPS + 1]uint32
	size := uint32(unsafe.Sizeof(info))
	err = raw.Control(func(fd uintptr) {
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		ok = errno == 0
	})
	return info[unix.SK_MEMINFO_DROPS], ok && err == nil
}
