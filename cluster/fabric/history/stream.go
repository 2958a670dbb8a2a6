package history

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/tenants"
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

// metadataEpoch is the stream metadata key whose value is changed to start a new epoch.
// This happens when a stream has reused sequence numbers, is retired, or regains channels
// from an earlier class in a cluster that has never stored its settings.
const metadataEpoch = "hawser.epoch"

// A Stream is this node's view of the JetStream stream for one channel class, which is either
// shared or belongs to one tenant. It runs one goroutine, streamLoop, which History.Stop waits for.
type Stream struct {
	// Immutable after newStream.
	Name        string
	rule        *atomic.Pointer[rule] // common to all streams of the class
	intake      string                // prefix of the stream's subjects if it is indirect
	isVersioned func() bool           // see Config.IsVersioned
	stop        context.CancelFunc    // ends streamLoop; set by startStream
	prefix      string
	log         *conditions.Log
	broken      *conditions.Condition
	now         func() time.Time
	kick        chan struct{} // wakes streamLoop; capacity 1, never closed
	// onChange is called on streamLoop when the epoch changes, before any waiters are
	// notified. It must not block.
	onChange func(*Stream)
	// beforeCheck is called before each check.
	beforeCheck func(*Stream)
	// Set only for a shared stream. See History.Of for the streams that refuse all operations.
	hasTenants             func() bool
	onSeparated, onRouting func()
	forRemoved, forUnknown *Stream
	registry               *tenants.Registry // nil if there are never any tenants
	// Not set for a shared stream.
	shared *Stream
	own    *ownership // nil if the stream refuses all operations

	limit     atomic.Int64 // see MaxBytes
	separated atomic.Bool  // a check has found metadataTenants
	// fence is nil until a shared stream has been checked. renewing is the fence for which
	// ConfirmWrite has requested the next check.
	fence, renewing atomic.Pointer[fence]
	layout          atomic.Pointer[layout]    // nil until a shared history stream has been checked
	absences        atomic.Pointer[[]absence] // nil until the stream has been checked
	// Differs from rule until a check has found a change in effect; nil if the class is new.
	applied atomic.Pointer[rule]
	removed atomic.Bool // no class uses the shared stream any longer

	isUnreadable atomic.Bool   // see Reader.Repeat
	floors       atomic.Uint64 // see SetFloorCount

	term streams.Term

	// Owned by streamLoop.
	retry  time.Duration // backoff after a failed check
	keeper streams.Keeper

	mu          sync.Mutex
	verified    bool   // true if the epoch has been confirmed since the last call to invalidate
	epoch       string // the stream's epoch; empty until the first successful check
	created     time.Time
	info        jetstream.StreamState // stream state as of the last successful check
	checkedAt   time.Time             // time of the last successful check
	scheduledAt time.Time             // when ScheduleCheck last triggered a check
	replicas    streams.ReplicaSet    // the stream's replicas as of the last successful check
	leadership  streams.Leadership    // as of the last successful check
	maxMessages int64                 // message limit per channel, as of the last successful check
	hasRoom     bool                  // see streams.HasRoom; as of the last successful check
	raises      raises                // as of the last successful check
	readFloors  floors
	// The last sequence number when a check last found the stream at its byte limit, or 0.
	fullAt       uint64
	problem      error     // error from the last check, or nil
	failingSince time.Time // when checks started failing, excluding any NATS outage
	waiters      []waiter
	lookups      int       // client publications waiting for a channel lookup
	uncounted    uint64    // number of client publications that s.info may not include yet
	recountedAt  time.Time // when recountIfFilling last triggered a check
	writes       stateWrites
	lostEpoch    string // the epoch that the next check must end, if any; see ReportLoss
	closed       bool
	refusal      *status.Error // see Refusal
}

