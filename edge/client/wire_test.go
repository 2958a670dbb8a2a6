package client

import (
	"bufio"
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/frame"
	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/tests/testkit"
)

// raw is a server that accepts the handshake and then sends arbitrary bytes.
type raw struct {
	head  string // replaces the valid handshake response
	after []byte // sent in the same write as the handshake response
	got   chan cause.Code
	edit  func(head string) string // modifies the valid handshake response; may be nil
}

func (r *raw) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go r.serve(theirs) // exits when the pipe closes
	return ours, nil
}

func (r *raw) serve(conn net.Conn) {
	defer conn.Close()
	br := bufio.NewReader(conn)
	request, err := http.ReadRequest(br)
	if err != nil {
		return
	}
	head := r.head
	if head == "" {
		sum := sha1.Sum([]byte(request.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
		head = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Protocol: " +
			request.Header.Get("Sec-WebSocket-Protocol") + "\r\nSec-WebSocket-Accept: " + base64.StdEncoding.EncodeToString(sum[:]) + "\r\n\r\n"
	}
	if r.edit != nil {
		head = r.edit(head)
	}
	go func() {
		_, _ = conn.Write(append([]byte(head), r.after...))
	}()
	r.got <- closeCode(br)
}

// closeCode reads frames until a close frame arrives and returns its code. It returns 0 if
// there is no close frame.
func closeCode(br *bufio.Reader) cause.Code {
	guard := frame.NewGuard(frame.Limits{Role: frame.Server})
	for {
		b, err := br.ReadByte()
		if err != nil {
			return 0
		}
		if _, v := guard.Scan([]byte{b}); v != nil {
			return 0
		}
		if code, ok := guard.CloseSeen(); ok {
			return code
		}
	}
}

func TestHostileServer(t *testing.T) {
	text := func(p string) []byte { return frame.Append(nil, frame.Text, []byte(p)) }
	cases := []struct {
		name string
		head string
		sent []byte
		want string     // expected substring of the error
		code cause.Code // close code sent to the server, or 0 for none
	}{
		{"length with the top bit set", "", []byte{0x82, 127, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, "most significant bit", cause.ProtocolError},
		{"the same on a control frame", "", []byte{0x89, 127, 0x80, 0, 0, 0, 0, 0, 0, 0}, "control frame payload exceeds 125", cause.ProtocolError},
		{"oversize", "", []byte{0x82, 127, 0, 0, 0, 0, 0x40, 0, 0, 0}, "exceeds the size limit", cause.TooBig},
		{"masked", "", frame.AppendMasked(nil, frame.Binary, []byte("x"), [4]byte{1, 2, 3, 4}), "masked server frame", cause.ProtocolError},
		{"reserved bits", "", []byte{0xf2, 0}, "reserved bit", cause.ProtocolError},
		{"bad UTF-8", "", text("\xff"), "UTF-8", cause.BadUTF8},
		{"text on a binary protocol", "", text("{}"), "wrong frame type for subprotocol hawser.v1.proto", cause.WrongDataType},
		{"not protobuf", "", frame.Append(nil, frame.Binary, []byte{0x81, 3, 0xff, 0xff, 0xff}), "malformed", cause.ProtocolError},
		{"a length that exceeds the frame", "", frame.Append(nil, frame.Binary, []byte{0x81, 0xff, 0xff, 0xff, 0xff, 0x0f}), "malformed", cause.ProtocolError},
		{"a close frame and bytes behind it", "", append(frame.AppendClose(nil, cause.Overload, "busy"), 0xff, 0xff, 0xff), "overload", cause.ClientClosed},
		{"close code 999", "", []byte{0x88, 2, 3, 0xe7}, "close", cause.ProtocolError},
		{"fragmented ping", "", []byte{0x09, 0}, "fragment", cause.ProtocolError},
		{"interim responses without end", strings.Repeat("HTTP/1.1 103 Early Hints\r\n\r\n", 1000), nil, "handshake response exceeds", 0},
		{"a chunked refusal after an interim response", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 503 X\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nbusy\r\n0\r\n\r\n", nil, `503 Service Unavailable: "busy"`, 0},
		{"no Upgrade", "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n\r\n", nil, "missing Upgrade", 0},
		{"handshake without end", "HTTP/1.1 101 Switching Protocols\r\nX: " + strings.Repeat("x", maxHandshakeBytes), nil, "handshake response exceeds", 0},
		{"handshake with bare line feeds", "HTTP/1.1 101 Switching Protocols\nConnection: Upgrade\nUpgrade: websocket\n\n", []byte{0x82, 127, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, "Sec-WebSocket-Accept", 0},
		{"wrong accept key", "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: nope\r\n\r\n", nil, "Sec-WebSocket-Accept", 0},
		{"not HTTP", "SSH-2.0-OpenSSH_9.9\r\n", nil, "malformed HTTP", 0},
		{"nothing", "\r\n", nil, "handshake", 0},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				r := &raw{head: c.head, after: c.sent, got: make(chan cause.Code, 1)}
				client, err := New(Config{URL: "ws://hawser.test/ws/demo", Dial: r.dial})
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close(t.Context())
				ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
				defer cancel()
				_ = client.Connect(ctx)
				state, lost := client.State()
				if state != Suspended || lost == nil || !strings.Contains(lost.Error(), c.want) {
					t.Errorf("got %v, %v, want suspended and %q", state, lost, c.want)
				}
				if got := <-r.got; got != c.code {
					t.Errorf("server was told %d, want %d", got, c.code)
				}
			})
		})
	}
}

func TestInterimResponsesAndExtensions(t *testing.T) {
	for want, edit := range map[string]func(string) string{
		"overload": func(head string) string { return "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + head },
		"the client did not request an extension": func(head string) string {
			return strings.Replace(head, "\r\n", "\r\nSec-WebSocket-Extensions: permessage-deflate\r\n", 1)
		},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			r := &raw{edit: edit, after: frame.AppendClose(nil, cause.Overload, ""), got: make(chan cause.Code, 1)}
			c := start(t, newFake(t), func(cfg *Config) { cfg.Dial = r.dial })
			ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
			defer cancel()
			if err := c.Connect(ctx); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestParseRetryAfter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		date := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }
		for value, want := range map[string]time.Duration{"7": 7 * time.Second, date(time.Minute): time.Minute, date(-time.Minute): 0, "soon": 0} {
			if got := parseRetryAfter(value); got != want {
				t.Errorf("%q: got %v, want %v", value, got, want)
			}
		}
	})
}

