package history

import (
	"cmp"
	"container/heap"
	"context"
	"encoding/json"
	"maps"
	"slices"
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
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

// Limits on concurrent stream reads.
const (
	maxRounds    = 64 // number of channels that can be read concurrently
	replyBacklog = 2 * maxRounds * streams.PageMessages
)

// A Reader reads streams with the requests of JetStream's direct gets, without creating consumers.
// Its only goroutine is readLoop, which owns most of the Reader's state. History.Stop waits
// for that goroutine.
type Reader struct {
	// Immutable after newReader.
	link    *bus.Link
	prefix  string         // subject prefix of the JetStream API
	inbox   string         // subject prefix for responses, with a trailing dot; set by open
	replies chan *nats.Msg // never closed; if the buffer overflows, the affected read is retried
	kick    chan struct{}  // wakes readLoop; capacity 1, never closed
	limiter *rate.Limiter  // limits the rate of direct get requests
	Now     func() time.Time
	request func(*get) error // sends a direct get request to NATS
	limit   func() readLimit
	index   indexNames

	hasStalledRoute func() bool // see Node.HasStalledRoute; may be nil
	isEmbedded      bool
	tableRoot       string // subject prefix of the tables of ends, with a trailing dot

	Gets, Failures atomic.Uint64
	StoredLookups  atomic.Uint64 // channels that were looked up in stored messages instead of a table
	slowReads      atomic.Uint64

	// Owned by readLoop.
	next           uint64
	inFlight       map[uint64]*get
	started        []*get // requests that have been sent, oldest first; some may have completed
	queue          []*get // requests waiting for the rate limiter
	paces          map[*Stream]*pace
	timedOut       map[uint64]*get // reads whose response may still begin; each is kept for overdueBackoff.Max
	lostThrough    uint64          // ID of the last request before a sign of loss
	timers         timers
	rounds         int   // number of fetch rounds and page reads in progress
	waiting        turns // bounded by Config.PendingFetches
	fetches        map[fetchKey]*fetch
	sweep          *sweep // multi-channel read in progress, or nil
	SweepThreshold int    // defaultSweepThreshold, except in tests
	lasts          map[lastKey]*lastBatcher
	lookups        map[string]*lookupBatcher // keyed by epoch; nil in a simulation, which has no index
	indexRequests  map[*Stream][]func(*status.Error)
	pages          pages

	mu    sync.Mutex
	tasks []func() // functions to run on readLoop; at most a few per channel or Fetch call
	ended bool
}

// readLimit limits the messages and bytes that a resuming client can recover.
type readLimit struct{ messages, bytes int }

func (c Config) currentLimit() readLimit {
	if c.RecoveryLimits != nil {
		c.RecoveryMessages, c.RecoveryBytes = c.RecoveryLimits()
	}
	return readLimit{c.RecoveryMessages, c.RecoveryBytes}
}

// A get holds one JetStream direct get request and the response received so far.
type get struct {
	id         uint64
	stream     *Stream
	request    streams.Query
	subject    string // replaces the stream's subject for direct gets, unless it is empty
	plain      []byte // replaces the request, unless it is nil; the response is then a single message
	isForTable bool
	pace       *pace // nil unless the request reads stored messages
	isRunning  bool  // the pace has released the request
	queuedAt   time.Time
	sent, due  time.Time
	ended      bool
	copies     []sentCopy // earlier requests that may still be answered; see hedge
	isHedged   bool       // hedge has been called
	isAnswered bool       // a response to the request with the ID id has begun

	reply streams.ResponseBuilder
	done  func(streams.Response)
}

func newReader(cfg Config, l *bus.Link) *Reader {
	now := cfg.Now
	r := &Reader{
		link:    l,
		prefix:  streams.APIPrefix(cfg.JetStreamDomain),
		Now:     now,
		replies: make(chan *nats.Msg, replyBacklog),
		kick:    make(chan struct{}, 1),
		// Allow a burst of 100ms worth of requests.
		limiter:        rate.NewLimiter(rate.Limit(cfg.FetchRate), max(1, cfg.FetchRate/10)),
		limit:          cfg.currentLimit,
		SweepThreshold: defaultSweepThreshold,
		inFlight:       make(map[uint64]*get),
		fetches:        make(map[fetchKey]*fetch),
		lasts:          make(map[lastKey]*lastBatcher),
		paces:          make(map[*Stream]*pace),
		timedOut:       make(map[uint64]*get),
		tableRoot:      "_" + cfg.Prefix + ".ends.",
		index:          newIndexNames(cfg),
		lookups:        make(map[string]*lookupBatcher),
		indexRequests:  make(map[*Stream][]func(*status.Error)),
		pages:          newPages(),
	}
	r.request = r.publishRequest
	return r
}

// open subscribes to the responses to direct get requests.
func (r *Reader) open() error {
	inbox := r.link.Connection.NewInbox()
	r.inbox = inbox + "."
	_, err := r.link.Connection.ChanSubscribe(inbox+".*", r.replies)
	return err
}

// Do schedules fn to run on readLoop. It returns false if readLoop has stopped.
func (r *Reader) Do(fn func()) bool {
	r.mu.Lock()
	ended := r.ended
	if !ended {
		r.tasks = append(r.tasks, fn)
	}
	r.mu.Unlock()
	wakeup.Send(r.kick)
	return !ended
}

// readLoop sends direct get requests, processes their responses and handles timeouts.
func (r *Reader) readLoop(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			r.shutdown()
			return
		case m := <-r.replies:
			r.handleReply(m)
		case <-r.kick:
		case <-timer.C:
		}
		timer.Reset(r.step(time.Now()))
	}
}