// CheckResult is the result of a successful stream check.
type CheckResult struct {
	epoch       string
	created     time.Time
	State       jetstream.StreamState
	Replicas    streams.ReplicaSet
	leadership  streams.Leadership
	maxAge      time.Duration
	maxBytes    int64
	separated   bool  // the stream has metadataTenants
	endedWrites int64 // stateWrites.ended when the check started
	maxMessages int64 // maximum number of messages retained per channel
	raised      raisedLimit
	raises      raises
	applied     *rule // nil unless the stream has the configuration of its class
}

// newStream returns the shared stream of class i.
func newStream(classes Classes, i int, prefix string, log *conditions.Log) *Stream {
	class := classes[i]
	r := new(atomic.Pointer[rule])
	r.Store(classes.ruleOf(i))
	s := newNamedStream(r, class.StreamName(prefix), prefix, log)
	s.intake = class.IndirectPrefix(prefix)
	apply := s.applyShared
	if class.IsState() {
		s.intake, apply = stateRoot(prefix)+class.streamToken()+".", s.applyState
	}
	s.keeper.Want = func(have jetstream.StreamConfig) jetstream.StreamConfig { return s.applyFence(apply(have)) }
	return s
}

func newNamedStream(r *atomic.Pointer[rule], name, prefix string, log *conditions.Log) *Stream {
	class := r.Load().Class
	s := &Stream{
		rule:        r,
		Name:        name,
		prefix:      prefix,
		log:         log,
		kick:        make(chan struct{}, 1),
		retry:       checkBackoff.First,
		hasTenants:  func() bool { return false },
		isVersioned: func() bool { return false },
		beforeCheck: func(*Stream) {},
		onRouting:   func() {},
	}
	s.applied.Store(r.Load())
	s.limit.Store(class.MaxBytes())
	s.keeper = streams.Keeper{
		Name:         s.Name,
		Description:  descriptionPrefix + class.Pattern,
		ReplicaCount: class.Replicas,
		IsUsable:     isUsable,
		Log:          log,
	}
	s.broken = log.New(conditions.Kind{
		Began: class.contents() + " stream unavailable",
		Over:  class.contents() + " stream available again",
		Grace: conditions.DefaultGrace,
	}, "stream", s.Name)
	return s
}

const (
	// electionTime is how long a stream may take to elect a new leader. NATS starts the
	// election 4s to 9s after the last message from the old leader. Until a stream has been
	// failing for electionTime, a failed check leaves the waiting callbacks queued. After
	// that, they receive an error after a single failed check.
	electionTime = 10 * time.Second
	// waiterTimeout is how long a callback may wait for a stream check. It is less than the
	// clients' 10s timeout, to leave time for the read that follows.
	waiterTimeout = 8 * time.Second
)

// checkBackoff is the pause between failed checks. Its maximum is short because the
// pause delays the callbacks that are waiting for a check.
var checkBackoff = backoff.Policy{First: streams.Backoff.First, Max: time.Second}

// A waiter is a callback that is waiting for a stream check.
type waiter struct {
	since time.Time
	fn    func(CheckResult, *status.Error)
}

// AfterCheck calls fn with the result of a stream check that starts after this call. fn is
// called once, normally on streamLoop, and must not block. fn receives an error if the
// stream has been unusable for longer than electionTime.
func (s *Stream) AfterCheck(fn func(CheckResult, *status.Error)) { s.afterCheckSince(s.now(), fn) }

// afterCheckSince is like AfterCheck, but for a request that has been queued since the
// given time. While the stream is failing, the request fails immediately if it would time
// out before the next check starts.
func (s *Stream) afterCheckSince(since time.Time, fn func(CheckResult, *status.Error)) {
	turn := streams.CheckTimeout + checkBackoff.Max // longest time until the next check starts
	late := s.now().Add(turn - waiterTimeout)
	s.mu.Lock()
	if s.problem != nil && since.Before(late) && s.refusal == nil {
		s.mu.Unlock()
		fn(CheckResult{}, status.ErrUnusable)
		return
	}
	if since.Before(late) {
		since = late
	}
	if s.closed {
		why := s.closeError()
		s.mu.Unlock()
		fn(CheckResult{}, why)
		return
	}
	s.waiters = append(s.waiters, waiter{since, fn})
	failing := s.problem != nil
	s.mu.Unlock()
	if !failing { // streamLoop needs no wakeup while the stream is failing, because it retries by itself
		s.wake()
	}
}

