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
)

// Defaults of Config.
const (
	DefaultWait      = time.Second
	DefaultMaxAge    = 7 * 24 * time.Hour
	DefaultMaxBytes  = 256 << 20
	DefaultQueue     = 65536
	DefaultEventRate = 5000
)

// Config tunes a Journal. Start from DefaultConfig.
type Config struct {
	// Require refuses a connection whose opening cannot be written within Wait.
	// Default false: it connects, and the record follows.
	Require bool
	// Wait is how long a connection waits for its opening to be written. Default
	// 1s. Shorter hides a slow stream from clients, longer accounts for more of
	// them when their node dies while NATS is slow. Without Require no more
	// connections wait once one has in vain, or the stream has lost its leader, until
	// the stream takes records again.
	Wait time.Duration
	// MaxAge and MaxBytes bound the stream; the oldest records go first. Defaults
	// 7 days and 256 MiB. A dead node's journal is read as a whole: 256 MiB take some
	// 3 s, and much more would break the promise to close its accounts within 10 s.
	MaxAge   time.Duration
	MaxBytes int64
	// Replicas is how many servers hold the stream; as Class.Replicas.
	Replicas int
	// Queue is how many openings may wait to be written. Default 65536, some 30 MB. Beyond
	// it a connection is refused with Require, and else not accounted for:
	// Stats.Unrecorded.
	Queue int
	// Events sends applications an event for each record, on hw.event.<tenant>.session.….
	// Default true.
	Events bool
	// EventRate is how many events a second this node sends. Default 5000. More
	// are dropped: Stats.EventsDropped.
	EventRate int
	// OnFenced is called when other nodes hold an incarnation of this one for dead:
	// nothing more is written under it. It is called once for each, on a
	// goroutine of the journal, and must not block. Nil: nothing.
	OnFenced func(incarnation uint64)
}

// DefaultConfig is a journal that never holds up a client for long.
func DefaultConfig() Config {
	return Config{Wait: DefaultWait, MaxAge: DefaultMaxAge, MaxBytes: DefaultMaxBytes,
		Queue: DefaultQueue, Events: true, EventRate: DefaultEventRate}
}

// Validate reports the first field that cannot work, with its value and range.
func (c Config) Validate() error {
	switch {
	case c.Wait < time.Millisecond || c.Wait > time.Minute:
		return fmt.Errorf("fabric: journal Wait %v: want 1ms to 1m", c.Wait)
	case c.MaxAge < streams.MinMaxAge:
		return fmt.Errorf("fabric: journal MaxAge %v: want %v or more", c.MaxAge, streams.MinMaxAge)
	case c.MaxBytes < 1<<20:
		return fmt.Errorf("fabric: journal MaxBytes %d: want 1048576 or more", c.MaxBytes)
	case c.Replicas < 0 || c.Replicas > streams.MaxReplicas:
		return fmt.Errorf("fabric: journal Replicas %d: want 0 to %d", c.Replicas, streams.MaxReplicas)
	case c.Queue < 1 || c.Queue > 1<<24:
		return fmt.Errorf("fabric: journal Queue %d: want 1 to %d", c.Queue, 1<<24)
	case c.EventRate < 1 || c.EventRate > 1<<20:
		return fmt.Errorf("fabric: journal EventRate %d: want 1 to %d", c.EventRate, 1<<20)
	}
	return nil
}

