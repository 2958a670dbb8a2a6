package admin_test

import (
	"bufio"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/tests/testkit"
)

// eventStream is an open server-sent event stream.
type eventStream struct {
	t        *testing.T
	response *http.Response
	lines    *bufio.Reader
	spec     *admin.Spec
}

// events opens the cluster event stream. The last argument is the Last-Event-ID and may be
// empty.
func (g *rig) events(node, last string) *eventStream {
	g.t.Helper()
	r := g.request(node, "GET", "/v1/events", nil)
	if last != "" {
		r.Header.Set("Last-Event-ID", last)
	}
	return g.stream(r)
}

// stream sends r and returns the resulting event stream.
func (g *rig) stream(r *http.Request) *eventStream {
	g.t.Helper()
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		g.t.Fatal(err)
	}
	if response.StatusCode != 200 {
		g.t.Fatalf("got %s", response.Status)
	}
	g.t.Cleanup(func() { response.Body.Close() })
	return &eventStream{g.t, response, bufio.NewReader(response.Body), g.spec}
}

// next reads one event.
func (s *eventStream) next() (e api.Event) {
	s.t.Helper()
	fields := map[string]string{}
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			s.t.Fatalf("the stream ended: %v", err)
		}
		if line == "\n" && len(fields) > 0 {
			break
		}
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ": "); ok && name != "" {
			fields[name] = value
		}
	}
	if err := json.Unmarshal([]byte(fields["data"]), &e); err != nil || e.ID != fields["id"] || e.Kind != fields["event"] {
		s.t.Fatalf("got %v (%v)", fields, err)
	}
	var value any
	if err := json.Unmarshal([]byte(fields["data"]), &value); err != nil {
		s.t.Fatal(err)
	}
	s.spec.CheckEvent(s.t, "Event", value)
	name := map[string]string{api.EventRing: "RingEvent", api.EventNode: "Node", api.EventNodeRemoved: "NodeRef", api.EventFrozen: "FrozenEvent",
		api.EventRebalance: "Rebalance", api.EventLeader: "LeaderEvent", api.EventHealth: "HealthEvent"}[e.Kind]
	if name != "" {
		s.spec.CheckEvent(s.t, name, value.(map[string]any)["data"])
	}
	return e
}

func (s *eventStream) kinds(n int) (kinds []string, last string) {
	s.t.Helper()
	for range n {
		e := s.next()
		kinds, last = append(kinds, e.Kind), e.ID
	}
	return kinds, last
}

func TestEvents(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3")
	s := g.events("n2", "")
	if e := s.next(); e.Kind != api.EventReset {
		t.Fatalf("got %+v, want a reset first", e)
	}
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/nodes/n3/weight", api.SetWeight{Weight: weight(50)}))
	if kinds, _ := s.kinds(2); !slices.Equal(kinds, []string{api.EventNode, api.EventRing}) {
		t.Errorf("got %v", kinds)
	}
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/freeze", api.Note{Reason: "x"}))
	g.servers["n2"].LeaderChanged("n3")
	g.servers["n2"].HealthChanged("n1", "suspect", "3 heartbeats missed")
	kinds := map[string]bool{}
	for range 3 {
		kinds[s.next().Kind] = true
	}
	if !kinds[api.EventFrozen] || !kinds[api.EventLeader] || !kinds[api.EventHealth] {
		t.Errorf("got %v", kinds)
	}
	g.cluster.SetSessions("n1", 5000)
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/rebalance", nil))
	if e := s.next(); e.Kind != api.EventRebalance {
		t.Errorf("got %+v", e)
	}
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n3/remove", api.RemoveNode{Force: true}))
	if e := s.next(); e.Kind != api.EventNodeRemoved || string(e.Data) != `{"id":"n3"}` {
		t.Errorf("got %+v", e)
	}
}

// decoded imitates the feed of a follower. Each ring is a fresh copy that shares no memory
// with the previous ring.
type decoded struct{ admin.Feed }

func (d decoded) View() *ring.View { return ring.NewView(proto.CloneOf(d.Feed.View().State)) }

