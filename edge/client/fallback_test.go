package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// spoiler is a proxy that passes the handshake and the first frames of the client.
type spoiler struct {
	passes  int  // data frames that pass on each WebSocket
	cuts    bool // close the connection instead of dropping the others
	control bool // always pass control frames

	sockets atomic.Int64 // WebSockets before the first stream
	streams atomic.Int64
}

type spoiled struct {
	net.Conn
	proxy  *spoiler
	frames atomic.Int64
}

func (s *spoiled) Write(p []byte) (int, error) {
	const controlBit = 0x08
	switch {
	case bytes.HasPrefix(p, []byte("POST ")):
		s.proxy.streams.Add(1)
	case bytes.HasPrefix(p, []byte("GET /ws/health")):
	case bytes.HasPrefix(p, []byte("GET ")):
		if s.proxy.streams.Load() == 0 {
			s.proxy.sockets.Add(1)
		}
	case s.proxy.control && p[0]&controlBit != 0:
	case s.frames.Add(1) <= int64(s.proxy.passes):
	case s.proxy.cuts:
		return len(p), s.Close()
	default:
		return len(p), nil
	}
	return s.Conn.Write(p)
}

// startBehind starts a client that connects to f through the proxy, and keeps trying to subscribe.
func startBehind(t *testing.T, f *fake, proxy *spoiler) {
	startWith(t, f, func(conn net.Conn) net.Conn { return &spoiled{Conn: conn, proxy: proxy} })
}

// startWith is like startBehind, but passes each connection through wrap.
func startWith(t *testing.T, f *fake, wrap func(net.Conn) net.Conn) {
	f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
		answer := connectedAnswer(0)
		answer.GetConnected().PingMs, answer.GetConnected().PongMs = 25_000, 10_000
		return answer
	}
	c := start(t, f, func(cfg *Config) {
		cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := f.dial(ctx, network, address)
			return wrap(conn), err
		}
	})
	go func() { // exits when the test ends
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if c.Connect(ctx) == nil {
			_, _ = c.Subscribe(ctx, "news", func(context.Context, Publication) {})
		}
	}()
}

func TestFallbackAfterHandshake(t *testing.T) {
	for name, tt := range map[string]struct {
		proxy   *spoiler
		sockets int64
	}{
		"all frames are dropped":        {&spoiler{}, 3},
		"cut at the first frame":        {&spoiler{cuts: true}, 3},
		"later frames are dropped":      {&spoiler{passes: 1}, 3},
		"later data frames are dropped": {&spoiler{passes: 1, control: true}, 3},
		"cut at a later frame":          {&spoiler{passes: 1, cuts: true}, 5},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				startBehind(t, newFake(t), tt.proxy)
				<-time.After(40 * time.Second)
				if got, streams := tt.proxy.sockets.Load(), tt.proxy.streams.Load(); got != tt.sockets || streams == 0 {
					t.Errorf("got %d WebSockets and then %d streams, want a stream after %d", got, streams, tt.sockets)
				}
			})
		})
	}
}

// serveOneStream responds to a request like a proxy that cuts every WebSocket handshake, in front of a
// node that accepts one stream and then goes down. It returns "W" or "S" for a request that opens a connection,
// and "H" for a health check.
func serveOneStream(conn net.Conn, stream *atomic.Pointer[net.Conn]) string {
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		_ = conn.Close()
		return ""
	}
	command, _ := io.ReadAll(request.Body)
	opens := request.Method == http.MethodPost && !request.URL.Query().Has("stream")
	if opens && stream.CompareAndSwap(nil, &conn) {
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n\r\n"+
			`{"stream":"s","secret":"k"}`+"\n")
		return "S"
	}
	defer conn.Close()
	switch {
	case opens:
		return "S"
	case request.URL.Query().Has("admission"):
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
		return "H"
	case request.Method == http.MethodGet:
		return "W"
	}
	var connect struct{ ID int }
	_ = json.Unmarshal([]byte(strings.TrimPrefix(string(command), "secret=k\n")), &connect)
	_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
	_, _ = fmt.Fprintf(*stream.Load(), "{\"id\":%d,\"connected\":{\"session\":\"s\"}}\n", connect.ID)
	return ""
}

