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
	"hawser/proto/support/wakeup"
)

// Extent describes the range of batches that the journal currently contains.
type Extent struct {
	Stream      string // identifies the JetStream stream, and changes if the stream is recreated
	First, Last uint64 // numbers of the first and last batch
	Restored    uint64 // number of the last batch that came from a backup, or 0
}

// Journal is the cluster's log of session events.
type Journal interface {
	// Extent returns the current extent of the journal.
	Extent(ctx context.Context) (Extent, error)
	// Follow calls fn for each batch in order, starting at the given batch number. It
	// returns when it reaches the end of the journal.
	Follow(ctx context.Context, from uint64, fn func(number uint64, b *clusterv1.JournalBatch) error) error
	// Tick appends a batch soon, even if there is nothing to record. It does not block.
	Tick()
}

// CheckpointStore stores one checkpoint for each receiver. All nodes share the store.
type CheckpointStore interface {
	// Load returns a receiver's checkpoint and its revision number. The revision number is
	// 0 if the checkpoint does not exist.
	Load(ctx context.Context, receiver string) (text []byte, number uint64, err error)
	// Save replaces the checkpoint and returns the new revision number. If the stored
	// revision no longer matches the given number, Save returns ErrConflict instead.
	Save(ctx context.Context, receiver string, text []byte, number uint64) (uint64, error)
}

// ErrConflict is returned when a checkpoint cannot be saved because another node or an
// operator has changed it.
var ErrConflict = errors.New("the delivery progress was changed by another node")

// Condition tracks an ongoing problem. It logs one line when the problem begins and another
// when it ends.
type Condition interface {
	// Report records the current error, or nil if the problem is not present.
	Report(err error, attrs ...any)
}

// Deps holds the dependencies of a Service. All exported fields are required.
type Deps struct {
	Node        string      // ID of this node
	IsLeader    func() bool // reports whether this node is the cluster leader, which sends all webhooks
	Journal     Journal
	Checkpoints CheckpointStore
	// Condition creates a tracker for an ongoing problem of the named webhook receiver. The
	// "began" parameter is the message to log when the problem begins.
	Condition func(began, receiver string) Condition
	Logger    *slog.Logger // must rate-limit repeated lines

	// These fields are for tests.
	capacity int         // maximum number of events in each receiver's queue; if 0, maxWaiting is used
	tls      *tls.Config // TLS settings; if nil, the system's root certificates are used
}

// Service delivers events to the receivers while this node is the cluster leader. It is
// safe for concurrent use.
type Service struct {
	deps    Deps
	changed chan struct{}                            // wakes Run; capacity 1, never closed
	directs atomic.Pointer[map[string]*directSender] // keyed by receiver name; replaced by Reload
	// paused is nil unless Pause is in effect. Run signals the channel once no journal events are being sent.
	paused atomic.Pointer[chan struct{}]

	tenants, formatted *tenantSender // for the tenants' receivers without and with a Format
	tenantDirects      *tenantDirects

	mu        sync.Mutex
	receivers []Receiver // guarded by mu
	// Guarded by mu; keyed by receiver name, including receivers that have been removed from the configuration.
	senders map[string]*sender
}

// sender delivers events to one receiver, or to all receivers of a tenantSender. It is reused
// each time this node becomes the leader.
type sender struct {
	receiver Receiver
	node     string
	journal  Journal
	marks    CheckpointStore
	log      *slog.Logger
	capacity int
	tls      *tls.Config
	*counts

	configured time.Time // when this node loaded the receiver's settings

	receiverDown, usersFailing, readFailing, saveFailing Condition

	mu      sync.Mutex // also guards the state of the current term
	current policy     // guarded by mu; nil unless this node is delivering events
}

// counts holds this node's cumulative delivery counters for one receiver.
type counts struct{ sent, failed, dead, lost, dropped atomic.Uint64 }

// leaderCheckInterval is how often Run checks whether this node is the leader.
// termRetryDelay is the delay before delivery to a receiver restarts after an error has
// stopped it.
const (
	leaderCheckInterval = ticks.Step
	termRetryDelay      = time.Second
)

// New returns a Service for the given receivers, which must already be validated.
func New(d Deps, receivers []Receiver) *Service {
	s := &Service{deps: d, changed: make(chan struct{}, 1), senders: make(map[string]*sender)}
	s.tenants, s.formatted = s.newTenantSender(plainReader), s.newTenantSender(formattedReader)
	s.tenantDirects = newTenantDirects(s.formatted.sender)
	s.directs.Store(new(map[string]*directSender))
	s.Reload(receivers)
	return s
}

