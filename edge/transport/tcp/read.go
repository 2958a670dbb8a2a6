package tcp

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
)

// ownBufferBytes is the size of the read buffer for a connection that supports only
// blocking reads, such as a TLS connection.
const ownBufferBytes = 2 << 10

// readBuffer is a pooled buffer that a connection holds only while it has data to read.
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

// ReadLoop reads from src and passes each chunk of data to the callback, until a read fails
// or the callback returns an error. ReadLoop returns that error, which is io.EOF if the
// peer closed its side. A chunk is valid only until the callback returns.
func ReadLoop(src net.Conn, use func([]byte) error) error {
	if raw, ok := rawReader(src); ok {
		return readLoopRaw(raw, use)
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

// readLoopRaw implements ReadLoop for a plain TCP socket, which can wait for data without
// holding a buffer.
func readLoopRaw(raw syscall.RawConn, use func([]byte) error) error {
	for {
		var got *readBuffer
		var n int
		var err error
		waitErr := raw.Read(func(fd uintptr) (done bool) {
			got, n, err = readPooled(int(fd))
			return got != nil
		})
		if got == nil {
			return errors.Join(waitErr, net.ErrClosed) // the deadline expired or the socket was closed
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

// readPooled reads into a buffer from readPool. It returns a nil buffer if no data is
// available.
func readPooled(fd int) (got *readBuffer, n int, err error) {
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
