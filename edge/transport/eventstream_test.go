package transport

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// listener reads an event stream.
type listener struct {
	t      *testing.T
	r      *rig
	answer *http.Response
	lines  *bufio.Scanner
	id     string // the stream's name
	secret string // the stream's secret; empty for a GET request
	last   string // ID of the last event
}

// listen opens an event stream and reads the stream's name from the first event.
func (r *rig) listen(t *testing.T, method, target, accept, body string, header ...string) *listener {
	t.Helper()
	answer := r.request(t, method, target, body, append(header, "Accept", accept)...)
	t.Cleanup(func() { answer.Body.Close() })
	if answer.StatusCode != http.StatusOK || answer.Header.Get("Content-Type") != accept {
		text, _ := io.ReadAll(answer.Body)
		t.Fatalf("%s %s: got %s, %s, %s", method, target, answer.Status, answer.Header.Get("Content-Type"), text)
	}
	l := &listener{t: t, r: r, answer: answer, lines: bufio.NewScanner(answer.Body)}
	var name struct{ Stream, Secret string }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(l.next(), "stream ")), &name); err != nil || name.Stream == "" {
		t.Fatalf("got %q, %v, want the name of the stream", name, err)
	}
	l.id, l.secret = name.Stream, name.Secret
	return l
}

func (r *rig) request(t *testing.T, method, target, body string, header ...string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+r.addr+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return r.open() }
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// next returns the next event, prefixed with the event's name if it has one. It returns ""
// at the end of the stream.
func (l *listener) next() string {
	name := ""
	for l.lines.Scan() {
		line := l.lines.Text()
		if text, ok := strings.CutPrefix(line, "event: "); ok {
			name = text + " "
		} else if text, ok := strings.CutPrefix(line, "id: "); ok {
			l.last = text
		} else if text, ok := strings.CutPrefix(line, "data: "); ok {
			return name + text
		} else if strings.HasPrefix(line, "{") {
			return line
		}
	}
	return ""
}

func (l *listener) want(text string) {
	l.t.Helper()
	if got := l.next(); !strings.Contains(got, text) {
		l.t.Fatalf("got %q, want %s", got, text)
	}
}

// wantEnd verifies that no more events arrive and that the response ends cleanly. Browsers
// report a truncated response as an error.
func (l *listener) wantEnd() {
	l.t.Helper()
	if got, err := l.next(), l.lines.Err(); got != "" || err != nil {
		l.t.Errorf("got %q, %v, want the end of the answer", got, err)
	}
}

// command sends commands to the stream and returns the HTTP status.
func (l *listener) command(text string) int {
	l.t.Helper()
	answer := l.r.request(l.t, "POST", "/ws/demo?stream="+l.id, "secret="+l.secret+"\n"+text)
	answer.Body.Close()
	return answer.StatusCode
}

// TestEventStream runs a complete session over an event stream, in both the SSE and NDJSON
// formats.
func TestEventStream(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		for _, accept := range []string{admission.TypeEvents, admission.TypeLines} {
			l := r.listen(t, "POST", "/ws/demo", accept,
				`[{"id":1,"connect":{}},{"id":2,"subscribe":{"channel":"chat"}}]`, "Authorization", "Bearer ann")
			l.want(`"connected":{`)
			l.want(`{"id":2,"subscribed":{"channel":"chat"}}`)
			status := l.command(`{"id":3,"publish":{"channel":"chat","data":{"a":` + "\n\r" + `1}}}`)
			if status != http.StatusNoContent {
				t.Fatalf("got %d, want 204", status)
			}
			both := l.next() + l.next() // the two events may arrive in either order
			if !strings.Contains(both, `"publication":{"channel":"chat","data":{"a":  1}}`) ||
				!strings.Contains(both, `"id":3,"published"`) {
				t.Errorf("got %s, want the publication and the answer", both)
			}
			other := r.connected(t)
			other.send(`{"id":2,"publish":{"channel":"chat","data":"from a WebSocket"}}`)
			l.want("from a WebSocket")
			other.socket.Close()
			if accept == admission.TypeEvents {
				l.answer.Body.Close()
			} else if status := l.command(""); status != http.StatusNoContent {
				t.Errorf("close: got %d, want 204", status)
			} else {
				l.want(`"close":{"code":1000}`)
				l.wantEnd()
			}
			r.until("the connection has gone with the request", func() bool {
				return r.system.Conns() == 0 && r.counts.settled()
			})
			wantClosed := map[string]int{admission.TypeEvents: 0, admission.TypeLines: 1}
			if n := r.counts.closedAs(cause.ClientClosed); n != wantClosed[accept] {
				t.Errorf("%s: %d connections were closed normally", accept, n)
			}
			if status := l.command(`{"ping":{}}`); status != http.StatusNotFound {
				t.Errorf("a stream that has ended: got %d, want 404", status)
			}
		}
	})
}

