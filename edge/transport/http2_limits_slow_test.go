//go:build slow

package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"hawser/edge/transport/internal/h2"
	"hawser/tests/testkit"
)

func TestHeaderTimeout_HTTP2(t *testing.T) {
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
	const settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	const unfinishedHeaders = "\x00\x00\x01\x01\x00\x00\x00\x00\x01\x82"
	io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"+settings+unfinishedHeaders)
	got, err := io.ReadAll(conn)
	const goAway = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" // sent by the idle timeout, which is much longer
	if errors.Is(err, os.ErrDeadlineExceeded) || strings.Contains(string(got), goAway) {
		t.Errorf("got %q, %v, want the connection closed by the header timeout", got, err)
	}
}

func TestHeaderTimeout_HTTP3(t *testing.T) {
	r := newRig(t, overHTTP3, rigOptions{edge: func(c *Config) { c.HeaderTimeout = 2 * time.Second }})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := quic.DialAddr(ctx, r.secure,
		&tls.Config{InsecureSkipVerify: true, NextProtos: []string{http3.NextProtoH3}}, nil)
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