// withEpoch calls fn with the stream's epoch. It does so immediately if the epoch is
// verified, and otherwise after the next check. For the "since" parameter, see
// afterCheckSince.
func (s *Stream) withEpoch(since time.Time, fn func(epoch string, err *status.Error)) {
	s.mu.Lock()
	epoch, known := s.epoch, s.verified && !s.closed
	s.mu.Unlock()
	if known {
		fn(epoch, nil)
		return
	}
	s.afterCheckSince(since, func(v CheckResult, err *status.Error) { fn(v.epoch, err) })
}

// Current returns the last known epoch and creation time of the stream. The epoch is empty
// until the first successful check.
func (s *Stream) Current() (epoch string, created time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.epoch, s.created
}

// messageLimit returns the maximum number of messages that the stream retains per channel.
func (s *Stream) messageLimit() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.maxMessages
}

// invalidate forces a check of the stream before its next use, for example after a
// reconnect.
func (s *Stream) invalidate() {
	s.keeper.Inquiry.Reset()
	s.mu.Lock()
	s.verified = false
	s.mu.Unlock()
	s.wake()
}

// ScheduleCheck requests an early check of a stream that may be unhealthy. It triggers at
// most one check per second. It does nothing if the stream is already failing, because
// checks are then retried anyway.
func (s *Stream) ScheduleCheck() {
	s.mu.Lock()
	now := s.now()
	due := s.problem == nil && now.Sub(s.checkedAt) >= time.Second && now.Sub(s.scheduledAt) >= time.Second
	if due {
		s.scheduledAt = now
	}
	s.mu.Unlock()
	if due {
		s.wake()
	}
}

// timeSinceCheck returns the time since the last successful check.
func (s *Stream) timeSinceCheck() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now().Sub(s.checkedAt)
}

// End returns the stream's last sequence number as of the last successful check.
func (s *Stream) End() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.info.LastSeq
}

// maxReplicaLag is how long a replica may take to catch up with the state reported by the
// stream's leader.
const maxReplicaLag = time.Second

// isBehind reports whether upTo is lower than the last sequence number found by the
// previous check. It returns false if that check is so recent that replica lag could
// explain the difference. A true result suggests that the stream has been recreated. On a
// subscribed channel, the sequence numbers of live messages reveal a recreated stream
// sooner.
func (s *Stream) isBehind(upTo uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return upTo < s.info.LastSeq && s.now().Sub(s.checkedAt) > maxReplicaLag
}

func (s *Stream) wake() {
	wakeup.Send(s.kick)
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
		timer.Reset(s.runCheck(ctx))
	}
}

// runCheck checks the stream once and notifies the callbacks that were queued before the
// check started. A callback that times out during the check receives an error immediately.
// runCheck returns the time until the next check.
func (s *Stream) runCheck(ctx context.Context) time.Duration {
	var view CheckResult
	var err error
	looked := make(chan struct{})
	asks := s.takeWaiters()
	go func() {
		defer close(looked)
		err = s.AskLeader(ctx, func(ctx context.Context) (err error) {
			view, err = s.fetchState(ctx)
			return err
		})
	}()
	for {
		asks = s.expireWaiters(asks)
		select {
		case <-looked:
			return s.finishCheck(asks, view, err)
		case <-time.After(s.timeUntilExpiry(asks)):
		}
	}
}

// expireWaiters passes an error to the waiting callbacks that have timed out. It returns
// the remaining callbacks.
func (s *Stream) expireWaiters(asks []waiter) []waiter {
	now := s.now()
	return slices.DeleteFunc(asks, func(a waiter) bool {
		over := now.Sub(a.since) >= waiterTimeout
		if over {
			a.fn(CheckResult{}, status.ErrUnusable)
		}
		return over
	})
}