func TestStreamThatHasWorkedIsPreferred(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var stream atomic.Pointer[net.Conn]
		var tried recorder
		c := start(t, newFake(t), func(cfg *Config) {
			cfg.Dial = func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go func() { tried.add("%s", serveOneStream(theirs, &stream)) }() // exits after one request
				return ours, nil
			}
		})
		if err := c.Connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = (*stream.Load()).Close()
		<-time.After(10 * time.Minute)
		synctest.Wait()
		tried.mu.Lock()
		defer tried.mu.Unlock()
		if got, want := strings.Join(tried.lines, ""), "WWHWHS"+"SSSSSSSW"+"SSSSSSSW"; !strings.HasPrefix(got, want) {
			t.Errorf("got the attempts %s, want them to begin with %s", got, want)
		}
	})
}

// TestNoFallbackInAnOverload verifies that the failures which suggest a proxy have no such effect
// while the node reports that it turns clients away.
func TestNoFallbackInAnOverload(t *testing.T) {
	for name, proxy := range map[string]*spoiler{
		"connect gets no response":  {},
		"sockets are cut":           {cuts: true},
		"pongs are late":            {passes: 1},
		"commands get no responses": {passes: 1, control: true},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f := newFake(t)
				f.admission = http.StatusServiceUnavailable
				startBehind(t, f, proxy)
				pass(5 * time.Minute)
				if sockets, streams := proxy.sockets.Load(), proxy.streams.Load(); sockets < 5 || streams != 0 {
					t.Errorf("got %d WebSockets and %d streams, want only WebSockets", sockets, streams)
				}
			})
		})
	}
}

// TestNoFallbackAfterAnOverload imitates a node that fails two WebSockets, and has recovered by the
// time of the health check. The second overload needs its own health check.
func TestNoFallbackAfterAnOverload(t *testing.T) {
	for name, overload := range map[string]func(net.Conn) net.Conn{
		"handshakes are cut":       func(conn net.Conn) net.Conn { _ = conn.Close(); return conn },
		"connect gets no response": func(conn net.Conn) net.Conn { return &spoiled{Conn: conn, proxy: &spoiler{}} },
		"pongs are late":           func(conn net.Conn) net.Conn { return &spoiled{Conn: conn, proxy: &spoiler{passes: 1}} },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f, proxy := newFake(t), &spoiler{passes: 1000}
				var failures atomic.Int64
				failures.Store(2)
				startWith(t, f, func(conn net.Conn) net.Conn {
					if failures.Add(-1) >= 0 {
						return overload(conn)
					}
					return &spoiled{Conn: conn, proxy: proxy}
				})
				pass(2 * time.Minute)
				failures.Store(2)
				f.kill()
				pass(2 * time.Minute)
				if sockets, streams := proxy.sockets.Load(), proxy.streams.Load(); sockets != 2 || streams != 0 {
					t.Errorf("got %d working WebSockets and %d streams, want one WebSocket after each overload", sockets, streams)
				}
			})
		})
	}
}

// TestNoFallbackIfAllRequestsTimeOut imitates a node that accepts sockets, but has no time to read them.
func TestNoFallbackIfAllRequestsTimeOut(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		proxy := new(spoiler)
		c := start(t, newFake(t), func(cfg *Config) {
			cfg.Dial = func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, theirs) }() // exits when the client closes the pipe
				return &spoiled{Conn: ours, proxy: proxy}, nil
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		_ = c.Connect(ctx)
		if sockets, streams := proxy.sockets.Load(), proxy.streams.Load(); sockets < 5 || streams != 0 {
			t.Errorf("got %d WebSockets and %d streams, want only WebSockets", sockets, streams)
		}
	})
}

func TestNoFallbackIfWebSocketsWork(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f, proxy := newFake(t), &spoiler{passes: 1000}
		startBehind(t, f, proxy)
		for range 6 {
			<-time.After(time.Minute)
			f.kill()
		}
		for range 6 {
			<-time.After(5 * time.Second)
			f.disconnect(cause.Shutdown, 0)
		}
		synctest.Wait()
		if got := proxy.streams.Load(); got != 0 {
			t.Errorf("got %d streams, want none", got)
		}
	})
}