// TestOldRebalance verifies that a rebalance event is sent only when the rebalance changes,
// not on every ring change.
func TestOldRebalance(t *testing.T) {
	g := newRig(t, func(_ *admin.Config, d *admin.Deps) { d.Feed = decoded{d.Feed} }, "n1", "n2")
	s := g.events("n2", "")
	s.next()
	g.cluster.SetSessions("n1", 5000)
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/rebalance", nil))
	for i, step := range []struct{ path, want string }{{"freeze", api.EventRebalance}, {"unfreeze", api.EventFrozen}, {"freeze", api.EventFrozen}} {
		if e := s.next(); e.Kind != step.want {
			t.Fatalf("event %d: got %s, want %s", i, e.Kind, step.want)
		}
		into[api.Outcome](t, g.ask("n1", "POST", "/v1/"+step.path, nil))
	}
}

func TestEventsResume(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) { c.History = 16 }, "n1")
	s := g.events("n1", "")
	s.next()
	g.servers["n1"].LeaderChanged("a")
	first := s.next()
	g.servers["n1"].LeaderChanged("b")
	g.servers["n1"].LeaderChanged("c")
	again := g.events("n1", first.ID)
	if e := again.next(); string(e.Data) != `{"leader":"b"}` {
		t.Errorf("got %+v, want what came after %s", e, first.ID)
	}
	for range 40 {
		g.servers["n1"].LeaderChanged("d")
	}
	late := g.events("n1", first.ID)
	if e := late.next(); e.Kind != api.EventReset {
		t.Errorf("got %+v, want a reset: what came after %s is gone", e, first.ID)
	}
	if kinds, _ := late.kinds(16); slices.Contains(kinds, api.EventReset) {
		t.Errorf("got %v, want the 16 that are kept", kinds)
	}
	if e := g.events("n1", "another-life-7").next(); e.Kind != api.EventReset {
		t.Errorf("got %+v, want a reset", e)
	}
}

// TestEventsRecent verifies that a new stream can start with past events.
func TestEventsRecent(t *testing.T) {
	g := newRig(t, nil, "n1")
	g.serve("n2", g.cluster.Follower("n2").Deps(), nil)
	for _, leader := range []string{"a", "b", "c"} {
		g.servers["n2"].LeaderChanged(leader)
	}
	for query, leaders := range map[string][]string{"recent=2": {"b", "c"}, "recent=1000": {"a", "b", "c"}} {

		s := g.stream(g.request("n2", "GET", "/v1/events?"+query, nil))
		if e := s.next(); e.Kind != api.EventReset {
			t.Fatalf("%s: got %s, want a reset first", query, e.Kind)
		}
		for _, leader := range leaders {
			if e := s.next(); string(e.Data) != `{"leader":"`+leader+`"}` {
				t.Errorf("%s: got %s, want %s", query, e.Data, leader)
			}
		}
	}
}

func TestEventsLimit(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) { c.MaxStreams = 1 }, "n1")
	s := g.events("n1", "")
	s.next()
	wantReason(t, g.ask("n1", "GET", "/v1/events", nil), api.ReasonTooManyStreams)
	if err := g.servers["n1"].Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.lines.ReadString(0); err == nil {
		t.Error("Close left a stream open")
	}
}

// timedAnswer is a response recorder that also records the write deadline.
type timedAnswer struct {
	*httptest.ResponseRecorder
	until time.Time
}

func (*timedAnswer) SetReadDeadline(time.Time) error { return nil }

func (a *timedAnswer) SetWriteDeadline(until time.Time) error {
	a.until = until
	return nil
}

// TestQuietEventsEnd verifies that a long-idle stream ends cleanly when the node stops.
// Browsers and proxies report a truncated response as an error.
func TestQuietEventsEnd(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cfg := admin.DefaultConfig()
		cfg.NodeID, cfg.Listen = "n1", "127.0.0.1:0"
		s, err := admin.Open(t.Context(), cfg, admintest.New("n1").Member("n1").Deps())
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequestWithContext(t.Context(), "GET", "http://127.0.0.1/v1/events", nil)
		r.RemoteAddr = "127.0.0.1:9"
		w := &timedAnswer{ResponseRecorder: httptest.NewRecorder()}
		served := make(chan struct{})
		go func() {
			defer close(served)
			s.ServeHTTP(w, r)
		}()
		<-time.After(14 * time.Second)
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		<-served
		if w.Code != http.StatusOK || !w.until.After(time.Now()) {
			t.Errorf("got %d, and until %v for the end of the answer, want a time after %v", w.Code, w.until, time.Now())
		}
	})
}
