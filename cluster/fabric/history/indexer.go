package history

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// The leader node maintains the history index. See "The index" in DESIGN.md.

// Timing and limits of the indexer.
const (
	indexTick = time.Second // how often indexLoop looks for a change of the leader and for updates that are due
	// indexEvery is the longest time for which a message stays out of the index. It is shortened to
	// a quarter of the stream's age limit, so that another leader can still read the message.
	indexEvery = 5 * time.Minute
	// crowdedEvery applies instead while channels displace their own messages, unless the updates
	// would write more than crowdedRate bytes per second.
	crowdedEvery, crowdedRate = 10 * time.Second, 16 << 10
	// Between any two updates of a stream's index, the indexer pauses for at least minIndexPause,
	// and for long enough to write at most maxIndexRate bytes per second.
	minIndexPause, maxIndexRate = 50 * time.Millisecond, 16 << 20
	// maxIndexBackoff is the longest pause after a failed update. A waiting proof ends it, except after a timeout.
	maxIndexBackoff = 30 * time.Second
	// A former leader keeps tallying for indexOverlap, so that every message is seen by one of two
	// leaders. The new leader waits for takeoverDelay before it reads what the index lacks.
	indexOverlap, takeoverDelay = 2 * indexTick, 4 * indexTick
	// finalIndexTimeout limits the updates of a node that is stopping.
	finalIndexTimeout = time.Second

	maxIndexUpdates  = 8    // streams whose indexes are updated at once
	maxIndexRequests = 1024 // waiting requests per stream; further requests time out
	// When all tallies together have fullTallies spans, the larger ones are added to the index. If
	// the sum still reaches maxTallies, they are discarded, and their messages are read from the streams.
	fullTallies, maxTallies = 500_000, 1_500_000
	// writeRatio limits the updates of a stream that fills up quickly. It must store this many bytes
	// for each byte that its last update wrote.
	writeRatio = 4
	// Live messages beyond these limits are dropped, and are later read from their streams.
	maxLiveMessages, maxLiveBytes = 64 << 10, 32 << 20
)

// An indexer maintains the indexes of all history streams while this node is the leader.
type indexer struct {
	// Immutable after newIndexer.
	history *History
	store   *indexStream
	failing *conditions.Condition
	kick    chan struct{} // wakes indexLoop; capacity 1, never closed

	reviewDue                         atomic.Bool
	updates, failures, evicted, skips atomic.Uint64
	dropped                           atomic.Uint64

	mu            sync.Mutex
	subscriptions []*nats.Subscription      // nil unless this node is the leader
	streams       map[string]*indexedStream // keyed by stream name
	running       int                       // number of updates in progress
}

// An indexedStream is the state of one stream's index. It is guarded by indexer.mu.
type indexedStream struct {
	stream   *Stream
	tally    *index.Tally
	digests  digestLog
	requests []*nats.Msg // requests that the next update answers
	updating bool
	since    time.Time // when this node began to tally

	epoch       string    // the epoch of the last successful update
	through     uint64    // the head after that update
	written     int       // the bytes that the update wrote
	unfinished  bool      // the last update failed or did not reach the end
	hasTimedOut bool      // a read of the last update timed out, so NATS may still be working on it
	failures    int       // consecutive failed updates
	behindSince time.Time // when the index was found to lack messages; zero if it is complete
	endedAt     time.Time // when the last update ended
}

// IndexStats describes this node's work on the history index.
type IndexStats struct {
	// Size of the history index, which lets clients of quiet channels recover, in bytes. Only the leader node reports
	// it.
	Bytes uint64 `metric:"hawser_fabric_history_index_bytes"`
	// Number of times that this node added the latest publications of a stream to the history index.
	Updates uint64 `metric:"hawser_fabric_history_index_updates_total"`
	// Number of updates of the history index that failed.
	Failures uint64 `metric:"hawser_fabric_history_index_errors_total"`
	// Number of channels that were evicted from a full history index. Their clients cannot recover.
	Evicted uint64 `metric:"hawser_fabric_history_index_evicted_total"`
	// Number of times that a stream removed publications before they were in the history index. Clients with older
	// positions cannot recover.
	Skips uint64 `metric:"hawser_fabric_history_index_skips_total"`
	// Number of times that this node dropped publications that were waiting for the history index. It reads them from
	// their streams instead.
	Dropped uint64 `metric:"hawser_fabric_history_index_overflows_total"`
}

