package journal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

// journalServer starts a NATS server with JetStream that several nodes can share.
func journalServer(t *testing.T) *server.Server {
	t.Helper()
	dir := t.TempDir()
	return natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, dir })
}

// openNode connects a node to the NATS server at url. The returned function closes the
// connection.
func openNode(t *testing.T, url, id string, log *slog.Logger) (node Node, end func()) {
	t.Helper()
	lines := conditions.NewLog(log)
	control := &bus.Link{
		Name:      "control",
		Log:       lines,
		InOrder:   true,
		OnConnect: func() {},
		OnSlow:    func(*nats.Subscription) {},
	}
	access := bus.Access{NodeID: id, URL: url}
	if err := control.Open(access); err != nil {
		t.Fatal(err)
	}
	p := bus.NewPublisher(control, 1024, 1<<20)
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() { p.PublishLoop(ctx) })
	end = sync.OnceFunc(func() { cancel(); loop.Wait(); control.Close() })
	t.Cleanup(end)
	return Node{ID: id, Prefix: "hw", Access: access, Publisher: p, Log: lines, IsLeader: func() bool { return true },
		Replicas: func(*bus.Link) streams.ReplicaPolicy {
			return streams.ReplicaPolicy{Number: func() int { return 1 }}
		},
		IsUp: func(string) (up, known bool) { return false, false }}, end
}

// accountNode opens a node's journal on the NATS server at url. The returned function
// closes the journal.
func accountNode(t *testing.T, url, id string, change func(*Config)) (end func(), j *Journal) {
	t.Helper()
	node, disconnect := openNode(t, url, id, slog.New(slog.DiscardHandler))
	c := DefaultConfig()
	c.MaxBytes = 16 << 20
	if change != nil {
		change(&c)
	}
	j, err := Open(c, node)
	if err != nil {
		t.Fatalf("open journal: %v", err)
	}
	end = func() { closeJournal(t, j); disconnect() }
	t.Cleanup(end)
	return end, j
}

func closeJournal(t *testing.T, j *Journal) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Patience)
	defer cancel()
	_ = j.Close(ctx) // the test itself checks for unwritten records
}

// die stops a journal without writing anything more, like kill -9.
func die(j *Journal) {
	j.abandon(errors.New("killed"))
	_ = j.Close(context.Background())
}

func openRecord(session string) *clusterv1.JournalRecord {
	return &clusterv1.JournalRecord{
		Tenant:     "acme",
		Session:    session,
		User:       "u-" + session,
		Generation: 1,
		TimeMs:     time.Now().UnixMilli(),
		Remote:     "192.0.2.1:40000",
	}
}

func closeRecord(session string, code cause.Code) *clusterv1.JournalRecord {
	return &clusterv1.JournalRecord{
		Tenant:     "acme",
		Session:    session,
		Generation: 1,
		TimeMs:     time.Now().UnixMilli(),
		Cause:      uint32(code),
	}
}

// connect records a new connection and waits until the open record has been written.
func connect(t *testing.T, j *Journal, session string) *Ticket {
	t.Helper()
	done := make(chan error, 2)
	ticket := j.RecordOpen(openRecord(session), func(err error) { done <- err })
	if err := natstest.Take(t, "answer of the journal for "+session, done); err != nil {
		t.Fatalf("open %s: %v", session, err)
	}
	natstest.Eventually(t, session+" is written", func() bool { return j.Stats().Pending == 0 })
	// A new stream accepts messages slightly before it responds to direct gets.
	natstest.Eventually(t, "the journal can be read", func() bool {
		_, err := j.Unsealed(t.Context())
		return err == nil
	})
	return ticket
}

func audit(t *testing.T, j *Journal) []*SegmentReport {
	t.Helper()
	accounts, err := j.Audit(t.Context())
	if err != nil {
		t.Fatalf("audit: %v", err)
	}
	return accounts
}

