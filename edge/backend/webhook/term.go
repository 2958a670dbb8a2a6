package webhook

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"hawser/edge/backend/outbound"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// readEvery is how often the journal is asked for more.
	readEvery = 200 * time.Millisecond
	// A mark is saved so often, and after so many events at the latest. What was sent
	// since is sent twice when the node dies.
	saveEvery = 200 * time.Millisecond
	saveAfter = 200 // events
	// lookEvery is how often sendLoop looks for events to give up, and saveLoop for the
	// mark of another node, when there is nothing else to do.
	lookEvery = time.Second
	// lastWords is how long requests under way may take once a term is over.
	lastWords = 3 * time.Second
)

// term is the time in which this node sends the events of one receiver.
type term struct {
	*sender
	client *http.Client
	wake   chan struct{} // to sendLoop; capacity 1, never closed
	due    chan struct{} // to saveLoop; capacity 1, never closed
	room   chan struct{} // to a reader that waits for room; capacity 1, never closed
	posts  sync.WaitGroup
	looked time.Time // at the mark of others; owned by saveLoop

	mu       sync.Mutex
	queue    *queue              // guarded by mu, as all below
	mark     *mark               // as it was loaded, except for Dead and Replay; Next is the exact one
	number   uint64              // of mark, for the next Save
	read     position            // all before it was sent or given up, or is in queue, owed or a backlog
	owed     map[position]bool   // of mark, and not read again yet
	replays  int                 // dead letters in queue
	changed  bool                // since the last Save
	unsaved  int                 // events that were sent since
	backlogs map[string]*backlog // by origin.idOf
}

// serve sends events until ctx ends, or until it cannot go on.
func (s *sender) serve(ctx context.Context) error {
	transport, err := outbound.New(outbound.Config{URL: s.receiver.URL, Proxy: http.ProxyFromEnvironment, TLS: s.tls})
	if err != nil {
		return err
	}
	defer transport.Close()
	t := &term{sender: s, client: transport.Client(), wake: make(chan struct{}, 1), due: make(chan struct{}, 1), room: make(chan struct{}, 1),
		queue: newQueue(s.receiver.Concurrency, s.receiver.Batch), owed: make(map[position]bool), backlogs: make(map[string]*backlog)}
	t.queue.capacity = s.capacity
	if err := t.load(ctx); err != nil {
		return err
	}
	s.current.Store(t)
	defer s.current.Store(nil)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	posting, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var loops sync.WaitGroup
	loops.Go(func() { t.readLoop(ctx) })
	loops.Go(func() { t.catchUpLoop(ctx) })
	loops.Go(func() { t.sendLoop(ctx, posting) })
	t.saveLoop(ctx, cancel)
	timer := time.AfterFunc(lastWords, abort)
	loops.Wait()
	t.posts.Wait()
	timer.Stop()
	if cause := context.Cause(ctx); !errors.Is(cause, ErrOvertaken) {
		last, done := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
		defer done()
		_ = t.save(last) // the next term sends more twice without it
	}
	return context.Cause(ctx)
}

// load reads the mark. A receiver without one begins with what happens from now on.
func (t *term) load(ctx context.Context) error {
	extent, err := t.journal.Extent(ctx)
	if err != nil {
		return err
	}
	text, number, err := t.marks.Load(ctx, t.receiver.Name)
	if err != nil {
		return err
	}
	if number == 0 {
		t.mark = &mark{Stream: extent.Stream, Next: place{extent.Last + 1, 0}}
		if err := t.save(ctx); err != nil {
			return err
		}
		t.log.Info("webhook begins: it gets what happens from now on", "webhook", t.receiver.Name, "url", t.receiver.shown())
		return nil
	}
	if t.mark, err = parseMark(text); err != nil {
		return err
	}
	t.number = number
	p := t.mark.getProgress()
	t.mark.Next, t.mark.Owed = p.Next, p.Owed
	switch {
	case t.mark.Stream != extent.Stream:
		t.log.Warn("the journal is another one than before: the webhook gets all that it has", "webhook", t.receiver.Name)
		t.mark, p = &mark{Stream: extent.Stream, Next: place{1, 0}}, progress{}
	case t.mark.Next[0] > extent.Last+1: // it has lost its end, or a server that was frozen answered
		t.mark.Next = place{extent.Last + 1, 0}
	}
	for _, p := range t.mark.Owed {
		t.owed[p.position()] = true
	}
	for id, from := range p.Backlogs {
		t.backlogs[id] = &backlog{from: from.position()}
	}
	return nil
}

// follow passes the journal's batches to read, from the start and then as they are written,
// until ctx ends or read returns errCaughtUp. from is the number that was expected next.
func (t *term) follow(ctx context.Context, read func(from, batch uint64, b *clusterv1.JournalBatch) error) {
	from, pause := uint64(1), time.NewTimer(0)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
		err := t.journal.Follow(ctx, from, func(batch uint64, b *clusterv1.JournalBatch) error {
			expected := from
			from = batch + 1
			return read(expected, batch, b)
		})
		if errors.Is(err, errCaughtUp) || ctx.Err() != nil {
			return
		}
		t.unread.Report(err)
		pause.Reset(readEvery)
	}
}

// readLoop queues the journal's events until ctx ends.
func (t *term) readLoop(ctx context.Context) {
	events := newEventReader(t.receiver)
	t.follow(ctx, func(from, batch uint64, b *clusterv1.JournalBatch) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.countLost(max(from, t.mark.Next[0]), batch)
		for c := range events.read(batch, b) {
			if err := t.add(ctx, c); err != nil {
				return err
			}
		}
		t.read = position{batch + 1, 0}
		t.changed = t.changed || batch >= t.mark.Next[0] && len(b.GetRecords()) > 0
		return nil
	})
}

