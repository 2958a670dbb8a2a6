package webhook

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// Extent is what a journal has.
type Extent struct {
	Stream      string // distinguishes it from another one that had its place before
	First, Last uint64 // numbers of its batches
}

// Journal is where all nodes write down what happens to sessions.
type Journal interface {
	// Extent says what there is now.
	Extent(ctx context.Context) (Extent, error)
	// Follow calls fn for each batch from a number on, in order, and returns at the end.
	Follow(ctx context.Context, from uint64, fn func(number uint64, b *clusterv1.JournalBatch) error) error
}

// Marks keeps a text for each receiver, for all nodes.
type Marks interface {
	// Load returns the text with its number; 0: there is none.
	Load(ctx context.Context, receiver string) (text []byte, number uint64, err error)
	// Save replaces the text that has the number. ErrOvertaken: it has another by now.
	Save(ctx context.Context, receiver string, text []byte, number uint64) (uint64, error)
}

// ErrOvertaken is returned by Marks.Save when another node has saved meanwhile, or an
// operator.
var ErrOvertaken = errors.New("another node sends now")

// Condition is something that is wrong for a while, and gets a line in the log when it
// begins and when it is over.
type Condition interface {
	// Report says what is wrong now; nil: nothing.
	Report(err error, attrs ...any)
}

// Deps are the dependencies of a Service. All exported fields are required.
type Deps struct {
	Node    string      // id of this node
	Leads   func() bool // this node sends
	Journal Journal
	Marks   Marks
	// Condition makes one about a receiver, with the line for its begin.
	Condition func(began, receiver string) Condition
	Logger    *slog.Logger // it bounds lines that repeat

	// Tests can set these.
	capacity int         // of each queue; 0 means maxWaiting
	tls      *tls.Config // nil means the system's roots
}

// Service sends events to receivers while this node is the one that does. Its methods
// may be called from any goroutine.
type Service struct {
	deps    Deps
	changed chan struct{} // to Run; capacity 1, never closed

	mu        sync.Mutex
	receivers []Receiver         // guarded by mu
	senders   map[string]*sender // guarded by mu; by name, also of receivers that are gone
}

// sender sends to one receiver, term by term.
type sender struct {
	receiver Receiver
	node     string
	journal  Journal
	marks    Marks
	log      *slog.Logger
	capacity int
	tls      *tls.Config
	current  atomic.Pointer[term]
	*counts

	silent, refuses, unread, lagging Condition
}

// counts are of all terms of a receiver on this node.
type counts struct{ sent, failed, dead, lost atomic.Uint64 }

// leadEvery is how often Run asks whether this node sends, and restTerm how long it
// waits after a term that failed.
const (
	leadEvery = ticks.Step
	restTerm  = time.Second
)

// New returns a service for some receivers, which are valid.
func New(d Deps, receivers []Receiver) *Service {
	s := &Service{deps: d, changed: make(chan struct{}, 1), senders: make(map[string]*sender)}
	s.Reload(receivers)
	return s
}

// Reload replaces the receivers. One that stays as it is goes on undisturbed.
func (s *Service) Reload(receivers []Receiver) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.receivers = slices.Clone(receivers)
	for _, r := range receivers {
		old := s.senders[r.Name]
		if old != nil && reflect.DeepEqual(old.receiver, r) {
			continue
		}
		next := &sender{receiver: r, node: s.deps.Node, journal: s.deps.Journal, marks: s.deps.Marks, log: s.deps.Logger,
			capacity: cmp.Or(s.deps.capacity, maxWaiting), tls: s.deps.tls, counts: new(counts)}
		if old != nil {
			next.counts, next.silent, next.refuses, next.unread, next.lagging = old.counts, old.silent, old.refuses, old.unread, old.lagging
		} else {
			next.silent = s.deps.Condition("a webhook receiver accepts no events; they stay queued", r.Name)
			next.refuses = s.deps.Condition("a webhook receiver rejects the events of some users", r.Name)
			next.unread = s.deps.Condition("the journal cannot be read for a webhook", r.Name)
			next.lagging = s.deps.Condition("it cannot be saved how far a webhook is", r.Name)
		}
		s.senders[r.Name] = next
	}
	nudge(s.changed)
}

