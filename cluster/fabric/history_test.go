package fabric

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// storedConfig returns the configuration of a node with an embedded server. Only the
// channels that match h.> have history.
func storedConfig(t *testing.T) Config {
	cfg := testConfig()
	cfg.Embedded.JetStream, cfg.Embedded.StoreDir = true, t.TempDir()
	cfg.Classes = history.Classes{historyClass("h.>")}
	return cfg
}

// emptyable is like storedConfig, but lets tests remove messages from the stream to
// simulate expiry.
func emptyable(t *testing.T) Config {
	cfg := storedConfig(t)
	cfg.removable = true
	return cfg
}

// historyClass returns a class that retains 100 publications per channel.
func historyClass(pattern string) history.Class {
	return history.Class{Rule: channelrule.Rule{
		Pattern:         pattern,
		Class:           channelrule.History,
		HistoryMessages: 100,
		HistoryBytes:    16 << 20,
	}}
}

// story is a Receiver that verifies the delivery guarantee for channels with history.
// Publications must arrive once and in order, and every gap must be announced by a call to
// Lost.
type story struct {
	sink
	t *testing.T

	mu       sync.Mutex
	changed  *sync.Cond
	channels map[string]*channelLog
}

// channelLog holds the publications that a story has received for one channel.
type channelLog struct {
	at    *clientv1.Position // nil until subscribed
	texts []string           // payloads received since the subscription or the last loss
	seqs  []uint64
	lost  int
}

func newStory(t *testing.T) *story {
	s := &story{t: t, channels: make(map[string]*channelLog)}
	s.changed = sync.NewCond(&s.mu)
	return s
}

func (s *story) logFor(channel string) *channelLog {
	c := s.channels[channel]
	if c == nil {
		c = &channelLog{}
		s.channels[channel] = c
	}
	return c
}

func (s *story) Deliver(_ string, p *clientv1.Publication) {
	channel, seq, data := p.Channel, p.Seq, p.Data
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.logFor(channel)
	if c.at == nil || seq <= c.at.Seq {
		return
	}
	if n := len(c.seqs); n > 0 && seq <= c.seqs[n-1] {
		s.t.Errorf("%s: got %d after %d", channel, seq, c.seqs[n-1])
	}
	c.seqs, c.texts = append(c.seqs, seq), append(c.texts, string(data))
	s.changed.Broadcast()
}

func (s *story) Lost(_, channel string, p *clientv1.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.logFor(channel)
	c.at, c.seqs, c.texts = p, nil, nil
	c.lost++
	s.changed.Broadcast()
}

// joined records the channel's starting position. It is called from the ready callback, on
// the dispatch goroutine.
func (s *story) joined(channel string, p *clientv1.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logFor(channel).at = p
}

func (s *story) snapshot(channel string) channelLog {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := *s.logFor(channel)
	c.texts, c.seqs = append([]string(nil), c.texts...), append([]uint64(nil), c.seqs...)
	return c
}

// wait blocks until the channel has received exactly the given payloads.
func (s *story) wait(channel string, want ...string) {
	s.t.Helper()
	if !natstest.Poll(func() bool { return strings.Join(s.snapshot(channel).texts, " ") == strings.Join(want, " ") }) {
		s.t.Fatalf("%s: got %q, want %q", channel, s.snapshot(channel).texts, want)
	}
}

// follow subscribes to a channel with history and returns its position.
func follow(t *testing.T, f *Fabric, s *story, channel string) *clientv1.Position {
	t.Helper()
	p, err := tryFollow(t, f, s, channel)
	if err != nil || p == nil {
		t.Fatalf("subscribe %s: got %v, %v, want a position", channel, p, err)
	}
	return p
}

func tryFollow(t *testing.T, f *Fabric, s *story, channel string) (*clientv1.Position, error) {
	t.Helper()
	type result struct {
		p   *clientv1.Position
		err error
	}
	ready := make(chan result, 2)
	f.Subscribe("acme", channel, func(p *clientv1.Position, err error) {
		if err == nil {
			s.joined(channel, p)
		}
		ready <- result{p, err}
	})
	r := natstest.Take(t, "ready of "+channel, ready)
	return r.p, r.err
}

// fetched is the result of one Fetch call.
type fetched struct {
	texts     []string
	recovered bool
	err       error
}