// Journal is the account of this node's connections in a stream, and what may
// be read there of all nodes'. Its goroutines are writeLoop, patienceLoop and
// keepLoop; Close joins them. Its methods may be called from any goroutine.
type Journal struct {
	// Immutable after OpenJournal.
	cfg       Config
	node      string
	nonce     string // of this process
	stream    string // name in NATS
	prefix    string // of subjects of JetStream's API
	subject   string // prefix of subjects, ends in a dot
	publisher *bus.Publisher
	events    string // prefix of the subjects of events, ends in a dot
	isUp      func(server string) (up, known bool)
	log       *conditions.Log
	unusable  *conditions.Condition
	link      *bus.Link
	api       jetstream.JetStream
	kick      chan struct{} // to writeLoop; capacity 1, never closed
	again     chan struct{} // to writeLoop: the stream may work again; capacity 1, never closed
	impatient chan struct{} // to patienceLoop; capacity 1, never closed
	doubt     chan struct{} // to keepLoop; capacity 1, never closed
	scans     chan struct{} // one for each read of the whole stream under way; never closed
	pace      *rate.Limiter // of events
	count     journalCount
	seals     sealMemory

	newKeeper func(stream, description string, want func(jetstream.StreamConfig) jetstream.StreamConfig) streams.Keeper
	keeper    streams.Keeper // owned by keepLoop

	// ctx ends with Close, and the loops with it; writing with what waited.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	writing context.Context // ends when Close may wait no longer
	abandon context.CancelCauseFunc
	loops   sync.WaitGroup // patienceLoop, keepLoop
	writes  sync.WaitGroup // writeLoop
	closing sync.Once

	mu          sync.Mutex
	current     *volume                    // nil: no incarnation has begun
	queue       []*unwritten               // what is not in the stream, in order
	holds       holds                      // channels that the node follows
	breaks      []*clusterv1.JournalBreak  // of connections of current, not in the stream
	corrections []*clusterv1.JournalRecord // of connections of earlier chapters, not in the stream
	opens       int                        // openings that are not in the stream
	flying      int                        // records of the batch that is being written
	waiting     []waiter                   // openings that may not have been answered, oldest first
	futile      bool                       // the stream takes nothing: openings need not wait, unless Config.Require
	problem     error                      // why the stream cannot be used; nil: it can
	leaderless  streams.Leaderless         // the stream
	copies      streams.Copies             // at the last look that found a leader
	looked      time.Time                  // when that was
}

// volume is one incarnation of this node as writeLoop goes on with it.
type volume struct {
	incarnation uint64
	subject     string

	// Owned by writeLoop.
	seq            uint64 // of its last batch in the stream
	number         uint64 // of that batch
	opened, closed uint64 // records up to that batch
	missing        uint64 // batches that the stream lacked at the last look

	sealed bool // guarded by Journal.mu: others hold the incarnation for dead
}

// Ticket is one connection in the journal: 32 bytes, and 16 for the reference to it.
// What the client says of itself goes with its record. Its fields are guarded by
// Journal.mu.
type Ticket struct {
	volume *volume     // nil: not in a batch yet
	conn   uint64      // number in the chapter
	done   func(error) // nil: answered

	network losses.Network // of the client
}

// waiter is an opening that is answered at due, written or not.
type waiter struct {
	ticket *Ticket
	due    time.Time
}

// unwritten is one record in the queue.
type unwritten struct {
	ticket   *Ticket
	record   *clusterv1.JournalRecord
	restores bool // from Restore, and not yet known to be needed
}

// Node is what a journal uses of its node.
type Node struct {
	ID, Prefix, JetStreamDomain string
	Access                      bus.Access
	Outage                      *bus.Outage
	Publisher                   *bus.Publisher
	Log                         *conditions.Log
	Leads                       func() bool // this node makes and changes the stream
	Replicas                    func(*bus.Link) streams.Replicas
	IsUp                        func(server string) (up, known bool)
}

// errJournalFull and errJournalWait are shared and must not be changed.
var (
	errJournalFull = status.Unavailable("too many connections wait to be written down on this node")
	errJournalWait = status.Unavailable("the connection could not be written down in time")
)

// Open is fabric.Fabric.OpenJournal.
func Open(cfg Config, node Node) (*Journal, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	j := newJournal(cfg, node)
	err := j.link.Open(node.Access)
	if err == nil {
		j.api, err = streams.NewJetStream(j.link.Connection, node.JetStreamDomain)
	}
	if err != nil {
		j.cancel(err)
		j.abandon(err)
		j.link.Close()
		return nil, fmt.Errorf("fabric: journal: %w", err)
	}
	j.newKeeper = func(stream, description string, want func(jetstream.StreamConfig) jetstream.StreamConfig) streams.Keeper {
		return streams.Keeper{Name: stream, Description: description, API: func() jetstream.JetStream { return j.api },
			Check: func() error { return streams.CheckVersion(j.link.Connection) }, Leads: node.Leads,
			Copies: cfg.Replicas, Replicas: node.Replicas(j.link), Want: want, Log: node.Log}
	}
	j.keeper = j.newKeeper(j.stream, "hawser: the account of connections", j.want)
	j.writes.Go(j.writeLoop)
	j.loops.Go(j.patienceLoop)
	j.loops.Go(j.keepLoop)
	return j, nil
}

