package api

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// A request with a Connect timeout is served by package connect. Without that header, the
// response must be the same.
func TestServePublishMatchesConnect(t *testing.T) {
	url, all, reader := serve(t, Config{}, new(cluster))
	send := func(bearer, header, body string, missing int) (status int, _ http.Header, text string) {
		conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST /v1/publish HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\nAccept-Encoding: gzip\r\n%sContent-Length: %d\r\n\r\n%s",
			bearer, header, len(body)+missing, body)
		if missing > 0 {
			_ = conn.(*net.TCPConn).CloseWrite()
		}
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		raw, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		response.Header.Del("Date")
		return response.StatusCode, response.Header, string(raw)
	}
	compare := func(bearer, body string, missing int) {
		status, header, text := send(bearer, "", body, missing)
		wantStatus, wantHeader, wantText := send(bearer, "Connect-Timeout-Ms: 60000\r\n", body, missing)
		if status != wantStatus || text != wantText || !reflect.DeepEqual(header, wantHeader) {
			t.Errorf("%s: got %d %v %s, want %d %v %s", body, status, header, text, wantStatus, wantHeader, wantText)
		}
	}
	for body := range publishBodies {
		compare(all, body, 0)
	}
	compare(reader, `{"channel":"news"}`, 0)
	compare(all, `{"tenant":"demo","channel":"news"}`, 1)
}

// instantBroker accepts every publication immediately.
type instantBroker struct{ *cluster }

func (instantBroker) Publish(_, _ string, _ *clientv1.Publication, done func(*clientv1.Position, error)) {
	done(nil, nil)
}

func (instantBroker) AppPublished() {}

// newPublisher returns a function that serves one request with n publications, without a
// socket.
func newPublisher(tb testing.TB, n int) func() {
	bearer, key, err := NewKey("bench", "demo", Scopes)
	if err != nil {
		tb.Fatal(err)
	}
	s := New(Config{}, depsOf(instantBroker{new(cluster)}), Access{Keys: []Key{key}, Rules: []channelrule.Rule{{Pattern: ">"}}})
	path, text := "/v1/publish", `{"channel":"news","data":"`+strings.Repeat("x", 126)+`"}`
	if n > 1 {
		path, text = "/v1/batch", batchOf(text, n)
	}
	body := strings.NewReader(text)
	r := httptest.NewRequestWithContext(s.conns.accept(context.Background(), new(net.TCPConn)), http.MethodPost, path, body)
	r.Header.Set("Authorization", "Bearer "+bearer)
	return func() {
		body.Reset(text)
		w := httptest.NewRecorder()
		if s.ServeHTTP(w, r); w.Code != http.StatusOK || bytes.Contains(w.Body.Bytes(), []byte(`"error"`)) {
			tb.Fatalf("got %d %s", w.Code, w.Body)
		}
	}
}

func TestPublishAllocations(t *testing.T) {
	for n, limit := range map[int]float64{1: 50, 100: 18} {
		got := testing.AllocsPerRun(20, newPublisher(t, n)) / float64(n)
		t.Logf("%d per request: %.1f allocations per publication", n, got)
		if got > limit {
			t.Errorf("%d per request: got %.1f allocations per publication, want at most %.0f", n, got, limit)
		}
	}
}

// BenchmarkPublish measures one HTTP request, without the socket and the broker.
func BenchmarkPublish(b *testing.B) {
	for _, n := range []int{1, 100} {
		b.Run(fmt.Sprint("publications=", n), func(b *testing.B) {
			publish := newPublisher(b, n)
			b.ReportAllocs()
			for b.Loop() {
				publish()
			}
		})
	}
}
