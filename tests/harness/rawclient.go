package harness

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// Reply is a server message in the JSON protocol. It is defined independently of hawser's
// codec so that tests can detect bugs in the codec.
type Reply struct {
	ID        uint32 `json:"id"`
	Connected *struct {
		Session     string `json:"session"`
		ResumeToken string `json:"resume_token"`
		Node        string `json:"node"`
		User        string `json:"user"`
		Resumed     bool   `json:"resumed"`
		PingMs      int    `json:"ping_ms"`
		ExpiresMs   int    `json:"expires_ms"`
	} `json:"connected"`
	Subscribed *struct {
		Channel   string          `json:"channel"`
		Position  json.RawMessage `json:"position"`
		Recovered bool            `json:"recovered"`
	} `json:"subscribed"`
	Unsubscribed *struct {
		Channel string `json:"channel"`
	} `json:"unsubscribed"`
	Published *struct{} `json:"published"`
	RPC       *struct {
		Data json.RawMessage `json:"data"`
	} `json:"rpc"`
	Refreshed *struct {
		ExpiresMs int `json:"expires_ms"`
	} `json:"refreshed"`
	Pong        *struct{}     `json:"pong"`
	Error       *commandError `json:"error"`
	Publication *struct {
		Channel     string          `json:"channel"`
		Seq         uint64          `json:"seq"`
		Data        json.RawMessage `json:"data"`
		DataBase64  []byte          `json:"data_base64"`
		Traceparent string          `json:"traceparent"`
	} `json:"publication"`
	Direct *struct {
		Data json.RawMessage `json:"data"`
	} `json:"direct"`
	Disconnect *struct {
		Code         int    `json:"code"`
		Reason       string `json:"reason"`
		Reconnect    bool   `json:"reconnect"`
		RetryAfterMs int    `json:"retry_after_ms"`
	} `json:"disconnect"`

	Degraded *struct {
		On     bool   `json:"on"`
		Reason string `json:"reason"`
	} `json:"degraded"`

	Text string // the message exactly as it was received
}

// commandError is the error object in the server's response to a command.
type commandError struct {
	Code      int    `json:"code"`
	Message   string `json:"message"`
	Temporary bool   `json:"temporary"`
}

// RawClient implements hawser.v1.json without an SDK. It does not start a goroutine, so it
// reads only when the test calls a method.
type RawClient struct {
	t        *testing.T
	Conn     net.Conn
	in       []byte   // unparsed input
	degraded []string // "degraded" notifications that the Next method skipped
	waiting  []Reply  // messages from the last frame that have not been returned yet
}

// dialWebSocket performs the RFC 6455 handshake, adding the given headers. It returns the
// connection and the server's response. The connection is closed when the test ends.
func dialWebSocket(t *testing.T, h *Process, path string, headers ...string) (net.Conn, *http.Response, *bufio.Reader) {
	t.Helper()
	conn, err := net.Dial("tcp", h.Edge)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(testkit.Patience)) // if this call fails, the next write also fails
	lines := append([]string{"GET " + path + " HTTP/1.1", "Host: " + h.Edge, "Connection: Upgrade", "Upgrade: websocket",
		"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Protocol: hawser.v1.json"}, headers...)
	if _, err := io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	reader := bufio.NewReader(conn)
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		t.Fatalf("handshake: %v", err)
	}
	return conn, response, reader
}

// DialRaw opens a WebSocket without sending any commands.
func DialRaw(t *testing.T, h *Process, headers ...string) *RawClient {
	t.Helper()
	conn, response, reader := dialWebSocket(t, h, "/ws/demo", headers...)
	if response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("handshake: status %d, want 101", response.StatusCode)
	}
	early, _ := reader.Peek(reader.Buffered()) // peeking at buffered data cannot fail
	return &RawClient{t: t, Conn: conn, in: bytes.Clone(early)}
}

// DialRefused performs a handshake that is expected to be rejected and returns the
// response.
func DialRefused(t *testing.T, h *Process, headers ...string) *http.Response {
	t.Helper()
	conn, response, _ := dialWebSocket(t, h, "/ws/demo", headers...)
	conn.Close()
	return response
}

// ConnectRaw calls DialRaw and sends a connect command, which must succeed. The "body"
// parameter holds the command's JSON fields, without the enclosing braces.
func ConnectRaw(t *testing.T, h *Process, body string, headers ...string) (*RawClient, Reply) {
	t.Helper()
	c := DialRaw(t, h, headers...)
	c.Send(`{"id":1,"connect":{%s}}`, body)
	answer := c.Next()
	if answer.Connected == nil {
		t.Fatalf("connect: got %s, want connected", answer.Text)
	}
	return c, answer
}

// Send writes one text message.
func (c *RawClient) Send(format string, args ...any) {
	c.t.Helper()
	c.Write(frame.Text, fmt.Appendf(nil, format, args...))
}

// Write writes one unfragmented frame.
func (c *RawClient) Write(op frame.Opcode, payload []byte) {
	c.t.Helper()
	// A fixed masking key is sufficient in tests.
	if _, err := c.Conn.Write(frame.AppendMasked(nil, op, payload, [4]byte{7, 1, 9, 3})); err != nil {
		c.t.Fatalf("write: %v", err)
	}
}

