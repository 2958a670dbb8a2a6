package harness

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/testkit"
)

// Reply is a server message in the JSON protocol.
type Reply = wsclient.Reply

// RawClient is a wsclient.Raw that fails the test on an error. It reads only when the test calls a method.
type RawClient struct {
	wsclient.Raw
	t *testing.T
}

// DialSocket opens a WebSocket of any protocol, and closes it when the test ends. Its timeout is testkit.Patience.
func DialSocket(t testing.TB, url string, cfg wsclient.Config) *wsclient.Socket {
	t.Helper()
	cfg.Timeout = testkit.Patience
	s, err := wsclient.Dial(url, cfg)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// dialEdge opens a TCP connection whose deadline is testkit.Patience from now.
func dialEdge(h *Process) (net.Conn, error) {
	conn, err := net.Dial("tcp", h.Edge)
	if err == nil {
		_ = conn.SetDeadline(time.Now().Add(testkit.Patience)) // if this call fails, the next write also fails
	}
	return conn, err
}

// dialWebSocket performs the RFC 6455 handshake, adding the given headers. It returns the
// client and the server's response. The connection is closed when the test ends.
func dialWebSocket(t *testing.T, h *Process, headers []string) (*RawClient, *http.Response) {
	t.Helper()
	conn, err := dialEdge(h)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	lines := ""
	for _, header := range headers {
		lines += header + "\r\n"
	}
	c := &RawClient{Raw: wsclient.Raw{Conn: conn, Timeout: testkit.Patience}, t: t}
	response, err := c.Request(wsclient.Handshake(h.Edge, lines))
	if err != nil {
		t.Fatal(err)
	}
	return c, response
}

// DialRaw opens a WebSocket without sending any commands.
func DialRaw(t *testing.T, h *Process, headers ...string) *RawClient {
	t.Helper()
	c, response := dialWebSocket(t, h, headers)
	if response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("handshake: status %d, want 101", response.StatusCode)
	}
	return c
}

// DialRefused performs a handshake that is expected to be rejected and returns the
// response.
func DialRefused(t *testing.T, h *Process, headers ...string) *http.Response {
	t.Helper()
	c, response := dialWebSocket(t, h, headers)
	c.Conn.Close()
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
	if err := c.WriteFrame(op, payload); err != nil {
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
	return c.readWith(func(payload []byte) error {
		c.Write(frame.Pong, payload)
		return nil
	})
}

// ReadSilently is like Read, but does not respond to pings.
func (c *RawClient) ReadSilently() (Reply, cause.Code, error) {
	return c.readWith(func([]byte) error { return nil })
}

func (c *RawClient) readWith(onPing func(payload []byte) error) (Reply, cause.Code, error) {
	r, err := c.NextWith(onPing)
	if code := wsclient.CloseCode(err); code != 0 {
		return Reply{}, code, nil
	}
	return r, 0, err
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
func (c *RawClient) Refused(code int, command string) wsclient.CommandError {
	c.t.Helper()
	c.Send(`{"id":9,%s}`, command)
	r := c.Next()
	if r.Error == nil || r.Error.Code != code || r.ID != 9 {
		c.t.Errorf("%s: got %s, want error %d", command, r.Text, code)
		return wsclient.CommandError{}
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