func newIndexer(h *History) *indexer {
	return &indexer{
		history: h,
		store:   newIndexStream(h),
		failing: h.node.Log.New(conditions.Kind{
			Began: "cannot update the history index; " +
				"clients of quiet channels may be told of gaps although they have missed nothing",
			Over:  "the history index is being updated again",
			Grace: 3 * conditions.DefaultGrace,
			Quiet: 2 * maxIndexBackoff,
		}),
		kick:    make(chan struct{}, 1),
		streams: map[string]*indexedStream{},
	}
}

// IndexStats returns the statistics of the history index.
func (h *History) IndexStats() IndexStats {
	x := h.indexer
	state, _ := x.store.report()
	return IndexStats{
		Bytes:    state.Bytes,
		Updates:  x.updates.Load(),
		Failures: x.failures.Load(),
		Evicted:  x.evicted.Load(),
		Skips:    x.skips.Load(),
		Dropped:  x.dropped.Load(),
	}
}

// IndexState is like States, but for the stream that stores the history index. The result has no
// stream name unless this node is the leader and the stream exists.
func (h *History) IndexState(isUp func(server string) (up, known bool)) StreamState {
	if h == nil {
		return StreamState{}
	}
	state, age := h.indexer.store.report()
	found := state.Replicas
	state.Replicas = found.WithLiveness(isUp)
	if state.Err == nil && state.Replicas.IsWorse(found, age) {
		h.indexer.requestReview()
	}
	return state
}

func (x *indexer) wake() {
	wakeup.Send(x.kick)
}

// requestReview schedules a call to indexStream.review.
func (x *indexer) requestReview() {
	x.reviewDue.Store(true)
	x.wake()
}

// follow starts to tally the live messages of a history stream if this node is the leader. It is
// called before each check of the stream, so that the first message of a new stream is not missed.
func (x *indexer) follow(s *Stream) {
	h := x.history
	if !s.Class().IsHistory() || !h.cfg.IsLeader() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if known := x.streams[s.Name]; known == nil || known.stream != s {
		x.streams[s.Name] = &indexedStream{
			stream: s,
			tally:  index.NewTally(s.Class().HistoryMessages),
			since:  time.Now(),
		}
	}
	if x.subscriptions != nil {
		return
	}
	live, liveErr := h.Link.Connection.Subscribe(x.liveSubject(), x.observe)
	requests, err := h.Link.Connection.Subscribe(x.store.request, x.handleRequest)
	digests, digestErr := h.Link.Connection.Subscribe(x.store.digest, x.handleDigestRequest)
	if liveErr == nil && err == nil && digestErr == nil { // these calls fail only if the NATS connection is closed
		_ = live.SetPendingLimits(maxLiveMessages, maxLiveBytes)
		x.subscriptions = []*nats.Subscription{live, requests, digests}
	}
}

func (x *indexer) liveSubject() string { return x.history.cfg.Prefix + ".live.>" }

// observe adds a live message to the tally and the digest log of its stream.
func (x *indexer) observe(m *nats.Msg) {
	p, ok := streams.ReadMessage(m)
	stored := storedAt(p.Time)
	if !ok || stored.IsZero() {
		return
	}
	prefix := x.history.cfg.Prefix
	key := index.KeyOf(prefix + ".pub." + m.Subject[len(prefix)+len(".live."):])
	x.mu.Lock()
	defer x.mu.Unlock()
	e := x.streams[streams.ServerHeader(m.Header, streams.HeaderStream)]
	if e == nil {
		return
	}
	e.digests.add(p.Seq, key, stored)
	e.tally.Observe(key, p.Seq, stored, len(m.Subject)+len(m.Data)+messageFraming)
	if e.tally.Runs[0].First == p.Seq {
		e.tally.Epoch, _ = e.stream.Current()
	}
}