// Reload replaces the receivers. Delivery to an unchanged receiver is not interrupted.
func (s *Service) Reload(receivers []Receiver) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.receivers = slices.Clone(receivers)
	for _, r := range receivers {
		old := s.senders[r.Name]
		if old != nil && reflect.DeepEqual(old.receiver, r) {
			continue
		}
		s.senders[r.Name] = s.newSender(r, old)
	}
	directs := make(map[string]*directSender)
	for _, r := range receivers {
		old := (*s.directs.Load())[r.Name]
		if old != nil && old.sender == s.senders[r.Name] {
			directs[r.Name] = old
		} else if r.Format != nil {
			directs[r.Name] = newDirectSender(s.senders[r.Name])
		}
	}
	s.directs.Store(&directs)
	wakeup.Send(s.changed)
}

// newSender returns a sender for r. If old is not nil, the new sender continues its counters and
// conditions.
func (s *Service) newSender(r Receiver, old *sender) *sender {
	next := &sender{
		receiver:   r,
		node:       s.deps.Node,
		journal:    s.deps.Journal,
		marks:      s.deps.Checkpoints,
		log:        s.deps.Logger,
		capacity:   cmp.Or(s.deps.capacity, maxWaiting),
		tls:        s.deps.tls,
		counts:     new(counts),
		configured: time.Now(),
	}
	if old != nil {
		next.counts = old.counts
		next.receiverDown = old.receiverDown
		next.usersFailing = old.usersFailing
		next.readFailing = old.readFailing
		next.saveFailing = old.saveFailing
	} else {
		next.receiverDown = s.deps.Condition("webhook receiver is down; events remain queued", r.Name)
		next.usersFailing = s.deps.Condition("webhook receiver is rejecting events for some users", r.Name)
		next.readFailing = s.deps.Condition("cannot read the session journal for webhook delivery", r.Name)
		next.saveFailing = s.deps.Condition("cannot save webhook delivery progress", r.Name)
	}
	return next
}

// runner is a sender, a directSender, a tenantSender or the tenantDirects.
type runner interface{ run(ctx context.Context) }