// step performs all work that is due and returns the time until more work is due.
func (r *Reader) step(now time.Time) time.Duration {
	for range len(r.replies) {
		r.handleReply(<-r.replies)
	}
	for _, fn := range r.takeTasks() {
		fn()
	}
	r.timers.run(now)
	r.expireGets(now)
	if r.waiting.Keys() > 1 {
		r.startWaiting() // a sweep takes all capacity, so one tenant's sweeps could otherwise block the others
	}
	r.maybeStartSweep()
	r.startWaiting()
	r.sendQueued(now)
	return r.timeUntilDue(now)
}

// timeUntilDue returns the time until a timer fires, a request expires or the rate limiter
// allows another request.
func (r *Reader) timeUntilDue(now time.Time) time.Duration {
	wait := time.Hour
	if len(r.timers) > 0 {
		wait = min(wait, r.timers[0].due.Sub(now))
	}
	if len(r.started) > 0 {
		wait = min(wait, r.started[0].due.Sub(now))
	}
	if len(r.queue) > 0 {
		missing := (1 - r.limiter.TokensAt(now)) / float64(r.limiter.Limit())
		wait = min(wait, time.Duration(missing*float64(time.Second))+1) // round up
	}
	return max(wait, 0)
}

// WaitingTasks returns the number of functions waiting to run on readLoop.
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

// shutdown fails all reads in progress and rejects further reads.
func (r *Reader) shutdown() {
	r.mu.Lock()
	r.ended = true
	r.mu.Unlock()
	for _, fn := range r.takeTasks() {
		fn()
	}
	for r.failAll(status.ErrStopping); len(r.lookups) > 0; { // each failure starts the next batch of lookups
		r.failAll(status.ErrStopping)
	}
	for _, f := range r.fetches {
		f.fail(status.ErrStopping)
	}
	for _, q := range r.lasts {
		q.fail(status.ErrStopping)
	}
	r.pages.fail(r.waiting.takePages(), status.ErrStopping)
}

// After schedules fn to run on readLoop after d. It must be called on readLoop.
func (r *Reader) After(d time.Duration, fn func()) {
	heap.Push(&r.timers, timerEntry{r.Now().Add(d), fn})
}

