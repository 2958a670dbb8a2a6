package journal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/journal/losses"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

// Default values for Config.
const (
	DefaultWait      = time.Second
	DefaultMaxAge    = 7 * 24 * time.Hour
	DefaultMaxBytes  = 256 << 20
	DefaultQueue     = 65536
	DefaultEventRate = 5000
)

// Config configures a Journal. Use DefaultConfig as a starting point.
type Config struct {
	// Require causes a connection to be rejected if its open record cannot be written
	// within the time set by Wait. By default, the connection is accepted, and the record
	// is written later.
	Require bool
	// Wait is how long a new connection waits for its opening to be recorded. The default
	// is 1s. A shorter wait reduces the delay for clients when the stream is slow. A longer
	// wait reduces the number of connections that go unrecorded if a node fails while NATS
	// is slow.
	//
	// Unless Require is set, new connections stop waiting after the first timeout or after
	// the stream loses its leader. Waiting resumes when the stream accepts records again.
	Wait time.Duration
	// MaxAge and MaxBytes limit the stream's retention. The oldest records are removed
	// first. The defaults are 7 days and 256 MiB. To seal a failed node's segment, the
	// leader reads the whole segment. A much larger limit would therefore break the
	// guarantee that the node's connections are recorded as closed within 10s.
	MaxAge   time.Duration
	MaxBytes int64
	// Replicas is the number of servers that store the stream. See history.Class.Replicas.
	Replicas int
	// Queue is the maximum number of new connections whose records are waiting to be
	// written. The default is 65536, which uses about 30 MB of memory. When the queue is
	// full, new connections are rejected if Require is set. Otherwise they are accepted but
	// not recorded. Both cases are counted in Stats.Unrecorded.
	Queue int
	// Events enables sending a SessionEvent to backends for each record. The default is
	// true.
	Events bool
	// EventRate is the maximum number of events that this node sends per second. The
	// default is 5000. Excess events are dropped and counted in Stats.EventsDropped.
	EventRate int
	// OnFenced, if set, is called when a peer has presumed this node dead and has fenced
	// (locked) one of this node's journal segments. This node can no longer write to that
	// segment. OnFenced is called once per incarnation, on a journal goroutine, and must
	// not block.
	OnFenced func(incarnation uint64)
}

// DefaultConfig returns the default configuration. With these settings, the journal never
// rejects a client and never causes a long delay.
func DefaultConfig() Config {
	return Config{Wait: DefaultWait, MaxAge: DefaultMaxAge, MaxBytes: DefaultMaxBytes,
		Queue: DefaultQueue, Events: true, EventRate: DefaultEventRate}
}

// Validate returns an error for the first invalid field. The error includes the value and
// the accepted range.
func (c Config) Validate() error {
	switch {
	case c.Wait < time.Millisecond || c.Wait > time.Minute:
		return fmt.Errorf("fabric: journal Wait %v: must be between 1ms and 1m", c.Wait)
	case c.MaxAge < streams.MinMaxAge:
		return fmt.Errorf("fabric: journal MaxAge %v: must be at least %v", c.MaxAge, streams.MinMaxAge)
	case c.MaxBytes < 1<<20:
		return fmt.Errorf("fabric: journal MaxBytes %d: must be at least 1048576", c.MaxBytes)
	case c.Replicas < 0 || c.Replicas > streams.MaxReplicas:
		return fmt.Errorf("fabric: journal Replicas %d: must be between 0 and %d", c.Replicas, streams.MaxReplicas)
	case c.Queue < 1 || c.Queue > 1<<24:
		return fmt.Errorf("fabric: journal Queue %d: must be between 1 and %d", c.Queue, 1<<24)
	case c.EventRate < 1 || c.EventRate > 1<<20:
		return fmt.Errorf("fabric: journal EventRate %d: must be between 1 and %d", c.EventRate, 1<<20)
	}
	return nil
}

