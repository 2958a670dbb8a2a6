package fabric_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/nodecall"
	clusterv1 "hawser/proto/cluster/v1"
)

// heard records one call to a listener.
type heard struct{ subject, data string }

// listen collects the messages on subject until the test ends.
func listen(t *testing.T, f *fabric.Fabric, subject string) <-chan heard {
	t.Helper()
	got := make(chan heard, 100)
	stop, err := f.Listen(subject, "", func(s string, data []byte, _ func([]byte)) { got <- heard{s, string(data)} })
	if err != nil {
		t.Fatalf("listen %s: %v", subject, err)
	}
	t.Cleanup(stop)
	settle(t, f)
	return got
}

// settle waits until the server has registered all subscriptions of the control connection.
func settle(t *testing.T, f *fabric.Fabric) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Patience)
	defer cancel()
	if err := f.Parts().Endpoint.Control.Flush(ctx); err != nil {
		t.Fatalf("flush: %v", err)
	}
}

func mustTell(t *testing.T, f *fabric.Fabric, subject, data string) {
	t.Helper()
	if err := f.Tell(subject, []byte(data)); err != nil {
		t.Fatalf("tell %s: %v", subject, err)
	}
}

// twoNodes opens two nodes that share one external NATS server.
func twoNodes(t *testing.T) (a, b *fabric.Fabric) {
	t.Helper()
	url := natstest.RunServer(t, server.RANDOM_PORT, nil).ClientURL()
	open := func(id string) *fabric.Fabric {
		cfg := fabrictest.Config()
		cfg.NodeID, cfg.URL = id, url
		f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
		fabrictest.EventuallyReady(t, f)
		return f
	}
	return open("n1"), open("n2")
}

func TestTellReachesListeners(t *testing.T) {
	a, b := twoNodes(t)
	beats, deltas := listen(t, b, "hb.*"), listen(t, b, "ring.>")
	own := listen(t, a, "hb.n1")
	mustTell(t, a, "hb.n1", "1")
	mustTell(t, a, "ring.delta", "2")
	mustTell(t, a, "ring.get.now", "3")
	for _, want := range []struct {
		from <-chan heard
		heard
	}{
		{beats, heard{"hb.n1", "1"}},
		{own, heard{"hb.n1", "1"}},
		{deltas, heard{"ring.delta", "2"}},
		{deltas, heard{"ring.get.now", "3"}},
	} {
		if got := natstest.Take(t, want.subject, want.from); got != want.heard {
			t.Errorf("got %v, want %v", got, want.heard)
		}
	}
}

// TestListenOneOfAQueue verifies that each message goes to exactly one listener in a queue
// group.
func TestListenOneOfAQueue(t *testing.T) {
	a, b := twoNodes(t)
	const messages = 40
	got := make(chan string, 2*messages)
	for _, f := range []*fabric.Fabric{a, b} {
		_, err := f.Listen("ring.get", "voters", func(_ string, data []byte, _ func([]byte)) { got <- string(data) })
		if err != nil {
			t.Fatal(err)
		}
		settle(t, f)
	}
	for range messages {
		mustTell(t, a, "ring.get", "1")
	}
	mustTell(t, a, "ring.get", "last")
	for n := 0; ; n++ {
		if natstest.Take(t, "message", got) == "last" && n > messages {
			t.Errorf("got %d messages, want at most %d", n+1, messages+1)
		} else if n == messages {
			break
		}
	}
	if len(got) > 0 {
		t.Errorf("%d messages more than were sent", len(got))
	}
}

func TestAskIsAnswered(t *testing.T) {
	a, b := twoNodes(t)
	later := make(chan func([]byte), 1)
	for subject, fn := range map[string]func(string, []byte, func([]byte)){
		"confirm.n2": func(_ string, data []byte, reply func([]byte)) { reply(append([]byte("yes "), data...)) },
		"later":      func(_ string, _ []byte, reply func([]byte)) { later <- reply },
	} {
		if _, err := b.Listen(subject, "", fn); err != nil {
			t.Fatal(err)
		}
	}
	settle(t, b)
	answer, err := a.Ask(t.Context(), "confirm.n2", []byte("n3"))
	if err != nil || string(answer) != "yes n3" {
		t.Errorf("got %q, %v, want yes n3", answer, err)
	}
	done := make(chan string, 1)
	go func() { // exits after the response below, which the test waits for
		answer, err := a.Ask(t.Context(), "later", nil)
		done <- string(answer)
		if err != nil {
			t.Error(err)
		}
	}()
	reply := natstest.Take(t, "question", later)
	reply([]byte("1"))
	reply([]byte("2"))
	if got := natstest.Take(t, "answer", done); got != "1" {
		t.Errorf("got %q, want the first answer", got)
	}
	natstest.Eventually(t, "no ask is left", func() bool { return asksOf(a) == 0 })
}

func asksOf(f *fabric.Fabric) int {
	return f.Parts().Endpoint.Nodes.Requests.InFlight()
}