// wantAccount waits until a segment has the given totals, and fails if the audit ever finds
// an inconsistency. Waiting is necessary because a connection can proceed before its record
// is written.
func wantAccount(t *testing.T, j *Journal, c Segment, state string, opened, closed int, causes map[string]uint64) {
	t.Helper()
	var got *SegmentReport
	holds := func() bool {
		all := audit(t, j)
		i := slices.IndexFunc(all, func(a *SegmentReport) bool { return a.Segment == c })
		if i < 0 {
			return false
		}
		got = all[i]
		if len(got.Faults) > 0 {
			t.Fatalf("%v: got faults %q, want none", c, got.Faults)
		}
		for name, n := range causes {
			if got.Causes[name] != n {
				return false
			}
		}
		return got.State == state && got.Opened == uint64(opened) && got.Closed == uint64(closed)
	}
	if !natstest.Poll(holds) {
		t.Fatalf("%v: got %+v; want %s, %d opened, %d closed, %v", c, got, state, opened, closed, causes)
	}
}

func TestJournalAddsUp(t *testing.T) {
	_, j := accountNode(t, journalServer(t).ClientURL(), "n1", nil)
	j.Begin(1)
	tickets := make([]*Ticket, 600)
	var answers sync.WaitGroup
	for i := range tickets {
		answers.Add(1)
		tickets[i] = j.RecordOpen(openRecord(fmt.Sprint(i)), func(err error) {
			if err != nil {
				t.Errorf("open %d: %v", i, err)
			}
			answers.Done()
		})
	}
	answers.Wait()
	wantAccount(t, j, Segment{"n1", 1}, "open", 600, 0, nil)
	for i, ticket := range tickets[:400] {
		j.RecordClose(ticket, closeRecord(fmt.Sprint(i), cause.ClientClosed))
	}
	natstest.Eventually(t, "all is written", func() bool { return j.Stats().Pending == 0 && j.Stats().Records == 1000 })
	wantAccount(t, j, Segment{"n1", 1}, "open", 600, 400, map[string]uint64{"client_closed": 400})
	if s := j.Stats(); s.Batches >= 1000 || s.Opened != 600 || s.Closed != 400 {
		t.Errorf("got %+v, want batches", s)
	}
	for i, ticket := range tickets[400:] {
		j.RecordClose(ticket, closeRecord(fmt.Sprint(400+i), cause.Shutdown))
	}
	_, reader := accountNode(t, j.link.Connection.ConnectedUrl(), "n2", nil)
	closeJournal(t, j)
	wantAccount(t, reader, Segment{"n1", 1}, "sealed", 600, 600, map[string]uint64{
		"client_closed": 400,
		"shutdown":      200,
	})
}

// TestSealOfTheDead verifies that the open connections of a killed node are closed exactly
// once, no matter how many surviving nodes try to seal its segment.
func TestSealOfTheDead(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, dead := accountNode(t, url, "n1", nil)
	_, a := accountNode(t, url, "n2", nil)
	_, b := accountNode(t, url, "n3", nil)
	dead.Begin(7)
	for i := range 2500 { // requires more than one batch of close records
		ticket := dead.RecordOpen(openRecord(fmt.Sprint(i)), func(error) {})
		if i%5 == 0 {
			dead.RecordClose(ticket, closeRecord(fmt.Sprint(i), cause.PeerLost))
		}
	}
	natstest.Eventually(t, "all is written", func() bool { return dead.Stats().Records == 3000 })
	die(dead)
	segment := Segment{"n1", 7}
	if open, err := a.Unsealed(t.Context()); err != nil || len(open) != 1 || open[0] != segment {
		t.Fatalf("unsealed: got %v, %v, want %v", open, err, segment)
	}
	var closed atomic.Int64
	var race sync.WaitGroup
	for _, j := range []*Journal{a, b, a, b} {
		race.Go(func() {
			n, err := j.Seal(t.Context(), segment)
			if err != nil {
				t.Errorf("seal: %v", err)
			}
			closed.Add(int64(n))
		})
	}
	race.Wait()
	if closed.Load() != 2000 {
		t.Errorf("the survivors closed %d accounts, want 2000", closed.Load())
	}
	wantAccount(t, b, segment, "sealed", 2500, 2500, map[string]uint64{"node_lost": 2000, "peer_lost": 500})
	if open, err := a.Unsealed(t.Context()); err != nil || len(open) != 0 {
		t.Errorf("unsealed: got %v, %v, want none", open, err)
	}
}

