package history

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
)

// metadataEpoch is the stream metadata key whose value is changed to start a new epoch.
// This happens when a stream has reused sequence numbers or is retired.
const metadataEpoch = "hawser.epoch"

// A Stream is this node's view of the JetStream stream of one class. Its goroutine is
// streamLoop, which History.Stop waits for.
type Stream struct {
	// Immutable after newStream.
	Class  Class
	Name   string
	prefix string
	log    *conditions.Log
	broken *conditions.Condition
	now    func() time.Time
	kick   chan struct{} // wakes streamLoop; capacity 1, never closed
	// onChange is called on streamLoop when the epoch changes, before any waiters are
	// notified. It must not block.
	onChange func(*Stream)

	// Owned by streamLoop.
	retry  time.Duration // backoff after a failed check
	keeper streams.Keeper

	mu        sync.Mutex
	verified  bool   // epoch has been confirmed since the last invalidation
	epoch     string // empty until the first successful check
	created   time.Time
	info      jetstream.StreamState // as of the last successful check
	looked    time.Time             // time of the last successful check
	suspected time.Time             // when ScheduleCheck last triggered a check
	copies    streams.Copies        // as of the last successful check
	keeps     int64                 // message limit per channel, as of the last successful check
	problem   error                 // error from the last check, or nil
	failing   time.Time             // when checks started failing, excluding time without NATS
	asks      []ask
	knocks    int       // client publications waiting for a channel lookup
	uncounted uint64    // client publications that info may not include yet
	recounted time.Time // when recountIfFilling last triggered a check
	lost      bool      // sequence numbers were reused, so the epoch must change
	closed    bool
}

// CheckResult is the result of a successful stream check.
type View struct {
	epoch       string
	created     time.Time
	State       jetstream.StreamState
	copies      streams.Copies
	maxAge      time.Duration
	maxMessages int64 // per channel
}

func newStream(class Class, prefix string, log *conditions.Log) *Stream {
	s := &Stream{Class: class, Name: class.StreamName(prefix), prefix: prefix, log: log,
		kick: make(chan struct{}, 1), retry: streams.RetryFirst}
	s.keeper = streams.Keeper{Name: s.Name, Description: madeForChannels + class.Pattern, Copies: class.Replicas, Serves: serves, Log: log,
		Want: func(have jetstream.StreamConfig) jetstream.StreamConfig { return class.amend(have, prefix) }}
	s.broken = log.New(conditions.Kind{Began: "history stream unavailable", Over: "history stream available again",
		Grace: conditions.DefaultGrace}, "stream", s.Name)
	return s
}

const (
	// electionTime is how long a stream may need to elect a new leader. NATS holds the
	// election 4 to 9s after it last heard from the old leader. Waiters are kept during
	// this time. If the stream has been failing for longer, they fail after a single check.
	election = 10 * time.Second
	// waiterTimeout is the longest time that a waiter waits for a check. It is less than
	// the clients' 10s timeout, to leave time for the read that follows.
	patience = 8 * time.Second
	// maxCheckBackoff is the longest pause between failed checks. It is short because
	// waiters are delayed by it.
	retryMost = time.Second
)

// A waiter is a callback that is waiting for a stream check.
type ask struct {
	since time.Time
	fn    func(View, *status.Error)
}

// AfterCheck calls fn with the result of a stream check that starts after this call. fn is
// called once, normally on streamLoop, and must not block. It receives an error if the
// stream has been unusable for longer than an election takes.
func (s *Stream) Ask(fn func(View, *status.Error)) { s.askSince(s.now(), fn) }

// afterCheckSince is like AfterCheck, for a request that has been queued since the given
// time. While the stream is failing, it immediately fails a request that would time out
// before the next check starts.
func (s *Stream) askSince(since time.Time, fn func(View, *status.Error)) {
	const turn = streams.LookTimeout + retryMost // longest time until the next check starts
	late := s.now().Add(turn - patience)
	s.mu.Lock()
	if s.problem != nil && since.Before(late) {
		s.mu.Unlock()
		fn(View{}, status.ErrUnusable)
		return
	}
	if since.Before(late) {
		since = late
	}
	if s.closed {
		s.mu.Unlock()
		fn(View{}, status.ErrStopping)
		return
	}
	s.asks = append(s.asks, ask{since, fn})
	failing := s.problem != nil
	s.mu.Unlock()
	if !failing { // a failing loop retries on its own schedule
		s.wake()
	}
}

