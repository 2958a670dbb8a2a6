package balancer

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"hawser/edge/balancer/xds"
	"hawser/edge/transport/admission"
)

// silence is how long a connection may send nothing before it is treated as an agent check.
// HAProxy sends nothing unless "agent-send" is set.
const silence = 500 * time.Millisecond

// conn is a connection whose first bytes select the protocol. A PROXY header is skipped. All
// HTTP methods begin with a capital letter; any other byte, or none, is an agent check. conn
// responds to that itself, and net/http sees an empty connection and closes it.
type conn struct {
	net.Conn
	server *Server
	peer   xds.Peer
	active atomic.Int64 // pool.clock when the connection was accepted or last sent bytes

	// Owned by the reader, which is one goroutine at a time.
	reader *bufio.Reader // nil before the first Read
	expiry time.Time     // the deadline that net/http has set
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if c.reader == nil {
		c.reader = bufio.NewReaderSize(c.Conn, admission.MaxProxyBytes)
		if !c.detectHTTP() {
			return 0, io.EOF
		}
	}
	n, err := c.reader.Read(p)
	if n > 0 {
		c.server.pool.touch(c)
	}
	return n, err
}

// detectHTTP reports whether an HTTP request follows, and responds to an agent check otherwise.
func (c *conn) detectHTTP() bool {
	c.Conn.SetReadDeadline(time.Now().Add(silence))
	if c.skipProxyHeader() {
		c.Conn.SetReadDeadline(time.Now().Add(silence))
	}
	first, err := c.reader.Peek(1)
	if err == nil && first[0] >= 'A' && first[0] <= 'Z' {
		return c.Conn.SetReadDeadline(c.expiry) == nil
	}
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.Conn.SetWriteDeadline(time.Now().Add(time.Second))
		io.WriteString(c.Conn, c.server.node.Status().agentLine())
	}
	return false
}

// skipProxyHeader discards a PROXY header and reports whether there was one. Any peer may send
// it, because the address in it is not used.
func (c *conn) skipProxyHeader() bool {
	for want := 1; ; want = c.reader.Buffered() + 1 {
		if _, err := c.reader.Peek(want); err != nil {
			return false
		}
		arrived, _ := c.reader.Peek(c.reader.Buffered())
		_, size, err := admission.ParseProxy(arrived)
		if err != nil {
			return false
		}
		if size > 0 {
			c.reader.Discard(size)
			return true
		}
	}
}

// SetReadDeadline implements net.Conn. It is called before the first Read.
func (c *conn) SetReadDeadline(t time.Time) error {
	if c.reader == nil {
		c.expiry = t
	}
	return c.Conn.SetReadDeadline(t)
}

// Close implements net.Conn, and makes room for another connection.
func (c *conn) Close() error {
	if c.server.pool.remove(c) {
		c.server.callers.leave(addrOf(c), time.Now())
	}
	return c.Conn.Close()
}