// ReadHeaders copies the headers that the publisher has set to m.
func ReadHeaders(h nats.Header, log *conditions.Log, m *streams.Message) {
	m.From, m.Tags = bus.ReadHeaders(h, log)
	m.Event, m.Exclude = bus.ReadEvent(h, log)
	m.FromClient = bus.IsFromClient(h)
	readMarker(h, m)
}

func (r *Reader) parseHeaders(h nats.Header, m *streams.Message) { ReadHeaders(h, r.link.Log, m) }

// queueGet queues a direct get request. The done callback is called on readLoop.
func (r *Reader) queueGet(s *Stream, request streams.Query, done func(streams.Response)) {
	r.getWithParser(s, request, r.parseHeaders, done)
}

// getWithParser is like queueGet, but uses a custom function to parse the headers of each
// message.
func (r *Reader) getWithParser(
	s *Stream,
	request streams.Query,
	headers func(nats.Header, *streams.Message),
	done func(streams.Response),
) {
	if hasFloor(&request) {
		r.getAboveFloor(s, request, headers, done)
		return
	}
	r.getStored(s, request, headers, done)
}

// getStored is like getWithParser, but ignores the channel's floor.
func (r *Reader) getStored(
	s *Stream,
	request streams.Query,
	headers func(nats.Header, *streams.Message),
	done func(streams.Response),
) {
	r.paceOf(s).add(&get{
		stream:  s,
		request: request,
		done:    done,
		reply:   streams.ResponseBuilder{Headers: headers},
	})
}

// queueOther is like queueGet, but reads another stream on behalf of s.
func (r *Reader) queueOther(s *Stream, subject string, request streams.Query, done func(streams.Response)) {
	r.paceOf(s).add(&get{stream: s, subject: subject, request: request, done: done})
}

// sendQueued sends as many queued requests as the rate limit allows.
func (r *Reader) sendQueued(now time.Time) {
	for len(r.queue) > 0 && r.limiter.AllowN(now, 1) {
		g := r.queue[0]
		r.queue[0] = nil
		r.queue = r.queue[1:]
		r.startGet(g, now)
	}
}

func (r *Reader) startGet(g *get, now time.Time) {
	if !g.isForTable { // these would hide the share of slow reads
		r.Gets.Add(1)
	}
	if !r.link.IsConnected() {
		r.finishGet(g, streams.Response{Err: status.ErrDown})
		return
	}
	r.next++
	g.id, g.sent, g.due = r.next, now, now.Add(streams.ReadTimeout)
	r.inFlight[g.id] = g
	r.started = append(r.started, g)
	if err := r.request(g); err != nil {
		r.finishGet(g, streams.Response{Err: status.OfPublish(err)})
	} else if r.isRouteStalled() {
		r.hedgeIfCheap(g)
	}
}

// publishRequest sends a direct get request to NATS.
func (r *Reader) publishRequest(g *get) error {
	payload, err := json.Marshal(g.request)
	if err != nil {
		panic("fabric: cannot encode direct get request: " + err.Error()) // encoding strings and numbers cannot fail
	}
	if g.plain != nil {
		payload = g.plain
	}
	return r.link.Connection.PublishRequest(cmp.Or(g.subject, r.subjectOf(g.stream, g.stream.Name)),
		r.inbox+strconv.FormatUint(g.id, 36), payload)
}

// subjectOf returns the subject for reading the named stream, which is s or is read on behalf of s.
func (r *Reader) subjectOf(s *Stream, name string) string {
	return s.keeper.Inquiry.ReadSubject(r.prefix, name)
}

