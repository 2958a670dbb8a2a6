package harness

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"

	"hawser/edge/frame"
)

// PlainClient is a WebSocket client without an SDK. It never reconnects.
type PlainClient struct {
	Wire   *HeldConn
	Conn   net.Conn // Wire, or a TLS connection on Wire
	reader *bufio.Reader
	// IgnoresMoves makes Next skip the requests to move to another node.
	IgnoresMoves bool

	writing sync.Mutex
	queue   []Reply // the rest of the last frame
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
	if c.Conn = c.Wire; config != nil {
		c.Conn = tls.Client(c.Wire, config)
	}
	c.reader = bufio.NewReaderSize(c.Conn, 512)
	return c, nil
}

// Handshake returns a WebSocket request for the JSON protocol with additional header lines.
func Handshake(address, headers string) string {
	return "GET /ws/demo HTTP/1.1\r\nHost: " + address + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: hawser.v1.json\r\n" + headers + "\r\n"
}

// FinishHandshake sends the rest of the request and reads the response.
func (c *PlainClient) FinishHandshake(rest string) error {
	if _, err := io.WriteString(c.Conn, rest); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.reader, nil)
	if err == nil && response.StatusCode != http.StatusSwitchingProtocols {
		err = fmt.Errorf("handshake: %s", response.Status)
	}
	return err
}

// Masked returns a frame as a client sends it.
func Masked(op frame.Opcode, payload string) []byte {
	return frame.AppendMasked(nil, op, []byte(payload), [4]byte{7, 1, 9, 3})
}

// Write sends frames. It is safe for concurrent use.
func (c *PlainClient) Write(b []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	_, err := c.Conn.Write(b)
	return err
}

// Call sends a command and returns the next message, which must not be an error.
func (c *PlainClient) Call(format string, args ...any) (Reply, error) {
	if err := c.Write(Masked(frame.Text, `{"id":1,`+fmt.Sprintf(format, args...)+`}`)); err != nil {
		return Reply{}, err
	}
	r, err := c.Next()
	if err == nil && r.Error != nil {
		err = fmt.Errorf("%s: %s", format, r.Text)
	}
	return r, err
}

// Next returns the next message. It responds to pings, and returns an error for a close frame.
func (c *PlainClient) Next() (r Reply, err error) {
	for len(c.queue) == 0 {
		op, payload, err := c.readFrame()
		switch {
		case err != nil:
		case op == frame.Ping:
			err = c.Write(Masked(frame.Pong, string(payload)))
		case op != frame.Text:
			err = fmt.Errorf("received frame %d with payload %q", op, payload)
		case c.IgnoresMoves && bytes.HasPrefix(payload, []byte(`{"move":`)):
		case payload[0] == '[':
			err = json.Unmarshal(payload, &c.queue)
		default:
			c.queue = []Reply{{Text: string(payload)}}
			err = json.Unmarshal(payload, &c.queue[0])
		}
		if err != nil {
			return r, err
		}
	}
	r, c.queue = c.queue[0], c.queue[1:]
	return r, nil
}

func (c *PlainClient) readFrame() (frame.Opcode, []byte, error) {
	for n := 2; ; n++ {
		start, err := c.reader.Peek(n)
		if err != nil {
			return 0, nil, err
		}
		if head, size := frame.Next(start); size > 0 {
			raw := make([]byte, size)
			_, err := io.ReadFull(c.reader, raw)
			return head.Op, raw[head.Offset:], err
		}
	}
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
	if err := c.Write(Masked(frame.Text, PingCommand)); err != nil {
		t.Fatal(err)
	}
	c.WantPong(t, what)
}

// PingCommand is a ping command in the JSON protocol.
const PingCommand = `{"id":2,"ping":{}}`