// handleRequest schedules an update of the stream that the request names. The response follows the update.
// The live messages that arrived earlier must be tallied first, because the stream may already have removed them.
func (x *indexer) handleRequest(m *nats.Msg) {
	_ = x.history.Link.Connection.Barrier(func() { x.queueRequest(m) }) // fails only if the NATS connection is closed
}

func (x *indexer) queueRequest(m *nats.Msg) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e := x.streams[string(m.Data)]; e != nil && len(e.requests) < maxIndexRequests {
		e.requests = append(e.requests, m)
		x.wake()
	}
}

// indexLoop maintains the index whenever this node is the leader.
func (x *indexer) indexLoop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var work sync.WaitGroup
	var reviewAt, ledAt time.Time
	reviewed, reviewing := make(chan time.Duration, 1), false
	for {
		select {
		case <-ctx.Done():
			work.Wait()
			x.resign(context.WithoutCancel(ctx))
			return
		case wait := <-reviewed:
			reviewAt, reviewing = time.Now().Add(wait), false
		case <-x.kick:
		case <-timer.C:
		}
		if !x.history.cfg.IsLeader() || len(x.history.All()) == 0 {
			if time.Since(ledAt) > indexOverlap {
				work.Wait()
				x.resign(ctx)
			}
			reviewAt = time.Time{}
			timer.Reset(ticks.Within(indexTick))
			continue
		}
		ledAt = time.Now()
		if !reviewing {
			isRequested := x.reviewDue.Swap(false)
			needsRecheck := x.store.takeRecheck(time.Now())
			if isRequested || needsRecheck || !time.Now().Before(reviewAt) {
				reviewing = true
				work.Go(func() { reviewed <- x.store.review(ctx) })
			}
		}
		timer.Reset(x.startUpdates(ctx, &work))
	}
}

// startUpdates starts the updates that are due, and returns the time until it must be called again.
func (x *indexer) startUpdates(ctx context.Context, work *sync.WaitGroup) time.Duration {
	for _, s := range x.history.allWithTenants() {
		x.follow(s)
	}
	now, wait := time.Now(), ticks.Within(indexTick)
	x.mu.Lock()
	defer x.mu.Unlock()
	large := x.trimTallies()
	x.trimDigestLogs(now)
	for _, e := range x.streams {
		if e.updating || !e.isDue(now, large) || x.running == maxIndexUpdates {
			continue
		}
		if left := e.pause() - now.Sub(e.endedAt); left > 0 {
			wait = min(wait, left)
			continue
		}
		work.Go(x.beginUpdate(ctx, e))
	}
	return wait
}

// trimTallies drops the streams of removed tenants and classes, and enforces maxTallies. It returns the size
// from which a tally must be added to the index to free memory. The caller must hold mu.
func (x *indexer) trimTallies() (large int) {
	total := 0
	for name, e := range x.streams {
		if e.stream.Refusal() != nil {
			delete(x.streams, name)
		} else {
			total += e.tally.Size()
		}
	}
	if total < fullTallies {
		return fullTallies
	}
	large = total / len(x.streams)
	for _, e := range x.streams {
		if total >= maxTallies && e.tally.Size() >= large {
			e.tally = index.NewTally(e.stream.Class().HistoryMessages)
			x.dropped.Add(1)
		}
	}
	return large
}

// pause returns the shortest time between the last update and the next.
func (e *indexedStream) pause() time.Duration {
	if e.failures > 0 && (len(e.requests) == 0 || e.hasTimedOut) {
		return min(time.Duration(e.failures)*indexTick, maxIndexBackoff)
	}
	return max(minIndexPause, time.Duration(e.written)*time.Second/maxIndexRate)
}

