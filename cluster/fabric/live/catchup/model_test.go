package catchup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	pausev1 "hawser/proto/support/pause/v1"
)

// A world is one sender, one lane and the lane's witness, connected by a path that a test controls.
type world struct {
	t        *testing.T
	now      time.Time
	subjects *Subjects
	counters Counters

	sender, witness *Sender
	tracker         *Tracker

	inFlight []*nats.Msg // from both senders to the lane
	isDown   bool        // the path drops everything
	isMuted  bool        // the sender neither receives requests nor sends marks
	accepts  bool        // the sender is accepting
	lateAt   time.Time   // see Config.LateAt

	dials, resets, breaks uint64

	subscribed map[string]time.Time // by subject
	sent       map[string]int       // the number of messages, by subject
	needed     map[string][]int     // the messages that were sent while the lane was subscribed
	delivered  map[string][]int
	lost       []string // the keys that were reported, and the tenants with the prefix "tenant "
	requests   int

	unheard time.Duration // the sender's uptime that other nodes have reported
	late    int           // the reports of a delay
}

func newWorld(t *testing.T) *world {
	w := &world{
		t:          t,
		now:        time.Unix(1000, 0),
		subjects:   NewSubjects("hw"),
		accepts:    true,
		subscribed: map[string]time.Time{},
		sent:       map[string]int{},
		needed:     map[string][]int{},
		delivered:  map[string][]int{},
	}
	config := func(node string, uptime time.Duration) Config {
		return Config{
			Subjects: w.subjects,
			Node:     node,
			Process:  node + "-1",
			Start:    w.now.Add(-uptime),
			Interval: time.Second,
			Counters: &w.counters,
			LateAt:   func() time.Time { return w.lateAt },
		}
	}
	w.sender, w.witness =
		NewSender(config("sender", time.Hour), senderLink{w}),
		NewSender(config("witness", time.Minute), witnessLink{senderLink{w}})
	w.sender.conn, w.witness.conn = w, w
	w.tracker = NewTracker(config("receiver", 0), w, 0, 64)
	w.wait(3)
	return w
}

type senderLink struct{ w *world }

func (l senderLink) Dials() uint64              { return l.w.dials }
func (l senderLink) IsAccepting() bool          { return l.w.accepts }
func (senderLink) RouteResets() uint64          { return 0 }
func (senderLink) Bypass(subject string) string { return subject }

type witnessLink struct{ senderLink }

func (witnessLink) Dials() uint64         { return 0 }
func (l witnessLink) RouteResets() uint64 { return l.w.resets }

func (w *world) Breaks() uint64        { return w.breaks }
func (w *world) Witness() string       { return "witness" }
func (w *world) Lost(key string)       { w.lost = append(w.lost, key) }
func (w *world) LostAny(tenant string) { w.lost = append(w.lost, "tenant "+tenant) }

func (w *world) Unheard(process string) time.Duration {
	if process != w.sender.cfg.Process {
		return 0
	}
	return w.unheard
}

func (w *world) Late() {
	w.late++
}

func (w *world) Age(key string) time.Duration {
	for subject, since := range w.subscribed {
		if _, k := w.subjects.keyOf(subject); k == key {
			return w.now.Sub(since) + time.Microsecond
		}
	}
	return 0
}

// PublishMsg implements Conn for both senders.
func (w *world) PublishMsg(m *nats.Msg) error {
	if w.isDown {
		return nil
	}
	_, isSubscribed := w.subscribed[m.Subject]
	if isSubscribed || w.tracker.Handles(m.Subject) {
		w.inFlight = append(w.inFlight, &nats.Msg{Subject: m.Subject, Reply: m.Reply, Data: m.Data})
	}
	return nil
}

func (w *world) subscribe(subjects ...string) {
	w.now = w.now.Add(time.Millisecond)
	for _, subject := range subjects {
		w.subscribed[subject] = w.now
	}
}

func (w *world) send(subjects ...string) {
	for _, subject := range subjects {
		w.sendPadded(subject, 0)
	}
}

func (w *world) sendPadded(subject string, padding int) {
	w.now = w.now.Add(time.Millisecond)
	w.sent[subject]++
	if _, isSubscribed := w.subscribed[subject]; isSubscribed {
		w.needed[subject] = append(w.needed[subject], w.sent[subject])
	}
	data := strconv.Itoa(w.sent[subject]) + strings.Repeat(" ", padding)
	if err := w.sender.send(&nats.Msg{Subject: subject, Data: []byte(data)}, w.now); err != nil {
		w.t.Fatal(err)
	}
}

// receive passes the next message to the lane.
func (w *world) receive() {
	m := w.inFlight[0]
	w.inFlight = w.inFlight[1:]
	if deliver, _ := w.tracker.Receive(m, w.now); deliver {
		n, _ := strconv.Atoi(strings.TrimSpace(string(m.Data)))
		w.delivered[m.Subject] = append(w.delivered[m.Subject], n)
	}
}

// serve passes the lane's requests to their senders.
func (w *world) serve() {
	for len(w.tracker.requests) > 0 {
		q := <-w.tracker.requests
		switch {
		case w.isDown:
		case q.Subject == w.subjects.requests(w.witness.cfg.Process):
			w.witness.receive(q.Msg, w.now)
		case !w.isMuted:
			w.requests++
			w.sender.receive(q.Msg, w.now)
		}
	}
}