// timeUntilExpiry returns the time until the first waiting callback times out.
func (s *Stream) timeUntilExpiry(asks []waiter) time.Duration {
	left, now := waiterTimeout, s.now()
	for _, a := range asks {
		left = min(left, waiterTimeout-now.Sub(a.since))
	}
	return left
}

// takeWaiters removes and returns the callbacks that are waiting for the next stream check.
func (s *Stream) takeWaiters() []waiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	asks := s.waiters
	s.waiters = nil
	return asks
}

// finishCheck records the result of a check and notifies the waiters. It returns the time
// until the next check.
func (s *Stream) finishCheck(asks []waiter, view CheckResult, err error) time.Duration {
	var why *status.Error // clients receive a generic error, because they cannot act on the details
	if err == nil {
		s.recordSuccess(view)
	} else {
		asks = s.recordFailure(err, asks)
		why = status.ErrUnusable
	}
	for _, a := range asks {
		a.fn(view, why)
	}
	if err == nil {
		s.retry = checkBackoff.First
		if s.isSwitching() {
			return switchCheck
		}
		if s.own != nil && view.Replicas.HasAbsent() {
			return streams.CheckEvery // there may be hundreds, and States notices when the server returns
		}
		return view.Replicas.NextCheck()
	}
	wait := s.retry
	s.retry = checkBackoff.Next(s.retry)
	return wait
}

// recordSuccess stores the result of a successful check and reports a change of epoch.
func (s *Stream) recordSuccess(v CheckResult) {
	s.mu.Lock()
	before := s.epoch
	s.recordSize(v)
	if s.raises = v.raises; before != v.epoch {
		s.readFloors = floors{}
	}
	if !s.verified { // the node may have missed a purge
		s.readFloors.minLast = v.State.LastSeq
	}
	// The difference wraps around if the stream was recreated.
	s.uncounted -= min(s.uncounted, v.State.LastSeq-s.info.LastSeq)
	s.epoch, s.created, s.info, s.maxMessages = v.epoch, v.created, v.State, v.maxMessages
	s.hasRoom = streams.HasRoom(v.State.Bytes, v.maxBytes)
	s.verified, s.problem, s.checkedAt = true, nil, s.now()
	s.replicas, s.leadership, s.writes.checked = v.Replicas, v.leadership, v.endedWrites
	if s.own != nil {
		if v.maxBytes > s.own.reserved && s.own.reserved > 0 {
			s.own.stuckAt = time.Time{}
		}
		s.own.reserved = v.maxBytes
	}
	late := len(s.waiters) > 0 // callbacks that were queued during a retry did not wake streamLoop
	s.mu.Unlock()
	s.broken.Report(nil)
	if s.separated.Swap(v.separated) != v.separated {
		s.onSeparated()
	}
	if v.applied != nil {
		s.applied.Store(v.applied)
	}
	if late {
		s.wake()
	}
	if before != "" && before != v.epoch {
		s.log.Warn(s.Class().contents()+" lost because the stream was recreated or reset; notifying clients",
			"stream", s.Name)
		s.onChange(s)
	}
}

// recordFailure records a failed stream check. It requeues the callbacks that can wait for
// the next check and returns the remaining callbacks.
func (s *Stream) recordFailure(err error, asks []waiter) (ended []waiter) {
	linked := !errors.Is(err, streams.ErrNotConnected)
	s.mu.Lock()
	now := s.now()
	if s.problem == nil || errors.Is(s.problem, streams.ErrNotConnected) {
		s.failingSince = now // NATS may have just recovered and may still have to elect a leader
	}
	s.problem, s.verified = err, false
	for _, a := range asks {
		if linked && !s.closed && now.Sub(s.failingSince) < electionTime && now.Sub(a.since) < waiterTimeout {
			s.waiters = append(s.waiters, a)
		} else {
			ended = append(ended, a)
		}
	}
	removed := s.refusal != nil
	s.mu.Unlock()
	if linked && !removed {
		s.broken.Report(err)
	}
	return ended
}

