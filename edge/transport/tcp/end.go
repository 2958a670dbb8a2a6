package tcp

import (
	"errors"
	"io"
	"net"
	"syscall"

	"hawser/proto/cause"
)

// ClassifyEnd determines how the connection on fd ended. The err argument is the result of
// the last read or write: io.EOF if the peer closed its side, or nil if this node is
// closing the connection. ClassifyEnd returns cause.EndUnknown if TCP shows no sign of
// failure.
func ClassifyEnd(fd int, err error) cause.End { return classifyEnd(err, readKernelState(fd)) }

// ClassifyConnEnd is like ClassifyEnd for a net.Conn, which may use TLS. If c has no socket
// or is already closed, the result depends only on err.
func ClassifyConnEnd(c net.Conn, err error) (end cause.End) {
	if withDescriptor(c, func(fd int) { end = ClassifyEnd(fd, err) }) {
		return end
	}
	return classifyEnd(err, kernelState{})
}

// ConnCookie is like Cookie for a net.Conn, which may use TLS. It returns 0 if c has no
// open socket.
func ConnCookie(c net.Conn) (name uint64) {
	withDescriptor(c, func(fd int) { name = Cookie(fd) })
	return name
}

// withDescriptor calls the given function with the descriptor of c. It returns false if c
// does not have an open TCP socket.
func withDescriptor(c net.Conn, use func(fd int)) bool {
	if wrapper, ok := c.(interface{ NetConn() net.Conn }); ok {
		return withDescriptor(wrapper.NetConn(), use)
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { use(int(fd)) }) == nil
}

// kernelState is the kernel's view of a connection. The zero value means that no
// information is available.
type kernelState struct {
	closed   bool          // the connection has failed, or both sides have closed it
	pending  syscall.Errno // the socket error, unless a read or write already returned it
	finished bool          // the peer has sent a FIN
	unacked  bool          // retransmitted data or zero-window probes are unacknowledged
	probed   bool          // keepalive or zero-window probes are unanswered
}

// classifyEnd determines how a connection ended. The error takes priority over the kernel
// state, because the error describes the moment of failure. However, err can be nil even if
// the connection has failed. The kernel reports an error only once, and another goroutine
// may have received it. The kernel also reports the end of the stream before any error.
func classifyEnd(err error, s kernelState) cause.End {
	errno := s.pending
	errors.As(err, &errno)
	switch errno {
	case syscall.ECONNRESET:
		return cause.EndReset
	case syscall.EPIPE: // a reset caused by data that we sent after the client's FIN
		return cause.EndFIN
	case syscall.ECONNABORTED:
		return cause.EndDestroyed
	case syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EHOSTDOWN, syscall.ENETDOWN:
		return cause.EndUnreachable
	case syscall.ETIMEDOUT:
		if s.probed && !s.unacked {
			return cause.EndKeepalive
		}
		return cause.EndUnacked
	}
	switch {
	case s.finished:
		return cause.EndFIN
	case s.unacked:
		return cause.EndUnacked
	case s.probed:
		return cause.EndKeepalive
	case s.closed:
		return cause.EndReset
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return cause.EndFIN
	}
	return cause.EndUnknown
}
