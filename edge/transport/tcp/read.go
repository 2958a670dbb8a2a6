package tcp

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
)

// ownBufferBytes is the read buffer of a connection that can only be read by
// waiting in Read, as with TLS.
const ownBufferBytes = 2 << 10

// readBuffer is lent to a connection while there is something to read.
type readBuffer struct{ bytes [16 << 10]byte }

var readPool = sync.Pool{New: func() any { return new(readBuffer) }}

// rawReader returns the raw connection of a plain TCP socket.
func rawReader(nc net.Conn) (syscall.RawConn, bool) {
	tcp := Plain(nc)
	if tcp == nil {
		return nil, false
	}
	raw, err := tcp.SyscallConn()
	return raw, err == nil
}

// LendReads gives what comes from src to use, in order, until use fails or src
// ends, with io.EOF when its other side is done. The bytes are lent: they are
// good until use returns.
func LendReads(src net.Conn, use func([]byte) error) error {
	if raw, ok := rawReader(src); ok {
		return lendRaw(raw, use)
	}
	buf := make([]byte, ownBufferBytes)
	for {
		n, err := src.Read(buf)
		if n > 0 {
			if useErr := use(buf[:n]); useErr != nil {
				return useErr
			}
		}
		if err != nil {
			return err
		}
	}
}

// lendRaw is LendReads for a socket that can be waited for without a buffer.
func lendRaw(raw syscall.RawConn, use func([]byte) error) error {
	for {
		var got *readBuffer
		var n int
		var err error
		waitErr := raw.Read(func(fd uintptr) (done bool) {
			got, n, err = readLent(int(fd))
			return got != nil
		})
		if got == nil {
			return errors.Join(waitErr, net.ErrClosed) // a deadline, or closed
		}
		switch {
		case waitErr != nil:
			err = waitErr
		case err == nil && n == 0:
			err = io.EOF
		case err == nil:
			err = use(got.bytes[:n])
		}
		readPool.Put(got)
		if err != nil {
			return err
		}
	}
}

// readLent reads into a lent buffer; got is nil when there was nothing yet.
func readLent(fd int) (got *readBuffer, n int, err error) {
	got = readPool.Get().(*readBuffer)
	for {
		if n, err = Read(fd, got.bytes[:]); err != syscall.EINTR {
			break
		}
	}
	if err == syscall.EAGAIN {
		readPool.Put(got)
		return nil, 0, nil
	}
	return got, n, err
}