// desiredSenders returns the senders that should be running on this node now.
func (s *Service) desiredSenders(paused bool) map[string]runner {
	all := map[string]runner{formattedName + "/direct": s.tenantDirects}
	for name, d := range *s.directs.Load() {
		all[name+"/direct"] = d
	}
	if paused || !s.deps.IsLeader() {
		return all
	}
	for _, ts := range s.tenantSenders() {
		if ts.hasReceivers() {
			all[ts.receiver.Name] = ts
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.receivers {
		all[r.Name] = s.senders[r.Name]
	}
	return all
}

// Run delivers events until ctx is canceled.
func (s *Service) Run(ctx context.Context) {
	type running struct {
		sender runner
		stop   context.CancelFunc
		done   chan struct{}
	}
	active := make(map[string]*running)
	end := func(name string, r *running) {
		r.stop()
		<-r.done
		delete(active, name)
	}
	ticker := ticks.New(leaderCheckInterval)
	defer ticker.Stop()
	for {
		paused := s.paused.Load()
		wanted := s.desiredSenders(paused != nil)
		for name, r := range active {
			if wanted[name] != r.sender {
				r.stop() // stop all senders before waiting, because each may be slow to exit
			}
		}
		for name, r := range active {
			if wanted[name] != r.sender {
				end(name, r)
			}
		}
		if paused != nil {
			wakeup.Send(*paused)
		}
		for name, snd := range wanted {
			if active[name] == nil {
				term, stop := context.WithCancel(ctx)
				r := &running{snd, stop, make(chan struct{})}
				active[name] = r
				go func() { defer close(r.done); snd.run(term) }()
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

// run implements runner.
func (s *sender) run(ctx context.Context) { s.repeat(ctx, s.serveOperator) }

// repeat calls serve until ctx is canceled, restarting delivery whenever it stops.
func (s *sender) repeat(ctx context.Context, serve func(context.Context) error) {
	for {
		err := serve(ctx)
		if ctx.Err() != nil {
			s.receiverDown.Report(nil) // if the problem persists, the node that takes over delivery will report it
			s.usersFailing.Report(nil)
			s.readFailing.Report(nil)
			s.saveFailing.Report(nil)
			return
		}
		if !errors.Is(err, ErrConflict) {
			s.readFailing.Report(err)
		}
		delay := time.NewTimer(termRetryDelay)
		select {
		case <-ctx.Done():
		case <-delay.C:
		}
		delay.Stop()
	}
}

// Stats holds the totals for all receivers on this node.
type Stats struct {
	// Number of webhook events accepted by a receiver.
	Sent uint64 `metric:"hawser_webhook_sent_total"`
	// Number of failed webhook requests.
	Failed uint64 `metric:"hawser_webhook_failed_total"`
	// Number of undeliverable webhook events saved as dead letters.
	Dead uint64 `metric:"hawser_webhook_dead_total"`
	// Number of record batches that the session journal discarded before their webhook events were delivered.
	Lost uint64 `metric:"hawser_webhook_lost_total"`
	// Number of client_event and cache_miss events for Pusher webhooks that were discarded because the queue was full,
	// the retries expired or delivery was stopped.
	Dropped uint64 `metric:"hawser_webhook_dropped_total"`
	// Number of undelivered webhook events held in memory.
	Waiting int `metric:"hawser_webhook_waiting"`
	// Age of the oldest undelivered webhook event, in seconds.
	Oldest time.Duration `metric:"hawser_webhook_oldest_seconds"`
	// Number of webhook receivers that are not accepting any events.
	Down int `metric:"hawser_webhook_receivers_down"`
	// Number of users for whom a failed webhook delivery is waiting to be retried.
	Failing int `metric:"hawser_webhook_failing_users"`
	// Number of sessions, users and tenants whose webhook deliveries are failing.
	Backlogs int `metric:"hawser_webhook_backlogs"`
}

// Stats returns the current totals. The receivers of tenants do not count toward Oldest, Down,
// Failing and Backlogs, because an operator cannot repair them.
func (s *Service) Stats() Stats {
	all := Stats{Waiting: s.tenantDirects.waiting()}
	for _, ts := range s.tenantSenders() {
		ts.addStats(&all)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range *s.directs.Load() {
		all.Waiting += d.waiting()
	}
	for _, snd := range s.senders {
		snd.addStats(&all)
	}
	return all
}

func (s *sender) addStats(all *Stats) {
	all.Sent += s.sent.Load()
	all.Failed += s.failed.Load()
	all.Dead += s.dead.Load()
	all.Lost += s.lost.Load()
	all.Dropped += s.dropped.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		s.current.addGauges(all)
	}
}

// Status is the delivery status of a receiver, as last saved by the sending node.
type Status struct {
	Name, URL string
	Node      string    // the sending node; empty if delivery has never started
	Saved     time.Time // when this status was saved
	Waiting   int
	Oldest    time.Time // time of the oldest undelivered event; zero if there is none
	Down      string    // why the receiver is not accepting any events; empty if it is healthy
	DownSince time.Time
	Failing   string // describes the users whose events are failing, unless the receiver is down
	// Number of sessions, users or tenants whose events were left in the journal because delivery is failing.
	Backlogs  int
	Dead      int // number of dead letters
	Replaying int // number of dead letters that are being replayed
}

// Statuses returns the status of each receiver, in configuration order. The receivers of tenants
// follow, named TENANT/NAME, but only if they are failing or slow.
func (s *Service) Statuses(ctx context.Context) ([]Status, error) {
	s.mu.Lock()
	receivers := slices.Clone(s.receivers)
	s.mu.Unlock()
	all := []Status{}
	for _, r := range receivers {
		m, _, err := loadCheckpoint(ctx, s.deps.Checkpoints, r.Name)
		if err != nil {
			return nil, err
		}
		all = append(all, Status{
			Name:      r.Name,
			URL:       r.redactedURL(),
			Node:      m.Node,
			Saved:     m.Saved,
			Waiting:   m.Waiting,
			Oldest:    m.Oldest,
			Down:      m.Down,
			DownSince: m.DownSince,
			Failing:   m.Failing,
			Backlogs:  m.Deferred,
			Dead:      eventsIn(m.Dead),
			Replaying: eventsIn(m.Replay),
		})
	}
	for _, ts := range s.tenantSenders() {
		late, err := ts.listStatuses(ctx)
		if err != nil {
			return all, err
		}
		all = append(all, late...)
	}
	return all, nil
}

// ErrUnknown is returned if the named receiver is not in the configuration.
var ErrUnknown = errors.New("unknown webhook")

// replayTries is the number of times that Replay tries to update the checkpoint. An attempt
// can conflict with a write by the sending node, which saves the checkpoint every
// saveInterval.
const replayTries = 10

// Replay marks a receiver's dead letters for redelivery by the sending node, and returns
// the number of events. If the receiver is down, delivery is retried immediately.
func (s *Service) Replay(ctx context.Context, name string) (events int, err error) {
	s.mu.Lock()
	known := slices.ContainsFunc(s.receivers, func(r Receiver) bool { return r.Name == name })
	s.mu.Unlock()
	if !known {
		return 0, ErrUnknown
	}
	for range replayTries {
		m, number, err := loadCheckpoint(ctx, s.deps.Checkpoints, name)
		if err != nil || number == 0 {
			return 0, err
		}
		events = m.markForReplay(time.Now().UTC())
		_, err = s.deps.Checkpoints.Save(ctx, name, m.encode(), number)
		if !errors.Is(err, ErrConflict) {
			return events, err
		}
	}
	return 0, fmt.Errorf("webhook %s: cannot start the replay because the delivery progress keeps changing; try again",
		name)
}