// withEpoch calls fn with the stream's epoch. It does so immediately if the epoch is
// verified, and otherwise after the next check. since has the same meaning as in
// afterCheckSince.
func (s *Stream) use(since time.Time, fn func(epoch string, err *status.Error)) {
	s.mu.Lock()
	epoch, known := s.epoch, s.verified && !s.closed
	s.mu.Unlock()
	if known {
		fn(epoch, nil)
		return
	}
	s.askSince(since, func(v View, err *status.Error) { fn(v.epoch, err) })
}

// Current returns the last known epoch and creation time of the stream. The epoch is empty
// until the first successful check.
func (s *Stream) Current() (epoch string, created time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.epoch, s.created
}

// messageLimit returns the maximum number of messages that the stream retains per channel.
func (s *Stream) limit() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keeps
}

// invalidate forces a check of the stream before its next use, for example after a
// reconnect.
func (s *Stream) doubt() {
	s.mu.Lock()
	s.verified = false
	s.mu.Unlock()
	s.wake()
}

// ScheduleCheck requests an early check of a stream that may be unhealthy. It triggers at
// most one check per second. It does nothing if the stream is already failing, because
// checks are then retried anyway.
func (s *Stream) Suspect() {
	s.mu.Lock()
	now := s.now()
	due := s.problem == nil && now.Sub(s.looked) >= time.Second && now.Sub(s.suspected) >= time.Second
	if due {
		s.suspected = now
	}
	s.mu.Unlock()
	if due {
		s.wake()
	}
}

// age returns the time since the last successful check.
func (s *Stream) age() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now().Sub(s.looked)
}

// End returns the stream's last sequence number as of the last successful check.
func (s *Stream) End() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.info.LastSeq
}

// maxReplicaLag is how long a replica is allowed to lag behind the state that the leader
// reported.
const lagMost = time.Second

// isBehind reports whether upTo is lower than the last sequence number that an earlier
// check found, for longer than replica lag can explain. This suggests that the stream has
// been recreated. On a subscribed channel, the sequence numbers of live messages reveal
// that sooner.
func (s *Stream) isBehind(upTo uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return upTo < s.info.LastSeq && s.now().Sub(s.looked) > lagMost
}

// MarkRewound records that the stream has reused a sequence number. This means that it has
// lost its latest messages, for example in a power failure. The next check starts a new
// epoch, unless the epoch has already changed. Positions in the old epoch are then
// rejected.
func (s *Stream) Rewound() {
	s.mu.Lock()
	s.lost, s.verified = true, false
	s.mu.Unlock()
	s.wake()
}

func (s *Stream) wake() {
	select {
	case s.kick <- struct{}{}:
	default:
	}
}

// streamLoop checks the stream periodically and whenever it is woken.
func (s *Stream) streamLoop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			s.close()
			return
		case <-s.kick:
		case <-timer.C:
		}
		timer.Reset(s.round(ctx))
	}
}

// runCheck performs one check and notifies the waiters that were registered before it
// started. Waiters that time out during the check fail early. runCheck returns the time
// until the next check.
func (s *Stream) round(ctx context.Context) time.Duration {
	var view View
	var err error
	looked := make(chan struct{})
	asks := s.takeAsks()
	go func() { defer close(looked); view, err = s.look(ctx) }()
	for {
		asks = s.expire(asks)
		select {
		case <-looked:
			return s.conclude(asks, view, err)
		case <-time.After(s.oldest(asks)):
		}
	}
}

// expireWaiters fails the waiters that have timed out and returns the others.
func (s *Stream) expire(asks []ask) []ask {
	now := s.now()
	return slices.DeleteFunc(asks, func(a ask) bool {
		over := now.Sub(a.since) >= patience
		if over {
			a.fn(View{}, status.ErrUnusable)
		}
		return over
	})
}

// timeUntilExpiry returns the time until the first waiter times out.
func (s *Stream) oldest(asks []ask) time.Duration {
	left, now := patience, s.now()
	for _, a := range asks {
		left = min(left, patience-now.Sub(a.since))
	}
	return left
}

// takeWaiters removes and returns the waiters for the next check.
func (s *Stream) takeAsks() []ask {
	s.mu.Lock()
	defer s.mu.Unlock()
	asks := s.asks
	s.asks = nil
	return asks
}

