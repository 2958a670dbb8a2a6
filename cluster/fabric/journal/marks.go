package journal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/wakeup"
)

// marksToken ends the name of the stream that stores the positions of journal readers. It
// cannot clash with the name of a channel class, because class names cannot contain "+".
const marksToken = streams.JournalToken + "+MARKS"

// maxMarkBytes is the size limit for one saved reader position (a mark). MaxMarksBytes is
// the storage that the marks stream reserves.
const (
	maxMarkBytes  = 64 << 10
	MaxMarksBytes = 4 << 20
)

// ErrMarkConflict is returned by Marks.Save if another node has saved the reader's position
// since this node loaded it.
var ErrMarkConflict = errors.New("another node saved the journal position concurrently")

// Marks stores the positions of the journal's readers. It stores the latest position of
// each reader in a dedicated stream, which is created when it is first needed. The methods
// are safe for concurrent use. Marks runs one goroutine, checkLoop, and Close waits for it
// to exit.
type Marks struct {
	journal   *Journal
	stream    string
	subject   string // subject prefix, with a trailing dot
	keeper    streams.Keeper
	needed    chan struct{} // closed when the stream is first needed
	checkKick chan struct{} // wakes checkLoop; capacity 1, never closed
	need      sync.Once
	cancel    context.CancelFunc
	loop      sync.WaitGroup

	mu        sync.Mutex
	replicas  streams.ReplicaSet // the stream's replicas as of the last successful check; guarded by mu
	checkedAt time.Time          // time of the last successful check; guarded by mu
	err       error              // why the stream is unusable, or nil; guarded by mu
}

// OpenMarks opens the store for the positions of the journal's readers. Close the store
// before closing the journal.
func (j *Journal) OpenMarks() *Marks {
	m := &Marks{
		journal:   j,
		stream:    j.stream[:len(j.stream)-len(streams.JournalToken)] + marksToken,
		subject:   j.subject[:len(j.subject)-len("journal.")] + "mark.",
		needed:    make(chan struct{}),
		checkKick: make(chan struct{}, 1),
		err:       errors.New("stream has not been checked yet"),
	}
	m.keeper = j.newKeeper(m.stream, "hawser: how far the readers of the journal are", m.desiredConfig)
	ctx, cancel := context.WithCancel(context.Background()) // canceled by Close
	m.cancel = cancel
	m.loop.Go(func() { m.checkLoop(ctx) })
	return m
}

// EnsureStream starts the periodic checks of the marks stream. On the leader node, these
// checks also create the stream. EnsureStream does not block.
func (m *Marks) EnsureStream() { m.need.Do(func() { close(m.needed) }) }

// Close stops checkLoop and waits for it to exit.
func (m *Marks) Close() {
	m.cancel()
	m.loop.Wait()
}

// checkLoop checks the stream periodically. On the leader node, it also creates and updates
// the stream.
func (m *Marks) checkLoop(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-m.needed:
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	retry := streams.Backoff.First
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.checkKick:
		case <-timer.C:
		}
		wait, err := m.checkStream(ctx)
		if err != nil {
			wait, retry = retry, streams.Backoff.Next(retry)
		} else {
			retry = streams.Backoff.First
		}
		timer.Reset(wait)
	}
}

func (m *Marks) checkStream(ctx context.Context) (next time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	info, err := m.keeper.Reconcile(ctx, time.Now())
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
	if err == nil {
		m.checkedAt = time.Now()
		m.replicas = m.keeper.ReplicaSetAt(info, m.checkedAt)
	}
	return m.replicas.NextCheck(), err
}

// State returns the stream's name and replicas, and an error if the stream is unusable. The
// name is empty if the stream has not been used yet.
func (m *Marks) State() (stream string, copies streams.ReplicaSet, err error) {
	select {
	case <-m.needed:
	default:
		return "", streams.ReplicaSet{}, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	copies = m.replicas.WithLiveness(m.journal.isUp)
	if m.err == nil && copies.IsWorse(m.replicas, time.Since(m.checkedAt)) {
		wakeup.Send(m.checkKick)
	}
	return m.stream, copies, m.err
}

func (m *Marks) desiredConfig(have jetstream.StreamConfig) jetstream.StreamConfig {
	want := have
	want.Subjects = []string{m.subject + "*"}
	want.Retention, want.Discard = jetstream.LimitsPolicy, jetstream.DiscardOld
	want.MaxMsgs, want.MaxMsgsPerSubject, want.MaxMsgSize = -1, 1, maxMarkBytes
	want.MaxAge, want.MaxBytes = 0, MaxMarksBytes
	want.Duplicates = streams.DuplicateWindow
	return want
}

// Load returns a reader's last saved value and the sequence number to pass to Save. It
// returns nil and 0 if nothing has been saved. The reader's name must be a single token
// of a NATS subject.
func (m *Marks) Load(ctx context.Context, reader string) (text []byte, number uint64, err error) {
	return m.journal.lastMessage(ctx, m.stream, m.subject+reader)
}

// Save replaces a reader's saved value, which must still have the given sequence number. It
// returns the new sequence number, or ErrMarkConflict if another node replaced the value
// first.
func (m *Marks) Save(ctx context.Context, reader string, text []byte, number uint64) (uint64, error) {
	if !m.journal.link.IsConnected() {
		return 0, status.ErrDown
	}
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	ack, err := m.journal.api.PublishMsg(ctx, &nats.Msg{Subject: m.subject + reader, Data: text},
		jetstream.WithExpectStream(m.stream), jetstream.WithExpectLastSequencePerSubject(number),
		jetstream.WithRetryAttempts(0))
	switch {
	case err == nil:
		return ack.Sequence, nil
	case isWrongLast(err):
		return 0, ErrMarkConflict
	}
	return 0, fmt.Errorf("journal: stream %s: %w", m.stream, streams.ExplainError(err))
}
