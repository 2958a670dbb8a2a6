//go:build slow

package handover

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client/httpstream"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// eventSource is a read-only event stream. It reads nothing until the test asks for an event.
type eventSource struct {
	t    *testing.T
	conn net.Conn
	body *bufio.Reader
}

func (n *node) follow(version, query string, config *tls.Config) *eventSource {
	n.t.Helper()
	c := n.dial(n.t, config)
	must(n.t, c.Wire.Conn.(*net.TCPConn).SetReadBuffer(64<<10))
	_, err := fmt.Fprintf(c.Conn, "GET /ws/demo?%s HTTP/%s\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n",
		query, version)
	must(n.t, err)
	return &eventSource{t: n.t, conn: c.Conn}
}

func (s *eventSource) wantStatus(status int, mediaType string) *eventSource {
	s.t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(s.conn), nil)
	must(s.t, err)
	if response.StatusCode != status || response.Header.Get("Content-Type") != mediaType {
		s.t.Fatalf("got %s with %v, want %d with %s", response.Status, response.Header, status, mediaType)
	}
	s.body = bufio.NewReader(response.Body)
	return s
}

// want requires the next event to contain all of the texts, and returns it.
func (s *eventSource) want(texts ...string) (event string) {
	s.t.Helper()
	for !strings.HasSuffix(event, "\n\n") {
		line, err := s.body.ReadString('\n')
		must(s.t, err)
		event += line
	}
	for _, text := range texts {
		if !strings.Contains(event, text) {
			s.t.Fatalf("got the event %.200q, want %.200q", event, text)
		}
	}
	return event
}

// wantOpen reads the events up to the response to the first subscription.
func (s *eventSource) wantOpen(response string) *eventSource {
	s.t.Helper()
	s.wantStatus(http.StatusOK, "text/event-stream").want("event: stream")
	s.want(`"connected"`)
	s.want(response)
	return s
}

// dialFallback opens an event stream on n, whose commands are sent to another node or to n itself.
func (n *node) dialFallback(commands *node) *scripted {
	n.t.Helper()
	var opened atomic.Bool
	transport := &http.Transport{
		TLSClientConfig: n.tls,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if opened.Swap(true) {
				address = commands.Edge
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	dial := func(_, _ string) (net.Conn, error) {
		return httpstream.Dial(httpstream.Config{
			Transport:       transport,
			TLS:             n.tls != nil,
			MaxMessageBytes: 1 << 20,
		}), nil
	}
	cfg := wsclient.Config{Subprotocols: []string{"hawser.v1.json"}, Dial: dial, Split: wsclient.SplitLines}
	s := &scripted{conn: harness.DialSocket(n.t, "ws://"+n.Edge+"/ws/demo", cfg), t: n.t}
	s.send(`{"id":1,"connect":{}}`).want(`{"id":1,"connected"…`)
	return s
}

// keepPinging sends one command after another until stop is called. Each must be answered exactly once.
func (s *scripted) keepPinging() (stop func()) {
	var stopping atomic.Bool
	var pinging sync.WaitGroup
	pinging.Go(func() {
		for id, last := 1, false; !last; id++ {
			last = stopping.Load()
			<-time.After(10 * time.Millisecond)
			got := s.conn.Ask(`{"id":%d,"ping":{}}`, id)
			for s.ignoresDegraded && strings.Contains(got, `"degraded"`) {
				got = s.conn.NextText()
			}
			if !strings.HasPrefix(got, fmt.Sprintf(`{"id":%d,"pong"`, id)) {
				s.t.Errorf("got %s; want the response to ping %d", got, id)
				return
			}
		}
	})
	stop = func() { stopping.Store(true); pinging.Wait() }
	s.t.Cleanup(stop)
	return stop
}

func (n *node) awaitKinds(metric string, want map[string]float64) {
	n.t.Helper()
	for kind, count := range want {
		name := fmt.Sprintf("hawser_edge_%s_connections{kind=%q}", metric, kind)
		testkit.Eventually(n.t, fmt.Sprint(name, " is ", count), func() bool { return n.Metric(name) == count })
	}
}

// TestEventStreams upgrades a node twice while its event streams are in each of their states.
func TestEventStreams(t *testing.T) {
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			upgraded, decide := context.WithCancel(t.Context())
			defer decide()
			hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				w.Header().Set("Content-Type", "application/json")
				if strings.Contains(string(body), "app.retried") && upgraded.Err() == nil {
					io.WriteString(w, `{"error":{"code":503,"message":"later","temporary":true}}`)
					return
				}
				<-upgraded.Done()
				if strings.Contains(string(body), "app.refused") {
					io.WriteString(w, `{"error":{"code":403,"message":"never"}}`)
				} else {
					io.WriteString(w, `{}`)
				}
			}))
			t.Cleanup(hook.Close)
			n := startNode(t, secure, harness.Setup{
				Args: slowPings(),
				Config: baseConfig + "  - {pattern: 'app.*', subscribe: app}\n" +
					"edge: {outbox_bytes: 16MiB, rate_bytes: 0, rate_messages: 0, connect_timeout: 1m}\n" +
					"hooks: {timeout: 50s, url: '" + hook.URL + "'}\n",
			})

			const publications = 40
			slow := n.follow("1.1", "channel=fire.large", n.tls).wantOpen(`"subscribed"`)
			fillSocket(t, n, publications).Wire.Close()
			named := n.follow("1.1", "channel=room.1&namedEvents=true", n.tls).wantOpen(`"subscribed"`)
			unchunked := n.follow("1.0", "channel=room.1", n.tls).wantOpen(`"subscribed"`)
			retried := n.follow("1.1", "channel=app.retried", n.tls).wantOpen(`"later"`)
			allowed := n.follow("1.1", "channel=app.allowed", n.tls)
			refused := n.follow("1.1", "channel=app.refused", n.tls)
			sdk, closed := n.dialFallback(n), 0
			if secure {
				n.follow("1.1", "channel=room.1", tls12(cbcSuite)).wantOpen(`"subscribed"`)
				closed++
			}
			n.awaitKinds("carriable", map[string]float64{"event_stream": 7, "websocket": 0})
			n.awaitKinds("uncarriable", map[string]float64{"tls12": float64(closed), "other": 0})

			stop := sdk.keepPinging()
			n.upgrade(7, closed)
			n.upgrade(7, 0)
			stop()
			decide()

			for i := range publications {
				slow.want(largeData(i))
			}
			sdk.send(`{"id":2,"publish":{"channel":"room.1","event":"note","data":7}}`).want(`{"id":2,"published"…`)
			named.want("event: note\nid: room.1=", ".1\ndata: ", `"data":7`)
			unchunked.want(".1\ndata: ", `"data":7`)
			allowed.wantOpen(`"subscribed"`)
			body, err := io.ReadAll(refused.wantStatus(http.StatusForbidden, "application/json").body)
			if err != nil || !strings.Contains(string(body), "never") {
				t.Errorf("got the refusal %q, %v; want the hook's message", body, err)
			}
			for !strings.Contains(retried.want(), "event: gap") {
			}
			retried.want(`"subscribed"`)
			slow.conn.Close()
			n.awaitKinds("carriable", map[string]float64{"event_stream": 5})
		})
	}
}