// Next returns the next message. It responds to pings and skips "degraded" notifications.
func (c *RawClient) Next() Reply {
	c.t.Helper()
	for {
		r, code, err := c.Read()
		if err != nil {
			c.t.Fatalf("read: %v", err)
		}
		if code != 0 {
			c.t.Fatalf("connection closed with code %d, want a message", code)
		}
		if r.Degraded == nil {
			return r
		}
		c.degraded = append(c.degraded, r.Text)
	}
}

// Closed reads until a close frame arrives, and responds to that frame. It returns the
// close code and the "disconnect" message that preceded the frame, if any.
func (c *RawClient) Closed() (code cause.Code, goodbye Reply) {
	c.t.Helper()
	for {
		r, code, err := c.Read()
		switch {
		case err != nil:
			c.t.Fatalf("read: %v, want a close frame", err)
		case code != 0:
			c.Write(frame.Close, frame.AppendClosePayload(nil, code, ""))
			return code, goodbye
		case r.Disconnect != nil:
			goodbye = r
		}
	}
}

// Ended discards input until the connection closes.
func (c *RawClient) Ended() {
	c.t.Helper()
	for {
		if _, _, err := c.Read(); err != nil {
			var timeout net.Error
			if errors.As(err, &timeout) && timeout.Timeout() {
				c.t.Fatal("the connection is still open")
			}
			return
		}
	}
}

// Goodbye performs the closing handshake of RFC 6455 §7.1.2 and waits for the server to
// close the connection.
func (c *RawClient) Goodbye() {
	c.t.Helper()
	c.Write(frame.Close, frame.AppendClosePayload(nil, cause.ClientClosed, ""))
	c.Ended()
	c.Conn.Close()
}

// Read returns the next message or the code of a close frame. It responds to pings.
func (c *RawClient) Read() (Reply, cause.Code, error) {
	c.t.Helper()
	return c.readWith(func(payload []byte) { c.Write(frame.Pong, payload) })
}

// ReadSilently is like Read, but does not respond to pings.
func (c *RawClient) ReadSilently() (Reply, cause.Code, error) {
	return c.readWith(func([]byte) {})
}

func (c *RawClient) readWith(ping func(payload []byte)) (Reply, cause.Code, error) {
	for len(c.waiting) == 0 {
		op, payload, err := c.readFrame()
		if err != nil {
			return Reply{}, 0, err
		}
		switch op {
		case frame.Ping:
			ping(payload)
		case frame.Close:
			if len(payload) < 2 {
				return Reply{}, cause.NoStatus, nil
			}
			return Reply{}, cause.Code(binary.BigEndian.Uint16(payload)), nil
		case frame.Text:
			if c.waiting, err = parseReplies(payload); err != nil {
				return Reply{}, 0, err
			}
		default:
			return Reply{}, 0, fmt.Errorf("unexpected frame with opcode %d", op)
		}
	}
	r := c.waiting[0]
	c.waiting = c.waiting[1:]
	return r, 0, nil
}

// parseReplies decodes a JSON object or an array of objects.
func parseReplies(payload []byte) ([]Reply, error) {
	texts := []json.RawMessage{payload}
	if payload[0] == '[' {
		if err := json.Unmarshal(payload, &texts); err != nil {
			return nil, fmt.Errorf("%s: %w", payload, err)
		}
	}
	replies := make([]Reply, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal(text, &replies[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		replies[i].Text = string(text)
	}
	return replies, nil
}

func (c *RawClient) readFrame() (frame.Opcode, []byte, error) {
	for {
		if h, size := frame.Next(c.in); size > 0 && size <= len(c.in) {
			payload := c.in[h.Offset:size]
			c.in = c.in[size:]
			if h.Masked || !h.FIN {
				return 0, nil, errors.New("the server sent a masked or fragmented frame")
			}
			return h.Op, payload, nil
		}
		_ = c.Conn.SetReadDeadline(time.Now().Add(testkit.Patience)) // if this call fails, the next read also fails
		b := make([]byte, 16<<10)
		n, err := c.Conn.Read(b)
		if err != nil {
			return 0, nil, err
		}
		c.in = append(c.in, b[:n]...)
	}
}

// Subscribe subscribes to a channel and fails the test if the request is denied.
func (c *RawClient) Subscribe(channel string) {
	c.t.Helper()
	c.Send(`{"id":2,"subscribe":{"channel":%q}}`, channel)
	if r := c.Next(); r.Subscribed == nil || r.Subscribed.Channel != channel {
		c.t.Fatalf("subscribe %s: got %s, want subscribed", channel, r.Text)
	}
}

// Refused sends a command and checks that it fails with the given error code.
func (c *RawClient) Refused(code int, command string) commandError {
	c.t.Helper()
	c.Send(`{"id":9,%s}`, command)
	r := c.Next()
	if r.Error == nil || r.Error.Code != code || r.ID != 9 {
		c.t.Errorf("%s: got %s, want error %d", command, r.Text, code)
		return commandError{}
	}
	return *r.Error
}

// Alive sends a ping command and checks the response.
func (c *RawClient) Alive() {
	c.t.Helper()
	c.Send(`{"id":8,"ping":{}}`)
	if r := c.Next(); r.Pong == nil {
		c.t.Fatalf("ping: got %s, want pong", r.Text)
	}
}

// First takes the two results of ConnectRaw and returns only the client.
func First(c *RawClient, _ Reply) *RawClient { return c }