// finishCheck records the result of a check and notifies the waiters. It returns the time
// until the next check.
func (s *Stream) conclude(asks []ask, view View, err error) time.Duration {
	var why *status.Error // clients get a generic error, since they cannot act on details
	if err == nil {
		s.note(view)
	} else {
		asks = s.fail(err, asks)
		why = status.ErrUnusable
	}
	for _, a := range asks {
		a.fn(view, why)
	}
	if err == nil {
		s.retry = streams.RetryFirst
		return view.copies.NextLook()
	}
	wait := s.retry
	s.retry = min(2*s.retry, retryMost)
	return wait
}

// recordSuccess stores the result of a successful check and reports a change of epoch.
func (s *Stream) note(v View) {
	s.mu.Lock()
	before := s.epoch
	s.uncounted -= min(s.uncounted, v.State.LastSeq-s.info.LastSeq) // wraps around if the stream was recreated
	s.epoch, s.created, s.info, s.keeps = v.epoch, v.created, v.State, v.maxMessages
	s.verified, s.problem, s.looked = true, nil, s.now()
	s.copies = v.copies
	late := len(s.asks) > 0 // waiters added during a retry did not wake the loop
	s.mu.Unlock()
	s.broken.Report(nil)
	if late {
		s.wake()
	}
	if before != "" && before != v.epoch {
		s.log.Warn("history lost because the stream was recreated or reset; notifying clients", "stream", s.Name)
		s.onChange(s)
	}
}

// recordFailure records a failed check. It requeues the waiters that can wait for the next
// check, and returns the others.
func (s *Stream) fail(err error, asks []ask) (ended []ask) {
	linked := !errors.Is(err, streams.ErrNotLinked)
	s.mu.Lock()
	now := s.now()
	if s.problem == nil || errors.Is(s.problem, streams.ErrNotLinked) {
		s.failing = now // NATS may have just come back and may need an election
	}
	s.problem, s.verified = err, false
	for _, a := range asks {
		if linked && !s.closed && now.Sub(s.failing) < election && now.Sub(a.since) < patience {
			s.asks = append(s.asks, a)
		} else {
			ended = append(ended, a)
		}
	}
	s.mu.Unlock()
	if linked {
		s.broken.Report(err)
	}
	return ended
}

// close fails all current and future waiters with ErrStopping.
func (s *Stream) close() {
	s.mu.Lock()
	asks := s.asks
	s.asks, s.closed = nil, true
	s.mu.Unlock()
	for _, a := range asks {
		a.fn(View{}, status.ErrStopping)
	}
}

// fetchState reads the stream's state. On the leader node, it also creates or updates the
// stream.
func (s *Stream) look(ctx context.Context) (View, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.LookTimeout)
	defer cancel()
	info, err := s.keeper.Look(ctx, s.now())
	if err == nil {
		info, err = s.renew(ctx, info)
	}
	if err != nil {
		return View{}, err
	}
	return View{
		epoch: Epoch(info), created: info.Created, State: info.State, copies: s.keeper.CopiesAt(info, s.now()),
		maxAge: info.Config.MaxAge, maxMessages: info.Config.MaxMsgsPerSubject,
	}, nil
}

// renewEpoch starts a new epoch if the stream has reused sequence numbers, unless the epoch
// has already changed.
func (s *Stream) renew(ctx context.Context, info *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
	s.mu.Lock()
	lost, before := s.lost, s.epoch
	s.mu.Unlock()
	if !lost {
		return info, nil
	}
	if before == Epoch(info) {
		changed, err := s.keeper.Update(ctx, renewed(info.Config))
		if err != nil {
			return nil, err
		}
		info = changed
		s.log.Error("history stream lost its latest messages and reused sequence numbers; a NATS server may have lost power", "stream", s.Name)
	}
	s.mu.Lock()
	s.lost = false
	s.mu.Unlock()
	return info, nil
}

// Epoch returns the epoch of a stream. The epoch changes when the stream is recreated or
// has lost messages.
func Epoch(info *jetstream.StreamInfo) string {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%s %d %s", info.Config.Name, info.Created.UnixNano(), info.Config.Metadata[metadataEpoch])
	return strconv.FormatUint(h.Sum64(), 36)
}

// Report returns the state of the stream for display to operators.
func (s *Stream) Report() StreamState {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := StreamState{
		Pattern: s.Class.Pattern, Stream: s.Name, Epoch: s.epoch,
		Messages: s.info.Msgs, Bytes: s.info.Bytes, FirstSeq: s.info.FirstSeq, LastSeq: s.info.LastSeq, Copies: s.copies,
	}
	switch {
	case s.problem != nil:
		r.Err = s.problem
	case s.epoch == "":
		r.Err = status.ErrNoStream
	}
	return r
}
