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

// metadataEpoch is the key of the stream's metadata that is given a new value
// when the stream has lost its end and numbers are given out a second time.
const metadataEpoch = "hawser.epoch"

// Stream is one class's stream as this node sees it. streamLoop is its only
// goroutine; History.Stop waits for it.
type Stream struct {
	// Immutable after newStream.
	Class  Class
	Name   string
	prefix string
	log    *conditions.Log
	broken *conditions.Condition
	now    func() time.Time
	kick   chan struct{} // capacity 1; never closed
	// onChange is called from streamLoop when the stream is another one than
	// it was, before the questions that wait are answered. It must not block.
	onChange func(*Stream)

	// Owned by streamLoop.
	retry  time.Duration // until the next look after a failed one
	keeper streams.Keeper

	mu        sync.Mutex
	verified  bool   // epoch is what a look after the last reconnect found
	epoch     string // empty: never seen
	created   time.Time
	info      jetstream.StreamState // of the last look
	looked    time.Time             // when that was
	suspected time.Time             // when Suspect last had it looked at
	copies    streams.Copies        // at the last look
	keeps     int64                 // messages of one channel, at the last look
	problem   error                 // nil: the last look was good
	failing   time.Time             // when problem began, without the time when NATS was away
	asks      []ask
	knocks    int       // publications of clients that wait for whether it has their channel
	uncounted uint64    // publications of clients that info may not include
	recounted time.Time // when recountIfFilling last asked for a look
	lost      bool      // numbers were given out twice: change the epoch
	closed    bool
}

// View is what a look at a stream found.
type View struct {
	epoch       string
	created     time.Time
	State       jetstream.StreamState
	copies      streams.Copies
	maxAge      time.Duration
	maxMessages int64 // of one channel
}

func newStream(class Class, prefix string, log *conditions.Log) *Stream {
	s := &Stream{Class: class, Name: class.StreamName(prefix), prefix: prefix, log: log,
		kick: make(chan struct{}, 1), retry: streams.RetryFirst}
	s.keeper = streams.Keeper{Name: s.Name, Description: madeForChannels + class.Pattern, Copies: class.Replicas, Serves: serves, Log: log,
		Want: func(have jetstream.StreamConfig) jetstream.StreamConfig { return class.amend(have, prefix) }}
	s.broken = log.New(conditions.Kind{Began: "stream is not usable; history of its channels waits", Over: "stream is usable again",
		Grace: conditions.DefaultGrace}, "stream", s.Name)
	return s
}

const (
	// election is how long a stream may be without a leader and heal by itself: NATS
	// elects the next one 4 to 9 s after the last sign of the one before. Questions wait
	// for that. A stream that has failed for longer refuses them at once.
	election = 10 * time.Second
	// patience is how long a question waits at most. Clients wait 10 s for an answer, and
	// what they asked for may have yet to be read.
	patience = 8 * time.Second
	// retryMost is the longest pause between looks that fail. Questions wait for it.
	retryMost = time.Second
)

// ask is a question that waits for a look.
type ask struct {
	since time.Time
	fn    func(View, *status.Error)
}

// Ask has fn called with a look at the stream that begins after now. fn is
// called once, from streamLoop, and must not block. It gets an error when the stream
// has not been usable for longer than an election takes.
func (s *Stream) Ask(fn func(View, *status.Error)) { s.askSince(s.now(), fn) }

// askSince is Ask for somebody who has waited since then, behind others. While the stream
// fails it refuses at once who could not have a look begin in time.
func (s *Stream) askSince(since time.Time, fn func(View, *status.Error)) {
	const turn = streams.LookTimeout + retryMost // until the next look begins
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
	if !failing { // else the loop comes round by itself, at its own pace
		s.wake()
	}
}

// use has fn called with the epoch: at once when it is known and
// verified, else after the next look. since is as in askSince.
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

// Current is the epoch that was seen last; empty: none.
func (s *Stream) Current() (epoch string, created time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.epoch, s.created
}

// limit is how many messages of one channel the stream keeps.
func (s *Stream) limit() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keeps
}

// doubt has the stream looked at before it is used again, as after a reconnect.
func (s *Stream) doubt() {
	s.mu.Lock()
	s.verified = false
	s.mu.Unlock()
	s.wake()
}

