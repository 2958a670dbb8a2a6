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
	in            stream // inbound direction
	reader        waiter
	writer        waiter
	expiry        int64 // when the connection times out; 0 unless the peer is unreachable
	unacked       bool  // true if expiry is a retransmission timeout rather than a keepalive timeout
	errorReported bool  // true once the reset or timeout has been reported; it is reported only once
	closed        bool
	finished      bool // CloseWrite was called
	readClosed    bool // CloseRead was called
	abrupt        bool // SetLinger(0) was called
	blocking      bool
}

var _ net.Conn = (*Conn)(nil)

// Limits on the number of bytes that the peer has not read. When the limit is reached,
// Write blocks if SetBlocking is enabled and fails otherwise.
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
		c.reader.sleep(mu, now, c.readable())
	}
}

func (c *Conn) tryRead(p []byte, now int64) (n int, done bool, err error) {
	switch {
	case c.closed:
		return 0, true, c.fail("read", net.ErrClosed)
	case len(p) == 0:
		return 0, true, nil
	case c.reader.expired(now):
		return 0, true, c.fail("read", os.ErrDeadlineExceeded)
	}
	if n := c.in.readArrived(p, now); n > 0 {
		c.peer.wakeWriter(now)
		return n, true, nil
	}
	broken := c.broken(now)
	switch {
	case broken != 0 && !c.errorReported:
		c.errorReported = true
		return 0, true, c.fail("read", broken)
	case broken != 0, c.readClosed, c.in.fin > 0 && c.in.fin <= now:
		return 0, true, io.EOF
	}
	return 0, false, nil
}

// broken returns the error that terminated this end of the connection, or 0 if there is no
// error. A reset that follows the peer's FIN is reported only as EPIPE, as on Linux.
func (c *Conn) broken(now int64) syscall.Errno {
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

// readable returns the wakeup time for a blocked Read.
func (c *Conn) readable() int64 {
	switch {
	case c.closed:
		return 0
	case c.process.host.paused.Load():
		return never
	case c.readClosed:
		return 0
	}
	return soonest(c.in.next(), c.reader.deadline, c.expiry)
}

// soonest returns the earliest of the given times. It ignores zero values except in the
// first argument.
func soonest(at int64, others ...int64) int64 {
	for _, other := range others {
		if other > 0 {
			at = min(at, other)
		}
	}
	return at
}

// Write implements net.Conn. It blocks only if SetBlocking is enabled.
func (c *Conn) Write(p []byte) (int, error) {
	mu := &c.circuit.mu
	mu.Lock()
	defer mu.Unlock()
	c.writer.enter(mu)
	defer c.writer.leave()
	for done := 0; ; {
		now := c.circuit.network.now()
		if err := c.unwritable(now); err != nil {
			return done, err
		}
		unread := c.peer.in.unread()
		if !c.blocking {
			if unread > 0 && unread+len(p) > maxUnreadBytes {
				return 0, c.fail("write", os.ErrDeadlineExceeded)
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
		c.writer.sleep(mu, now, c.writable())
	}
}

func (c *Conn) unwritable(now int64) error {
	if c.closed {
		return c.fail("write", net.ErrClosed)
	}
	if c.writer.expired(now) {
		return c.fail("write", os.ErrDeadlineExceeded)
	}
	broken := c.broken(now)
	switch {
	case broken != 0 && !c.errorReported:
		c.errorReported = true
		return c.fail("write", broken)
	case broken != 0, c.finished:
		return c.fail("write", syscall.EPIPE)
	}
	return nil
}

// writable returns the wakeup time for a blocked Write.
func (c *Conn) writable() int64 {
	if c.closed || c.peer.in.unread() <= maxBlockingBytes/2 { // wait until the buffer is half empty, to limit wakeups
		return 0
	}
	return soonest(never, c.in.rst, c.writer.deadline, c.expiry)
}

func (c *Conn) wakeReader(now int64) {
	if c.reader.asleep {
		c.reader.set(now, c.readable())
	}
}

func (c *Conn) wakeWriter(now int64) {
	if c.writer.asleep {
		c.writer.set(now, c.writable())
	}
}

// Close implements net.Conn. Like Linux, it sends a reset instead of a FIN if there is
// unread data.
func (c *Conn) Close() error {
	c.circuit.mu.Lock()
	if c.closed {
		c.circuit.mu.Unlock()
		return c.fail("close", net.ErrClosed)
	}
	now := c.circuit.network.now()
	if c.abrupt || c.in.arrived(now) {
		c.abort(now)
	} else {
		c.end(now)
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
		return c.fail("close", net.ErrClosed)
	}
	c.finish(c.circuit.network.now())
	return nil
}

// CloseRead causes reads to return io.EOF after the buffered data has been consumed.
func (c *Conn) CloseRead() error {
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	if c.closed {
		return c.fail("close", net.ErrClosed)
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
	at := c.circuit.network.moment(t)
	c.circuit.mu.Lock()
	defer c.circuit.mu.Unlock()
	if c.closed {
		return c.fail("set", net.ErrClosed)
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

// fail wraps err in the same way as package net.
func (c *Conn) fail(op string, err error) error {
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