func TestHandshakeStatus(t *testing.T) {
	const origin = `{"error":{"code":403,"message":"pages of this origin may not connect: see edge.origins","reason":"origin","temporary":false}}`
	cases := []struct {
		status, body string
		want         State
		code         cause.Code
		says         string
	}{
		{"401 Unauthorized", "", Failed, cause.BadToken, "401 Unauthorized"}, // no token callback
		{"403 Forbidden", origin, Failed, cause.Forbidden, "403 Forbidden, origin: pages of this origin may not connect: see edge.origins"},
		{"403 Forbidden", "<html>", Failed, cause.Forbidden, "proxy or firewall"},
		{"404 Not Found", "404 page not found\n", Failed, cause.BadRequest, `"404 page not found" (the response did not come from hawser; check that the path "/ws/demo" has the form /ws/<tenant>`},
		{"400 Bad Request", "Client sent an HTTP request to an HTTPS server.\n", Failed, cause.BadRequest, "wss:// instead of ws://"},
		{"429 Too Many Requests", "", Suspended, cause.RateLimited, "429 Too Many Requests"},
		{"503 Service Unavailable", "", Suspended, cause.Overload, "check that the proxy can reach a node"},
		{"502 Bad Gateway", "", Suspended, cause.Internal, "502 Bad Gateway"},
		{"200 OK", "<html>", Failed, cause.BadRequest, "/ws/<tenant>"},
	}
	for _, c := range cases {
		t.Run(c.status, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				head := fmt.Sprintf("HTTP/1.1 %s\r\nRetry-After: 9\r\nContent-Length: %d\r\n\r\n%s", c.status, len(c.body), c.body)
				r := &raw{head: head, got: make(chan cause.Code, 2)} // one WebSocket and possibly one HTTP stream
				client, err := New(Config{URL: "ws://hawser.test/ws/demo", Dial: r.dial})
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close(t.Context())
				ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
				defer cancel()
				_ = client.Connect(ctx)
				state, lost := client.State()
				if state != c.want || lost.Cause.Code != c.code || lost.RetryAfter != 9*time.Second {
					t.Errorf("got %v, %v after %v, want %v, %v", state, lost.Cause.Name, lost.RetryAfter, c.want, c.code)
				}
				var refused *HandshakeError
				if !errors.As(lost, &refused) || !strings.HasPrefix(c.status, fmt.Sprint(refused.Status)) || !strings.Contains(lost.Error(), c.says) {
					t.Errorf("got %q, want the status and %q", lost, c.says)
				}
			})
		})
	}
}

