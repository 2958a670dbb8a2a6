package network

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// circuit is one TCP connection, including both ends and the data in flight.
type circuit struct {
	network *Network

	// Guarded by Network.mu.
	prev, next *circuit
	up         bool

	mu   sync.Mutex // never held while blocking
	ends [2]Conn    // the dialing end, then the accepting end
}

// Conn is one end of a connection. It implements net.Conn and the commonly used methods of
// *net.TCPConn.
type Conn struct {
	// Immutable once both ends are known.
	circuit       *circuit
	peer          *Conn
	process       *Process
	local, remote *net.TCPAddr

	// Guarded by circuit.mu.
	in            stream // data flowing toward this end
	reader        waiter
	writer        waiter
	expiry        int64 // when the connection times out; 0 unless the peer is unreachable
	unacked       bool  // true if expiry is a retransmission timeout rather than a keepalive timeout
	errorReported bool  // true once a call has returned the reset or timeout error, which is returned only once
	closed        bool
	finished      bool // true once CloseWrite has been called
	readClosed    bool // true once CloseRead has been called
	abrupt        bool // true once SetLinger(0) has been called
	blocking      bool
}

var _ net.Conn = (*Conn)(nil)

// Limits on the number of bytes that the peer has not yet read. When the limit is reached,
// Write blocks if blocking was enabled with SetBlocking, and fails otherwise.
const (
	maxBlockingBytes = 256 << 10
	maxUnreadBytes   = 16 << 20
)

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	mu := &c.circuit.mu
	mu.Lock()
	defer mu.Unlock()
	c.reader.enter(mu)
	defer c.reader.leave()
	for {
		now := c.circuit.network.now()
		if c.closed || !c.process.host.paused.Load() {
			if n, done, err := c.tryRead(p, now); done {
				return n, err
			}
		}
		c.reader.sleep(mu, now, c.readWakeTime())
	}
}

func (c *Conn) tryRead(p []byte, now int64) (n int, done bool, err error) {
	switch {
	case c.closed:
		return 0, true, c.opError("read", net.ErrClosed)
	case len(p) == 0:
		return 0, true, nil
	case c.reader.hasExpired(now):
		return 0, true, c.opError("read", os.ErrDeadlineExceeded)
	}
	if n := c.in.readArrived(p, now); n > 0 {
		c.peer.wakeWriter(now)
		return n, true, nil
	}
	broken := c.terminalErrno(now)
	switch {
	case broken != 0 && !c.errorReported:
		c.errorReported = true
		return 0, true, c.opError("read", broken)
	case broken != 0, c.readClosed, c.in.fin > 0 && c.in.fin <= now:
		return 0, true, io.EOF
	}
	return 0, false, nil
}

// terminalErrno returns the error that terminated this end of the connection, or 0 if there
// is no error. If the peer sent a FIN and then a reset, the error is EPIPE, as on Linux.
func (c *Conn) terminalErrno(now int64) syscall.Errno {
	switch {
	case c.in.rst > 0 && c.in.rst <= now:
		if c.in.fin > 0 && c.in.fin < c.in.rst {
			c.errorReported = true
		}
		return syscall.ECONNRESET
	case c.expiry > 0 && c.expiry <= now:
		return syscall.ETIMEDOUT
	}
	return 0
}

// readWakeTime returns the wakeup time for a blocked Read.
func (c *Conn) readWakeTime() int64 {
	switch {
	case c.closed:
		return 0
	case c.process.host.paused.Load():
		return never
	case c.readClosed:
		return 0
	}
	return earliestOf(c.in.nextEventTime(), c.reader.deadline, c.expiry)
}

// earliestOf returns the earliest of the given times. A zero value is ignored unless it is
// the first argument.
func earliestOf(at int64, others ...int64) int64 {
	for _, other := range others {
		if other > 0 {
			at = min(at, other)
		}
	}
	return at
}

// Write implements net.Conn. It blocks only if blocking was enabled with SetBlocking.
func (c *Conn) Write(p []byte) (int, error) {
	mu := &c.circuit.mu
	mu.Lock()
	defer mu.Unlock()
	c.writer.enter(mu)
	defer c.writer.leave()
	for done := 0; ; {
		now := c.circuit.network.now()
		if err := c.writeError(now); err != nil {
			return done, err
		}
		unread := c.peer.in.unreadLen()
		if !c.blocking {
			if unread > 0 && unread+len(p) > maxUnreadBytes {
				return 0, c.opError("write", os.ErrDeadlineExceeded)
			}
			c.send(p, now)
			return len(p), nil
		}
		if n := min(len(p)-done, maxBlockingBytes-unread); n > 0 {
			c.send(p[done:done+n], now)
			done += n
		}
		if done == len(p) {
			return done, nil
		}
		c.writer.sleep(mu, now, c.writeWakeTime())
	}
}

