package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/peer/peertest"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/proto/cause"
	"hawser/tests/wsconform"
)

// overHTTP2 can be passed in place of an engine name. It selects the goroutine engine over
// HTTP/2.
const overHTTP2 = "http2"

// eachWay is like eachEngine, but also runs f over TLS, HTTP/2 and HTTP/3.
func eachWay(t *testing.T, f func(t *testing.T, engine string)) {
	eachSocket(t, f)
	eachStream(t, f)
}

// eachStream runs f over HTTP/2 and HTTP/3, where many clients share one connection.
func eachStream(t *testing.T, f func(t *testing.T, way string)) {
	for _, way := range []string{overHTTP2, overHTTP3} {
		t.Run(way, func(t *testing.T) { f(t, way) })
	}
}

// offerHTTP2 configures a server to support HTTP/2.
func offerHTTP2(t *testing.T, c *Config) {
	t.Helper()
	files := peertest.NewCA(t).Files(t, "edge")
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	c.Engine, c.TLS = "auto", &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{h2.Protocol, "http/1.1"}}
}

// bridge is a proxy that carries HTTP/1.1 clients to a server over a single HTTP/2 or
// HTTP/3 connection, with one stream per WebSocket. It lets every test run over those
// protocols.
type bridge struct {
	t     *testing.T
	host  string
	http3 bool

	mu     sync.Mutex
	conn   io.Closer         // guarded by mu
	server http.RoundTripper // guarded by mu; uses conn
}

// connect opens the connection to the server. It is also used to replace a connection that
// the server closed as idle.
func (b *bridge) connect() error {
	if b.http3 {
		return b.connectHTTP3()
	}
	secure, err := tls.Dial("tcp", b.host, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{h2.Protocol}})
	if err != nil {
		return err
	}
	if got := secure.ConnectionState().NegotiatedProtocol; got != h2.Protocol {
		return fmt.Errorf("got protocol %q, want %s", got, h2.Protocol)
	}
	var taken atomic.Bool
	transport := &http.Transport{ForceAttemptHTTP2: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}, // a small buffer, so that a slow client is detected quickly
		DialTLSContext: func(context.Context, string, string) (net.Conn, error) {
			if taken.Swap(true) {
				return nil, errConnEnded
			}
			return secure, nil
		}}
	// An OPTIONS * request starts HTTP/2 on the connection. net/http responds to it without
	// calling the handler.
	answer, err := transport.RoundTrip(&http.Request{Method: http.MethodOptions, URL: &url.URL{Scheme: "https", Host: b.host, Path: "*"}, Header: http.Header{}})
	if err != nil {
		return errors.Join(err, secure.Close())
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conn, b.server = secure, extendedConnect{transport}
	return answer.Body.Close()
}

var errConnEnded = errors.New("the connection of the bridge has ended")

// extendedConnect sends CONNECT requests as WebSocket handshakes (RFC 8441).
type extendedConnect struct{ *http.Transport }

// RoundTrip adds the :protocol pseudo-header after net/http has validated the headers,
// because net/http would reject that name.
func (e extendedConnect) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodConnect {
		add := sync.OnceFunc(func() { r.Header[":protocol"] = []string{"websocket"} })
		r = r.Clone(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { add() }}))
	}
	return e.Transport.RoundTrip(r)
}

// order shows the race detector that a client's actions before a request happen before the
// server's handling of that request. The detector infers this ordering for TCP, but not for
// UDP.
type order struct{ sync.Mutex }

func (o *order) follow() {
	o.Lock()
	defer o.Unlock()
}

var requests order

// ask sends a request. If the connection has ended, it reconnects and retries once.
func (b *bridge) ask(r *http.Request) (*http.Response, error) {
	requests.follow()
	for again := true; ; again = false {
		b.mu.Lock()
		server := b.server
		b.mu.Unlock()
		answer, err := server.RoundTrip(r)
		if err == nil || !again || !errors.Is(err, errConnEnded) || b.connect() != nil {
			return answer, err
		}
	}
}

// startBridge starts a bridge to addr and returns the address that clients should dial.
func startBridge(t *testing.T, addr string) string { return (&bridge{t: t, host: addr}).start() }

func (b *bridge) start() string {
	t := b.t
	t.Helper()
	if err := b.connect(); err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ln.Close()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.conn.Close()
	})
	go func() { // exits when ln is closed
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go b.carry(nc)
		}
	}()
	return ln.Addr().String()
}