// A Journal writes the records of this node's connections and reads the records of all
// nodes. Its methods are safe for concurrent use. It runs writeLoop, timeoutLoop and
// checkLoop, which Close waits for.
type Journal struct {
	// Immutable after Open.
	cfg          Config
	node         string
	nonce        string // identifies the batches written by this process and its predecessors; see Continue
	stream       string // name of the JetStream stream
	prefix       string // subject prefix of the JetStream API
	subject      string // prefix of the journal segments' subjects, with a trailing dot
	publisher    *bus.Publisher
	events       string // prefix of the session events' subjects, with a trailing dot
	isUp         func(server string) (up, known bool)
	log          *conditions.Log
	unusable     *conditions.Condition
	link         *bus.Link
	api          jetstream.JetStream
	kick         chan struct{} // wakes writeLoop; capacity 1, never closed
	retryKick    chan struct{} // interrupts writeLoop's backoff; capacity 1, never closed
	timeoutKick  chan struct{} // wakes timeoutLoop; capacity 1, never closed
	checkKick    chan struct{} // wakes checkLoop; capacity 1, never closed
	scans        chan struct{} // semaphore that limits concurrent scans of the whole journal; never closed
	eventLimiter *rate.Limiter // limits the rate of session events
	count        journalCount
	seals        sealCache
	term         streams.Term
	tally        *Tally

	newKeeper func(stream, description string, want func(jetstream.StreamConfig) jetstream.StreamConfig) streams.Keeper
	keeper    streams.Keeper // owned by checkLoop

	// Close cancels ctx, which stops the loops. writeLoop writes the queued records before
	// it stops.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	writing context.Context // canceled when the context passed to Close expires
	abandon context.CancelCauseFunc
	loops   sync.WaitGroup // tracks timeoutLoop and checkLoop
	writes  sync.WaitGroup // tracks writeLoop
	closing sync.Once

	mu          sync.Mutex
	current     *segmentState              // nil until Begin is called
	inherited   *segmentState              // the segment that was passed to Continue, or nil
	suspended   bool                       // nothing is written; see Suspend
	appending   bool                       // a batch is being written
	queue       []*queuedRecord            // records waiting to be written, in order
	holds       holds                      // channels that the node subscribes to
	members     members                    // presence members that webhooks report
	breaks      []*clusterv1.JournalBreak  // unwritten TCP failure records for the current segment
	corrections []*clusterv1.JournalRecord // unwritten corrections for earlier segments
	states      *stateChanges              // unwritten changes of state channels, or nil
	opens       int                        // number of new connections whose records have not been written yet
	inFlight    int                        // number of records in the batch being written
	// When RecordOpen last found another open record unwritten; see overlapMemory.
	overlappedAt time.Time
	// Connections that may still be waiting for their records to be written, oldest first.
	waiting    []waiter
	skipWait   bool               // set while the stream is failing, unless Config.Require is set
	problem    error              // why the stream is unusable, or nil
	leaderless streams.Leaderless // when the stream lost its leader
	replicas   streams.ReplicaSet // the stream's replicas as of the last successful check
	checkedAt  time.Time          // time of the last successful check
}

// segmentState holds the write position in one of this node's journal segments.
type segmentState struct {
	incarnation uint64
	subject     string

	// Owned by writeLoop.
	seq            uint64 // stream sequence number of the last batch
	number         uint64 // number of the last batch within the segment
	opened, closed uint64 // connections opened and closed, up to and including the last batch
	missing        uint64 // number of written batches that are missing from the stream

	sealed bool // true if another node has blocked further writes to the segment; guarded by Journal.mu
	// True if a restore has replaced the stream, in which case sealed is also true; guarded by Journal.mu.
	discarded bool
}

// A Ticket represents one connection in the journal. It is deliberately small (32 bytes),
// because it is retained for the life of the connection. Details about the client are
// stored only in the record. The fields are guarded by Journal.mu.
type Ticket struct {
	segment *segmentState // nil until the connection's first record is added to a batch
	conn    uint64        // connection number within the segment
	done    func(error)   // callback passed to RecordOpen; set to nil once it has been called

	network losses.Network // the client's network
}

// A waiter is a new connection that is waiting for its open record to be written. The wait
// has a deadline.
type waiter struct {
	ticket *Ticket
	record *clusterv1.JournalRecord
	due    time.Time
}

// A queuedRecord is a record waiting to be written.
type queuedRecord struct {
	ticket *Ticket
	record *clusterv1.JournalRecord
	then   *queuedRecord // takes this record's place in the queue when it is removed; see reopenFirst
	// True if queued by Restore; such a record is skipped if its connection is already in the current segment.
	restores bool
}