func (c *Conn) writeError(now int64) error {
	if c.closed {
		return c.opError("write", net.ErrClosed)
	}
	if c.writer.hasExpired(now) {
		return c.opError("write", os.ErrDeadlineExceeded)
	}
	broken := c.terminalErrno(now)
	switch {
	case broken != 0 && !c.errorReported:
		c.errorReported = true
		return c.opError("write", broken)
	case broken != 0, c.finished:
		return c.opError("write", syscall.EPIPE)
	}
	return nil
}

// writeWakeTime returns the wakeup time for a blocked Write.
func (c *Conn) writeWakeTime() int64 {
	if c.closed || c.peer.in.unreadLen() <= maxBlockingBytes/2 { // wait until the buffer is half empty, to limit wakeups
		return 0
	}
	return earliestOf(never, c.in.rst, c.writer.deadline, c.expiry)
}

func (c *Conn) wakeReader(now int64) {
	if c.reader.asleep {
		c.reader.set(now, c.readWakeTime())
	}
}

func (c *Conn) wakeWriter(now int64) {
	if c.writer.asleep {
		c.writer.set(now, c.writeWakeTime())
	}
}

// Close implements net.Conn. Like Linux, it sends a reset instead of a FIN if there is
// unread data.
func (c *Conn) Close() error {
	c.circuit.mu.Lock()
	if c.closed {
		c.circuit.mu.Unlock()
		return c.opError("close", net.ErrClosed)
	}
	now := c.circuit.network.now()
	if c.abrupt || c.in.hasData(now) {
		c.abort(now)
	} else {
		c.closeNormally(now)
	}
	over := c.peer.closed
	c.circuit.mu.Unlock()
	if over {
		c.circuit.network.removeCircuit(c.circuit)
	}
	return nil
}

// CloseWrite sends a FIN. The peer reads io.EOF but can still write.
func (c *Conn) CloseWrite() error {
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.sendFIN(c.circuit.network.now())
	return nil
}

// CloseRead causes reads to return io.EOF after the buffered data has been consumed.
func (c *Conn) CloseRead() error {
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.readClosed = true
	c.wakeReader(c.circuit.network.now())
	return nil
}

// LocalAddr implements net.Conn. The result is a *net.TCPAddr.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn. The result is a *net.TCPAddr.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error { return c.setDeadline(t, true, true) }

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.setDeadline(t, true, false) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(t, false, true) }

func (c *Conn) setDeadline(t time.Time, read, write bool) error {
	at := c.circuit.network.toTimestamp(t)
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	if c.closed {
		return c.opError("set", net.ErrClosed)
	}
	if read {
		c.reader.deadline = at
		if c.reader.asleep {
			c.wakeReader(c.circuit.network.now())
		}
	}
	if write {
		c.writer.deadline = at
		if c.writer.asleep {
			c.wakeWriter(c.circuit.network.now())
		}
	}
	return nil
}

// opError wraps err in the same way as package net.
func (c *Conn) opError(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// SetBlocking controls whether Write blocks when the peer has 256 KiB of unread data. By
// default, Write never blocks. Instead, it fails with a deadline error at 16 MiB of unread
// data. See the package comment for when blocking is safe. Call SetBlocking before the
// first Write.
func (c *Conn) SetBlocking(on bool) {
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	c.blocking = on
}

// SetLinger controls how Close ends the connection. If seconds is 0, Close sends a reset.
// Any other value selects a normal close.
func (c *Conn) SetLinger(seconds int) error {
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	c.abrupt = seconds == 0
	return nil
}

// SetNoDelay does nothing, because segments are never coalesced.
func (c *Conn) SetNoDelay(bool) error { return nil }

// SetKeepAlive does nothing. Keepalive is always on, with the defaults of package net.
func (c *Conn) SetKeepAlive(bool) error { return nil }

// SetKeepAlivePeriod does nothing.
func (c *Conn) SetKeepAlivePeriod(time.Duration) error { return nil }
