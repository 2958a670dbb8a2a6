package wsclient

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/websocket"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// minReadBytes is the least buffer space for a read. It is small because load tests open thousands of connections.
const minReadBytes = 2 << 10

// Raw is a client of hawser.v1.json on a connection that the caller opens and closes. Only one goroutine
// may read at a time. Any goroutine may write.
type Raw struct {
	Conn net.Conn
	// Timeout limits each write, and each read after the handshake. If it is 0, the deadline of Conn applies.
	Timeout time.Duration
	// In holds the received bytes that have not been parsed yet.
	In []byte

	waiting []Reply // the rest of the last frame
}

// Handshake returns a WebSocket request for the JSON protocol and the tenant "demo". Each additional
// header line must end with CRLF.
func Handshake(host, headers string) string {
	return "GET /ws/demo HTTP/1.1\r\nHost: " + host + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" +
		"Sec-WebSocket-Protocol: hawser.v1.json\r\n" + headers + "\r\n"
}

// Masked returns a frame as a client sends it. A fixed masking key is sufficient in tests.
func Masked(op frame.Opcode, payload string) []byte {
	return frame.AppendMasked(nil, op, []byte(payload), [4]byte{7, 1, 9, 3})
}

// Request sends a handshake request, or the rest of one, and returns the response regardless of its status.
func (c *Raw) Request(text string) (*http.Response, error) {
	if err := c.Write([]byte(text)); err != nil {
		return nil, err
	}
	reader := bufio.NewReader(c.Conn)
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		return nil, fmt.Errorf("handshake: %w", err)
	}
	early, _ := reader.Peek(reader.Buffered()) // peeking at buffered data cannot fail
	c.In = bytes.Clone(early)
	return response, nil
}

// FinishHandshake is like Request, but returns an error unless the server accepts the WebSocket.
func (c *Raw) FinishHandshake(text string) error {
	response, err := c.Request(text)
	if err == nil && response.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("handshake: status %s, want 101", response.Status)
	}
	return err
}

// Write sends bytes, which need not be whole frames.
func (c *Raw) Write(b []byte) error {
	if c.Timeout > 0 {
		_ = c.Conn.SetWriteDeadline(time.Now().Add(c.Timeout)) // if this call fails, the write also fails
	}
	_, err := c.Conn.Write(b)
	return err
}

// WriteFrame sends one unfragmented frame.
func (c *Raw) WriteFrame(op frame.Opcode, payload []byte) error {
	return c.Write(Masked(op, string(payload)))
}

// WriteClose sends a close frame.
func (c *Raw) WriteClose(code cause.Code) error {
	return c.WriteFrame(frame.Close, frame.AppendClosePayload(nil, code, ""))
}

// Fill performs one read and appends the data to c.In.
func (c *Raw) Fill() error {
	if c.Timeout > 0 {
		_ = c.Conn.SetReadDeadline(time.Now().Add(c.Timeout)) // if this call fails, the read also fails
	}
	c.In = slices.Grow(c.In, minReadBytes)
	n, err := c.Conn.Read(c.In[len(c.In):cap(c.In)])
	c.In = c.In[:len(c.In)+n]
	if n > 0 {
		return nil // TLS can return the last data together with an error, which the next read repeats
	}
	return err
}

// ReadFrame returns the next frame of any kind.
func (c *Raw) ReadFrame() (frame.Opcode, []byte, error) {
	for {
		header, size := frame.Next(c.In)
		if size > 0 && size <= len(c.In) {
			payload := c.In[header.Offset:size]
			c.In = c.In[size:]
			if header.Masked || !header.FIN {
				return 0, nil, errors.New("the server sent a masked or fragmented frame")
			}
			return header.Op, payload, nil
		}
		if err := c.Fill(); err != nil {
			return 0, nil, err
		}
	}
}

// Next returns the next message and responds to pings. For a close frame, it returns an error that
// CloseCode recognizes.
func (c *Raw) Next() (Reply, error) {
	return c.NextWith(func(payload []byte) error { return c.WriteFrame(frame.Pong, payload) })
}

// NextWith is like Next, but leaves each ping to the given function.
func (c *Raw) NextWith(onPing func(payload []byte) error) (Reply, error) {
	for len(c.waiting) == 0 {
		op, payload, err := c.ReadFrame()
		if err != nil {
			return Reply{}, err
		}
		switch op {
		case frame.Ping:
			err = onPing(payload)
		case frame.Close:
			err = parseClose(payload)
		case frame.Text:
			c.waiting, err = parseReplies(payload)
		default:
			err = fmt.Errorf("unexpected frame with opcode %d and payload %q", op, payload)
		}
		if err != nil {
			return Reply{}, err
		}
	}
	r := c.waiting[0]
	c.waiting = c.waiting[1:]
	return r, nil
}

// Join connects anonymously and subscribes to the channels, all in one frame. It returns the messages
// up to the last confirmation.
func (c *Raw) Join(channels []string) (replies []Reply, err error) {
	commands := []byte(`[{"id":1,"connect":{}}`)
	for i, channel := range channels {
		commands = fmt.Appendf(commands, `,{"id":%d,"subscribe":{"channel":%q}}`, i+2, channel)
	}
	if err := c.WriteFrame(frame.Text, append(commands, ']')); err != nil {
		return nil, err
	}
	for granted := 0; granted < len(channels); {
		r, err := c.Next()
		switch {
		case err != nil:
			return nil, err
		case r.Error != nil || r.Disconnect != nil:
			return nil, fmt.Errorf("refused: %s", r.Text)
		case r.Subscribed != nil:
			granted++
		}
		replies = append(replies, r)
	}
	return replies, nil
}

func parseClose(payload []byte) error {
	if len(payload) < 2 {
		return &websocket.CloseError{Code: int(cause.NoStatus)}
	}
	return &websocket.CloseError{Code: int(binary.BigEndian.Uint16(payload)), Text: string(payload[2:])}
}
