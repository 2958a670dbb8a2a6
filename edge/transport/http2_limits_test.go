package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/edge/transport/message"
	"hawser/tests/testkit"
)

// TestHeaderLimit verifies that the header size limit is the same in every HTTP version,
// and that a rejected request does not affect the next one.
func TestHeaderLimit(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		r := newRig(t, way, rigOptions{edge: func(c *Config) { c.MaxHeaderBytes = 4096 }})
		for _, tt := range []struct{ size, want int }{{4200, 431}, {6000, 431}, {3900, 200}} {
			if response, _ := r.ask("GET /ws/health HTTP/1.1\nHost: x\nCookie: a=" + strings.Repeat("x", tt.size) + "\n\n"); response.StatusCode != tt.want {
				t.Errorf("a cookie of %d bytes: got %s, want %d", tt.size, response.Status, tt.want)
			}
		}
		if n := r.counts.refusedAs(admission.RefuseHeaderTooBig); n != 2 {
			t.Errorf("counted %d refusals, want 2", n)
		}
	})
}

func TestHeaderTimeout_HTTP2(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newRig(t, "goroutine", rigOptions{edge: func(c *Config) { offerHTTP2(t, c); c.HeaderTimeout = time.Second }})
	var conn *tls.Conn
	testkit.Eventually(t, "a TLS handshake within the header timeout", func() bool {
		began := time.Now()
		var err error
		conn, err = tls.Dial("tcp", r.addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{h2.Protocol}})
		if err != nil && time.Since(began) < time.Second { // a later error can be the timeout on a busy machine
			t.Fatal(err)
		}
		return err == nil
	})
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	const settings, unfinishedHeaders = "\x00\x00\x00\x04\x00\x00\x00\x00\x00", "\x00\x00\x01\x01\x00\x00\x00\x00\x01\x82"
	io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"+settings+unfinishedHeaders)
	got, err := io.ReadAll(conn)
	const goAway = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" // sent by the idle timeout, which is much longer
	if errors.Is(err, os.ErrDeadlineExceeded) || strings.Contains(string(got), goAway) {
		t.Errorf("got %q, %v, want the connection closed by the header timeout", got, err)
	}
}

func TestHeaderTimeout_HTTP3(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newRig(t, overHTTP3, rigOptions{edge: func(c *Config) { c.HeaderTimeout = 2 * time.Second }})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := quic.DialAddr(ctx, r.secure, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{http3.NextProtoH3}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseWithError(0, "")
	stream, err := conn.OpenStreamSync(ctx)
	if err != nil {
		t.Fatal(err)
	}
	stream.SetDeadline(time.Now().Add(patience))
	stream.Write([]byte{0x01, 0x20, 0x00}) // the first byte of a 32-byte HEADERS frame
	if _, err := io.ReadAll(stream); !errors.As(err, new(*quic.StreamError)) {
		t.Errorf("got %v, want the stream reset", err)
	}
}

// handshakes is a Sessions that reports the handshake of each connection.
type handshakes struct {
	Sessions
	seen chan ports.Handshake
}

func (h handshakes) Attach(p actors.AttachParams, bind func(message.Conn)) {
	h.seen <- p.Handshake
	h.Sessions.Attach(p, bind)
}

// TestPassHeaders verifies that the backend can receive the Host header, which net/http
// stores separately from the other headers.
func TestPassHeaders(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		seen := make(chan ports.Handshake, 1)
		r := newRig(t, way, rigOptions{edge: func(c *Config) { c.PassHeaders = []string{"host", "tracestate"} },
			deps: func(d *Deps) { d.Sessions = handshakes{d.Sessions, seen} }})
		const header = "Host: acme.example.org\nTracestate: a=1\nTracestate: b=2\n"
		for _, request := range []string{
			"GET /ws/demo HTTP/1.1\n" + header + "Upgrade: websocket\nConnection: Upgrade\nSec-WebSocket-Version: 13\nSec-WebSocket-Key: AQIDBAUGBwgJCgsMDQ4PEA==\nSec-WebSocket-Protocol: hawser.v1.json\n\n",
			"GET /ws/demo?channel=chat HTTP/1.1\n" + header + "\n",
		} {
			if response, _ := r.ask(request); response.StatusCode > http.StatusOK {
				t.Fatalf("got %s", response.Status)
			}
			if got := (<-seen).Header; got["host"] != "acme.example.org" || got["tracestate"] != "a=1, b=2" {
				t.Errorf("got %v, want the host and both lines of tracestate", got)
			}
		}
	})
}