// TestEventStreamEnds verifies that the client receives the close reason before the
// response ends.
func TestEventStreamEnds(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		for _, tt := range []struct{ accept, body, want string }{
			{admission.TypeLines, `not json`, `{"close":{"code":4400,"reason":"bad_request"}}`},
			{admission.TypeEvents, `not json`, `close {"code":4400,"reason":"bad_request"}`},
			{admission.TypeEvents, "{\"id\":1,\"connect\":{\"token\":\"\xff\"}}", `close {"code":1007`},
		} {
			l := r.listen(t, "POST", "/ws/demo", tt.accept, tt.body)
			last := ""
			for event := l.next(); event != ""; event = l.next() {
				last = event
			}
			if !strings.HasPrefix(last, tt.want) {
				t.Errorf("%q: ended with %s, want %s", tt.body, last, tt.want)
			}
			l.wantEnd()
		}
		l := r.listen(t, "POST", "/ws/demo", admission.TypeEvents, `{"id":1,"connect":{}}`)
		l.want("connected")
		for _, c := range r.system.Snapshot() {
			c.Kick(cause.Shutdown, 0)
		}
		l.want(`"disconnect":{"code":1012`)
		l.want(`close {"code":1012,"reason":"shutdown"}`)
		l.wantEnd()
	})
}

// TestFollow verifies that a plain GET request, such as one from curl, can follow channels.
func TestFollow(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		l := r.listen(t, "GET", "/ws/demo?channel=chat&channel=news", admission.TypeEvents, "")
		for _, want := range []string{
			"connected",
			`"subscribed":{"channel":"chat"}`,
			`"subscribed":{"channel":"news"}`,
		} {
			l.want(want)
		}
		r.system.Deliver("demo", "news", 0, []byte(`"hi"`))
		l.want(`{"publication":{"channel":"news","data":"hi"}}`)

		some := r.listen(t, "GET", `/ws/demo?channel=news&recover=latest&filter=`+url.QueryEscape(`{"in":"eu"}`),
			admission.TypeEvents, "")
		some.want("connected")
		some.want(`"subscribed":{"channel":"news"}`)
		for _, in := range []string{"us", "eu"} {
			r.system.DeliverPublication("demo", &clientv1.Publication{
				Channel: "news",
				Tags:    map[string]string{"in": in},
				Data:    []byte("1"),
			})
		}
		some.want(`{"publication":{"channel":"news","data":1,"tags":{"in":"eu"}}}`)
	})
}

func TestEventStreamRefusals(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) {
			c.Limits.Origins = []string{"https://app.example.org"}
			c.MaxMessageBytes = 1024
		}})
		for _, tt := range []struct {
			method, target, body, origin string
			status                       int
		}{
			{"POST", "/ws/demo", "", "https://evil.example", 403},
			{"OPTIONS", "/ws/demo", "", "https://evil.example", 403},
			{"OPTIONS", "/ws/demo", "", "https://app.example.org", 204},
			{"POST", "/ws/de.mo", "", "", 404},
			{"GET", "/ws/demo", "", "", 400},
			{"GET", "/ws/demo?channel=a*b", "", "", 400},
			{"GET", "/ws/demo?" + strings.Repeat("channel=a&", 17), "", "", 400},
			{"POST", "/ws/demo", strings.Repeat("x", 1025), "", 413},
			{"POST", "/ws/demo?stream=unknown", "secret=s\n{}", "", 404},
			{"POST", "/ws/demo?stream=node-9.unknown", "secret=s\n{}", "", 404},
		} {
			answer := r.request(t, tt.method, tt.target, tt.body, "Accept", admission.TypeEvents, "Origin", tt.origin)
			answer.Body.Close()
			if answer.StatusCode != tt.status {
				t.Errorf("%s %s: got %d, want %d", tt.method, tt.target, answer.StatusCode, tt.status)
			}
		}
	})
}

// elsewhereStreams is a fake sse.Forwarder that represents another node.
type elsewhereStreams struct{ node, tenant, id, commands string }

func (s *elsewhereStreams) Command(_ context.Context, node, tenant, id string, commands []byte) error {
	*s = elsewhereStreams{node, tenant, id, string(commands)}
	if node != "node-2" {
		return sse.ErrNoStream
	}
	return nil
}

// TestEventStreamOfAnotherNode verifies that commands are forwarded to the node identified
// by the stream's name.
func TestEventStreamOfAnotherNode(t *testing.T) {
	other := new(elsewhereStreams)
	r := newRig(t, "goroutine", rigOptions{
		edge: func(c *Config) { c.NodeID = "node-1" },
		deps: func(d *Deps) { d.Streams = other },
	})
	const body = "secret=s\n" + pingCommand
	for id, want := range map[string]int{"node-2.abc": 204, "node-3.abc": 404, "node-1.abc": 404} {
		*other = elsewhereStreams{}
		answer := r.request(t, "POST", "/ws/demo?stream="+id, body)
		answer.Body.Close()
		isMisrouted := want == 204 && *other != (elsewhereStreams{"node-2", "demo", id, body})
		if answer.StatusCode != want || isMisrouted {
			t.Errorf("%s: got %d, %+v, want %d", id, answer.StatusCode, *other, want)
		}
	}
}
