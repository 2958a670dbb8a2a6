//go:build unix

package admission

import (
	"strings"
	"syscall"
	"testing"
)

// TestRefuseAtOnce verifies that RefuseImmediately never waits for a socket. An EventSource
// whose request has already arrived must still be instructed to reconnect.
func TestRefuseAtOnce(t *testing.T) {
	a := New(Config{}, uncounted{}, nil)
	for request, want := range map[string]string{
		"GET /ws/demo?channel=a HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n": "\r\n\r\nretry: ",
		"GET /ws/demo?channel=a HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n":     "HTTP/1.1 503 ",
		"GET /ws/demo HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\n\r\n":                  "HTTP/1.1 503 ",
		"": "HTTP/1.1 503 ",
	} {
		pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Write(pair[0], []byte(request)); err != nil {
			t.Fatal(err)
		}
		if got := string(a.RefuseImmediately(Entry{refusal: RefuseRate}, pair[1])); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", request, got, want)
		}
		syscall.Close(pair[0])
		syscall.Close(pair[1])
	}
}