func TestTypedCallDistinguishesMissingHandlers(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	known := nodecall.Proto[*clusterv1.KnownAsk, *clusterv1.KnownAnswer]("node.*.known")
	stop, err := known.Listen(f, "n1", func(ask *clusterv1.KnownAsk) (*clusterv1.KnownAnswer, error) {
		return &clusterv1.KnownAnswer{Known: ask.GetSession() == "s1"}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for session, want := range map[string]bool{"s1": true, "s2": false} {
		got, err := known.Call(t.Context(), nodecall.OverNATS(f), "n1", &clusterv1.KnownAsk{Session: session})
		if err != nil || got.GetKnown() != want {
			t.Errorf("%s: got %v and %v, want %v", session, got, err, want)
		}
	}
	if _, err := known.Call(t.Context(), nodecall.OverNATS(f), "n2", nil); !errors.Is(err, nodecall.ErrNotServed) {
		t.Errorf("got %v from a node without a handler, want ErrNotServed", err)
	}
	listen(t, f, "node.n2.known") // never responds
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = known.Call(ctx, nodecall.OverNATS(f), "n2", nil)
	fabrictest.WantError(t, err, status.CodeTimeout, true)
}

func TestAskFails(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	_, err := f.Ask(t.Context(), "confirm.n2", nil)
	e := fabrictest.WantError(t, err, status.CodeUnavailable, true)
	if !strings.Contains(e.Message, "no node is listening on confirm.n2") {
		t.Errorf("got %q, want it to say that nobody listens", e.Message)
	}
	listen(t, f, "confirm.*") // never responds
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = f.Ask(ctx, "confirm.n2", nil)
	fabrictest.WantError(t, err, status.CodeTimeout, true)

	failed := make(chan error, 1)
	go func() { // exits when the fabric is closed
		_, err := f.Ask(context.WithoutCancel(t.Context()), "confirm.n2", nil)
		failed <- err
	}()
	natstest.Eventually(t, "the ask waits", func() bool { return asksOf(f) == 1 })
	fabrictest.Close(t, f)
	fabrictest.WantError(t, natstest.Take(t, "end of the ask", failed), status.CodeUnavailable, true)
	_, err = f.Ask(t.Context(), "confirm.n2", nil)
	fabrictest.WantError(t, err, status.CodeUnavailable, true)
	fabrictest.WantError(t, f.Tell("hb.n1", nil), status.CodeUnavailable, true)
	_, err = f.Listen("hb.*", "", nil)
	fabrictest.WantError(t, err, status.CodeUnavailable, true)
}

func TestInternalSubjects(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	for _, bad := range []string{"", ".", "a.", "a b", "*", ">", "hb.*", "a..b", strings.Repeat("x", 300)} {
		fabrictest.WantError(t, f.Tell(bad, nil), status.CodeBadName, false)
		_, err := f.Ask(t.Context(), bad, nil)
		fabrictest.WantError(t, err, status.CodeBadName, false)
	}
	for _, bad := range []string{"", "a*", ">.a", "a.>.b", "a b"} {
		_, err := f.Listen(bad, "", nil)
		fabrictest.WantError(t, err, status.CodeBadName, false)
	}
	_, err := f.Listen("a", "two words", nil)
	fabrictest.WantError(t, err, status.CodeBadName, false)
}

// TestListenEnds verifies that no messages arrive after stop is called, and that stop can
// be called twice.
func TestListenEnds(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	other := listen(t, f, "other")
	got := make(chan string, 10)
	stop, err := f.Listen("hb.*", "", func(_ string, data []byte, _ func([]byte)) { got <- string(data) })
	if err != nil {
		t.Fatal(err)
	}
	settle(t, f)
	mustTell(t, f, "hb.n1", "1")
	natstest.Take(t, "beat", got)
	stop()
	stop()
	settle(t, f)
	mustTell(t, f, "hb.n1", "2")
	mustTell(t, f, "other", "3")
	natstest.Take(t, "what was sent behind", other)
	if len(got) > 0 {
		t.Error("a listener that was stopped is called")
	}
}

// TestInternalAnswersInboxesOnly verifies that responses are sent only to inboxes. The
// requester chooses the reply subject, and a node has broader permissions than the
// requester.
func TestInternalAnswersInboxesOnly(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	asked := make(chan struct{}, 2)
	if _, err := f.Listen("x", "", func(_ string, _ []byte, reply func([]byte)) {
		reply([]byte("secret"))
		asked <- struct{}{}
	}); err != nil {
		t.Fatal(err)
	}
	settle(t, f)
	nc := natstest.Connect(t, f.URL())
	stolen := make(chan *nats.Msg, 1)
	if _, err := nc.ChanSubscribe("hw.fire.>", stolen); err != nil {
		t.Fatal(err)
	}
	if err := nc.PublishRequest("_hw.x", "hw.fire.acme.news", nil); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "question", asked)
	if err := fabrictest.Publish(f, "acme", "end", nil); err != nil {
		t.Fatal(err)
	}
	if m := natstest.Take(t, "marker", stolen); m.Subject != "hw.fire.acme.end" {
		t.Errorf("an answer went to %s", m.Subject)
	}
}

// TestInternalOverflow verifies that messages are dropped and counted while a listener is
// blocked.
func TestInternalOverflow(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	entered, release := make(chan struct{}, 1), make(chan struct{})
	stop, err := f.Listen("x", "", func(string, []byte, func([]byte)) {
		select {
		case entered <- struct{}{}:
		default:
		}
		<-release
	})
	if err != nil {
		t.Fatal(err)
	}
	settle(t, f)
	nc := natstest.Connect(t, f.URL())
	for range 10_000 { // more than the queue holds
		if err := nc.Publish("_hw.x", nil); err != nil {
			t.Fatal(err)
		}
	}
	natstest.Flush(t, nc)
	natstest.Take(t, "the listener", entered)
	natstest.Eventually(t, "drops are counted", func() bool { return f.Stats().Dropped > 0 })
	close(release)
	stop()
	if f.Stats().Dropped == 0 {
		t.Error("the count is gone with the listener")
	}
}
