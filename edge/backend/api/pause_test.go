package api

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"hawser/tests/testkit"
)

func TestPause(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		request := func() {
			t.Helper()
			response, err := s.client.Get(strings.Replace(s.url, "append?", "openapi.json", 1))
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK || response.Close {
				t.Fatalf("got %v, status %d and Close %v; want a response on a connection that stays open", err, response.StatusCode, response.Close)
			}
		}
		u := s.start(toKeyA)
		u.write("one")
		s.holds("one", "streaming")
		silent, err := net.Dial("tcp", s.address())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		request()

		ctx := testkit.Context(t)
		s.Pause(ctx)
		if ctx.Err() != nil {
			t.Error("Pause has waited until its deadline")
		}
		u.wants(503, `"length":3`)
		testkit.Eventually(t, "all connections are closed", func() bool { _, all := s.conns.unused(); return all == 0 })
		s.Resume()
		s.client.CloseIdleConnections() // the client may not have noticed yet
		request()
	})
}

func (s *appendServer) address() string { return strings.Split(s.url, "/")[2] }

// gRPC clients repeat a call that crosses a GOAWAY frame, but not one that crosses a plain close.
func TestPauseSendsGoAway(t *testing.T) {
	s := serveAppends(t, Config{}, true)
	conn, err := net.Dial("tcp", s.address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	defer context.AfterFunc(testkit.Context(t), func() { conn.Close() })()
	frames := http2.NewFramer(conn, conn)
	await := func(want http2.FrameType) {
		t.Helper()
		for {
			f, err := frames.ReadFrame()
			if err != nil {
				t.Fatalf("got %v, want %v", err, want)
			}
			if f.Header().Type == want {
				return
			}
		}
	}
	_, _ = io.WriteString(conn, http2.ClientPreface) // the read reports a failure
	_, _ = frames.WriteSettings(), frames.WritePing(false, [8]byte{})
	await(http2.FramePing)
	s.Pause(testkit.Context(t))
	await(http2.FrameGoAway)
}

func TestEndKeepAlive(t *testing.T) {
	s := serveAppends(t, Config{}, false)
	s.EndKeepAlive(t.Context())
	for _, wantClose := range []bool{true, false} {
		response, err := s.client.Get("http://" + s.address() + "/v1/openapi.json")
		if err != nil {
			t.Fatal(err)
		}
		if response.Body.Close(); response.Close != wantClose {
			t.Errorf("the response has Close %v, want %v", response.Close, wantClose)
		}
		s.Resume()
	}
}