// wanted are the senders of this node now.
func (s *Service) wanted() map[string]*sender {
	all := make(map[string]*sender)
	if !s.deps.Leads() {
		return all
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.receivers {
		all[r.Name] = s.senders[r.Name]
	}
	return all
}

// Run sends until ctx ends.
func (s *Service) Run(ctx context.Context) {
	type running struct {
		sender *sender
		stop   context.CancelFunc
		done   chan struct{}
	}
	active := make(map[string]*running)
	end := func(name string, r *running) {
		r.stop()
		<-r.done
		delete(active, name)
	}
	ticker := ticks.New(leadEvery)
	defer ticker.Stop()
	for {
		wanted := s.wanted()
		for name, r := range active {
			if wanted[name] != r.sender {
				r.stop() // all at once: each may take its time
			}
		}
		for name, r := range active {
			if wanted[name] != r.sender {
				end(name, r)
			}
		}
		for name, one := range wanted {
			if active[name] == nil {
				term, stop := context.WithCancel(ctx)
				r := &running{one, stop, make(chan struct{})}
				active[name] = r
				go func() { defer close(r.done); one.run(term) }()
			}
		}
		select {
		case <-ctx.Done():
			for _, r := range active {
				r.stop()
			}
			for name, r := range active {
				end(name, r)
			}
			return
		case <-s.changed:
		case <-ticker.C:
		}
	}
}

// run serves term after term until ctx ends.
func (s *sender) run(ctx context.Context) {
	for {
		err := s.serve(ctx)
		if ctx.Err() != nil {
			s.silent.Report(nil) // it is for another node to say
			s.refuses.Report(nil)
			s.unread.Report(nil)
			s.lagging.Report(nil)
			return
		}
		if !errors.Is(err, ErrOvertaken) {
			s.unread.Report(err)
		}
		rest := time.NewTimer(restTerm)
		select {
		case <-ctx.Done():
		case <-rest.C:
		}
		rest.Stop()
	}
}

// Stats are the figures of all receivers on this node.
type Stats struct {
	Sent     uint64        // events that a receiver took
	Failed   uint64        // requests that none took
	Dead     uint64        // events that were given up
	Lost     uint64        // batches that the journal forgot before they were read
	Waiting  int           // events in memory that wait
	Oldest   time.Duration // age of the oldest of them
	Down     int           // receivers that take nothing
	Failing  int           // users whose events fail
	Backlogs int           // failing sessions, users or tenants whose further events wait in the journal
}

// Stats returns the figures.
func (s *Service) Stats() (all Stats) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.senders {
		all.Sent, all.Failed = all.Sent+one.sent.Load(), all.Failed+one.failed.Load()
		all.Dead, all.Lost = all.Dead+one.dead.Load(), all.Lost+one.lost.Load()
		t := one.current.Load()
		if t == nil {
			continue
		}
		t.mu.Lock()
		all.Waiting += t.queue.len()
		if e := t.queue.oldest(); e != nil {
			all.Oldest = max(all.Oldest, now.Sub(e.time))
		}
		all.Failing, all.Backlogs = all.Failing+len(t.queue.failing), all.Backlogs+len(t.backlogs)
		if t.queue.down != nil {
			all.Down++
		}
		t.mu.Unlock()
	}
	return all
}

// Status is how a receiver is, as the node that sends saved it.
type Status struct {
	Name, URL string
	Node      string    // that sends; "": none has yet
	Saved     time.Time // when this was so
	Waiting   int
	Oldest    time.Time // when the oldest event that waits happened; zero: none waits
	Down      string    // why it takes nothing; "": it does
	DownSince time.Time
	Failing   string // whose events fail while the receiver is not down
	Backlogs  int    // failing sessions, users or tenants whose further events wait in the journal
	Dead      int    // events that were given up
	Replaying int    // events that were, and are sent after all
}

// Statuses returns all receivers, in the order of the configuration.
func (s *Service) Statuses(ctx context.Context) ([]Status, error) {
	s.mu.Lock()
	receivers := slices.Clone(s.receivers)
	s.mu.Unlock()
	all := []Status{}
	for _, r := range receivers {
		one := Status{Name: r.Name, URL: r.shown()}
		text, number, err := s.deps.Marks.Load(ctx, r.Name)
		if err != nil {
			return nil, err
		}
		if number > 0 {
			m, err := parseMark(text)
			if err != nil {
				return nil, err
			}
			one.Node, one.Saved, one.Waiting, one.Oldest, one.Down, one.DownSince = m.Node, m.Saved, m.Waiting, m.Oldest, m.Down, m.DownSince
			one.Failing, one.Backlogs = m.Failing, m.Deferred
			one.Dead, one.Replaying = eventsIn(m.Dead), eventsIn(m.Replay)
		}
		all = append(all, one)
	}
	return all, nil
}

// ErrUnknown is returned for a receiver that the configuration does not have.
var ErrUnknown = errors.New("no webhook has this name")

// replayTries bounds how often the mark is read again, as its node saves it once in
// saveEvery.
const replayTries = 10

// Replay has the dead letters of a receiver sent again, by the node that sends, and
// returns how many events they are. A receiver that is down is tried at once.
func (s *Service) Replay(ctx context.Context, name string) (events int, err error) {
	s.mu.Lock()
	known := slices.ContainsFunc(s.receivers, func(r Receiver) bool { return r.Name == name })
	s.mu.Unlock()
	if !known {
		return 0, ErrUnknown
	}
	for range replayTries {
		text, number, err := s.deps.Marks.Load(ctx, name)
		if err != nil || number == 0 {
			return 0, err
		}
		m, err := parseMark(text)
		if err != nil {
			return 0, err
		}
		events = m.replay(time.Now().UTC())
		if _, err = s.deps.Marks.Save(ctx, name, m.text(), number); !errors.Is(err, ErrOvertaken) {
			return events, err
		}
	}
	return 0, fmt.Errorf("webhook %s: its mark changes all the time: try again", name)
}
