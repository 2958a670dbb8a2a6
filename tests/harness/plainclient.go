package harness

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"

	"hawser/edge/frame"
	"hawser/sim/testbed/wsclient"
)

// PlainClient is a wsclient.Raw that can use TLS and split its writes. It returns errors to the test.
type PlainClient struct {
	wsclient.Raw // on Wire, or on a TLS connection on Wire
	Wire         *HeldConn
	// IgnoresMoves makes Next skip the requests to move to another node, and the positions that precede them.
	IgnoresMoves bool
	// IgnoresDegraded makes Next skip "degraded" notices, which the upgrade of a core node can cause. It also
	// skips the position that a degraded node gives a moving client, and the withdrawal of that position.
	IgnoresDegraded bool
	isMarked        bool // the client has such a position
}

// HeldConn can hold back the second half of a write, which splits a TLS record.
type HeldConn struct {
	net.Conn
	Hold bool // hold back half of the next write until Release is called
	held []byte
}

// Write implements net.Conn.
func (c *HeldConn) Write(p []byte) (int, error) {
	if !c.Hold {
		return c.Conn.Write(p)
	}
	c.Hold, c.held = false, append([]byte(nil), p[len(p)/2:]...)
	_, err := c.Conn.Write(p[:len(p)/2])
	return len(p), err
}

// Release writes the bytes that were held back.
func (c *HeldConn) Release() error {
	_, err := c.Conn.Write(c.held)
	return err
}

// DialPlain opens a socket without sending a request.
func DialPlain(address string, config *tls.Config) (*PlainClient, error) {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c := &PlainClient{Wire: &HeldConn{Conn: socket}}
	c.Conn = c.Wire
	if config != nil {
		c.Conn = tls.Client(c.Wire, config)
	}
	return c, nil
}

// Call sends a command and returns the next message, which must not be an error.
func (c *PlainClient) Call(format string, args ...any) (Reply, error) {
	if err := c.Write(wsclient.Masked(frame.Text, `{"id":1,`+fmt.Sprintf(format, args...)+`}`)); err != nil {
		return Reply{}, err
	}
	r, err := c.Next()
	if err == nil && r.Error != nil {
		err = fmt.Errorf("%s: %s", format, r.Text)
	}
	return r, err
}

// Next returns the next message. It responds to pings, and returns an error for a close frame.
func (c *PlainClient) Next() (Reply, error) {
	for {
		r, err := c.Raw.Next()
		isIgnoredMove := c.IgnoresMoves && (strings.HasPrefix(r.Text, `{"move":`) || IsMoveMark(r.Text))
		isIgnoredNotice := c.IgnoresDegraded && c.trackDegradation(r.Text)
		if !isIgnoredMove && !isIgnoredNotice {
			return r, err
		}
	}
}

// IsMoveMark reports whether a message gives a channel without history the position that makes a move a gap.
func IsMoveMark(text string) bool {
	return strings.HasPrefix(text, `{"subscribed":`) && strings.Contains(text, `"incarnation":"incomplete"`)
}

// trackDegradation reports whether a message is one that a degraded node sends without being asked.
func (c *PlainClient) trackDegradation(text string) bool {
	if !strings.HasPrefix(text, `{"subscribed":`) {
		return strings.HasPrefix(text, `{"degraded":`)
	}
	wasMarked := c.isMarked
	c.isMarked = IsMoveMark(text)
	return wasMarked || c.isMarked
}

// MustCall is like Call, but fails the test on an error.
func (c *PlainClient) MustCall(t *testing.T, format string, args ...any) Reply {
	t.Helper()
	r, err := c.Call(format, args...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// WantPong checks that the next message is the response to a ping command.
func (c *PlainClient) WantPong(t *testing.T, what string) {
	t.Helper()
	if r, err := c.Next(); err != nil || r.Pong == nil {
		t.Errorf("%s: got %s, %v; want a pong", what, r.Text, err)
	}
}

// Ping checks that the connection works.
func (c *PlainClient) Ping(t *testing.T, what string) {
	t.Helper()
	if err := c.Write(wsclient.Masked(frame.Text, PingCommand)); err != nil {
		t.Fatal(err)
	}
	c.WantPong(t, what)
}

// PingCommand is a ping command in the JSON protocol.
const PingCommand = `{"id":2,"ping":{}}`
