package tcp

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// socketOptions returns a function for net.ListenConfig.Control. The function sets the
// socket options, which accepted sockets then inherit.
func socketOptions(userTimeout time.Duration) func(network, address string, raw syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) error {
		var err error
		set := func(fd, level, option, value int) {
			if err == nil {
				err = unix.SetsockoptInt(fd, level, option, value)
			}
		}
		controlErr := raw.Control(func(descriptor uintptr) {
			fd := int(descriptor)
			set(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
			set(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(keepAliveIdle/time.Second))
			set(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(keepAliveInterval/time.Second))
			set(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepAliveCount)
			set(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
			set(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout/time.Millisecond))
			set(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentLowBytes)
		})
		if err == nil {
			err = controlErr
		}
		return err
	}
}

// LimitUnsent sets TCP_NOTSENT_LOWAT on a relay connection, so that its backlog stays in
// the outbox. Relay connections arrive on the peer port, so they do not inherit the client
// listener's options.
func LimitUnsent(nc net.Conn) {
	tcp := socketOf(nc)
	if tcp == nil {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentLowBytes)
		})
	}
}