func newJournal(cfg Config, node Node) *Journal {
	j := &Journal{
		cfg: cfg, node: node.ID, nonce: nuid.Next(), publisher: node.Publisher, isUp: node.IsUp, log: node.Log,
		stream: streams.Prefix(node.Prefix) + streams.JournalToken, prefix: streams.APIPrefix(node.JetStreamDomain), subject: "_" + node.Prefix + ".journal.",
		events: node.Prefix + ".event.", pace: rate.NewLimiter(rate.Limit(cfg.EventRate), cfg.EventRate),
		kick: make(chan struct{}, 1), again: make(chan struct{}, 1), impatient: make(chan struct{}, 1), doubt: make(chan struct{}, 1),
		scans: make(chan struct{}, maxScans), problem: errors.New("not looked at yet"),
	}
	j.link = &bus.Link{Name: "journal", Log: node.Log, Outage: node.Outage, InOrder: true, OnConnect: j.reconnected}
	j.unusable = node.Log.New(conditions.Kind{Began: "the journal cannot be written; connections are accounted for when it can",
		Over: "the journal is written again", Grace: conditions.DefaultGrace}, "stream", j.stream)
	j.link.OnSlow = func(*nats.Subscription) {}                     // the read is broken, and says so
	j.ctx, j.cancel = context.WithCancelCause(context.Background()) // a Journal is a lifetime: Close ends it
	j.writing, j.abandon = context.WithCancelCause(context.Background())
	return j
}

// Begin has connections that open from now on counted under a new incarnation
// of this node. Those that are open stay in their chapter until Restore.
func (j *Journal) Begin(incarnation uint64) {
	j.mu.Lock()
	j.current = &volume{incarnation: incarnation, subject: j.subjectOf(j.node, incarnation)}
	j.holds.begin()
	j.breaks = nil // of the chapter before
	j.mu.Unlock()
	nudge(j.kick)
}

// Open accounts for a connection; r is an open record without its number.
// done is called exactly once, on any goroutine, maybe before Open returns, and
// must not block: without an error when the connection may go on, because it
// is written down or has waited for that long enough; with an *Error of code
// 503 when it must not, as Require says. The ticket is for Shut; nil: the
// connection is not accounted for.
func (j *Journal) Open(r *clusterv1.JournalRecord, done func(error)) *Ticket {
	t := &Ticket{done: done, network: losses.NetworkOfText(r.GetRemote())}
	r.Kind = clusterv1.JournalKind_JOURNAL_KIND_OPEN
	j.mu.Lock()
	if j.opens >= j.cfg.Queue || j.ctx.Err() != nil {
		j.mu.Unlock()
		j.count.unrecorded.Add(1)
		done(j.refusal(errJournalFull))
		return nil
	}
	j.queue = append(j.queue, &unwritten{ticket: t, record: r})
	j.opens++
	futile := j.futile
	if futile {
		t.done = nil
	} else {
		j.waiting = append(j.waiting, waiter{t, time.Now().Add(j.cfg.Wait)})
	}
	first := len(j.waiting) == 1
	j.mu.Unlock()
	j.count.opened.Add(1)
	nudge(j.kick)
	switch {
	case futile:
		j.count.late.Add(1)
		done(nil)
	case first:
		nudge(j.impatient)
	}
	return t
}

// refusal is why with Require, and else nil.
func (j *Journal) refusal(why *status.Error) error {
	if j.cfg.Require {
		return why
	}
	return nil
}

// Shut ends the account of a connection; r is a close record without its
// number. It is called once for each ticket that is not nil, and returns at
// once. Closings are never refused: there are no more of them than openings.
func (j *Journal) Shut(t *Ticket, r *clusterv1.JournalRecord) {
	r.Kind = clusterv1.JournalKind_JOURNAL_KIND_CLOSE
	if losses.Counts(cause.Code(r.GetCause())) {
		r.Network = uint64(t.network)
	}
	j.count.closed.Add(1)
	j.mu.Lock()
	j.queue = append(j.queue, &unwritten{ticket: t, record: r})
	j.mu.Unlock()
	nudge(j.kick)
}

// Close writes what waits and a seal behind it, as long as ctx allows, and
// joins the goroutines. An error says how much was left; another node then
// closes those accounts.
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
	left := len(j.queue)
	j.mu.Unlock()
	if left > 0 {
		return fmt.Errorf("fabric: journal: %d records were not written; the leading node closes these accounts as node_lost", left)
	}
	return nil
}

// subjectOf is where an incarnation's batches are.
func (j *Journal) subjectOf(node string, incarnation uint64) string {
	return fmt.Sprintf("%s%s.%d", j.subject, node, incarnation)
}

// reconnected has everything tried at once.
func (j *Journal) reconnected() {
	nudge(j.again)
	nudge(j.doubt)
}

// nudge wakes a loop; one that is awake comes round again.
func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
