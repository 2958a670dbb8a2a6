package history

import (
	"container/heap"
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

// Limits of what is read from streams at a time.
const (
	maxRounds    = 64 // channels that are read at the same time
	replyBacklog = 2 * maxRounds * streams.PageMessages
)

// Reader reads from streams by direct get: no consumer is made. readLoop is its
// only goroutine, and owns nearly all of it; History.Stop waits for it.
type Reader struct {
	// Immutable after newReader.
	link    *bus.Link
	prefix  string         // of subjects of JetStream's API
	inbox   string         // subject prefix of answers, ends in a dot; set by open
	replies chan *nats.Msg // never closed; overflow: the answer is broken and read again
	kick    chan struct{}  // capacity 1; never closed
	pace    *rate.Limiter  // of gets
	Now     func() time.Time
	request func(*get) error // sends one to NATS
	limit   readLimit

	Gets, Failures atomic.Uint64

	// Owned by readLoop.
	next     uint64
	inFlight map[uint64]*get
	started  []*get // in flight or ended, oldest first
	queue    []*get // wait for a token
	timers   timers
	rounds   int // fetches under way
	waiting  []*fetch
	fetches  map[string]*fetch // by subject
	sweep    *sweep            // under way; nil: none
	Crowd    int               // sweepFrom, unless a test lowers it
	lasts    map[*Stream]*lasts
	pages    pages

	mu    sync.Mutex
	tasks []func() // for readLoop; at most a few for each channel or Fetch
	ended bool
}

// readLimit is how much one client may be sent after a resume.
type readLimit struct{ messages, bytes int }

// get is one request to a stream and its answer so far.
type get struct {
	id      uint64
	stream  *Stream
	request streams.Query
	due     time.Time
	ended   bool

	reply streams.Reply
	done  func(streams.Answer)
}

func newReader(cfg Config, l *bus.Link) *Reader {
	now := cfg.Now
	r := &Reader{
		link:     l,
		prefix:   streams.APIPrefix(cfg.JetStreamDomain),
		Now:      now,
		replies:  make(chan *nats.Msg, replyBacklog),
		kick:     make(chan struct{}, 1),
		pace:     rate.NewLimiter(rate.Limit(cfg.FetchRate), max(1, cfg.FetchRate/10)), // a burst is a tenth of a second
		limit:    readLimit{cfg.RecoveryMessages, cfg.RecoveryBytes},
		Crowd:    sweepFrom,
		inFlight: make(map[uint64]*get),
		fetches:  make(map[string]*fetch),
		lasts:    make(map[*Stream]*lasts),
		pages:    newPages(),
	}
	r.request = r.ask
	return r
}

// open subscribes to the answers.
func (r *Reader) open() error {
	inbox := r.link.Connection.NewInbox()
	r.inbox = inbox + "."
	_, err := r.link.Connection.ChanSubscribe(inbox+".*", r.replies)
	return err
}

// Do has fn run on readLoop. It returns false once readLoop has ended.
func (r *Reader) Do(fn func()) bool {
	r.mu.Lock()
	ended := r.ended
	if !ended {
		r.tasks = append(r.tasks, fn)
	}
	r.mu.Unlock()
	select {
	case r.kick <- struct{}{}:
	default:
	}
	return !ended
}

// readLoop sends gets, takes their answers, and ends what waits too long.
func (r *Reader) readLoop(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			r.end()
			return
		case m := <-r.replies:
			r.take(m)
		case <-r.kick:
		case <-timer.C:
		}
		timer.Reset(r.step(time.Now()))
	}
}

// step does what is due, and returns when to come back.
func (r *Reader) step(now time.Time) time.Duration {
	for range len(r.replies) {
		r.take(<-r.replies)
	}
	for _, fn := range r.takeTasks() {
		fn()
	}
	r.timers.run(now)
	r.expire(now)
	r.sweepUp()
	for r.rounds < maxRounds && len(r.waiting) > 0 {
		f := r.waiting[0]
		r.waiting = r.waiting[1:]
		r.begin(f)
	}
	r.pages.begin(r)
	r.send(now)
	return r.pause(now)
}

// pause is how long nothing will be due.
func (r *Reader) pause(now time.Time) time.Duration {
	wait := time.Hour
	if len(r.timers) > 0 {
		wait = min(wait, r.timers[0].due.Sub(now))
	}
	if len(r.started) > 0 {
		wait = min(wait, r.started[0].due.Sub(now))
	}
	if len(r.queue) > 0 {
		missing := (1 - r.pace.TokensAt(now)) / float64(r.pace.Limit())
		wait = min(wait, time.Duration(missing*float64(time.Second))+1) // rounded up
	}
	return max(wait, 0)
}

// WaitingTasks returns how many functions wait for readLoop.
func (r *Reader) WaitingTasks() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.tasks)
}

func (r *Reader) takeTasks() []func() {
	r.mu.Lock()
	defer r.mu.Unlock()
	tasks := r.tasks
	r.tasks = nil
	return tasks
}

