// Package brokertest is a conformance suite for ports.Broker. It runs against two
// implementations: the real broker in package fabric, which uses a NATS server, and the
// in-memory broker of the actor tests. This keeps the actor tests from relying on behavior
// that the real broker lacks.
package brokertest

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

const tenant = "acme"

// Subject is a broker under test. Its channels must not have been used before.
type Subject struct {
	Broker ports.Broker
	// Kept is the name of a channel whose history is large enough for all of a test's
	// publications. Live is the name of a channel without history.
	Kept, Live string
	// Publish simulates a backend that publishes to the channel named in Kept. It returns
	// once the node has received the publications. It is called only after the test has
	// subscribed to that channel.
	Publish func(texts ...string)
}

// Run runs the suite. It calls open to create a new broker for each test.
func Run(t *testing.T, open func(t *testing.T) Subject) {
	for name, test := range map[string]func(*testing.T, Subject){"Live": testLive, "Fetch": testFetch, "History": testHistory} {
		t.Run(name, func(t *testing.T) { test(t, open(t)) })
	}
}

// result holds the arguments of a broker callback.
type result struct {
	texts    []string
	position *clientv1.Position
	// A Fetch result sets "recovered". A History result sets "more" and "gap".
	recovered, more, gap bool
	err                  error
}

// awaitResult calls a broker method and waits for the method's callback. The test fails if
// the callback runs more than once.
func awaitResult(t *testing.T, what string, call func(done func(result))) result {
	t.Helper()
	answers := make(chan result, 1)
	call(func(a result) {
		select {
		case answers <- a:
		default:
			t.Errorf("%s: the callback was called twice: %+v", what, a)
		}
	})
	select {
	case a := <-answers:
		answers <- a // keep the Go channel full, so that a second callback is detected
		return a
	case <-testkit.Context(t).Done():
		t.Fatalf("%s: the callback was never called", what)
		panic("unreachable")
	}
}

func textsOf(pubs []*clientv1.Publication) (texts []string) {
	for _, p := range pubs {
		texts = append(texts, string(p.Data))
	}
	return texts
}

func (s Subject) subscribe(t *testing.T, channel string) *clientv1.Position {
	t.Helper()
	a := awaitResult(t, "Subscribe", func(done func(result)) {
		s.Broker.Subscribe(tenant, channel, func(p *clientv1.Position, err error) { done(result{position: p, err: err}) })
	})
	if a.err != nil {
		t.Fatalf("subscribe to %s: %v", channel, a.err)
	}
	t.Cleanup(func() { s.Broker.Unsubscribe(tenant, channel) })
	return a.position
}

func (s Subject) fetch(t *testing.T, since *clientv1.Position) result {
	t.Helper()
	return awaitResult(t, "Fetch", func(done func(result)) {
		s.Broker.Fetch(tenant, s.Kept, since, func(pubs []*clientv1.Publication, recovered bool, err error) {
			rising := slices.IsSortedFunc(pubs, func(a, b *clientv1.Publication) int { return int(a.Seq) - int(b.Seq) })
			if !rising || len(pubs) > 0 && pubs[0].Seq <= since.Seq {
				t.Errorf("fetch since %v: got %v, want higher sequence numbers in ascending order", since, pubs)
			}
			done(result{texts: textsOf(pubs), recovered: recovered, err: err})
		})
	})
}

func (s Subject) history(t *testing.T, q *clientv1.GetHistory) result {
	t.Helper()
	return awaitResult(t, "History", func(done func(result)) {
		s.Broker.History(tenant, q, func(h *clientv1.History, err error) {
			done(result{texts: textsOf(h.GetPublications()), position: h.GetPosition(), more: h.GetMore(), gap: h.GetGap(), err: err})
		})
	})
}

// testLive checks that a channel without history does not report a position and rejects
// history requests.
func testLive(t *testing.T, s Subject) {
	if p := s.subscribe(t, s.Live); p != nil {
		t.Errorf("got position %v, want none", p)
	}
	sent := awaitResult(t, "PublishChannel", func(done func(result)) {
		s.Broker.PublishChannel(tenant, &clientv1.Publication{Channel: s.Live, Data: []byte("1")}, func(_ *clientv1.Position, err error) { done(result{err: err}) })
	})
	if sent.err != nil {
		t.Errorf("publish: %v", sent.err)
	}
	page := s.history(t, &clientv1.GetHistory{Channel: s.Live, Limit: 10})
	var status ports.StatusError
	if !errors.As(page.err, &status) {
		t.Fatalf("history: got %v, want a StatusError", page.err)
	}
	if code, _, temporary := status.Status(); code != 404 || temporary {
		t.Errorf("history: got code %d, temporary %v, want a permanent 404", code, temporary)
	}
}

// testFetch checks that Fetch either returns every publication after a position or reports
// that recovery is not possible.
func testFetch(t *testing.T, s Subject) {
	begin := s.subscribe(t, s.Kept)
	s.Publish("1", "2", "3")
	end := s.history(t, &clientv1.GetHistory{Channel: s.Kept, Limit: 10}).position
	first := s.history(t, &clientv1.GetHistory{Channel: s.Kept, Limit: 1}).position
	for _, c := range []struct {
		name      string
		since     *clientv1.Position
		recovered bool
		want      string
	}{
		{"the start of the subscription", begin, true, "1 2 3"},
		{"the first publication", first, true, "2 3"},
		{"the last publication", end, true, ""},
		{"a position past the end", &clientv1.Position{Incarnation: end.Incarnation, Seq: end.Seq + 100}, false, ""},
		{"a position in another epoch", &clientv1.Position{Incarnation: "other", Seq: end.Seq}, false, ""},
	} {
		a := s.fetch(t, c.since)
		if a.err != nil || a.recovered != c.recovered || c.recovered && strings.Join(a.texts, " ") != c.want {
			t.Errorf("since %s: got %q, recovered %v, %v, want %q, %v", c.name, a.texts, a.recovered, a.err, c.want, c.recovered)
		}
	}
}

// testHistory checks paging through a channel's history.
func testHistory(t *testing.T, s Subject) {
	s.subscribe(t, s.Kept)
	s.Publish("1", "2", "3")
	first := s.history(t, &clientv1.GetHistory{Channel: s.Kept, Limit: 2})
	for _, c := range []struct {
		name      string
		got       result
		more, gap bool
		want      string
	}{
		{"first page", first, true, false, "1 2"},
		{"second page", s.history(t, &clientv1.GetHistory{Channel: s.Kept, Since: first.position, Limit: 2}), false, false, "3"},
		{"newest page", s.history(t, &clientv1.GetHistory{Channel: s.Kept, Newest: true, Limit: 2}), false, false, "2 3"},
		{"position in another epoch", s.history(t, &clientv1.GetHistory{Channel: s.Kept, Since: &clientv1.Position{Incarnation: "other", Seq: 1}, Limit: 2}), true, true, "1 2"},
	} {
		if c.got.err != nil || c.got.more != c.more || c.got.gap != c.gap || strings.Join(c.got.texts, " ") != c.want {
			t.Errorf("%s: got %+v, want %q, more %v, gap %v", c.name, c.got, c.want, c.more, c.gap)
		}
	}
}
