package turnstile

import (
	"context"
	"sync"
	"time"
)

// MaxWaiting is the maximum number of clients that wait for a turn.
const MaxWaiting = 8192

const (
	// settleTime passes between the admission of clients and the probe, so that the probe queues behind their work.
	// It also limits the number of probes, and how fast the window grows.
	settleTime = 20 * time.Millisecond
	// probeTimeout limits the wait for a probe.
	probeTimeout = time.Second
	// windowLifetime is how long a window stays valid without a probe, and its base delay without a measurement.
	windowLifetime = 5 * time.Second
	// baseProbes is the number of further probes that must confirm a base delay.
	baseProbes = 3
	// patienceFactor extends the wait at a node that is too slow to refuse its clients in time. A refusal causes another
	// attempt, so it is work too, and each round refuses only one window of clients.
	patienceFactor = 3
)

// A Result says how a client's wait has ended.
type Result uint8

// Only an Admitted client has used a turn.
const (
	Admitted  Result = iota
	Abandoned        // the client has given up
	Expired          // the client has waited for too long
	Displaced        // too many clients were waiting, or Flush was called
	Closed           // Close was called
)

// A Client asks for a turn. Its functions are called on any goroutine. They must neither block nor use the Turnstile.
type Client struct {
	// Line names the line in which the client waits. All lines get equal shares of the turns.
	Line string
	// HasLeft reports whether the client has given up. It is called when the client's turn has come.
	HasLeft func() bool
	// Decide receives the result. It is called exactly once.
	Decide func(Result)
}

// Stats describes a Turnstile.
type Stats struct {
	// Number of new connections that are waiting until the node has capacity for them.
	Waiting int `metric:"hawser_edge_admission_waiting"`
	// Number of new connections that the node admits before it checks that it has served them. The number starts
	// at 8. It grows while the node keeps up, and falls to 2 while the node or a core node is overloaded.
	Window int `metric:"hawser_edge_admission_window"`
}

// A Turnstile hands out turns. Its methods are safe for concurrent use.
type Turnstile struct {
	// Immutable after New.
	maxWait time.Duration
	probe   func(context.Context)
	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	probing sync.WaitGroup // counts probeLoop

	baseMeasuredAt time.Time // owned by probeLoop

	// Guarded by mu. Clients wait only while used has reached the window's size, and probeLoop is then running.
	mu        sync.Mutex
	window    window
	used      int // turns that no probe has confirmed yet
	queue     queue
	isProbing bool
	probedAt  time.Time // when the last probe returned, or the window was reset
	lostAt    time.Time // when a waiting client was last lost
}

// New returns a Turnstile that may reject a client once it has waited for maxWait. The probe function must return
// when the work that is queued at the time of the call has been done, or when its context is done.
func New(maxWait time.Duration, probe func(context.Context)) *Turnstile {
	t := &Turnstile{maxWait: maxWait, probe: probe, window: window{size: initialWindow}, queue: queue{byName: make(map[string]*line)}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// TryEnter takes a turn if one is free, and reports whether it has done so.
func (t *Turnstile) TryEnter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.takeTurn()
}

// Enter takes a turn for c, or lets c wait for one. It does not block.
func (t *Turnstile) Enter(c Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.takeTurn() {
		c.Decide(Admitted)
		return
	}
	t.queue.push(waiter{Client: c, since: time.Now()})
	if t.queue.len > MaxWaiting {
		t.lose(t.queue.displace(), Displaced)
	}
}

// Wait is like Enter, but blocks until the result is known.
func (t *Turnstile) Wait(line string, hasLeft func() bool) Result {
	if t.TryEnter() {
		return Admitted
	}
	result := make(chan Result, 1) // never closed
	t.Enter(Client{Line: line, HasLeft: hasLeft, Decide: func(r Result) { result <- r }})
	return <-result
}

// IsOverloaded reports whether more clients arrive than the Turnstile can admit before they expire or give up.
func (t *Turnstile) IsOverloaded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.isOverloaded()
}

// Flush ends the wait of all clients. It admits one more window of them, and displaces the others.
func (t *Turnstile) Flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.admitUpTo(t.used + int(t.window.size))
	for t.queue.len > 0 {
		t.lose(t.queue.next(false), Displaced)
	}
}

// Stats returns the current statistics.
func (t *Turnstile) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resetIfIdle()
	return Stats{Waiting: t.queue.len, Window: int(t.window.size)}
}

