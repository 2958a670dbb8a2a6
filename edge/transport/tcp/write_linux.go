package tcp

import (
	"net"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"hawser/actors/outbox"
)

// Writer hands a batch to the kernel with one system call that never blocks.
type Writer struct {
	raw      syscall.RawConn
	recorder Recorder
}

var _ outbox.Writer = (*Writer)(nil)

// NewWriter returns nil for what is not a plain TCP socket.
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

// writevCall carries one sendmsg through RawConn.Control without allocating:
// its method value is bound once.
type writevCall struct {
	vec   [outbox.MaxBatch]unix.Iovec
	msg   unix.Msghdr // of vec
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

// The runtime is not told of the system calls that write (RawSyscall): none of them
// blocks. Else it takes the processor from a thread that the kernel has interrupted
// in one, and looks every 20 µs for such threads, a tenth of the cost of a delivery.
//
// MSG_DONTWAIT makes that so, whatever mode the descriptor is in: os.File.Fd of a
// duplicate has it block, and a call that waits would stop the whole process at the
// next garbage collection.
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

// WriteBatch implements outbox.Writer. It takes what the socket has room for.
func (w *Writer) WriteBatch(bufs [][]byte) (n int, err error) {
	c := writevPool.Get().(*writevCall)
	defer writevPool.Put(c)
	offered := c.load(bufs)
	// Control, not Write: Write would queue behind a writer goroutine that
	// waits for this socket and needs the outbox's lock, which we hold.
	if err := w.raw.Control(c.run); err != nil {
		return 0, err
	}
	n, err = c.done()
	w.recorder.Wrote(len(bufs), n, n < offered)
	return n, err
}

func (c *writevCall) load(bufs [][]byte) (offered int) {
	for i, b := range bufs {
		c.vec[i].Base = &b[0]
		c.vec[i].SetLen(len(b))
		offered += len(b)
	}
	c.msg.SetIovlen(len(bufs))
	return offered
}

// done returns what was written, and lets go of the buffers.
func (c *writevCall) done() (int, error) {
	clear(c.vec[:c.msg.Iovlen])
	if c.errno != 0 {
		return 0, c.errno
	}
	return c.wrote, nil
}

// Writev gives a socket as much of bufs as it has room for, and never blocks.
// blocked reports that there is more.
func Writev(fd uintptr, bufs [][]byte) (n int, blocked bool, err error) {
	if len(bufs) == 1 {
		return Send(fd, bufs[0])
	}
	c := writevPool.Get().(*writevCall)
	defer writevPool.Put(c)
	offered := c.load(bufs)
	c.writev(fd)
	n, err = c.done()
	return n, n < offered, err
}

// Send is Writev for one buffer, and costs less.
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

// Drain empties out, waiting in Go's poller while the socket is full. Only the
// writer goroutine calls it.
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

// heldWriter is Writer for a descriptor that RawConn.Write holds already.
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