// flush runs until nothing is in flight.
func (w *world) flush() {
	for round := 0; len(w.inFlight)+len(w.tracker.requests) > 0; round++ {
		if round == 10_000 {
			w.t.Fatal("the lane does not stop asking")
		}
		w.serve()
		for len(w.inFlight) > 0 {
			w.receive()
		}
	}
}

func (w *world) mark() {
	w.now = w.now.Add(time.Second)
	if !w.isMuted {
		w.sender.mark(w.now)
	}
	w.witness.mark(w.now)
}

func (w *world) wait(seconds int) {
	for range seconds {
		w.flush()
		w.mark()
	}
	w.flush()
}

// drop loses what is in flight, together with messages on the given subjects.
func (w *world) drop(subjects ...string) {
	w.send(subjects...)
	w.inFlight = nil
}

func (w *world) expect(subject string, want ...int) {
	w.t.Helper()
	if got := w.delivered[subject]; !slices.Equal(got, want) {
		w.t.Errorf("%s: got %v, want %v", subject, got, want)
	}
}

func (w *world) expectLost(want ...string) {
	w.t.Helper()
	if got := slices.Compact(slices.Sorted(slices.Values(w.lost))); !slices.Equal(got, want) {
		w.t.Errorf("got the losses %q, want %q", got, want)
	}
}

// disturb causes a random fault, and the sign that the fault leaves in reality.
func (w *world) disturb(rng *rand.Rand) {
	from := rng.IntN(len(w.inFlight) + 1)
	switch rng.IntN(6) {
	case 0: // the sender reconnects
		w.dials++
	case 1: // the lane reconnects, or its queue is full
		w.breaks++
	case 2: // a route is replaced
		w.resets++
	case 3: // a connection that was given up delivers its messages after all
		late := slices.Clone(w.inFlight[from:])
		w.inFlight = w.inFlight[:from]
		w.dials++
		w.mark()
		w.inFlight = append(w.inFlight, late...)
		return
	case 4: // NATS repeats messages
		for _, m := range w.inFlight[from:] {
			w.inFlight = append(w.inFlight, &nats.Msg{Subject: m.Subject, Reply: m.Reply, Data: m.Data})
		}
		return
	case 5:
		w.upgradeSender(time.Second)
	}
	w.inFlight = w.inFlight[:from]
}

// upgradeSender replaces the sender's process after a pause.
func (w *world) upgradeSender(pause time.Duration) {
	w.importSender(w.sender.Export(w.now), pause)
}

func (w *world) importSender(exported *pausev1.Sender, pause time.Duration) {
	w.now = w.now.Add(pause)
	previous := w.sender
	cfg := previous.cfg
	cfg.Process, cfg.Start = "sender-2", w.now
	w.sender = NewSender(cfg, previous.link)
	w.sender.conn, w.sender.dials = w, previous.dials
	w.sender.log = newLog(previous.log.maxBytes, previous.log.maxKeys)
	w.sender.Import(exported, w.now)
}

// TestModel checks that random faults cause no repetition, no reordering and no silent loss. If the log is large
// enough, they must cause no loss at all.
func TestModel(t *testing.T) {
	subjects := []string{
		"hw.fire.a.x", "hw.fire.a.y", "hw.fire.a.z", "hw.fire.b.x", "hw.fire.b.y", "hw.user.a.ann", "hw.session.b.s1",
	}
	var fetched, losses uint64
	for seed := range uint64(1000) {
		w, rng, isSmall := newWorld(t), rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
		if isSmall {
			w.sender.log = newLog(200*(1+rng.IntN(30)), 4*(1+rng.IntN(4)))
		}
		for step := range 300 {
			subject := subjects[rng.IntN(len(subjects))]
			switch choice := rng.IntN(100); {
			case choice < 45:
				w.send(subject)
			case choice < 75:
				for range min(rng.IntN(8), len(w.inFlight)) {
					w.receive()
				}
			case choice < 83:
				w.serve()
			case choice < 88:
				w.mark()
			case choice < 94 && step < 250:
				w.disturb(rng)
			case choice < 95:
				w.flush()
			case w.subscribed[subject].IsZero():
				w.subscribe(subject)
			}
		}
		w.disturb(rng)
		w.wait(8)
		if err := w.check(subjects, isSmall); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		fetched, losses = fetched+w.counters.Fetched.Load(), losses+w.counters.Lost.Load()
	}
	if fetched == 0 || losses == 0 {
		t.Errorf("the runs fetched %d messages and reported %d losses, want some of each", fetched, losses)
	}
}

func (w *world) check(subjects []string, mayLose bool) error {
	if !mayLose && len(w.lost) > 0 {
		return fmt.Errorf("got the losses %q", w.lost)
	}
	for _, subject := range subjects {
		got := w.delivered[subject]
		if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
			return fmt.Errorf("%s: got %v", subject, got)
		}
		tenant, key := w.subjects.keyOf(subject)
		isReported := slices.ContainsFunc(w.lost, func(s string) bool {
			return s == key || s == "tenant "+tenant || s == "tenant "
		})
		for _, n := range w.needed[subject] {
			if !slices.Contains(got, n) && !isReported {
				return fmt.Errorf("%s: message %d was lost silently; got %v", subject, n, got)
			}
		}
	}
	for _, s := range w.tracker.sources {
		if s.isBehind() || len(s.last) > 0 {
			return fmt.Errorf("the lane has not come to rest: %+v", s)
		}
	}
	return nil
}
