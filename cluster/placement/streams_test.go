package placement

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"hawser/proto/support/conditions"
)

func TestCallerThatLeavesIsNotRejected(t *testing.T) {
	t.Parallel()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for name, test := range map[string]struct {
		act        func(*net.TCPConn)
		isRejected bool
	}{
		"close":            {func(*net.TCPConn) {}, false},
		"reset":            {func(c *net.TCPConn) { _ = c.SetLinger(0) }, false},
		"invalid greeting": {func(c *net.TCPConn) { _, _ = c.Write([]byte("GET / HTTP/1.1")) }, true},
	} {
		caller, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
		if err != nil {
			t.Fatal(err)
		}
		accepted, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		test.act(caller)
		caller.Close()
		var log strings.Builder
		s := newStreams(nil, "n1", conditions.NewLog(slog.New(slog.NewTextHandler(&log, nil))))
		s.handleConn(accepted)
		s.cancel()
		if (s.refused.Load() > 0) != test.isRejected || (log.Len() > 0) != test.isRejected {
			t.Errorf("%s: got %d rejections and the log %q, want rejected %v", name, s.refused.Load(), &log, test.isRejected)
		}
	}
}