// end fails all that is under way. Nothing starts after it.
func (r *Reader) end() {
	r.mu.Lock()
	r.ended = true
	r.mu.Unlock()
	for _, fn := range r.takeTasks() {
		fn()
	}
	r.failAll(status.ErrStopping)
	for _, f := range r.fetches {
		f.fail(status.ErrStopping)
	}
	for _, q := range r.lasts {
		q.fail(status.ErrStopping)
	}
	r.pages.fail(status.ErrStopping)
}

// After has fn run on readLoop, d from now.
func (r *Reader) After(d time.Duration, fn func()) {
	heap.Push(&r.timers, timed{r.Now().Add(d), fn})
}

// headers are the client that a message is from, and its tags.
func (r *Reader) headers(h nats.Header) (*clientv1.Sender, map[string]string) {
	return bus.ReadHeaders(h, r.link.Log)
}

// get queues one request. done is called on readLoop.
func (r *Reader) get(s *Stream, request streams.Query, done func(streams.Answer)) {
	r.getBy(s, request, r.headers, done)
}

// getBy is get with another way to read the headers of each message.
func (r *Reader) getBy(s *Stream, request streams.Query, headers func(nats.Header) (*clientv1.Sender, map[string]string), done func(streams.Answer)) {
	r.queue = append(r.queue, &get{stream: s, request: request, done: done, reply: streams.Reply{Headers: headers}})
}

// send starts queued gets as the rate allows.
func (r *Reader) send(now time.Time) {
	for len(r.queue) > 0 && r.pace.AllowN(now, 1) {
		g := r.queue[0]
		r.queue[0] = nil
		r.queue = r.queue[1:]
		r.start(g, now)
	}
}

func (r *Reader) start(g *get, now time.Time) {
	r.Gets.Add(1)
	if !r.link.IsConnected() {
		r.finish(g, streams.Answer{Err: status.ErrDown})
		return
	}
	r.next++
	g.id, g.due = r.next, now.Add(streams.ReadTimeout)
	r.inFlight[g.id] = g
	r.started = append(r.started, g)
	if err := r.request(g); err != nil {
		r.finish(g, streams.Answer{Err: status.OfPublish(err)})
	}
}

// ask sends a get to its stream.
func (r *Reader) ask(g *get) error {
	payload, err := json.Marshal(g.request)
	if err != nil {
		panic("fabric: get request: " + err.Error()) // strings and numbers always marshal
	}
	return r.link.Connection.PublishRequest(r.prefix+"DIRECT.GET."+g.stream.Name, r.inbox+strconv.FormatUint(g.id, 36), payload)
}

// take adds one message to the answer it belongs to.
func (r *Reader) take(m *nats.Msg) {
	id, err := strconv.ParseUint(strings.TrimPrefix(m.Subject, r.inbox), 36, 64)
	g := r.inFlight[id]
	if err != nil || g == nil {
		return // after its deadline
	}
	if a, whole := g.reply.Add(m); whole {
		r.finish(g, a)
	}
}

func (r *Reader) finish(g *get, a streams.Answer) {
	if g.ended {
		return
	}
	g.ended = true
	delete(r.inFlight, g.id)
	g.reply = streams.Reply{}
	if a.Err != nil {
		r.Failures.Add(1)
	}
	if a.Err == status.ErrNoStream || a.Err == status.ErrReadTimeout {
		g.stream.Suspect()
	}
	g.done(a)
}

// expire ends the gets that had no answer in time.
func (r *Reader) expire(now time.Time) {
	for len(r.started) > 0 && (r.started[0].ended || !r.started[0].due.After(now)) {
		g := r.started[0]
		r.started[0] = nil
		r.started = r.started[1:]
		r.finish(g, streams.Answer{Err: status.ErrReadTimeout})
	}
}

// failAll ends the gets that are sent or queued. What their owners do about it
// may queue new ones.
func (r *Reader) failAll(why *status.Error) {
	all := append(r.started, r.queue...)
	r.started, r.queue = nil, nil
	for _, g := range all {
		r.finish(g, streams.Answer{Err: why})
	}
}

// reconnected fails the gets that are under way: the link is back, and answers
// from before never come.
func (r *Reader) reconnected() {
	r.Do(func() { r.failAll(status.ErrDown) })
}

// timed is a function that waits for its time.
type timed struct {
	due time.Time
	fn  func()
}

// timers is a heap of them, the earliest first.
type timers []timed

// Len, Less, Swap, Push and Pop make it a heap.Interface.
func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].due.Before(t[j].due) }
func (t timers) Swap(i, j int)      { t[i], t[j] = t[j], t[i] }

// Push is heap's; use heap.Push.
func (t *timers) Push(x any) { *t = append(*t, x.(timed)) }

// Pop is heap's; use heap.Pop.
func (t *timers) Pop() any {
	last := len(*t) - 1
	x := (*t)[last]
	(*t)[last] = timed{}
	*t = (*t)[:last]
	return x
}

// run calls what is due.
func (t *timers) run(now time.Time) {
	for len(*t) > 0 && !(*t)[0].due.After(now) {
		heap.Pop(t).(timed).fn()
	}
}
