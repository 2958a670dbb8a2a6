package wsconform_test

import (
	"maps"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

// TestGuardedGWS verifies that gws behind the frame guard conforms strictly to RFC 6455.
func TestGuardedGWS(t *testing.T) {
	s := serve(t, wsconform.Limits{}, guarded)
	report := wsconform.Run(t, s.dial)
	if got := report.Count(wsconform.OK); got != 301-3 && !testkit.Sampled() {
		t.Errorf("got %d OK, want all but the 3 informational ones of 301", got)
	}
}

func TestGuardedGWSHostile(t *testing.T) {
	s := serve(t, wsconform.Limits{}, guarded)
	for _, stream := range wsconform.Hostile(wsconform.Limits{}) {
		t.Run(stream.Name, func(t *testing.T) {
			if err := stream.Check(s.dial, 10*time.Second); err != nil {
				t.Error(err)
			}
		})
	}
	s.stop()
	waitGoroutines(t)
}

// TestCases verifies that each section has the same number of cases as in Autobahn.
func TestCases(t *testing.T) {
	want := map[string]int{
		"1":  16,
		"2":  11,
		"3":  7,
		"4":  10,
		"5":  20,
		"6":  145,
		"7":  37,
		"9":  54,
		"10": 1,
		"12": 90,
		"13": 126,
	}
	got := map[string]int{}
	seen := map[string]bool{}
	for _, c := range wsconform.Cases() {
		category, _, _ := strings.Cut(c.ID, ".")
		got[category]++
		if seen[c.ID] {
			t.Errorf("case %s is there twice", c.ID)
		}
		if c.What == "" {
			t.Errorf("case %s says nothing", c.ID)
		}
		seen[c.ID] = true
	}
	if !maps.Equal(got, want) {
		t.Errorf("cases in each category: got %v, want %v", got, want)
	}
}

// TestHandshakeRefused verifies that a handshake with a server that does not support
// WebSocket returns an error instead of hanging.
func TestHandshakeRefused(t *testing.T) {
	client, server := net.Pipe()
	answered := make(chan struct{})
	go func() { // exits after the response is sent and the client disconnects
		defer close(answered)
		buf := make([]byte, 4096)
		server.Read(buf)
		server.Write([]byte("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n"))
		server.Close()
	}()
	_, err := wsconform.Handshake(pipeConn{client}, "/")
	if err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("got %v, want an error with the status", err)
	}
	<-answered
}

// pipeConn is a pipe whose remote address is valid in a Host header.
type pipeConn struct{ net.Conn }

func (pipeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// TestMain checks that the tests leave no goroutine behind.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// waitGoroutines waits for all server and peer goroutines to exit. It fails the test on
// timeout.
func waitGoroutines(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "no goroutine runs code of this package's servers or peers", func() bool {
		buf := make([]byte, 1<<20)
		stacks := string(buf[:runtime.Stack(buf, true)])
		return !strings.Contains(stacks, ".readLoop(") && !strings.Contains(stacks, "echoServer).")
	})
}
