package bus

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/lateness"
)

// A connection is dead if nothing has arrived during deadChecks consecutive checks, which takes 12.5 to 15 s. The
// pings of nats.go make a live server send something.
const readCheck, deadChecks = 2500 * time.Millisecond, 5

// lateWriteTimeout replaces writeTimeout while the node is late.
const lateWriteTimeout = time.Minute

// A patientConn detects a dead NATS server in place of nats.go, whose timeouts are fixed. On an overloaded node, a
// pong can wait behind other data for a long time, and a write can miss its deadline before it has begun. A reconnect
// would lose messages and add to the load. Any data therefore counts as a sign of life, and the timeouts are longer
// while the node is late.
type patientConn struct {
	net.Conn
	isLate func() bool // immutable

	hasDeadline atomic.Bool // nats.go has set a deadline for reading, as it does for its handshake

	// Owned by Read.
	hasRead  bool // since the last check
	silences int  // consecutive checks without data
}

// newPatientConn wraps the result of a dial. If isLate is nil, the node is never late.
func newPatientConn(conn net.Conn, isLate func() bool) *patientConn {
	if isLate == nil {
		isLate = func() bool { return false }
	}
	c := &patientConn{Conn: conn, isLate: isLate}
	c.scheduleCheck()
	return c
}

// Read implements net.Conn. It counts checks instead of measuring time, so the time for which this process was
// paused does not count against the server.
func (c *patientConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || c.hasDeadline.Load() {
			c.hasRead = true
			return n, err
		}
		if c.silences++; c.hasRead {
			c.silences, c.hasRead = 0, false
		}
		if time.Duration(c.silences)*readCheck >= lateness.Extend(deadChecks*readCheck, c.isLate()) {
			return 0, nats.ErrStaleConnection
		}
		c.scheduleCheck()
	}
}

// scheduleCheck sets the read deadline to the time of the next check.
func (c *patientConn) scheduleCheck() {
	_ = c.Conn.SetReadDeadline(time.Now().Add(readCheck)) // fails only if the next read does too
}

// SetDeadline implements net.Conn.
func (c *patientConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.Conn.SetWriteDeadline(c.extend(t)))
}

// SetReadDeadline implements net.Conn.
func (c *patientConn) SetReadDeadline(t time.Time) error {
	if c.hasDeadline.Store(!t.IsZero()); t.IsZero() {
		c.scheduleCheck()
		return nil
	}
	return c.Conn.SetReadDeadline(c.extend(t))
}

// SetWriteDeadline implements net.Conn.
func (c *patientConn) SetWriteDeadline(t time.Time) error {
	if time.Until(t) > 0 && c.isLate() {
		t = time.Now().Add(lateWriteTimeout)
	}
	return c.Conn.SetWriteDeadline(t)
}

// extend postpones a deadline while the node is late.
func (c *patientConn) extend(t time.Time) time.Time {
	if left := time.Until(t); left > 0 && c.isLate() {
		return time.Now().Add(lateness.Extend(left, true))
	}
	return t
}
