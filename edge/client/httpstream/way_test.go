package httpstream

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"
)

func TestHealthPath(t *testing.T) {
	for tenant, want := range map[string]string{
		"/ws/demo":        "/ws/health",
		"/ws/demo/room/1": "/ws/health",
		"/live/demo":      "/live/health",
		"/chat":           "/health",
		"":                "/health",
	} {
		if got := healthPath(tenant); got != want {
			t.Errorf("beside %q: got %s, want %s", tenant, got, want)
		}
	}
}

func TestPassesNeedsAMessage(t *testing.T) {
	for frames, want := range map[string]bool{"": false, "\x88\x00": false, "\x81\x02OK": true} {
		near, far := net.Pipe()
		var server sync.WaitGroup
		server.Go(func() {
			defer far.Close()
			if _, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				_, _ = io.WriteString(far, "HTTP/1.1 101 Switching Protocols\r\n\r\n"+frames)
			}
		})
		if got := Passes(near, url.URL{Host: "hawser.test", Path: "/ws/demo"}, nil, time.Minute); got != want {
			t.Errorf("frames %q: got %v, want %v", frames, got, want)
		}
		server.Wait()
	}
}

func TestNextLook(t *testing.T) {
	var w Way
	for _, step := range []struct {
		do   func()
		want time.Duration
	}{
		{func() { w.Looked(false) }, 20 * time.Second},
		{func() { w.Looked(true) }, 200 * time.Second},
		{func() { w.Ended(1) }, 200 * time.Second},
		{func() { w.Looked(true); w.Looked(true) }, time.Hour},
		{func() { w.Ended(0) }, FirstLook},
	} {
		if step.do(); w.NextLook() != step.want {
			t.Fatalf("got %v, want %v", w.NextLook(), step.want)
		}
	}
}

func TestNewStreamDoesNotPostponeLook(t *testing.T) {
	var w Way
	start := time.Now()
	for i, step := range []struct {
		event    func()
		at, want time.Duration
	}{
		{w.Streamed, 0, 10 * time.Second},
		{w.Streamed, 8 * time.Second, 2 * time.Second},
		{w.Streamed, 16 * time.Second, 0},
		{func() { w.Looked(false) }, 17 * time.Second, 20 * time.Second},
		{w.Answered, time.Minute, 20 * time.Second},
	} {
		step.event()
		if got := w.PlanLook(start.Add(step.at)); got != step.want {
			t.Errorf("step %d: got a wait of %v, want %v", i, got, step.want)
		}
	}
}