// TestZombie covers a running node that other nodes consider dead. It verifies that the
// node's writes are rejected, that the node is notified, and that it writes the pending
// records under its next incarnation.
func TestZombie(t *testing.T) {
	for _, sealer := range []string{"n2", "n1"} { // n1 seals its own segment, which happens if it is the leader
		t.Run(sealer, func(t *testing.T) { testZombie(t, sealer) })
	}
}

func testZombie(t *testing.T, sealer string) {
	url := journalServer(t).ClientURL()
	fenced := make(chan uint64, 4)
	_, zombie := accountNode(t, url, "n1", func(c *Config) {
		c.OnFenced = func(incarnation uint64) { fenced <- incarnation }
	})
	survivor := zombie
	if sealer != "n1" {
		_, survivor = accountNode(t, url, sealer, nil)
	}
	zombie.Begin(1)
	old := connect(t, zombie, "old")
	if n, err := survivor.Seal(t.Context(), Segment{"n1", 1}); n != 1 || err != nil {
		t.Fatalf("seal: got %d, %v, want 1 closed", n, err)
	}
	done := make(chan error, 2)
	fresh := zombie.RecordOpen(openRecord("fresh"), func(err error) { done <- err })
	if got := natstest.Take(t, "fence", fenced); got != 1 {
		t.Errorf("fenced incarnation %d, want 1", got)
	}
	zombie.RecordClose(old, closeRecord("old", cause.Shutdown)) // its segment is sealed, so this becomes a correction
	zombie.Begin(2)
	if err := natstest.Take(t, "answer", done); err != nil {
		t.Fatalf("open after the fence: %v", err)
	}
	zombie.RecordClose(fresh, closeRecord("fresh", cause.ClientClosed))
	natstest.Eventually(t, "all is written", func() bool { return zombie.Stats().Pending == 0 })
	wantAccount(t, survivor, Segment{"n1", 1}, "sealed", 1, 1, map[string]uint64{"shutdown": 1})
	wantAccount(t, survivor, Segment{"n1", 2}, "open", 1, 1, map[string]uint64{"client_closed": 1})
	if zombie.Stats().Fenced != 1 {
		t.Errorf("got %d closings fenced, want 1", zombie.Stats().Fenced)
	}
}

// TestSealBesideAWriter verifies that a segment can be fenced while its node is writing
// continuously.
func TestSealBesideAWriter(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, busy := accountNode(t, url, "n1", nil)
	_, survivor := accountNode(t, url, "n2", nil)
	busy.Begin(1)
	connect(t, busy, "first")
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			answered := make(chan error, 2)
			ticket := busy.RecordOpen(openRecord(fmt.Sprint(i)), func(err error) { answered <- err })
			busy.RecordClose(ticket, closeRecord(fmt.Sprint(i), cause.ClientGone))
			<-answered
		}
	})
	natstest.Eventually(t, "it writes", func() bool { return busy.Stats().Batches > 5 })
	if _, err := survivor.Seal(t.Context(), Segment{"n1", 1}); err != nil {
		t.Errorf("seal: %v", err)
	}
	stop()
	busy.Begin(2) // releases the waiting connection
	writing.Wait()
	for _, a := range audit(t, survivor) {
		isSealedAndEven := a.State == "sealed" && a.Opened == a.Closed && len(a.Faults) == 0
		if a.Incarnation == 1 && !isSealedAndEven {
			t.Errorf("got %+v, want it sealed and even", a)
		}
	}
}

