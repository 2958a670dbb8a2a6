package front

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestMonitor verifies that a node that fails its checks becomes a backup server, unless
// all nodes fail.
func TestMonitor(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Host, "localhost") {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	p := Plan{
		Clients: server.Listener.Addr().(*net.TCPAddr).Port,
		Nodes:   []Node{{ID: "full", Host: "localhost", Percent: 100}, {ID: "well", Host: "127.0.0.1", Percent: 100}},
	}
	var m Monitor
	render := func() string {
		for range checkFailures {
			m.Check(t.Context(), p)
		}
		var text strings.Builder
		if err := Write(&text, "nginx", p); err != nil {
			t.Fatal(err)
		}
		return text.String()
	}
	text := render()
	if !strings.Contains(text, "backup max_fails=3 fail_timeout=5s; # full") ||
		!strings.Contains(text, "weight=100 max_fails=3 fail_timeout=5s; # well") {
		t.Errorf("want only the full node as backup in\n%s", text)
	}
	server.Close()
	if text := render(); strings.Contains(text, "backup max_fails") {
		t.Errorf("all nodes fail: want no backup in\n%s", text)
	}
}

func TestRecoveryDoubles(t *testing.T) {
	var h nodeHealth
	now := time.Now()
	for _, want := range []time.Duration{recoveryBackoff.First, 2 * recoveryBackoff.First, 4 * recoveryBackoff.First} {
		for range checkFailures {
			h.record(now, false)
		}
		failed := now
		for h.failing {
			now = now.Add(CheckInterval)
			h.record(now, true)
		}
		if got := now.Sub(failed); got != want {
			t.Errorf("recovered after %v, want %v", got, want)
		}
	}
}