// countLost reports the batches from from up to batch, which the journal discarded before
// they were read.
func (t *term) countLost(from, batch uint64) {
	if batch <= from {
		return
	}
	t.lost.Add(batch - from)
	t.log.Error("the journal discarded records before the webhook delivered them: raise journal.age or journal.bytes, or find out why the receiver is slow",
		"webhook", t.receiver.Name, "batches", batch-from)
}

// add queues an event unless it was delivered or belongs to a backlog. The caller holds mu.
func (t *term) add(ctx context.Context, c candidate) error {
	asked, replay := time.Time{}, false
	if c.at.compare(t.mark.Next.position()) < 0 && !t.owed[c.at] {
		if asked, replay = t.mark.replayed(c.at); !replay {
			return nil
		}
	}
	if b, _ := t.findBacklog(c.origin, c.at); b == nil {
		overflowing, err := t.awaitRoom(ctx, c.origin)
		if err != nil {
			return err
		}
		// A catch-up pass may have started a backlog while mu was released.
		switch b, _ := t.findBacklog(c.origin, c.at); {
		case b != nil:
		case overflowing != noScope:
			t.startBacklog(c.origin, overflowing, c.at)
		default:
			e := c.build()
			if replay {
				e.replay, e.time = true, asked
				t.replays++
			}
			t.queue.push(e, time.Now())
			nudge(t.wake)
		}
	}
	delete(t.owed, c.at)
	t.read, t.changed = position{c.at.batch, c.at.index + 1}, true
	return nil
}

// sendLoop begins requests until ctx ends. They may go on until posting does.
func (t *term) sendLoop(ctx, posting context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
		case <-timer.C:
		}
		timer.Reset(t.sendReady(posting, time.Now()))
	}
}

// sendReady begins all requests that can be made now, and returns when to look again.
func (t *term) sendReady(posting context.Context, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.queue.removeExpired(now.Add(-t.receiver.GiveUp)) {
		t.bury(e)
	}
	for {
		r, next := t.queue.nextRequest(now)
		if r != nil {
			t.posts.Go(func() { t.deliver(posting, r) })
			continue
		}
		if next.IsZero() {
			return lookEvery
		}
		return min(max(next.Sub(now), time.Millisecond), lookEvery)
	}
}

// bury gives an event up. The caller has mu.
func (t *term) bury(e *event) {
	t.mark.bury(e)
	t.gone(e)
	t.dead.Add(1)
	t.reportState(nil)
	t.log.Warn("webhook events are given up, as the receiver refuses them for too long; hawser webhook replay sends them again", "webhook", t.receiver.Name)
}

// gone notes that an event waits no more. The caller has mu.
func (t *term) gone(e *event) {
	if t.changed = true; e.replay {
		t.replays--
	}
	nudge(t.room)
}

// deliver makes one request, and notes what became of it.
func (t *term) deliver(ctx context.Context, r *request) {
	events := r.events
	f := post(ctx, t.client, t.receiver, events)
	if f != nil && ctx.Err() != nil {
		return // the term is over, and has cut it off
	}
	now := time.Now()
	t.mu.Lock()
	if f == nil {
		t.sent.Add(uint64(len(events)))
		t.queue.recordSuccess(r, now)
		if t.unsaved += len(events); t.unsaved >= saveAfter {
			nudge(t.due)
		}
		for _, e := range events {
			t.gone(e)
		}
	} else {
		t.failed.Add(1)
		t.queue.recordFailure(r, f, now)
		t.changed = true
	}
	t.reportState(f)
	t.mu.Unlock()
	nudge(t.wake)
}

// reportState updates the conditions in the log after a request has ended, with the
// failure f or without one. The caller holds mu.
func (t *term) reportState(f *failure) {
	q := t.queue
	t.silent.Report(q.down)
	if q.down != nil || len(q.failing) == 0 {
		t.refuses.Report(nil)
	} else if f != nil {
		t.refuses.Report(q.failingError())
	}
}

// saveLoop saves the mark now and then, until ctx ends. It ends the term when the mark
// is of another node by now.
func (t *term) saveLoop(ctx context.Context, end context.CancelCauseFunc) {
	ticker := time.NewTicker(saveEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-t.due:
		}
		err := t.save(ctx)
		if errors.Is(err, ErrOvertaken) {
			end(err)
			return
		}
		if ctx.Err() == nil {
			t.lagging.Report(err)
		}
	}
}

// save saves the mark if it has changed, and else looks now and then whether it still
// is this node's.
func (t *term) save(ctx context.Context) error {
	t.mu.Lock()
	if !t.changed && t.number > 0 {
		number, look := t.number, time.Since(t.looked) >= lookEvery
		t.mu.Unlock()
		if !look {
			return nil
		}
		_, now, err := t.marks.Load(ctx, t.receiver.Name)
		if err == nil && now != number {
			return ErrOvertaken
		}
		t.looked = time.Now()
		return err
	}
	t.changed, t.unsaved = false, 0
	text, number := t.snapshot(time.Now()).text(), t.number
	t.mu.Unlock()
	number, err := t.marks.Save(ctx, t.receiver.Name, text, number)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.changed = true
		return err
	}
	t.number = number
	return nil
}

// nudge wakes a loop; one that is awake comes round again.
func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