// TestJournalWithoutLeader verifies that clients do not wait for a stream that has no
// leader, unless Config.Require is set.
func TestJournalWithoutLeader(t *testing.T) {
	for _, require := range []bool{false, true} {
		t.Run(fmt.Sprintf("require=%v", require), func(t *testing.T) {
			node, _ := openNode(t, journalServer(t).ClientURL(), "n1", slog.New(slog.DiscardHandler))
			var away atomic.Bool // whether the node that creates the stream is down
			node.IsLeader = func() bool { return !away.Load() }
			c := DefaultConfig()
			c.Require, c.Wait = require, time.Minute
			j, err := Open(c, node)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { closeJournal(t, j) })
			j.Begin(1)
			connect(t, j, "first")
			before := j.Stats().Late // a new stream may not accept the record immediately
			away.Store(true)
			if err := j.api.DeleteStream(t.Context(), j.stream); err != nil {
				t.Fatal(err)
			}
			answers := make(chan error, 4)
			answer := func(err error) { answers <- err }
			j.RecordOpen(openRecord("second"), answer)
			natstest.Eventually(t, "the stream takes nothing", func() bool { return j.Stats().Retries > 0 })
			if !require {
				if err := natstest.Take(t, "answer", answers); err != nil {
					t.Errorf("without a leader: got %v", err)
				}
			}
			j.RecordOpen(openRecord("third"), answer)
			if got := len(answers); (got == 0) != require {
				t.Errorf("got %d answers at once", got)
			}
			away.Store(false)
			wakeup.Send(j.checkKick)
			natstest.Eventually(t, "all is written", func() bool { return j.Stats().Pending == 0 })
			if late, want := j.Stats().Late-before, map[bool]uint64{false: 2}[require]; late != want {
				t.Errorf("got %d that went on without their record, want %d", late, want)
			}
			j.RecordOpen(openRecord("fourth"), answer)
			natstest.Eventually(t, "it is written", func() bool { return j.Stats().Pending == 0 })
			if s := j.Stats(); s.Late > before+2 || s.Waiting > 0 {
				t.Errorf("once it is written again: got %d late and %d that wait", s.Late-before, s.Waiting)
			}
		})
	}
}

// TestLostAnswer verifies that a batch is written only once if its acknowledgement is lost.
func TestLostAnswer(t *testing.T) {
	_, j := accountNode(t, journalServer(t).ClientURL(), "n1", nil)
	c := &segmentState{incarnation: 1, subject: j.subjectOf("n1", 1)}
	natstest.Eventually(t, "there is a stream", func() bool { return j.Stats().Err == nil })
	m := &clusterv1.JournalBatch{Node: "n1", Incarnation: 1, Number: 1, Opened: 1, Nonce: j.nonce,
		Records: []*clusterv1.JournalRecord{openRecord("x")}}
	if err := j.appendOwn(t.Context(), c, m); err != nil {
		t.Fatal(err)
	}
	written := *c
	c.seq, c.number, c.opened = 0, 0, 0
	if err := j.appendOwn(t.Context(), c, m); err != nil || *c != written {
		t.Errorf("again: got %+v, %v, want %+v", c, err, written)
	}
	m.Number, c.seq = 2, 0 // a new batch with a wrong expected sequence number, as if the message ID had expired
	if err := j.appendOwn(t.Context(), c, m); !errors.Is(err, errConflict) || c.seq != written.seq {
		t.Errorf("from a wrong end: got %v and seq %d, want to go on behind %d", err, c.seq, written.seq)
	}
}

// TestLostEndOfTheJournal verifies that lost records are reported only after the stream
// accepts an append at the earlier position. A server's claim that the stream ends there is
// not enough.
func TestLostEndOfTheJournal(t *testing.T) {
	log := new(natstest.Log)
	node, _ := openNode(t, journalServer(t).ClientURL(), "n1", log.Logger())
	j, err := Open(DefaultConfig(), node)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeJournal(t, j) })
	natstest.Eventually(t, "there is a stream", func() bool { return j.Stats().Err == nil })
	c := &segmentState{incarnation: 1, subject: j.subjectOf("n1", 1)}
	write := func(number uint64) error {
		return j.appendOwn(t.Context(), c, &clusterv1.JournalBatch{
			Node:        "n1",
			Incarnation: 1,
			Number:      number,
			Opened:      number,
			Nonce:       j.nonce,
			Records:     []*clusterv1.JournalRecord{openRecord("x")},
		})
	}
	for number := range uint64(3) {
		if err := write(number + 1); err != nil {
			t.Fatal(err)
		}
	}
	end := *c
	c.seq, c.missing = c.seq-1, 1 // simulates a response from a server that missed the last batch
	if err := write(4); !errors.Is(err, errConflict) || c.seq != end.seq || c.missing != 0 {
		t.Fatalf("got %v and %+v, want to go on behind %d with nothing missing", err, c, end.seq)
	}
	if err := write(4); err != nil || strings.Contains(log.String(), "ERROR") {
		t.Fatalf("got %v and the log %q, want no error in either", err, log)
	}
	if err := natstest.StreamOf(t, j.link.Connection, j.stream).Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := write(5); !errors.Is(err, errConflict) {
		t.Fatalf("got %v, want %v", err, errConflict)
	}
	if err := write(5); err != nil || !strings.Contains(log.String(), "batches=4") {
		t.Errorf("got %v and the log %q, want 4 batches missing", err, log)
	}
}

