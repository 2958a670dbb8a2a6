package tcp

import (
	"cmp"
	"errors"
	"io"
	"net"
	"syscall"
)

// Peek waits until data has arrived on a plain TCP socket, and passes it to the callback without consuming it. The
// data is valid only until the callback returns. Peek returns an error if the socket has ended or its read deadline
// has expired, and errors.ErrUnsupported if nc is not a plain TCP socket.
func Peek(nc net.Conn, use func([]byte)) (err error) {
	raw, ok := rawReader(nc)
	if !ok {
		return errors.ErrUnsupported
	}
	waitErr := raw.Read(func(fd uintptr) (done bool) {
		buf := readPool.Get().(*readBuffer)
		defer readPool.Put(buf)
		var n int
		for err = syscall.EINTR; err == syscall.EINTR; {
			n, _, err = syscall.Recvfrom(int(fd), buf.bytes[:], syscall.MSG_PEEK)
		}
		if err == nil && n == 0 {
			err = io.EOF
		} else if err == nil {
			use(buf.bytes[:n])
		}
		return err != syscall.EAGAIN
	})
	return cmp.Or(waitErr, err)
}

// HasPeerLeft reports whether the peer has closed or reset c, even if unread data precedes the end. c may use TLS.
// The result is always false on systems other than Linux.
func HasPeerLeft(c net.Conn) (hasLeft bool) {
	withDescriptor(c, func(fd int) {
		s := readKernelState(fd)
		hasLeft = s.closed || s.finished
	})
	return hasLeft
}