// Node holds the dependencies that the server provides to a Journal.
type Node struct {
	ID, Prefix, JetStreamDomain string
	Access                      bus.Access
	Outage                      *bus.Outage
	Publisher                   *bus.Publisher
	Log                         *conditions.Log
	IsLeader                    func() bool // reports whether this node creates and updates the stream
	Replicas                    func(*bus.Link) streams.ReplicaPolicy
	IsUp                        func(server string) (up, known bool)
	IsEmbedded                  bool // the stream is stored on embedded servers, which announce its elections
}

// errJournalFull and errJournalWait are shared and must not be modified.
var (
	errJournalFull = status.Unavailable("the connection cannot be recorded because this node's journal queue is full")
	errJournalWait = status.Unavailable("timed out recording the connection in the journal")
)

// Open implements fabric.Fabric.OpenJournal.
func Open(cfg Config, node Node) (*Journal, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	j := newJournal(cfg, node)
	err := j.link.Open(node.Access)
	if err == nil {
		j.api, err = streams.NewJetStream(j.link.Connection, node.JetStreamDomain)
	}
	if err == nil && node.IsEmbedded {
		_, err = j.link.Connection.Subscribe(streams.ElectedPrefix+j.stream, j.handleElection)
	}
	if err != nil {
		j.cancel(err)
		j.abandon(err)
		j.link.Close()
		return nil, fmt.Errorf("fabric: journal: %w", err)
	}
	j.newKeeper = func(
		stream, description string,
		want func(jetstream.StreamConfig) jetstream.StreamConfig,
	) streams.Keeper {
		return streams.Keeper{Name: stream, Description: description, API: func() jetstream.JetStream { return j.api },
			Check: func() error { return streams.CheckVersion(j.link.Connection) }, IsLeader: node.IsLeader,
			ReplicaCount: cfg.Replicas, Replicas: node.Replicas(j.link), Want: want, Log: node.Log}
	}
	j.keeper = j.newKeeper(j.stream, "hawser: the account of connections", j.desiredConfig)
	j.writes.Go(j.writeLoop)
	j.loops.Go(j.timeoutLoop)
	j.loops.Go(j.checkLoop)
	return j, nil
}

func newJournal(cfg Config, node Node) *Journal {
	j := &Journal{
		cfg:          cfg,
		node:         node.ID,
		nonce:        nuid.Next(),
		publisher:    node.Publisher,
		isUp:         node.IsUp,
		log:          node.Log,
		stream:       streams.Prefix(node.Prefix) + streams.JournalToken,
		prefix:       streams.APIPrefix(node.JetStreamDomain),
		subject:      "_" + node.Prefix + ".journal.",
		events:       node.Prefix + ".event.",
		eventLimiter: rate.NewLimiter(rate.Limit(cfg.EventRate), cfg.EventRate),
		kick:         make(chan struct{}, 1),
		retryKick:    make(chan struct{}, 1),
		timeoutKick:  make(chan struct{}, 1),
		checkKick:    make(chan struct{}, 1),
		scans:        make(chan struct{}, maxScans),
		problem:      errors.New("stream has not been checked yet"),
	}
	j.tally = newTally(j)
	j.link = &bus.Link{Name: "journal", Log: node.Log, Outage: node.Outage, InOrder: true, OnConnect: j.handleConnect}
	j.unusable = node.Log.New(conditions.Kind{Began: "journal stream unavailable; queueing connection records",
		Over: "journal stream available again", Grace: conditions.DefaultGrace}, "stream", j.stream)
	// Nothing to do, because the affected read detects the dropped messages.
	j.link.OnSlow = func(*nats.Subscription) {}
	j.ctx, j.cancel = context.WithCancelCause(context.Background()) // canceled by Close
	j.writing, j.abandon = context.WithCancelCause(context.Background())
	return j
}

// Begin starts a segment for a new incarnation of this node. New connections are recorded
// in that segment. Existing connections stay in their old segment until Restore is called
// for them.
func (j *Journal) Begin(incarnation uint64) {
	j.mu.Lock()
	j.current = &segmentState{incarnation: incarnation, subject: j.subjectOf(j.node, incarnation)}
	j.holds.startSegment()
	j.members.startSegment()
	j.breaks = nil // these records belong to the previous segment
	j.mu.Unlock()
	wakeup.Send(j.kick)
}