// Suspect has the stream looked at soon, as it did not answer. While it fails it is
// looked at anyhow; else suspicions cause one look a second.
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

// age returns how long ago the stream was last found well.
func (s *Stream) age() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now().Sub(s.looked)
}

// End is the number of the stream's last message at the last look.
func (s *Stream) End() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.info.LastSeq
}

// lagMost is how far a replica that answers may lag behind a look at its leader.
const lagMost = time.Second

// isBehind reports whether a stream that ends at UpTo is not the one that was
// looked at, as that had gone further. While a channel of it is followed here
// its numbers tell sooner.
func (s *Stream) isBehind(upTo uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return upTo < s.info.LastSeq && s.now().Sub(s.looked) > lagMost
}

// Rewound notes that the stream gave a number out twice: its end was lost, as
// after a power failure. Unless it turns out to be another stream anyhow, it
// gets a new epoch: positions in what was lost are then refused.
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

// streamLoop looks at the stream now and then, and when kick asks for it.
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

// round looks once and answers the questions that came before, or ends them when they
// have waited for too long. It returns when to look again.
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

// expire ends the questions that have waited for too long, and returns the others.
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

// oldest returns the time until the first of asks has waited for too long.
func (s *Stream) oldest(asks []ask) time.Duration {
	left, now := patience, s.now()
	for _, a := range asks {
		left = min(left, patience-now.Sub(a.since))
	}
	return left
}

// takeAsks returns the questions that need a look that begins after now.
func (s *Stream) takeAsks() []ask {
	s.mu.Lock()
	defer s.mu.Unlock()
	asks := s.asks
	s.asks = nil
	return asks
}

// conclude answers asks with what a look has found, and returns when to look
// again.
func (s *Stream) conclude(asks []ask, view View, err error) time.Duration {
	var why *status.Error // clients get no details, as they can do nothing about it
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

// note takes over what a look found, and says so when it is another stream.
func (s *Stream) note(v View) {
	s.mu.Lock()
	before := s.epoch
	s.uncounted -= min(s.uncounted, v.State.LastSeq-s.info.LastSeq) // wraps around if the stream is new
	s.epoch, s.created, s.info, s.keeps = v.epoch, v.created, v.State, v.maxMessages
	s.verified, s.problem, s.looked = true, nil, s.now()
	s.copies = v.copies
	late := len(s.asks) > 0 // since the look began: ask did not wake a loop that failed
	s.mu.Unlock()
	s.broken.Report(nil)
	if late {
		s.wake()
	}
	if before != "" && before != v.epoch {
		s.log.Warn("history was lost: the stream is another one than before; clients are told", "stream", s.Name)
		s.onChange(s)
	}
}

// fail notes that a look failed, and returns the questions that do not wait for the
// next one.
func (s *Stream) fail(err error, asks []ask) (ended []ask) {
	linked := !errors.Is(err, streams.ErrNotLinked)
	s.mu.Lock()
	now := s.now()
	if s.problem == nil || errors.Is(s.problem, streams.ErrNotLinked) {
		s.failing = now // NATS itself is back only now, and may have yet to elect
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

// close answers all questions, also later ones, with ErrStopping.
func (s *Stream) close() {
	s.mu.Lock()
	asks := s.asks
	s.asks, s.closed = nil, true
	s.mu.Unlock()
	for _, a := range asks {
		a.fn(View{}, status.ErrStopping)
	}
}

// look reads the stream, and makes or changes it when this node leads.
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

// renew gives the stream a new epoch when it gave numbers out twice. A change
// of the stream since then does as well.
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
		s.log.Error("stream lost its end: numbers were given out twice; was there a power failure?", "stream", s.Name)
	}
	s.mu.Lock()
	s.lost = false
	s.mu.Unlock()
	return info, nil
}

// Epoch distinguishes a stream from another of its name, and from itself
// after a loss.
func Epoch(info *jetstream.StreamInfo) string {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%s %d %s", info.Config.Name, info.Created.UnixNano(), info.Config.Metadata[metadataEpoch])
	return strconv.FormatUint(h.Sum64(), 36)
}

// Report returns the state of the stream for operators.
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
