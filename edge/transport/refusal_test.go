package transport

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

// page is a handshake request from a browser.
const page = "GET /ws/demo HTTP/1.1\n" + upgradeHead +
	"Sec-WebSocket-Protocol: hawser.v1.json\nOrigin: https://app.example.org\n\n"

// ask sends a handshake request. It returns the response and a client for reading any
// frames that follow.
func (r *rig) ask(request string) (*http.Response, *testClient) {
	r.t.Helper()
	conn, err := r.open()
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprint(conn, strings.ReplaceAll(request, "\n", "\r\n"))
	br := bufio.NewReader(conn)
	resp, err := http.ReadResponse(br, nil)
	if err != nil {
		r.t.Fatalf("%q: %v", request, err)
	}
	return resp, &testClient{t: r.t, conn: conn, br: br}
}

// TestSDKIsTold verifies that a Go SDK client that sends an Origin header is refused in the
// same way as a browser. The client must wait for the delay that the server requests.
func TestSDKIsTold(t *testing.T) {
	r := newRig(t, "poll", rigOptions{edge: func(c *Config) { c.Limits = admission.Limits{MaxConnsPerIP: 1} }})
	r.connected(t)
	lost := make(chan *client.DisconnectError, 1) // receives the first error; never closed
	c, err := client.New(client.Config{
		URL:    "ws://" + r.addr + "/ws/demo",
		Header: http.Header{"Origin": {"http://" + r.addr}},
		OnState: func(_ context.Context, change client.StateChange) {
			if change.Err != nil {
				select {
				case lost <- change.Err:
				default:
				}
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	defer c.Close(ctx)
	go c.Connect(ctx) // exits when ctx is done or Close is called
	select {
	case got := <-lost:
		if got.Code != cause.Overload || !strings.HasPrefix(got.Reason, "per_ip") || got.RetryAfter != 30*time.Second ||
			got.Advice != cause.Retry {
			t.Errorf("got %+v, want per_ip and 30 s", got)
		}
	case <-ctx.Done():
		t.Error("the client was told nothing")
	}
}

// TestFull verifies that clients are refused before the process runs out of file
// descriptors.
func TestFull(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.Files = 1 }}) // every descriptor exceeds this limit
		resp, _ := r.ask(page)
		if resp.StatusCode != http.StatusServiceUnavailable || r.counts.refusedAs(admission.RefuseFull) != 1 {
			t.Errorf("got %s, want 503 full", resp.Status)
		}
	})
	for files, want := range map[int]int{0: 0, 200: 150, 1024: 768, 20_000: 19_000, 1 << 20: 1<<20 - 1000} {
		if got := admission.ConnsWithin(files); got != want {
			t.Errorf("%d files: room for %d connections, want %d", files, got, want)
		}
	}
}

// alone is a Placer for a single-node cluster.
type alone struct{}

func (alone) IsLeaving() bool                       { return false }
func (alone) Alone() bool                           { return true }
func (alone) Place(string, string) Placement        { return Placement{Here: true, Node: "n1"} }
func (alone) PlaceSession(string, string) Placement { return Placement{Here: true, Node: "n1"} }

// TestPlainHTTP verifies that requests other than WebSocket handshakes also work over
// HTTP/1.0. nginx uses that version by default, and load balancers use it for health
// checks.
func TestPlainHTTP(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) {
			c.Fallback = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "the page") })
		}, deps: func(d *Deps) { d.Placer = alone{} }})
		get := func(request string, status int, want string) {
			t.Helper()
			resp, _ := r.ask(request)
			body, _ := io.ReadAll(resp.Body)
			if resp.StatusCode != status || !strings.Contains(string(body), want) {
				t.Errorf("%q: got %s %s, want %d and %s", request, resp.Status, body, status, want)
			}
		}
		get("GET / HTTP/1.0\n\n", 200, "the page")
		get("GET /hawser.js HTTP/1.0\nHost: x\nConnection: close\n\n", 200, "the page")
		get("POST /v1/place HTTP/1.0\nHost: x\nContent-Length: 32\n\n"+`{"tenant":"demo","session":"se"}`,
			200, `"node"`)
		get("GET /ws/health HTTP/1.0\n\n", 200, "OK")
		get("GET /ws/health HTTP/1.1\nHost: x\n\n", 200, "OK")
		get("GET /ws/demo HTTP/1.0\n"+upgradeHead+"\n", 400, "proxy_http_version 1.1")
		r.notReady.Store(true)
		get("GET /ws/health HTTP/1.0\n\n", 503, "not_ready")
	})
}

// TestAPIRequestOnClientPort verifies that a backend that sends an API request to the client
// port is directed to the API's listener.
func TestAPIRequestOnClientPort(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		resp := r.get("POST /v1/publish HTTP/1.1\nHost: x\nContent-Length: 0\n\n")
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusNotFound || !strings.Contains(string(body), "applications.listen") {
			t.Errorf("got %s %s, want status 404 and a message that mentions applications.listen", resp.Status, body)
		}
	})
}
