//go:build slow

package browser

import (
	"bytes"
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Gate is a proxy in front of an admin endpoint. It imitates a node that hangs or is down.
type Gate struct {
	URL     string
	server  *httptest.Server
	proxy   *httputil.ReverseProxy
	isDown  atomic.Bool
	streams atomic.Int64 // open event streams
	changes atomic.Int64 // requests other than GET that the node has answered

	mu     sync.Mutex
	opened chan struct{} // closed unless the node hangs
}

// startGate starts a proxy for the given URL, which is stopped when the test ends.
func startGate(t *testing.T, target string) *Gate {
	t.Helper()
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	transport := new(http.Transport)
	g := &Gate{proxy: httputil.NewSingleHostReverseProxy(to), opened: make(chan struct{})}
	g.proxy.Transport, g.proxy.ErrorLog = transport, log.New(io.Discard, "", 0)
	close(g.opened)
	g.server = httptest.NewServer(g)
	g.URL = g.server.URL
	t.Cleanup(func() {
		g.Restore()
		g.Cut()
		g.server.Close()
		transport.CloseIdleConnections()
	})
	return g
}

// Hang holds back all requests and responses. Like a stopped process, the node later receives a change even if
// the browser has given up.
func (g *Gate) Hang() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.opened = make(chan struct{})
}

// Cut closes all connections, and every new one.
func (g *Gate) Cut() {
	g.isDown.Store(true)
	g.server.CloseClientConnections()
}

// Restore ends Hang and Cut.
func (g *Gate) Restore() {
	g.isDown.Store(false)
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-g.opened:
	default:
		close(g.opened)
	}
}

func (g *Gate) awaitOpen() {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	<-opened
}

func (g *Gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.isDown.Load() {
		panic(http.ErrAbortHandler)
	}
	path := r.URL.Path
	if path == "/v1/events" || path == "/v1/trace" || strings.HasSuffix(path, "/watch") {
		g.streams.Add(1)
		defer g.streams.Add(-1)
	}
	if r.Method != http.MethodGet {
		body, _ := io.ReadAll(r.Body) // the node rejects a truncated body
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
		defer cancel()
		r = r.WithContext(ctx)
		r.Body = io.NopCloser(bytes.NewReader(body))
		defer g.changes.Add(1)
	}
	g.awaitOpen()
	g.proxy.ServeHTTP(gatedWriter{w, g}, r)
}

// gatedWriter writes only while the gate is open.
type gatedWriter struct {
	http.ResponseWriter
	gate *Gate
}

func (w gatedWriter) Write(p []byte) (int, error) {
	w.gate.awaitOpen()
	return w.ResponseWriter.Write(p)
}

func (w gatedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