// carry serves one client until it disconnects.
func (b *bridge) carry(nc net.Conn) {
	defer nc.Close()
	nc.(*net.TCPConn).SetWriteBuffer(64 << 10)
	br := bufio.NewReader(nc)
	r, err := http.ReadRequest(br)
	if err != nil {
		return
	}
	upgrade := r.Header.Get("Upgrade") != ""
	r.URL.Scheme, r.URL.Host, r.RequestURI, r.Close = "https", b.host, "", false
	key := r.Header.Get("Sec-Websocket-Key")
	if upgrade {
		r.Method, r.Body = http.MethodConnect, io.NopCloser(br)
		if b.http3 {
			r.Proto = "websocket"
		}
		r.ContentLength = -1
	}
	for _, name := range []string{"Connection", "Upgrade", "Sec-Websocket-Key"} {
		r.Header.Del(name)
	}
	answer, err := b.ask(r)
	if err != nil {
		return
	}
	defer answer.Body.Close()
	if !upgrade || answer.StatusCode != http.StatusOK {
		answer.Proto, answer.ProtoMajor, answer.ProtoMinor, answer.Close = "HTTP/1.1", 1, 1, true
		answer.Write(nc)
		return
	}
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	answer.Header.Set("Sec-WebSocket-Accept", base64.StdEncoding.EncodeToString(sum[:]))
	var head bytes.Buffer
	head.WriteString("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n")
	answer.Header.Write(&head)
	head.WriteString("\r\n")
	if _, err := nc.Write(head.Bytes()); err != nil {
		return
	}
	io.Copy(nc, answer.Body)
	nc.(*net.TCPConn).CloseWrite()
	nc.SetReadDeadline(time.Now()) // the transport is still reading, and Close waits for that read
	answer.Body.Close()
	nc.SetReadDeadline(time.Now().Add(patience))
	io.Copy(io.Discard, nc) // unread bytes would cause a reset, which could destroy the response
}

// TestStreams_Limits verifies that each WebSocket on a shared connection counts against the
// limits. The connection itself counts only while it carries no WebSocket.
func TestStreams_Limits(t *testing.T) {
	eachStream(t, func(t *testing.T, way string) {
		for _, tt := range []struct {
			limits admission.Limits
			want   *admission.Refusal
		}{
			{admission.Limits{MaxConns: 2}, admission.RefuseFull},
			{admission.Limits{MaxConnsPerIP: 2}, admission.RefusePerIP},
			{admission.Limits{AcceptRate: 1, AcceptBurst: 2}, admission.RefuseRate},
		} {
			t.Run(tt.want.Reason, func(t *testing.T) { testStreamLimits(t, way, tt.limits, tt.want) })
		}
	})
}

func testStreamLimits(t *testing.T, way string, limits admission.Limits, want *admission.Refusal) {
	r := newRig(t, way, rigOptions{edge: func(c *Config) { c.Limits = limits }})
	first, second := r.connected(t), r.connected(t)
	if n := r.server.Sockets(); n != 2 {
		t.Errorf("got %d sockets, want one for each WebSocket", n)
	}
	handshake := "GET /ws/demo HTTP/1.1\n" + upgradeHead + "Sec-WebSocket-Protocol: hawser.v1.json\n\n"
	if resp := r.get(handshake); resp.StatusCode != want.Status || resp.Header.Get("Retry-After") == "" {
		t.Errorf("got %s %v, want %d with Retry-After", resp.Status, resp.Header, want.Status)
	}
	first.conn.Close()
	second.conn.Close()
	r.until("the connection alone counts", func() bool { return r.system.Conns() == 0 && r.server.Sockets() <= 1 })
}

// TestHTTP2_Requests verifies that event streams count against the per-IP limit in the same
// way as WebSockets. A connection that exceeds the limit cannot fetch pages either.
func TestHTTP2_Requests(t *testing.T) {
	r := newRig(t, "goroutine", rigOptions{edge: func(c *Config) {
		offerHTTP2(t, c)
		c.Limits = admission.Limits{MaxConnsPerIP: 2}
		c.Fallback = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	}})
	server := r.addr
	r.addr = startBridge(t, server)
	r.connected(t)
	r.connected(t)
	if resp := r.get("POST /ws/demo HTTP/1.1\nHost: x\nContent-Length: 2\n\n[]"); resp.StatusCode != admission.RefusePerIP.Status {
		t.Errorf("an event stream beside two WebSockets: got %s, want 429", resp.Status)
	}
	if resp := r.get("GET /page HTTP/1.1\nHost: x\n\n"); resp.StatusCode != http.StatusOK {
		t.Errorf("a page: got %s, want 200", resp.Status)
	}
	r.addr = startBridge(t, server)
	if resp := r.get("GET /page HTTP/1.1\nHost: x\n\n"); resp.StatusCode != admission.RefusePerIP.Status {
		t.Errorf("a page by a third connection: got %s, want 429", resp.Status)
	}
}

// TestStreams_Page verifies that a browser receives a refusal over a WebSocket, because a
// page cannot read the HTTP response.
func TestStreams_Page(t *testing.T) { eachStream(t, testStreamPage) }

func testStreamPage(t *testing.T, way string) {
	r := newRig(t, way, rigOptions{edge: func(c *Config) { c.Limits.Origins = []string{"https://app.example.org"} }})
	conn, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(patience))
	conn, err = wsconform.Handshake(conn, "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json", "Origin: https://evil.example")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}
	if m := c.next(); m.GetDisconnect().GetReason() != "origin" {
		t.Errorf("got %v, want disconnect for its origin", m)
	}
	if code := c.closeCode(); code != cause.Forbidden {
		t.Errorf("got %d, want %d", code, cause.Forbidden)
	}
}
