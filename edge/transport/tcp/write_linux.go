package tcp

import (
	"net"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"hawser/actors/outbox"
)

// Writer is an outbox.Writer that sends each batch with one non-blocking system call.
type Writer struct {
	raw      syscall.RawConn
	recorder Recorder
}

var _ outbox.Writer = (*Writer)(nil)

// NewWriter returns a Writer for nc, or nil if nc is not a plain TCP socket.
func NewWriter(nc net.Conn, recorder Recorder) *Writer {
	tcp := Plain(nc)
	if tcp == nil {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	return &Writer{raw, recorder}
}

// writevCall holds the arguments and results of one sendmsg call. The function in its run
// field is created only once, so passing that function to RawConn.Control does not
// allocate.
type writevCall struct {
	vec   [outbox.MaxBatch]unix.Iovec
	msg   unix.Msghdr // points to vec
	wrote int
	errno syscall.Errno
	run   func(fd uintptr)
}

var writevPool = sync.Pool{New: func() any {
	c := new(writevCall)
	c.msg.Iov = &c.vec[0]
	c.run = c.writev
	return c
}}

// writev calls sendmsg with RawSyscall, which bypasses the Go scheduler. With an ordinary
// system call, the runtime would check every 20 µs whether the kernel had preempted the
// calling thread. If so, the runtime would reassign that thread's processor. That overhead
// is about a tenth of the cost of a delivery.
//
// A raw system call must never block, because it would stall the whole process at the next
// garbage collection. MSG_DONTWAIT prevents blocking even if the descriptor is in blocking
// mode. Calling os.File.Fd on a duplicate can put the descriptor in that mode.
func (c *writevCall) writev(fd uintptr) {
	for {
		n, _, errno := syscall.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&c.msg)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		switch errno {
		case 0:
			c.wrote, c.errno = int(n), 0
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
			c.wrote, c.errno = 0, 0
		default:
			c.wrote, c.errno = 0, errno
		}
		return
	}
}

// WriteBatch implements outbox.Writer. It writes only as much as the socket accepts without
// blocking.
func (w *Writer) WriteBatch(bufs [][]byte) (n int, err error) {
	c := writevPool.Get().(*writevCall)
	defer writevPool.Put(c)
	offered := c.setBuffers(bufs)
	// Use Control instead of Write to avoid a deadlock. Write would wait for the writer
	// goroutine, which needs the outbox lock that the caller holds.
	if err := w.raw.Control(c.run); err != nil {
		return 0, err
	}
	n, err = c.finish()
	w.recorder.Wrote(len(bufs), n, n < offered)
	return n, err
}

func (c *writevCall) setBuffers(bufs [][]byte) (offered int) {
	for i, b := range bufs {
		c.vec[i].Base = &b[0]
		c.vec[i].SetLen(len(b))
		offered += len(b)
	}
	c.msg.SetIovlen(len(bufs))
	return offered
}

// finish returns the result of the call and clears the references to the buffers.
func (c *writevCall) finish() (int, error) {
	clear(c.vec[:c.msg.Iovlen])
	if c.errno != 0 {
		return 0, c.errno
	}
	return c.wrote, nil
}

// Writev writes as much of bufs as the socket accepts without blocking. The blocked result
// is true if some data was not written.
func Writev(fd uintptr, bufs [][]byte) (n int, blocked bool, err error) {
	if len(bufs) == 1 {
		return Send(fd, bufs[0])
	}
	c := writevPool.Get().(*writevCall)
	defer writevPool.Put(c)
	offered := c.setBuffers(bufs)
	c.writev(fd)
	n, err = c.finish()
	return n, n < offered, err
}

// Send is a cheaper version of Writev for a single buffer.
func Send(fd uintptr, b []byte) (n int, blocked bool, err error) {
	for {
		wrote, _, errno := syscall.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)),
			unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
		switch errno {
		case 0:
			return int(wrote), int(wrote) < len(b), nil
		case syscall.EINTR:
		case syscall.EAGAIN:
			return 0, true, nil
		default:
			return 0, false, errno
		}
	}
}

// Drain writes until out is empty, waiting in Go's network poller while the socket is full.
// Only the connection's writer goroutine may call it.
func (w *Writer) Drain(out *outbox.Outbox) (err error) {
	waitErr := w.raw.Write(func(fd uintptr) (done bool) {
		var blocked bool
		blocked, err = out.Drain(heldWriter{w, fd})
		return err != nil || !blocked
	})
	if err == nil {
		err = waitErr
	}
	return err
}

// heldWriter is an outbox.Writer for use inside a RawConn.Write callback, which already has
// the descriptor.
type heldWriter struct {
	fast *Writer
	fd   uintptr
}

// WriteBatch implements outbox.Writer.
func (h heldWriter) WriteBatch(bufs [][]byte) (n int, err error) {
	n, blocked, err := Writev(h.fd, bufs)
	h.fast.recorder.Wrote(len(bufs), n, blocked)
	return n, err
}