// TestHandshakeStatusOfBoth verifies that the client keeps trying if WebSockets are blocked
// but HTTP streaming might work. If both are rejected permanently, the WebSocket error
// determines the result.
func TestHandshakeStatusOfBoth(t *testing.T) {
	const (
		blocked  = "403 Forbidden\r\nContent-Length: 7\r\n\r\nblocked"
		page     = "200 OK\r\nContent-Type: text/html\r\nContent-Length: 6\r\n\r\n<html>"
		away     = "502 Bad Gateway\r\nContent-Length: 0\r\n\r\n"
		noStream = "405 Method Not Allowed\r\nContent-Length: 42\r\n\r\n" + `{"error":{"reason":"method","message":""}}`
	)
	cases := []struct {
		webSocket, stream string
		want              State
		code              cause.Code
	}{
		{blocked, away, Suspended, cause.Internal},
		{page, away, Suspended, cause.Internal},
		{blocked, noStream, Failed, cause.Forbidden},
		{blocked, page, Failed, cause.Forbidden},
		{page, page, Failed, cause.BadRequest},
	}
	for _, c := range cases {
		testkit.Bubble(t, func(t *testing.T) {
			answers := []string{c.webSocket, c.stream}
			client, err := New(Config{URL: "ws://hawser.test/ws/demo", Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
				r := &raw{head: "HTTP/1.1 " + answers[0], got: make(chan cause.Code, 1)}
				answers = answers[1:]
				return r.dial(ctx, network, addr)
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close(t.Context())
			ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
			defer cancel()
			_ = client.Connect(ctx)
			if state, lost := client.State(); state != c.want || lost.Cause.Code != c.code {
				t.Errorf("%.3s for a WebSocket and %.3s for a stream: got %v, %v, want %v, %v", c.webSocket, c.stream, state, lost, c.want, c.code)
			}
		})
	}
}

// TestRefusedBehindTheHandshake covers a node that accepts the handshake from a forbidden
// origin and then closes the connection with an explanation.
func TestRefusedBehindTheHandshake(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		f.sentence = ": pages of this origin may not connect: see edge.origins"
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			m := disconnectMessage(cause.Forbidden, 0)
			m.GetDisconnect().Reason, m.GetDisconnect().Reconnect = "origin", true
			return m
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := start(t, f, func(cfg *Config) { cfg.Protocol = p }).Connect(ctx)
		if err == nil || !strings.Contains(err.Error(), "origin"+f.sentence) {
			t.Errorf("got %v, want the sentence", err)
		}
	})
}

// TestHandshakeStatusOfAProxy verifies that a previously connected client keeps retrying
// while a proxy's upstream server is briefly unavailable.
func TestHandshakeStatusOfAProxy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		r := &raw{head: "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", got: make(chan cause.Code, 1)}
		away := false
		c := start(t, f, func(cfg *Config) {
			cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if away {
					away = false
					return r.dial(ctx, network, addr)
				}
				return f.dial(ctx, network, addr)
			}
		})
		connect(t, c)
		away = true
		f.kill()
		pass(time.Minute)
		if state, err := c.State(); state != Connected {
			t.Errorf("got %v and %v, want connected", state, err)
		}
	})
}

// TestWireHandsOnEverySplit reads a handshake response followed by frames, using every
// possible chunk size.
func TestWireHandsOnEverySplit(t *testing.T) {
	const head = "HTTP/1.1 101 Switching Protocols\r\nA: b\r\n\r\n"
	frames := string(frame.Append(frame.Append(nil, frame.Text, []byte("hello")), frame.Ping, nil))
	stream := head + frames
	for size := 1; size <= len(stream); size++ {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			for rest := stream; rest != ""; {
				n := min(size, len(rest))
				if _, err := io.WriteString(theirs, rest[:n]); err != nil {
					return
				}
				rest = rest[n:]
			}
		}()
		w := newWire(ours, time.Second, 1024)
		br := bufio.NewReader(w)
		response, err := http.ReadResponse(br, nil)
		if err != nil || response.Header.Get("A") != "b" {
			t.Fatalf("size %d: %v, %v", size, response, err)
		}
		if br.Buffered() != 0 {
			t.Errorf("size %d: %d bytes slipped past the guard", size, br.Buffered())
		}
		w.opened = true
		got, err := io.ReadAll(br)
		if string(got) != frames || err != nil {
			t.Errorf("size %d: got %q, %v, want %q", size, got, err, frames)
		}
		w.Close()
	}
}

func TestWireWritesNothingBehindAClose(t *testing.T) {
	ours, theirs := net.Pipe()
	w := newWire(ours, time.Second, 1024)
	got := make(chan cause.Code, 1)
	rest := make(chan string, 1)
	go func() {
		br := bufio.NewReader(theirs)
		got <- closeCode(br)
		tail, _ := io.ReadAll(br)
		rest <- string(tail)
	}()
	w.writeCloseFrame(cause.ClientClosed, "")
	w.writeCloseFrame(cause.Internal, "again")
	if n, err := w.Write([]byte("xyz")); n != 3 || err != nil {
		t.Errorf("write behind close: %d, %v", n, err)
	}
	w.Close()
	if code, tail := <-got, <-rest; code != cause.ClientClosed || tail != "" {
		t.Errorf("got %d and %q behind it", code, tail)
	}
}