func TestAutopsyAndEvents(t *testing.T) {
	s := journalServer(t)
	events := make(chan SessionEvent, 16)
	nc := natstest.Connect(t, s.ClientURL())
	if _, err := nc.Subscribe("hw.event.acme.>", func(m *nats.Msg) {
		var e SessionEvent
		if err := json.Unmarshal(m.Data, &e); err != nil || m.Subject != "hw.event.acme.session."+e.Event {
			t.Errorf("event %s on %s: %v", m.Data, m.Subject, err)
		}
		events <- e
	}); err != nil {
		t.Fatal(err)
	}
	natstest.Flush(t, nc)
	_, first := accountNode(t, s.ClientURL(), "n1", nil)
	_, second := accountNode(t, s.ClientURL(), "n2", nil)
	first.Begin(1)
	second.Begin(1)
	connect(t, first, "s")
	connect(t, first, "other")
	die(first)
	moved := openRecord("s")
	moved.Generation, moved.Resumed, moved.From = 2, true, "n1"
	done := make(chan error, 2)
	ticket := second.RecordOpen(moved, func(err error) { done <- err })
	natstest.Take(t, "answer", done)
	if _, err := second.Seal(t.Context(), Segment{"n1", 1}); err != nil {
		t.Fatal(err)
	}
	second.RecordClose(ticket, closeRecord("s", cause.Kicked))
	got := map[string]int{}
	for range 6 {
		e := natstest.Take(t, "event", events)
		got[e.Event+" "+e.Session+" "+e.Cause]++
	}
	for _, want := range []string{
		"opened s ", "opened other ", "moved s ", "closed s node_lost", "closed other node_lost", "closed s kicked",
	} {
		if got[want] != 1 {
			t.Errorf("event %q: got %d of it, want 1; all: %v", want, got[want], got)
		}
	}
	found, more, err := second.SessionHistory(t.Context(), "acme", "s")
	if err != nil || more || len(found) != 4 {
		t.Fatalf("autopsy: got %v, %v, %v, want 4 records", found, more, err)
	}
	for _, h := range found {
		if lost := h.Record.GetCause() == uint32(cause.NodeLost); lost != (h.Writer != h.Node) {
			t.Errorf("%v of %s was written by %s", h.Record, h.Node, h.Writer)
		}
	}
}

// TestLostClaims verifies that the batches that close a failed node's connections include
// the users' token claims and stay within the NATS size limit.
func TestLostClaims(t *testing.T) {
	left := make([]*clusterv1.JournalRecord, 3*sealBatch)
	for i := range left {
		left[i] = openRecord(fmt.Sprint("s", i))
		if i < sealBatch {
			left[i].AppClaims = []byte(`{"about":"` + strings.Repeat("x", 1000) + `"}`)
		}
	}
	for len(left) > 0 {
		part := firstBatch(left)
		b := &clusterv1.JournalBatch{Records: lostRecords(part)}
		if size := proto.Size(b); len(part) == 0 || size > 512<<10 {
			t.Fatalf("a batch of %d records has %d bytes", len(part), size)
		}
		if got, want := b.Records[0].GetAppClaims(), left[0].GetAppClaims(); !bytes.Equal(got, want) {
			t.Errorf("got the claims %s, want %s", got, want)
		}
		left = left[len(part):]
	}
}

func TestJournalConfigRanges(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"Wait": func(c *Config) { c.Wait = 0 }, "MaxAge": func(c *Config) { c.MaxAge = time.Second },
		"MaxBytes": func(c *Config) { c.MaxBytes = 1 }, "Replicas": func(c *Config) { c.Replicas = 9 },
		"Queue": func(c *Config) { c.Queue = 0 }, "EventRate": func(c *Config) { c.EventRate = 0 },
	} {
		c := DefaultConfig()
		if err := c.Validate(); err != nil {
			t.Fatalf("defaults: %v", err)
		}
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want an error that names it", name, err)
		}
	}
}
