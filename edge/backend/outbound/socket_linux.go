package outbound

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// setPeerTimeout sets TCP_USER_TIMEOUT. TCP keepalive does not probe a connection that has
// unacknowledged data, so without this option Linux would retransmit the data for about 15
// minutes (see tcp(7)).
func setPeerTimeout(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		// Some sandboxes do not support this option. The connection works without it.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(peerTimeout.Milliseconds()))
	})
}