// isDue reports whether the index must be updated. Updates are rare, because each rewrites whole
// buckets. A proof needs only the messages that have been removed, and can request an update.
func (e *indexedStream) isDue(now time.Time, large int) bool {
	s := e.stream
	s.mu.Lock()
	info, epoch, usable, capacity := s.info, s.epoch, s.epoch != "" && s.problem == nil, s.capacity()
	s.mu.Unlock()
	current := epoch == e.epoch
	isIndexed := current && info.LastSeq <= e.through
	isUpToDate := info.LastSeq == 0 || isIndexed
	switch {
	case len(e.requests) > 0:
		return true
	case !usable:
		return false
	case e.tally.Last() == 0 && !e.unfinished && isUpToDate:
		e.behindSince = time.Time{}
		return false
	case e.behindSince.IsZero():
		e.behindSince = now
	}
	every := indexEvery
	if s.Class().MaxAge() > 0 {
		every = min(every, s.Class().MaxAge()/4)
	}
	missedStart := len(e.tally.Runs) == 0 || e.tally.Runs[0].First > 1
	if !current && info.LastSeq > 0 && missedStart && now.Sub(e.since) >= takeoverDelay {
		// The stream has messages that this node has not seen, and that may not be in the index.
		if info.Msgs < info.LastSeq || now.Sub(info.FirstTime) >= every || int64(info.Bytes) >= capacity/4 {
			return true
		}
	}
	if e.tally.Crowded {
		every = min(every, max(crowdedEvery, time.Duration(e.written)*time.Second/crowdedRate))
	}
	startsAfterGap := current && len(e.tally.Runs) == 1 && e.tally.Runs[0].First > e.through+1
	missed := len(e.tally.Runs) > 1 || startsAfterGap
	filling := e.tally.Bytes >= max(capacity/4, writeRatio*int64(e.written))
	return e.unfinished || missed || filling || now.Sub(e.behindSince) >= every || e.tally.Size() >= large
}

// beginUpdate takes a stream's tally and returns the function that adds it to the index. The caller
// must hold mu.
func (x *indexer) beginUpdate(ctx context.Context, e *indexedStream) func() {
	u, requests := &indexUpdate{store: x.store, stream: e.stream, tally: e.tally}, e.requests
	e.tally, e.requests, e.updating = index.NewTally(e.stream.Class().HistoryMessages), nil, true
	x.running++
	return func() {
		err := u.run(ctx)
		x.endUpdate(e, u, err)
		if err == nil {
			x.failing.Report(nil)
		} else if ctx.Err() == nil && e.stream.Refusal() == nil {
			x.failures.Add(1)
			x.failing.Report(err, "stream", e.stream.Name)
			x.store.invalidate()
		}
		for _, m := range requests {
			_ = m.Respond(nil) // without a response, the proof fails
		}
		x.wake()
	}
}

func (x *indexer) endUpdate(e *indexedStream, u *indexUpdate, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.running--
	e.updating, e.unfinished, e.endedAt = false, err != nil || u.unfinished, time.Now()
	e.hasTimedOut = errors.Is(err, status.ErrReadTimeout)
	if err != nil {
		e.tally, e.failures = u.tally.Then(e.tally), e.failures+1
		return
	}
	e.epoch, e.through, e.written, e.behindSince = u.epoch, u.head.Through, u.written, time.Time{}
	e.failures = 0
	x.updates.Add(1)
	x.evicted.Add(uint64(u.evicted))
	if u.skipped {
		x.skips.Add(1)
	}
}

// resign ends this node's time as the indexer. It saves the tallies, because their messages may be
// removed before another leader can read them. No update may be in progress.
func (x *indexer) resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finalIndexTimeout)
	defer cancel()
	state, _ := x.store.report()
	var updates []func()
	x.mu.Lock()
	subscriptions := x.subscriptions
	for _, e := range x.streams {
		isWorthWriting := state.Stream != "" || e.tally.Crowded
		if e.tally.Last() > 0 && isWorthWriting && x.history.Link.IsConnected() {
			updates = append(updates, x.beginUpdate(ctx, e))
		}
	}
	x.subscriptions = nil
	clear(x.streams)
	x.mu.Unlock()
	for _, s := range subscriptions {
		_ = s.Unsubscribe() // fails only if the NATS connection is closed
	}
	var work sync.WaitGroup
	for first := range min(len(updates), maxIndexUpdates) {
		work.Go(func() {
			for i := first; i < len(updates); i += maxIndexUpdates {
				updates[i]()
			}
		})
	}
	work.Wait()
	x.store.forget()
	x.failing.Report(nil)
}