// Close ends the wait of all clients, and waits for the probe. Later clients are admitted at once.
func (t *Turnstile) Close() {
	t.mu.Lock()
	t.cancel()
	for t.queue.len > 0 {
		t.queue.next(false).Decide(Closed)
	}
	t.mu.Unlock()
	t.probing.Wait()
}

// takeTurn implements TryEnter. The caller must hold t.mu.
func (t *Turnstile) takeTurn() bool {
	if t.ctx.Err() != nil {
		return true
	}
	t.resetIfIdle()
	if t.used >= int(t.window.size) {
		return false
	}
	t.used++
	if !t.isProbing && t.needsProbe() {
		t.isProbing = true
		t.probing.Go(t.probeLoop)
	}
	return true
}

// resetIfIdle forgets a window that no recent probe has tested. The caller must hold t.mu.
func (t *Turnstile) resetIfIdle() {
	if now := time.Now(); !t.isProbing && now.Sub(t.probedAt) > windowLifetime {
		t.window.size, t.used, t.probedAt = initialWindow, 0, now
	}
}

// needsProbe reports whether half of the window is in use. The other half serves the clients that arrive during the
// probe. The caller must hold t.mu.
func (t *Turnstile) needsProbe() bool { return 2*t.used >= int(t.window.size) }

// probeLoop sends probes until few turns are in use.
func (t *Turnstile) probeLoop() {
	for more := true; more; {
		t.mu.Lock()
		served, hasWaiters, base := t.used, t.queue.len > 0, t.window.base
		t.mu.Unlock()
		delay := t.measureDelay()
		isSlow := delay-base > targetDelay/2 && delay < probeTimeout
		if hasWaiters && isSlow && time.Since(t.baseMeasuredAt) > windowLifetime {
			t.measureBase(delay)
		}
		more = t.startRound(served, delay)
	}
}

// measureBase finds the part of a delay that new clients do not cause. Like the phase ProbeRTT of BBR, it passes on
// no turns meanwhile. A slow link delays all probes alike, but an overload does not, so only a steady delay counts.
func (t *Turnstile) measureBase(delay time.Duration) {
	t.baseMeasuredAt = time.Now()
	least, most := delay, delay
	for range baseProbes {
		next := t.measureDelay()
		least, most = min(least, next), max(most, next)
		if isSteady := most-least <= most/4 && most < probeTimeout; !isSteady {
			return
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.window.base = least
}

// measureDelay sends one probe. The result includes the lateness of the timer, because the goroutine of a node
// that is short of CPU time waits behind the work too.
func (t *Turnstile) measureDelay() time.Duration {
	due := time.Now().Add(settleTime)
	ctx, cancel := context.WithDeadline(t.ctx, due.Add(probeTimeout))
	defer cancel()
	select {
	case <-time.After(settleTime):
		t.probe(ctx)
	case <-ctx.Done():
	}
	return max(time.Since(due), 0)
}

// startRound frees the turns that a probe has confirmed, and passes them on. It reports whether another probe is needed.
func (t *Turnstile) startRound(served int, delay time.Duration) (more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.used, t.probedAt = t.used-served, time.Now()
	t.window.adjust(delay, t.queue.len > 0)
	t.expire(t.maxWait, int(t.window.size))
	t.expire(patienceFactor*t.maxWait, MaxWaiting)
	t.admitUpTo(int(t.window.size))
	t.isProbing = t.needsProbe() && t.ctx.Err() == nil
	return t.isProbing
}

// expire ends the wait of the clients that have waited for longer than the given time, but of at most the given number
// in each line. The caller must hold t.mu.
func (t *Turnstile) expire(wait time.Duration, most int) {
	for _, w := range t.queue.expire(t.probedAt.Add(-wait), most) {
		t.lose(w, Expired)
	}
}

// admitUpTo admits waiting clients until the given number of turns is in use. Clients are served in order of arrival
// while all of them get a turn. During an overload, the newest goes first, because it has the most time left
// (adaptive LIFO; Maurer, "Fail at Scale", ACM Queue, 2015). The caller must hold t.mu.
func (t *Turnstile) admitUpTo(turns int) {
	for t.used < turns && t.queue.len > 0 {
		if w := t.queue.next(t.isOverloaded()); w.HasLeft() {
			t.lose(w, Abandoned)
		} else {
			t.used++
			w.Decide(Admitted)
		}
	}
}

// lose ends the wait of a client that gets no turn. The caller must hold t.mu.
func (t *Turnstile) lose(w waiter, r Result) {
	t.lostAt = time.Now()
	w.Decide(r)
}

func (t *Turnstile) isOverloaded() bool { return t.queue.len > 0 && time.Since(t.lostAt) < t.maxWait }