// isFailingBriefly reports whether checks have been failing for less than electionTime.
func (s *Stream) isFailingBriefly() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problem != nil && s.now().Sub(s.failingSince) < electionTime
}

// close passes an error to all waiting callbacks, and to any that are added later.
func (s *Stream) close() {
	s.mu.Lock()
	asks, why := s.waiters, s.closeError()
	s.waiters, s.closed = nil, true
	s.mu.Unlock()
	if why != status.ErrStopping {
		s.broken.Report(nil)
	}
	for _, a := range asks {
		a.fn(CheckResult{}, why)
	}
}

// fetchState reads the stream's state. On the leader node, it also creates or updates the
// stream.
func (s *Stream) fetchState(ctx context.Context) (CheckResult, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	s.beforeCheck(s)
	ended, asked := s.endedWrites(), time.Now()
	r := s.rule.Load()
	s.keeper.ReplicaCount, s.keeper.IsBeingCreated = r.Replicas, s.applied.Load() == nil
	info, err := s.reconcile(ctx)
	if err == nil && streams.MayBeReplaced(info.Cluster) {
		// Its last sequence number would look like a loss of messages.
		err = fmt.Errorf("stream %s %w that is in contact with a majority of its replicas",
			s.Name, streams.ErrLeaderless)
	}
	if err == nil {
		info, err = s.renewEpoch(ctx, info)
	}
	if err != nil {
		return CheckResult{}, err
	}
	s.recordLayout(info.Config)
	s.recordAbsences(info.Config)
	if !s.isInEffect(r, info.Config) {
		r = nil
	}
	if s.registry != nil {
		s.recordFence(asked, info.Config.Metadata[metadataFenced])
	}
	return CheckResult{
		epoch:       Epoch(info),
		created:     streams.Created(info),
		State:       info.State,
		Replicas:    s.keeper.ReplicaSetAt(info, s.now()),
		leadership:  streams.LeadershipOf(info),
		maxAge:      info.Config.MaxAge,
		maxMessages: info.Config.MaxMsgsPerSubject,
		endedWrites: ended,
		maxBytes:    info.Config.MaxBytes,
		separated:   s.own == nil && info.Config.Metadata[metadataTenants] != "",
		raised:      raisedLimitOf(info.Config),
		raises:      raisesOf(info.Config),
		applied:     r,
	}, nil
}

func (s *Stream) reconcile(ctx context.Context) (*jetstream.StreamInfo, error) {
	if s.own != nil {
		return s.reconcileTenant(ctx)
	}
	return s.keeper.Reconcile(ctx, s.now())
}

// Epoch returns the epoch of a stream. The epoch changes when the stream is recreated or
// has lost messages.
func Epoch(info *jetstream.StreamInfo) string {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%s %d %s",
		info.Config.Name, streams.Created(info).UnixNano(), info.Config.Metadata[metadataEpoch])
	return strconv.FormatUint(h.Sum64(), 36)
}

// IsReplicated reports whether the stream had several replicas at its last check.
func (s *Stream) IsReplicated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replicas.Want > 1
}

// Leader returns the server that led the stream at its last check.
func (s *Stream) Leader() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replicas.Leader
}

// DuplicateWindow returns for how long the stream recognizes a Nats-Msg-Id.
func (s *Stream) DuplicateWindow() time.Duration { return s.Class().duplicateWindow() }

// Report returns the state of the stream for display to operators.
func (s *Stream) Report() StreamState {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := StreamState{
		Pattern:  s.Class().Pattern,
		State:    s.Class().IsState(),
		Stream:   s.Name,
		Epoch:    s.epoch,
		Messages: s.info.Msgs,
		Bytes:    s.info.Bytes,
		FirstSeq: s.info.FirstSeq,
		LastSeq:  s.info.LastSeq,
		Replicas: s.replicas,
	}
	if s.own != nil {
		r.Tenant = s.own.tenant
	}
	switch {
	case s.problem != nil:
		r.Err = s.problem
	case s.epoch == "":
		r.Err = status.ErrNoStream
	}
	return r
}