func catchUp(t *testing.T, f *Fabric, channel string, since *clientv1.Position) fetched {
	t.Helper()
	done := make(chan fetched, 2)
	f.Fetch("acme", channel, since, func(pubs []*clientv1.Publication, recovered bool, err error) {
		got := fetched{recovered: recovered, err: err}
		for _, p := range pubs {
			got.texts = append(got.texts, string(p.Data))
		}
		done <- got
	})
	return natstest.Take(t, "fetch of "+channel, done)
}

// wantFetch verifies that a Fetch recovered exactly the given payloads.
func wantFetch(t *testing.T, got fetched, want ...string) {
	t.Helper()
	if got.err != nil || !got.recovered || strings.Join(got.texts, " ") != strings.Join(want, " ") {
		t.Errorf("got %q, recovered %v, %v, want %q", got.texts, got.recovered, got.err, want)
	}
}

// numbers returns the integers in the given inclusive range as strings.
func numbers(from, to int) (texts []string) {
	for i := from; i <= to; i++ {
		texts = append(texts, fmt.Sprint(i))
	}
	return texts
}

// say publishes texts to a channel with history. It waits for each to be stored before it
// sends the next.
func say(t *testing.T, f *Fabric, channel string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		key, err := rand.Text(), error(nil) // an unacknowledged attempt may have been stored, so deduplicate retries
		if !natstest.Poll(func() bool { err = publishOnce(t, f, "acme", channel, key, text, nil); return err == nil }) {
			t.Fatalf("publish %s to %s: %v", text, channel, err)
		}
	}
}

// eventuallyStored waits until the streams of f are usable.
func eventuallyStored(t *testing.T, f *Fabric) {
	t.Helper()
	if !natstest.Poll(func() bool { return f.history.Ready() == nil }) {
		t.Fatalf("no history: %v", f.history.Ready())
	}
}

// TestHistoryFromPublishToFetch verifies that publications are delivered live and can be
// fetched from an earlier position.
func TestHistoryFromPublishToFetch(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	begin := follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 5)...)
	s.wait("h.room", numbers(1, 5)...)
	at := &clientv1.Position{Incarnation: begin.Incarnation, Seq: s.snapshot("h.room").seqs[2]}
	wantFetch(t, catchUp(t, f, "h.room", at), "4", "5")
	at.Seq = s.snapshot("h.room").seqs[4]
	wantFetch(t, catchUp(t, f, "h.room", at))
	wantFetch(t, catchUp(t, f, "h.room", begin), numbers(1, 5)...)

	// Positions from another epoch or past the end are not recovered.
	if got := catchUp(t, f, "h.room", &clientv1.Position{Incarnation: "x", Seq: 1}); got.recovered || got.err != nil {
		t.Errorf("other epoch: got %+v", got)
	}
	got := catchUp(t, f, "h.room", &clientv1.Position{Incarnation: begin.Incarnation, Seq: 99})
	if got.recovered || got.err != nil {
		t.Errorf("beyond the end: got %+v", got)
	}
	// A channel that matches no class has no history.
	if got := catchUp(t, f, "room", at); got.recovered || got.err != nil || got.texts != nil {
		t.Errorf("no history: got %+v", got)
	}
}

