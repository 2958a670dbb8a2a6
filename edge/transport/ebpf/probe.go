package ebpf

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/cause"
)

const (
	// ringBytes is the room for events between two reads: 43,690, of which a connection
	// that breaks has one or two.
	ringBytes = 1 << 20
	// period is how often the ring is read while sockets wait, and calm how often else: the
	// node then has no other reason to wake.
	period, calm = 250 * time.Millisecond, 5 * time.Second
	// patience is how long a socket and its break wait for each other: for the client's
	// answer to the last packet, which takes a round trip.
	patience = 2 * time.Second
	// atOnce is how many events are taken under one lock, which closes wait for.
	atOnce = 256
)

// Config says what a Probe is for.
type Config struct {
	// Port is that of the clients' listener: breaks of other ports are not looked at.
	Port uint16
	// Count is called for each socket that broke, whether or not it is watched.
	Count func(cause.Break)
	// Tell is called for each socket that broke and is watched. Both functions are called
	// on the probe's own goroutine, and must not block.
	Tell func(account any, how cause.Break)
}

// Probe learns what broke the connections of one port.
type Probe struct {
	// Immutable after Open.
	cfg    Config
	stop   context.CancelFunc
	loop   sync.WaitGroup // run
	kernel *kernel        // but for lacks, owned by run
	wake   chan struct{}  // 1 deep: a socket waits where none did; never closed

	missed   atomic.Uint64 // events for which the ring had no room
	overflow atomic.Uint64 // sockets and breaks beyond maxSockets

	mu    sync.Mutex
	table table // guarded by mu
}

// Open loads the programs and goes by them. An error says why this system or process
// cannot have them.
func Open(cfg Config) (*Probe, error) {
	k, err := openKernel(cfg.Port, ringBytes)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background()) // a Probe is a lifetime: Close ends it
	p := &Probe{cfg: cfg, stop: stop, kernel: k, wake: make(chan struct{}, 1)}
	p.loop.Go(func() { p.run(ctx) })
	return p, nil
}

// Close tells what is known by now, and unloads the programs. Watch may not be called
// after it.
func (p *Probe) Close() {
	p.stop()
	p.loop.Wait()
}

// Lacks is what this kernel does not say, for people; "" for nothing.
func (p *Probe) Lacks() string { return p.kernel.lacks() }

// Lost is how many breaks were not seen, or had no room to wait for their connection.
func (p *Probe) Lost() uint64 { return p.missed.Load() + p.overflow.Load() }

// Watch says that a connection ends, whose socket the kernel calls so. It may be called
// before the socket is closed and shortly after, and never blocks.
func (p *Probe) Watch(socket uint64, account any) {
	p.mu.Lock()
	first := len(p.table.sockets) == 0
	ok := p.table.watch(socket, account, time.Now())
	p.mu.Unlock()
	if first {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
	if !ok {
		p.overflow.Add(1)
	}
}

// run reads the ring until ctx ends.
func (p *Probe) run(ctx context.Context) {
	next := time.NewTimer(calm)
	defer next.Stop()
	defer p.kernel.close()
	var events [atOnce]event
	for {
		select {
		case <-p.wake:
			next.Reset(period)
		case <-ctx.Done():
			p.read(events[:])
			p.settle(time.Now().Add(patience))
			return
		case now := <-next.C:
			p.read(events[:])
			if p.settle(now) {
				next.Reset(period)
			} else {
				next.Reset(calm)
			}
		}
	}
}

// read takes what is in the ring.
func (p *Probe) read(buf []event) {
	for {
		n := p.kernel.read(buf)
		now := time.Now()
		p.mu.Lock()
		for _, e := range buf[:n] {
			if !p.table.broke(e, now) {
				p.overflow.Add(1)
			}
		}
		p.mu.Unlock()
		if n < len(buf) {
			p.missed.Store(p.kernel.lost())
			return
		}
	}
}

// settle tells of those sockets that have waited long enough. It reports whether others
// wait on.
func (p *Probe) settle(now time.Time) (more bool) {
	var broken []waiting
	for due := true; due; {
		p.mu.Lock()
		broken, due = p.table.settle(now, broken[:0])
		more = len(p.table.sockets) > 0
		p.mu.Unlock()
		for _, w := range broken {
			p.cfg.Count(w.how)
			if w.account != nil {
				p.cfg.Tell(w.account, w.how)
			}
		}
	}
	return more
}
