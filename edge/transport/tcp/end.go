package tcp

import (
	"errors"
	"io"
	"net"
	"syscall"

	"hawser/proto/cause"
)

// This file tells how a TCP connection has ended: which side ended it, and by
// what. It looks once, just before the descriptor is closed, at the error that the
// last read or write returned and, on Linux, at the kernel's TCP_INFO. It needs no
// capability, and costs nothing while a connection lives.
//
// The error alone does not do. A read returns ETIMEDOUT for data that was never
// acknowledged and for keepalive probes without an answer alike. And the node finds
// silent clients by its own pings long before TCP gives up: then there is no error,
// and only the kernel knows whether the client's machine acknowledged the ping.

// EndOf returns how the connection behind a descriptor ended. err is what its last read
// or write returned, io.EOF for the end of the stream; nil: this node closes it.
// With EndUnknown, TCP was in order until then.
func EndOf(fd int, err error) cause.End { return judge(err, look(fd)) }

// EndOfConn is EndOf for a connection of package net, also below TLS. EndOf one without a
// socket, or that is closed, only the error is known.
func EndOfConn(c net.Conn, err error) (end cause.End) {
	if onSocket(c, func(fd int) { end = EndOf(fd, err) }) {
		return end
	}
	return judge(err, state{})
}

// EndNameOf is EndName for a connection of package net, as EndOfConn.
func EndNameOf(c net.Conn) (name uint64) {
	onSocket(c, func(fd int) { name = EndName(fd) })
	return name
}

// onSocket calls use with the descriptor of a connection, and reports whether there is one.
func onSocket(c net.Conn, use func(fd int)) bool {
	if secure, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = secure.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { use(int(fd)) }) == nil
}

// state is what the kernel knows of a connection; the zero value is nothing.
type state struct {
	closed   bool          // TCP is over: it broke, or both sides have ended it
	pending  syscall.Errno // by what, unless a read or write has returned it
	finished bool          // the other side has ended it, in order
	unacked  bool          // data was sent again and not acknowledged, or nothing says that more may be sent
	probed   bool          // keepalive probes have no answer
}

// judge prefers the error, which is of the moment when the connection broke. It may
// be missing though the connection is broken: the kernel reports it once, maybe to
// another goroutine, and after the end of the stream.
func judge(err error, s state) cause.End {
	errno := s.pending
	errors.As(err, &errno)
	switch errno {
	case syscall.ECONNRESET:
		return cause.EndReset
	case syscall.EPIPE: // a reset as well, but for data sent after the client's FIN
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