func TestApplicationPublishesWithAnyClient(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	js, err := jetstream.New(natstest.Connect(t, f.URL()))
	if err != nil {
		t.Fatal(err)
	}
	// Nodes must ignore publisher headers that have the same names as the server's headers.
	m := &nats.Msg{Subject: "hw.pub.acme.h.room", Data: []byte("a"), Header: nats.Header{
		"Nats-Sequence":      {"77"},
		"Nats-Last-Sequence": {"76"},
		"Nats-Stream":        {"X"},
		"Status":             {"404"},
		"Nats-Msg-Id":        {"1"},
	}}
	for range 3 { // the last two are duplicates
		if _, err := js.PublishMsg(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	say(t, f, "h.room", "b")
	s.wait("h.room", "a", "b")
	at := s.snapshot("h.room")
	wantFetch(t, catchUp(t, f, "h.room", at.at), "a", "b")
}

func TestSubscribeBeginsAtTheEndOfTheStream(t *testing.T) {
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	say(t, f, "h.room", numbers(1, 3)...)
	p := follow(t, f, s, "h.room")
	if p.Seq != 3 {
		t.Errorf("got position %d, want 3", p.Seq)
	}
	// An empty channel starts at the stream's current position.
	if p := follow(t, f, s, "h.empty"); p.Seq != 3 {
		t.Errorf("empty channel: got position %d, want 3", p.Seq)
	}
	say(t, f, "h.room", "4")
	say(t, f, "h.empty", "5")
	s.wait("h.room", "4")
	s.wait("h.empty", "5")
	wantFetch(t, catchUp(t, f, "h.empty", &clientv1.Position{Incarnation: p.Incarnation, Seq: 3}), "5")
}

func TestTrimmedPositionIsNotRecovered(t *testing.T) {
	s := newStory(t)
	cfg := storedConfig(t)
	cfg.Classes[0].HistoryMessages = 3
	f := openFabric(t, cfg, s)
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	say(t, f, "h.room", numbers(1, 5)...)
	s.wait("h.room", numbers(1, 5)...)
	for seq, want := range map[uint64]bool{1: false, 2: true, 3: true, 4: true} {
		got := catchUp(t, f, "h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: seq})
		if got.err != nil || got.recovered != want {
			t.Errorf("since %d: got %+v, want recovered %v", seq, got, want)
		}
	}
}

func TestTooFarBehindIsNotRecovered(t *testing.T) {
	s := newStory(t)
	cfg := storedConfig(t)
	cfg.RecoveryMessages, cfg.RecoveryBytes = 5, 100
	f := openFabric(t, cfg, s)
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	big := follow(t, f, s, "h.big")
	say(t, f, "h.room", numbers(1, 9)...)
	say(t, f, "h.big", strings.Repeat("x", 60), strings.Repeat("y", 60))
	s.wait("h.room", numbers(1, 9)...)
	natstest.Eventually(t, "both big ones came", func() bool { return len(s.snapshot("h.big").texts) == 2 })
	// Fetch concurrently, so that a single round has to serve all requests.
	type result struct {
		since uint64
		got   int
		ok    bool
	}
	results := make(chan result, 20)
	for since := uint64(1); since <= 9; since++ {
		f.Fetch("acme", "h.room", &clientv1.Position{Incarnation: p.Incarnation, Seq: since},
			func(pubs []*clientv1.Publication, ok bool, err error) {
				if err != nil {
					t.Error(err)
				}
				results <- result{since, len(pubs), ok}
			})
	}
	for range 9 {
		r := natstest.Take(t, "fetch", results)
		want := r.since >= 4
		hasWrongCount := want && r.got != int(9-r.since)
		if r.ok != want || hasWrongCount {
			t.Errorf("since %d: got %d, %v", r.since, r.got, r.ok)
		}
	}
	if got := catchUp(t, f, "h.big", big); got.recovered {
		t.Errorf("over the bytes: got %+v", got)
	}
}

func TestCloseWithHistoryUnderWay(t *testing.T) {
	ns := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() })
	cfg := externalConfig(ns.ClientURL())
	cfg.Classes = history.Classes{historyClass("h.>")}
	g := newGate()
	cfg.Dialer = g
	s := newStory(t)
	f, err := Open(t.Context(), cfg, s)
	if err != nil {
		t.Fatal(err)
	}
	eventuallyStored(t, f)
	p := follow(t, f, s, "h.room")
	g.hold()
	defer g.cut()
	errs := make(chan error, 10)
	f.Fetch("acme", "h.other", p, func(_ []*clientv1.Publication, _ bool, err error) { errs <- err })
	f.PublishChannel("acme", &clientv1.Publication{Channel: "h.room"}, func(_ *clientv1.Position, err error) {
		errs <- err
	})
	f.Subscribe("acme", "h.other", func(_ *clientv1.Position, err error) { errs <- err })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_ = f.Close(ctx)
	for range 3 {
		wantError(t, natstest.Take(t, "answer", errs), status.CodeUnavailable, true)
	}
	natstest.Take(t, "the end of the shutdown", f.closed)
	f.Fetch("acme", "h.room", p, func(_ []*clientv1.Publication, _ bool, err error) { errs <- err })
	wantError(t, natstest.Take(t, "answer", errs), status.CodeUnavailable, true)
}