// handleReply adds a NATS message to the response that it belongs to.
func (r *Reader) handleReply(m *nats.Msg) {
	id, err := strconv.ParseUint(strings.TrimPrefix(m.Subject, r.inbox), 36, 64)
	if err != nil {
		return
	}
	g := r.acceptReply(id)
	if g == nil {
		return
	}
	if g.plain != nil && len(m.Header) == 0 {
		r.finishGet(g, streams.Response{Messages: []streams.Message{{Data: m.Data}}})
	} else if a, whole := g.reply.Add(m); whole {
		r.finishGet(g, a)
	}
}

// acceptReply returns the request to which a message responds, or nil if the request has ended.
func (r *Reader) acceptReply(id uint64) *get {
	if late := r.timedOut[id]; late != nil {
		delete(r.timedOut, id)
		late.pace.recordResponse(late)
	}
	g := r.inFlight[id]
	if g == nil || g.isAnswered {
		return g
	}
	if g.pace != nil {
		g.sent = g.sentAt(id)
		g.pace.recordResponse(g)
	}
	r.dropCopies(g)
	delete(r.inFlight, g.id)
	g.id, g.isAnswered, r.inFlight[id] = id, true, g
	return g
}

func (r *Reader) finishGet(g *get, a streams.Response) {
	if g.ended {
		return
	}
	g.ended = true
	r.dropCopies(g)
	delete(r.inFlight, g.id)
	g.reply = streams.ResponseBuilder{}
	if g.isRunning {
		g.pace.recordEnd(g, a.Err)
	}
	isAbsent := g.subject != "" && a.Err == status.ErrNoStream // a stream need not have an index or a table
	if a.Err != nil && !isAbsent {
		r.Failures.Add(1)
	}
	suggestsStreamFault := a.Err == status.ErrNoStream || a.Err == status.ErrReadTimeout
	if g.subject == "" && suggestsStreamFault {
		g.stream.keeper.Inquiry.Reset() // no replica may be trusted any longer, or a rollback may have ended the verdicts
		g.stream.ScheduleCheck()
	}
	g.done(a)
}

// expireGets fails the requests whose deadline has passed.
func (r *Reader) expireGets(now time.Time) {
	for len(r.started) > 0 {
		g := r.started[0]
		if !g.ended && g.due.After(now) {
			break
		}
		r.started[0] = nil
		r.started = r.started[1:]
		r.finishGet(g, streams.Response{Err: status.ErrReadTimeout})
	}
}

// failAll fails all sent and queued requests. Their callbacks may queue new requests.
func (r *Reader) failAll(why *status.Error) {
	all := append(r.started, r.queue...)
	r.started, r.queue = nil, nil
	byName := func(a, b *Stream) int { return strings.Compare(a.Name, b.Name) }
	for _, s := range slices.SortedFunc(maps.Keys(r.paces), byName) {
		all = append(all, r.paces[s].takeUnsent()...)
	}
	for _, g := range all {
		r.finishGet(g, streams.Response{Err: why})
	}
}

// handleConnect fails the requests in progress, because a request that was sent before a
// reconnect never receives a response.
func (r *Reader) handleConnect() {
	r.Do(func() { r.failAll(status.ErrDown) })
}

// A timerEntry is a function scheduled to run at a given time.
type timerEntry struct {
	due time.Time
	fn  func()
}

// timers is a min-heap of timer entries, ordered by due time.
type timers []timerEntry

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].due.Before(t[j].due) }
func (t timers) Swap(i, j int)      { t[i], t[j] = t[j], t[i] }

// Push implements heap.Interface. Call heap.Push instead.
func (t *timers) Push(x any) { *t = append(*t, x.(timerEntry)) }

// Pop implements heap.Interface. Call heap.Pop instead.
func (t *timers) Pop() any {
	last := len(*t) - 1
	x := (*t)[last]
	(*t)[last] = timerEntry{}
	*t = (*t)[:last]
	return x
}

// run calls the functions that are due.
func (t *timers) run(now time.Time) {
	for len(*t) > 0 && !(*t)[0].due.After(now) {
		heap.Pop(t).(timerEntry).fn()
	}
}