func TestConfigValidate(t *testing.T) {
	good := Config{URL: "wss://hawser.test:8443/ws/demo"}
	if err := good.Validate(); err != nil {
		t.Errorf("good: %v", err)
	}
	for field, edit := range map[string]func(*Config){
		"URL":             func(c *Config) { c.URL = "http://hawser.test" },
		"MoreURLs[1]":     func(c *Config) { c.MoreURLs = []string{c.URL, "http://hawser.test"} },
		"MoreURLs[0]":     func(c *Config) { c.MoreURLs = []string{"ws://hawser.test/ws/demo"} }, // would send the token without TLS
		"Protocol":        func(c *Config) { c.Protocol = "mqtt" },
		"Name":            func(c *Config) { c.Name = strings.Repeat("x", 65) },
		"ConnectTimeout":  func(c *Config) { c.ConnectTimeout = -1 },
		"CommandTimeout":  func(c *Config) { c.CommandTimeout = -1 },
		"WriteTimeout":    func(c *Config) { c.WriteTimeout = -1 },
		"StableAfter":     func(c *Config) { c.StableAfter = -1 },
		"MaxRejections":   func(c *Config) { c.MaxRejections = -1 },
		"QueueLen":        func(c *Config) { c.QueueLen = -1 },
		"MaxMessageBytes": func(c *Config) { c.MaxMessageBytes = -1 },
	} {
		c := good
		edit(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v, want an error that names it", field, err)
		}
	}
	for _, u := range []string{"", "ws://", "://x", "ws:/x"} {
		if _, err := New(Config{URL: u}); err == nil {
			t.Errorf("URL %q: no error", u)
		}
	}
	secret := Config{URL: "http://user:hunter2@hawser.test"}
	if err := secret.Validate(); strings.Contains(fmt.Sprint(err), "hunter2") {
		t.Errorf("the error shows a password: %v", err)
	}
}

func TestTargetAddr(t *testing.T) {
	for u, want := range map[string]string{
		"ws://a/ws/t": "a:80", "wss://a/ws/t": "a:443", "ws://a:1/": "a:1", "wss://[::1]/": "[::1]:443",
	} {
		if got := parseTargets(Config{URL: u})[0].addr(); got != want {
			t.Errorf("%s: got %s, want %s", u, got, want)
		}
	}
}

// TestWireKeepsWriteErrorsFromGWS verifies that a failed write does not discard the
// server's last messages.
func TestWireKeepsWriteErrorsFromGWS(t *testing.T) {
	ours, theirs := net.Pipe()
	w := newWire(ours, time.Second, 1024)
	w.opened = true
	theirs.Close()
	for range 2 {
		if n, err := w.Write([]byte("xyz")); n != 3 || err != nil {
			t.Errorf("write: %d, %v", n, err)
		}
	}
	if !errors.Is(w.writeError(), io.ErrClosedPipe) {
		t.Errorf("write error: got %v", w.writeError())
	}
	w.Close()
}

func TestWireClosesWhatTakesNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		w := newWire(ours, 3*time.Second, 1024)
		w.opened = true
		begin := time.Now()
		_, _ = w.Write([]byte("nobody reads this"))
		if _, err := w.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) || time.Since(begin) != 3*time.Second {
			t.Errorf("read: got %v after %v, want closed after 3s", err, time.Since(begin))
		}
	})
}

// TestBatch verifies that queued commands are sent in one frame if they fit.
func TestBatch(t *testing.T) {
	publish := func(p codec.Protocol, n int) []byte {
		return codec.AppendClient(nil, p, &clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Publish{
			Publish: &clientv1.Publish{Channel: "c", Data: []byte(`"` + strings.Repeat("x", n) + `"`)}}})
	}
	for _, p := range codec.All {
		for _, c := range []struct{ waiting, size, limit, want int }{
			{0, 10, 0, 1}, {1, 10, 0, 2}, {63, 10, 0, 64}, {128, 10, 0, 128}, {5, batchBytes / 3, 0, 2}, {5, batchBytes / 2, 0, 1}, {5, batchBytes, 0, 1},
			{5, 1000, 2500, 2}, {5, 1000, 1000, 1}, {5, 10, 100, 1},
		} {
			s := &socket{codec: p, out: make(chan []byte, outLen), messageBytes: c.limit}
			for range c.waiting {
				s.out <- publish(p, c.size)
			}
			frame, next := s.buildBatch(nil, publish(p, c.size))
			messages, err := codec.DecodeClient(p, frame)
			left := len(s.out)
			if next != nil {
				left++
			}
			if err != nil || len(messages) != c.want || left != c.waiting+1-c.want {
				t.Errorf("%s, %d waiting of %d bytes: got %d in a frame, %d left and %v, want %d", p.Subprotocol(), c.waiting, c.size, len(messages), left, err, c.want)
			}
		}
	}
}
