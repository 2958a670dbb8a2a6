package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

const boardBytes = 512 << 10

// largeStates has one large key in every channel.
type largeStates struct{ States }

func (largeStates) Read(context.Context, string, string, []string) ([]*clientv1.Operation, *clientv1.Position, error) {
	return []*clientv1.Operation{{Key: "a", Data: []byte(`"` + strings.Repeat("x", boardBytes) + `"`)}}, nil, nil
}

// slowBackend receives a response only after its channel has been closed.
type slowBackend struct {
	*httptest.ResponseRecorder
	reads <-chan struct{}
}

func (b slowBackend) Write(p []byte) (int, error) {
	<-b.reads
	return b.ResponseRecorder.Write(p)
}

func newBoardServer(c *cluster, keys ...Key) *Server {
	deps := depsOf(c)
	deps.States = largeStates{}
	rules := []channelrule.Rule{{Pattern: "news"}, {Pattern: "board", Class: channelrule.State}}
	return New(Config{MemoryBytes: smallNode}, deps, Access{Keys: keys, Rules: rules})
}

func newPost(bearer, path, body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
	r.Header = http.Header{"Authorization": {"Bearer " + bearer}, "Content-Type": {jsonType}}
	return r.WithContext(context.WithValue(r.Context(), connectionKey{}, new(connection)))
}

func TestUnreadResponsesDelayOnlyLargeReadsOfTheirKey(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const board = `{"channel":"board"}`
		greedy, greedyKey := newKey(t, "demo")
		sibling, siblingKey := newKey(t, "demo")
		other, otherKey := newKey(t, "other")
		c := &cluster{}
		s := newBoardServer(c, greedyKey, siblingKey, otherKey)
		reads := make(chan struct{})
		var unread sync.WaitGroup
		for range 2 { // leaves too little of the key's share for another reservation
			unread.Go(func() { s.ServeHTTP(slowBackend{httptest.NewRecorder(), reads}, newPost(greedy, "/v1/state", board)) })
		}
		synctest.Wait()
		if got, want := s.MemoryBytes(), 2*responseCopies*boardBytes; got < want || got > want+boardBytes {
			t.Errorf("unread responses hold %d bytes, want about %d", got, want)
		}
		check := func(bearer, method, body string, want int, wait time.Duration) {
			t.Helper()
			w, began := httptest.NewRecorder(), time.Now()
			s.ServeHTTP(w, newPost(bearer, "/v1/"+method, body))
			if w.Code != want || time.Since(began) != wait {
				t.Errorf("%s: got %d after %v, want %d after %v", method, w.Code, time.Since(began), want, wait)
			}
		}
		check(greedy, "state", board, 503, memoryWait)
		if got := c.noted(&c.events); !slices.Contains(got, "rejected memory") {
			t.Errorf("the rejection was counted as %q", got)
		}
		check(greedy, "history", `{"channel":"news","limit":1}`, 200, 0)
		check(greedy, "broadcast", `{"channels":["news"],"data":"`+strings.Repeat("x", 2000)+`"}`, 200, 0)
		check(sibling, "state", board, 200, 0)
		check(other, "state", board, 200, 0)
		time.AfterFunc(time.Second, func() { close(reads) })
		check(greedy, "state", board, 200, time.Second)
		unread.Wait()
		if got := s.MemoryBytes(); got != 0 {
			t.Errorf("%d bytes are still charged", got)
		}
	})
}

func TestGatewayStopsReadingAtItsShare(t *testing.T) {
	_, key := newKey(t, "demo")
	s := newBoardServer(&cluster{})
	g := readingGateway{plainGateway{key}, func(c *Call) error {
		finish, err := c.ReserveReads(2)
		if got, want := s.MemoryBytes(), 2*responseCopies*pageBytes; err != nil || got != want {
			t.Errorf("reserved %d bytes with error %v, want %d", got, err, want)
		}
		finish()
		board, results := &appv1.StateRequest{Channel: "board"}, 0
		for ; err == nil && results < 100; results++ {
			_, err = c.Do(board)
		}
		if err != errNoReadMemory || results < 3 || s.MemoryBytes() > smallNode/4 {
			t.Errorf("got %v after %d reads with %d bytes, want a refusal after a few", err, results, s.MemoryBytes())
		}
		if _, err := c.Peek(board); err != nil {
			t.Errorf("a read that is not kept got %v", err)
		}
		return nil
	}}
	s.Reload(Access{Rules: s.access.Load().Rules, Gateways: []Gateway{g}})
	if !s.ServeGateway(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/gateway", nil)) {
		t.Fatal("the gateway was not called")
	}
	awaitNoMemory(t, s)
}

// readingGateway runs a function for each request to /gateway.
type readingGateway struct {
	plainGateway
	serve func(*Call) error
}

func (g readingGateway) Serve(_ http.ResponseWriter, _ *http.Request, c *Call) error {
	return g.serve(c)
}
