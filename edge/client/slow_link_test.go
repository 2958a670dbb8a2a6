package client

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/tests/testkit"
)

// slowLink is the client's end of a connection that receives 100 bytes per second.
type slowLink struct {
	net.Conn
	wroteAt atomic.Pointer[time.Time]
}

func (l *slowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p[:min(len(p), 100)])
	<-time.After(time.Duration(n) * 10 * time.Millisecond)
	return n, err
}

func (l *slowLink) Write(p []byte) (int, error) {
	now := time.Now()
	l.wroteAt.Store(&now)
	return l.Conn.Write(p)
}

// queuedWrites gives the client's end of a pipe a send buffer, so that the client can write while
// the server is busy.
type queuedWrites struct {
	net.Conn
	queue chan []byte
}

func queueWrites(ctx context.Context, conn net.Conn) net.Conn {
	q := queuedWrites{conn, make(chan []byte, 64)}
	go func() { // exits when ctx ends
		for {
			select {
			case p := <-q.queue:
				_, _ = conn.Write(p)
			case <-ctx.Done():
				_ = conn.Close()
				return
			}
		}
	}()
	return q
}

func (q queuedWrites) Write(p []byte) (int, error) {
	q.queue <- bytes.Clone(p)
	return len(p), nil
}

// TestLongFirstMessage verifies that neither side takes a message that is still arriving for silence.
func TestLongFirstMessage(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			answer := connectedAnswer(0)
			answer.GetConnected().PingMs, answer.GetConnected().PongMs = 25_000, 10_000
			return answer
		}
		var link atomic.Pointer[slowLink]
		c := start(t, f, func(cfg *Config) {
			cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := f.dial(ctx, network, address)
				link.Store(&slowLink{Conn: queueWrites(t.Context(), conn)})
				return link.Load(), err
			}
		})
		connect(t, c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		done := make(chan error, 1)
		go func() { // the response takes 100 seconds
			_, err := c.RPC(ctx, "app.echo", make([]byte, 10_000))
			done <- err
		}()
		for len(done) == 0 {
			pass(time.Second)
			if silence := time.Since(*link.Load().wroteAt.Load()); silence > 25*time.Second {
				t.Fatalf("the client has sent nothing for %v, so the server would close the connection", silence)
			}
		}
		if err, attempts := <-done, c.Stats().Attempts; err != nil || attempts != 1 {
			t.Errorf("got %v after %d attempts, want the response on the first connection", err, attempts)
		}
	})
}

// serveLongLine responds to a request like a node behind a proxy that blocks WebSockets. After connected,
// its stream carries a direct message that takes 100 seconds.
func serveLongLine(conn net.Conn, connects chan struct{}) {
	defer conn.Close()
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	command, _ := io.ReadAll(request.Body)
	switch {
	case request.Method == http.MethodGet:
		_, _ = io.WriteString(conn, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
	case request.URL.Query().Has("stream"):
		_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
		if bytes.Contains(command, []byte(`"connect"`)) {
			connects <- struct{}{}
		}
	default:
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n\r\n"+
			`{"stream":"s","secret":"k"}`+"\n")
		<-connects
		_, _ = fmt.Fprintln(conn, `{"id":1,"connected":{"session":"s","ping_ms":25000,"pong_ms":10000}}`)
		for _, b := range []byte(`{"direct":{"data":"` + strings.Repeat("x", 77) + "\"}}\n") {
			if _, err := conn.Write([]byte{b}); err != nil {
				return
			}
			<-time.After(time.Second)
		}
	}
}

func TestLongLineOnAStream(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		connects := make(chan struct{})
		var received atomic.Bool
		c := start(t, newFake(t), func(cfg *Config) {
			cfg.Protocol = JSON
			cfg.OnDirect = func(context.Context, []byte) { received.Store(true) }
			cfg.Dial = func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go serveLongLine(theirs, connects) // exits after one request
				return ours, nil
			}
		})
		connect(t, c)
		pass(99*time.Second + time.Second/2)
		if !received.Load() {
			t.Error("the message has not arrived")
		}
		_ = c.Close(t.Context())
		pass(2 * time.Second) // the server notices the close
	})
}
