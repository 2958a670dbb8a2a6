package webhook

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// patience is how long a test waits for an expected result.
const patience = 30 * time.Second

// world is a fake journal and checkpoint store that all nodes in a test share.
type world struct {
	mu      sync.Mutex
	first   uint64                    // guarded by mu, as are the fields below
	batches []*clusterv1.JournalBatch // batches[0] has the number in the first field
	marks   map[string]savedMark
	number  uint64

	// Set before a node starts.
	capacity int
	restored uint64 // see Extent.Restored
	tls      *tls.Config
}

type savedMark struct {
	text   []byte
	number uint64
}

func newWorld() *world { return &world{first: 1, marks: make(map[string]savedMark)} }

// Extent implements Journal.
func (w *world) Extent(context.Context) (Extent, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return Extent{Stream: "one", First: w.first, Last: w.first + uint64(len(w.batches)) - 1, Restored: w.restored}, nil
}

// Follow implements Journal.
func (w *world) Follow(_ context.Context, from uint64, fn func(uint64, *clusterv1.JournalBatch) error) error {
	for ; ; from++ {
		w.mu.Lock()
		from = max(from, w.first)
		if from >= w.first+uint64(len(w.batches)) {
			w.mu.Unlock()
			return nil
		}
		b := w.batches[from-w.first]
		w.mu.Unlock()
		if err := fn(from, b); err != nil {
			return err
		}
	}
}

// Tick implements Journal.
func (w *world) Tick() { w.write("node-1") }

// Load implements CheckpointStore.
func (w *world) Load(_ context.Context, name string) ([]byte, uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.marks[name].text, w.marks[name].number, nil
}

// Save implements CheckpointStore.
func (w *world) Save(_ context.Context, name string, text []byte, number uint64) (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.marks[name].number != number {
		return 0, ErrConflict
	}
	w.number++
	w.marks[name] = savedMark{text, w.number}
	return w.number, nil
}

func (w *world) mark(t testing.TB) *checkpoint {
	t.Helper()
	text, number, _ := w.Load(t.Context(), "crm")
	if number == 0 {
		return nil
	}
	m, err := parseCheckpoint(text)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// write appends a batch from the given node to the journal.
func (w *world) write(node string, records ...*clusterv1.JournalRecord) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.batches = append(w.batches, &clusterv1.JournalBatch{
		Node:        node,
		Incarnation: 1,
		Number:      w.first + uint64(len(w.batches)),
		TimeMs:      time.Now().UnixMilli(),
		Records:     records,
	})
}

func opened(session string, conn, generation uint64, from string) *clusterv1.JournalRecord {
	return &clusterv1.JournalRecord{
		Kind:       clusterv1.JournalKind_JOURNAL_KIND_OPEN,
		Conn:       conn,
		Tenant:     "demo",
		Session:    session,
		User:       "ann",
		Generation: generation,
		TimeMs:     time.Now().UnixMilli(),
		Resumed:    from != "",
		From:       from,
	}
}

func closed(session string, conn, generation uint64, code uint32) *clusterv1.JournalRecord {
	return &clusterv1.JournalRecord{
		Kind:       clusterv1.JournalKind_JOURNAL_KIND_CLOSE,
		Conn:       conn,
		Tenant:     "demo",
		Session:    session,
		User:       "ann",
		Generation: generation,
		TimeMs:     time.Now().UnixMilli(),
		Cause:      code,
	}
}

// node is a simulated process that can act as the sender.
type node struct {
	*Service
	leads atomic.Bool
	end   func() // stops the service gracefully
}

// start runs a Service for the given receivers on a node that is the leader.
func (w *world) start(t testing.TB, receivers ...Receiver) *node {
	t.Helper()
	n := new(node)
	n.leads.Store(true)
	n.Service = New(Deps{
		Node:        "node-1",
		IsLeader:    n.leads.Load,
		Journal:     w,
		Checkpoints: w,
		Logger:      slog.New(slog.DiscardHandler),
		capacity:    w.capacity,
		tls:         w.tls,
		Condition:   func(string, string) Condition { return quiet{} },
	}, receivers)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); n.Run(ctx) }()
	n.end = sync.OnceFunc(func() { cancel(); <-done })
	t.Cleanup(n.end)
	return n
}

// begin is like start, but waits for the receiver's first checkpoint. Records that are
// written afterward are delivered to the receiver.
func (w *world) begin(t testing.TB, r Receiver) *node {
	t.Helper()
	n := w.start(t, r)
	await(t, "the first mark", func() bool { return w.mark(t) != nil })
	return n
}

type quiet struct{}

func (quiet) Report(error, ...any) {}

// target is a test receiver that records the events it accepts.
type target struct {
	Receiver
	mu  sync.Mutex
	got []message // guarded by mu
	// Guarded by mu; returns false to discard the events; if nil, the response is 204.
	answer func(http.ResponseWriter, *http.Request, []message) bool
}

func newTarget(t testing.TB) *target {
	x := new(target)
	server := httptest.NewServer(x)
	t.Cleanup(server.Close)
	x.Receiver = Receiver{
		Name:        "crm",
		URL:         server.URL,
		Secrets:     [][]byte{make([]byte, 24)},
		Batch:       1,
		Concurrency: 4,
		Timeout:     5 * time.Second,
		GiveUp:      time.Hour,
	}
	return x
}

func (x *target) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var all []message
	if body[0] == '[' {
		_ = json.Unmarshal(body, &all)
	} else {
		all = make([]message, 1)
		_ = json.Unmarshal(body, &all[0])
	}
	x.mu.Lock()
	answer := x.answer
	x.mu.Unlock()
	if answer != nil && !answer(w, r, all) {
		return
	}
	x.mu.Lock()
	x.got = append(x.got, all...)
	x.mu.Unlock()
}

func (x *target) reply(answer func(http.ResponseWriter, *http.Request, []message) bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.answer = answer
}

// events returns the events that the target accepted, without duplicates.
func (x *target) events() (all []message) {
	x.mu.Lock()
	defer x.mu.Unlock()
	seen := make(map[string]bool)
	for _, m := range x.got {
		if !seen[m.ID] {
			seen[m.ID] = true
			all = append(all, m)
		}
	}
	return all
}

// of returns the event types for the given session.
func (x *target) of(session string) (all []string) {
	for _, m := range x.events() {
		if m.Data.Session == session {
			all = append(all, m.Type)
		}
	}
	return all
}

// await waits for n events. It fails the test if there are more.
func (x *target) await(t testing.TB, n int) {
	t.Helper()
	await(t, "the events", func() bool { return len(x.events()) >= n })
	if got := x.events(); len(got) > n {
		t.Errorf("%d events came, want %d", len(got), n)
	}
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	testkit.Within(t, patience, what, done)
}
