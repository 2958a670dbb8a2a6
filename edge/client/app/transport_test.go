package app

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	appv1 "hawser/proto/app/v1"
	"hawser/tests/testkit"
)

func TestConcurrentCallsReuseConnections(t *testing.T) {
	const callers, rounds = 32, 10
	var opened atomic.Int64
	arrived, proceed := make(chan struct{}, callers), make(chan struct{}, callers)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		arrived <- struct{}{}
		select {
		case <-proceed:
		case <-t.Context().Done():
		}
		w.Header().Set("Content-Type", contentType)
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			opened.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	ctx := testkit.Context(t)
	for range rounds {
		c, err := New(Config{URLs: []string{server.URL}, Key: "key"}) // a new client uses the same connections
		if err != nil {
			t.Fatal(err)
		}
		var calls sync.WaitGroup
		for range callers {
			calls.Go(func() {
				if err := c.Call(ctx, "publish", &appv1.PublishRequest{}, nil); err != nil {
					t.Error(err)
				}
			})
		}
		for range callers { // all calls are in progress at once
			select {
			case <-arrived:
			case <-ctx.Done():
			}
		}
		for range callers {
			proceed <- struct{}{}
		}
		if calls.Wait(); t.Failed() {
			return
		}
	}
	// On a busy machine, net/http discards a connection whose writer has not reported back within 50 ms.
	if got := opened.Load(); got > callers*rounds/2 {
		t.Errorf("got %d connections for %d rounds of %d calls, want about %d", got, rounds, callers, callers)
	}
}

func TestReplacedDefaultTransportIsUsed(t *testing.T) {
	c, err := New(Config{URLs: []string{"http://n1.test"}, Key: "key"})
	if err != nil {
		t.Fatal(err)
	}
	node, original := new(FakeNode), http.DefaultTransport
	http.DefaultTransport = node
	defer func() { http.DefaultTransport = original }()
	if err := c.Call(testkit.Context(t), "update", &appv1.UpdateRequest{}, nil); err != nil || node.requests != 1 {
		t.Errorf("got %d requests and the error %v, want 1 request", node.requests, err)
	}
}
