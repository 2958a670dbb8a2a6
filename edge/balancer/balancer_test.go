package balancer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

var errNATS = errors.New("NATS does not answer")

// part implements Node.Part with one healthy component and one unhealthy component.
func part(name string) (known bool, err error) {
	switch name {
	case "shard/0":
		return true, nil
	case "nats":
		return true, errNATS
	}
	return false, nil
}

// open starts a server. It returns the status, which the test can change, and the server's
// address.
func open(t *testing.T) (status *atomic.Pointer[Status], address string) {
	t.Helper()
	return openWithin(t, writeTimeout)
}

// openWithin is like open, but sets the write timeout for non-streaming responses.
func openWithin(t *testing.T, limit time.Duration) (status *atomic.Pointer[Status], address string) {
	t.Helper()
	status = new(atomic.Pointer[Status])
	status.Store(&Status{Percent: 100})
	s := New(Node{Status: func() Status { return *status.Load() }, Part: part}, slog.New(slog.DiscardHandler))
	s.http.WriteTimeout = limit
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(ln) }() // the cleanup function waits for this goroutine
	t.Cleanup(func() {
		if err := errors.Join(s.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
	return status, ln.Addr().String()
}

var states = []struct {
	name        string
	status      Status
	line        string
	get, health int
	headers     map[string]string
}{
	{"ready", Status{Percent: 50, Connections: 30, MaxConnections: 200, Ring: 7}, "up 50%\n", 200, 200,
		map[string]string{headerState: "ready", headerWeight: "50", headerLoad: "15", headerRing: "7"}},
	{"draining", Status{Drains: true, Percent: 100}, "up 0%\n", 503, 200, map[string]string{headerState: "draining"}},
	{"unhealthy", Status{Unready: errNATS, Percent: 100}, "down\n", 503, 503,
		map[string]string{headerState: "unhealthy", headerReason: errNATS.Error()}},
	{"draining and unhealthy", Status{Unready: errNATS, Drains: true}, "down\n", 503, 503, nil},
	{"weight 0", Status{Percent: 0}, "up 0%\n", 200, 200, nil},
	{"saturated", Status{Saturated: true, Percent: 100}, "up 0%\n", 503, 200,
		map[string]string{headerState: "saturated"}},
}

// client returns a client for HTTP/1.1 or unencrypted HTTP/2.
func client(t *testing.T, h2 bool) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(!h2)
	transport.Protocols.SetUnencryptedHTTP2(h2)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

func ask(t *testing.T, c *http.Client, method, address string) *http.Response {
	t.Helper()
	return askPart(t, c, method, address, "")
}

func askPart(t *testing.T, c *http.Client, method, address, name string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+"/"+name, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	got.Body.Close()
	return got
}

func TestHTTP(t *testing.T) {
	status, address := open(t)
	for version, c := range map[int]*http.Client{1: client(t, false), 2: client(t, true)} {
		for _, tt := range states {
			status.Store(&tt.status)
			for method, want := range map[string]int{
				"GET":    tt.get,
				"HEAD":   tt.get,
				"HEALTH": tt.health,
				"POST":   http.StatusMethodNotAllowed,
			} {
				got := ask(t, c, method, address)
				if got.StatusCode != want || got.ProtoMajor != version {
					t.Errorf("%s, %s: got %s %d, want HTTP/%d %d",
						tt.name, method, got.Proto, got.StatusCode, version, want)
				}
				if method == "POST" {
					continue
				}
				for name, want := range tt.headers {
					if got := got.Header.Get(name); got != want {
						t.Errorf("%s, %s: %s is %q, want %q", tt.name, method, name, got, want)
					}
				}
			}
		}
	}
}

func TestParts(t *testing.T) {
	_, address := open(t)
	c := client(t, true)
	for name, want := range map[string]struct {
		code          int
		state, reason string
	}{
		"shard/0": {200, "ready", ""},
		"nats":    {503, "unhealthy", errNATS.Error()},
		"shard/1": {404, "", ""},
	} {
		for _, method := range []string{"GET", "HEALTH"} {
			got := askPart(t, c, method, address, name)
			if got.StatusCode != want.code || got.Header.Get(headerState) != want.state ||
				got.Header.Get(headerReason) != want.reason {
				t.Errorf("%s /%s: got %s, %v, want %v", method, name, got.Status, got.Header, want)
			}
		}
	}
}

// TestStreams sends the maximum number of concurrent requests on one connection, querying
// both the node and its components.
func TestStreams(t *testing.T) {
	dials := atomic.Int32{}
	_, address := openWithin(t, time.Minute) // matches the client's timeout, in case the machine is busy
	c := client(t, true)
	c.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	ask(t, c, "HEALTH", address) // opens the connection
	var all sync.WaitGroup
	for i := range maxStreams {
		all.Go(func() {
			if got := askPart(t, c, "HEALTH", address, []string{"", "shard/0"}[i%2]); got.StatusCode != 200 {
				t.Errorf("got %s", got.Status)
			}
		})
	}
	all.Wait()
	if n := dials.Load(); n != 1 {
		t.Errorf("got %d connections, want 1", n)
	}
}

func TestHealthID(t *testing.T) {
	_, address := open(t)
	for _, path := range []string{"/", "/nats"} {
		r, err := http.NewRequestWithContext(t.Context(), "HEALTH", "http://"+address+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("health-id", "42")
		got, err := client(t, true).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got.Body.Close()
		if id := got.Header.Get("health-id"); id != "42" {
			t.Errorf("%s: got %q, want 42", path, id)
		}
	}
}
