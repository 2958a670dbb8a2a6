package ebpf

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/cause"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	// ringBytes is the size of the ring buffer. It holds 43,690 events, and a failed
	// connection produces one or two.
	ringBytes = 1 << 20
	// The ring buffer is polled every busyInterval while sockets are waiting for a match.
	// Otherwise it is polled every idleInterval, which avoids waking an idle node.
	busyInterval, idleInterval = ticks.Step, 5 * time.Second
	// matchWindow is the maximum time between a Watch call and the kernel event that it
	// matches. Either may come first. The window is long enough for the client's response
	// to the last packet to arrive.
	matchWindow = 2 * time.Second
	// batchSize limits the number of events that are processed while holding the lock,
	// because Watch waits for that lock.
	batchSize = 256
)

// Config holds the settings and callbacks of a Probe.
type Config struct {
	// Port is the port of the client listener. Failures on other ports are ignored.
	Port uint16
	// Count is called for each failed socket, whether or not it was watched.
	Count func(cause.Break)
	// OnFailure is called for each failed socket that was passed to Watch. Count and
	// OnFailure run on the probe's goroutine and must not block.
	OnFailure func(account any, how cause.Break)
}

// Probe reports why connections on one port failed.
type Probe struct {
	// Immutable after Open.
	cfg    Config
	stop   context.CancelFunc
	loop   sync.WaitGroup // tracks the run goroutine
	kernel *kernel        // used only by the run goroutine, except that any goroutine may call its limitations method
	wake   chan struct{}  // capacity 1; signals that the socket table is no longer empty; never closed

	missed   atomic.Uint64 // events dropped because the ring buffer was full
	overflow atomic.Uint64 // number of entries dropped because the socket table was full

	mu    sync.Mutex
	table table // guarded by mu
}

// Open loads the eBPF programs and starts reading their events. It returns an error if the
// system does not support them or the process lacks the required capabilities.
func Open(cfg Config) (*Probe, error) {
	k, err := openKernel(cfg.Port, ringBytes)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background()) // canceled by Close
	p := &Probe{cfg: cfg, stop: stop, kernel: k, wake: make(chan struct{}, 1)}
	p.loop.Go(func() { p.run(ctx) })
	return p, nil
}

// OpenAfter is like Open, but returns immediately and loads the programs in the background once
// the "start" channel is closed. Failures of connections before then are not reported. If loading
// fails, the "failed" function is called. Limitations must not be called on the result.
func OpenAfter(start <-chan struct{}, cfg Config, failed func(error)) *Probe {
	ctx, stop := context.WithCancel(context.Background()) // canceled by Close
	p := &Probe{cfg: cfg, stop: stop, wake: make(chan struct{}, 1)}
	p.loop.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-start:
		}
		var err error
		if p.kernel, err = openKernel(cfg.Port, ringBytes); err != nil {
			failed(err)
			return
		}
		p.run(ctx)
	})
	return p
}

// Close reports all pending failures and unloads the programs. Watch must not be called
// after Close.
func (p *Probe) Close() {
	p.stop()
	p.loop.Wait()
}

// Limitations returns a human-readable description of the information that this kernel cannot
// provide, or "" if there is none.
func (p *Probe) Limitations() string { return p.kernel.limitations() }

// Lost returns the number of events and watched sockets that were dropped because the ring
// buffer or the table was full.
func (p *Probe) Lost() uint64 { return p.missed.Load() + p.overflow.Load() }

// Watch registers a closing socket by its cookie. If the socket fails, the account
// argument, which identifies the connection, is passed to Config.OnFailure. Watch may be
// called before the socket is closed or shortly afterward. It never waits for the kernel.
func (p *Probe) Watch(socket uint64, account any) {
	p.mu.Lock()
	first := len(p.table.sockets) == 0
	ok := p.table.watch(socket, account, time.Now())
	p.mu.Unlock()
	if first {
		wakeup.Send(p.wake)
	}
	if !ok {
		p.overflow.Add(1)
	}
}

// run polls the ring buffer until ctx is done.
func (p *Probe) run(ctx context.Context) {
	next := time.NewTimer(idleInterval)
	defer next.Stop()
	defer p.kernel.close()
	var events [batchSize]event
	for {
		select {
		case <-p.wake:
			next.Reset(busyInterval)
		case <-ctx.Done():
			p.readEvents(events[:])
			p.reportExpired(time.Now().Add(matchWindow))
			return
		case now := <-next.C:
			p.readEvents(events[:])
			if p.reportExpired(now) {
				next.Reset(ticks.Within(busyInterval))
			} else {
				next.Reset(idleInterval)
			}
		}
	}
}

// readEvents moves all events from the ring buffer into the table.
func (p *Probe) readEvents(buf []event) {
	for {
		n := p.kernel.read(buf)
		now := time.Now()
		p.mu.Lock()
		for _, e := range buf[:n] {
			if !p.table.recordFailure(e, now) {
				p.overflow.Add(1)
			}
		}
		p.mu.Unlock()
		if n < len(buf) {
			p.missed.Store(p.kernel.lostEventCount())
			return
		}
	}
}

// reportExpired invokes the Config callbacks for each failed socket whose matchWindow has
// expired. It reports whether any sockets are still waiting.
func (p *Probe) reportExpired(now time.Time) (more bool) {
	var broken []match
	for due := true; due; {
		p.mu.Lock()
		broken, due = p.table.removeExpired(now, broken[:0])
		more = len(p.table.sockets) > 0
		p.mu.Unlock()
		for _, w := range broken {
			p.cfg.Count(w.how)
			if w.account != nil {
				p.cfg.OnFailure(w.account, w.how)
			}
		}
	}
	return more
}