// RecordOpen records the opening of a connection. The journal assigns a connection number
// to the record r. The returned ticket is used later to record the close. The ticket is nil
// if the connection is not recorded.
//
// The done callback is called exactly once, on any goroutine and possibly before RecordOpen
// returns, and must not block. A nil error indicates that the connection may proceed,
// because the record has been written or the wait has timed out. If Config.Require is set
// and the record cannot be written in time, the callback receives a *status.Error with code
// 503.
func (j *Journal) RecordOpen(r *clusterv1.JournalRecord, done func(error)) *Ticket {
	t := &Ticket{done: done, network: losses.NetworkOfText(r.GetRemote())}
	r.Kind = clusterv1.JournalKind_JOURNAL_KIND_OPEN
	j.mu.Lock()
	if j.opens >= j.cfg.Queue || j.ctx.Err() != nil {
		j.mu.Unlock()
		j.count.unrecorded.Add(1)
		done(j.errorIfRequired(errJournalFull))
		return nil
	}
	j.queue = append(j.queue, &queuedRecord{ticket: t, record: r})
	if j.opens++; j.opens > 1 {
		j.overlappedAt = time.Now()
	}
	futile := j.skipWait
	if futile {
		t.done = nil
	} else {
		j.waiting = append(j.waiting, waiter{t, r, time.Now().Add(j.cfg.Wait)})
	}
	first := len(j.waiting) == 1
	j.mu.Unlock()
	j.count.opened.Add(1)
	wakeup.Send(j.kick)
	switch {
	case futile:
		j.count.late.Add(1)
		done(nil)
	case first:
		wakeup.Send(j.timeoutKick)
	}
	return t
}

// errorIfRequired returns the given error if Config.Require is set, and nil otherwise.
func (j *Journal) errorIfRequired(why *status.Error) error {
	if j.cfg.Require {
		return why
	}
	return nil
}

// RecordClose records the end of a connection. The journal sets the connection number in
// the record r. RecordClose must be called once for each non-nil ticket. It does not block.
// The record is never rejected, because the number of closes cannot exceed the number of
// opens.
func (j *Journal) RecordClose(t *Ticket, r *clusterv1.JournalRecord) {
	r.Kind = clusterv1.JournalKind_JOURNAL_KIND_CLOSE
	if losses.IsLoss(cause.Code(r.GetCause())) {
		r.Network = uint64(t.network)
	}
	j.count.closed.Add(1)
	j.mu.Lock()
	j.queue = append(j.queue, &queuedRecord{ticket: t, record: r})
	j.mu.Unlock()
	wakeup.Send(j.kick)
}

// Close writes the queued records, seals the segment, and waits for the goroutines to exit.
// If ctx is done first, Close stops writing and returns an error with the number of
// unwritten records. Another node later closes the affected connections as node_lost;
// see Unwritten.
func (j *Journal) Close(ctx context.Context) error {
	j.closing.Do(func() { j.cancel(status.ErrStopping) })
	stop := context.AfterFunc(ctx, func() { j.abandon(context.Cause(ctx)) })
	j.writes.Wait()
	stop()
	j.abandon(status.ErrStopping)
	j.loops.Wait()
	j.link.Close()
	j.releaseAll()
	j.mu.Lock()
	left, suspended := len(j.queue), j.suspended
	j.mu.Unlock()
	if left > 0 && !suspended {
		return fmt.Errorf("fabric: journal: %d records were not written; "+
			"the leader node will record the affected connections as lost (node_lost)", left)
	}
	return nil
}

// subjectOf returns the subject of a segment.
func (j *Journal) subjectOf(node string, incarnation uint64) string {
	return fmt.Sprintf("%s%s.%d", j.subject, node, incarnation)
}

// handleConnect triggers an immediate write attempt and stream check.
func (j *Journal) handleConnect() {
	wakeup.Send(j.retryKick)
	wakeup.Send(j.checkKick)
}

// handleElection repeats the append that the stream's previous leader may have lost. New connections would otherwise
// wait for it until Config.Wait has passed.
func (j *Journal) handleElection(*nats.Msg) {
	j.term.Advance()
	wakeup.Send(j.retryKick)
}
