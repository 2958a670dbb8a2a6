package uplink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/support/lateness"
	"hawser/proto/support/steady"
)

const (
	// dialTimeout limits one attempt to reach a core node. It is short, so that a frozen node is skipped quickly.
	dialTimeout = 2 * time.Second
	// After Connect, FailOver or Move has timed out, dials use slowDialTimeout for slowPeriod. In an
	// overloaded cluster, every handshake could otherwise time out just before it completes.
	slowDialTimeout, slowPeriod = 6 * time.Second, time.Minute
)

var (
	errNoCores   = errors.New("no core node is known yet")
	errRecovered = errors.New("the core node in use has recovered")
	errAbandoned = errors.New("uplink: this node has switched to another core node")
)

// Config configures an Uplink.
type Config struct {
	// Cores returns the core nodes that may be used, starting with the preferred one. It must not block.
	Cores func() []string
	// Dial connects to the NATS server of a core node.
	Dial    func(ctx context.Context, core string) (net.Conn, error)
	Barrier Barrier
	// FilterPrefix returns the prefix of the Filter on the connections to a core node, or "" if they have none.
	// It may be nil.
	FilterPrefix func(core string) string
	// IsLate reports whether this node is too slow to trust its timeouts. It may be nil, and must not block.
	IsLate func() bool
	// OnMove is called when Move has changed the result of Core. The previous core node has not noticed
	// yet, so it cannot have begun to stop because of the move. OnMove may be nil.
	OnMove func()
}

// An Uplink keeps a node's NATS connections on one core node. Its methods are safe for concurrent
// use, but Move, FailOver and Abandon must be called from a single goroutine.
type Uplink struct {
	cfg Config // immutable

	// Moves counts the completed calls of Move, and Failovers counts the switches to another core node
	// that closed the connections.
	Moves, Failovers atomic.Uint64

	heardAt atomic.Int64 // when the core node in use last sent data, from steady.Nanos
	slowAt  atomic.Int64 // when Connect, FailOver or Move last timed out, from steady.Nanos
	inUse   atomic.Value // a copy of core for recordData, which must not lock

	dialMu   sync.Mutex // held while a core node is chosen, so that all connections choose the same
	chosenAt time.Time  // when switchTo last changed the core node, or zero after a failure there; guarded by dialMu

	mu    sync.Mutex
	core  string         // written with both locks held
	conns map[*Conn]bool // guarded by mu
}

// New returns an Uplink without connections.
func New(cfg Config) *Uplink { return &Uplink{cfg: cfg, conns: make(map[*Conn]bool)} }

// Core returns the core node that is in use, or "" before the first connection.
func (u *Uplink) Core() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.core
}

// Connect returns a new connection for nats.go. It tries the core node that is in use first. If another
// one has to be used, the earlier connections are closed so that they follow.
func (u *Uplink) Connect(ctx context.Context) (net.Conn, error) {
	u.dialMu.Lock()
	defer u.dialMu.Unlock()
	l, err := u.dialChosen(ctx)
	if l == nil && !errors.Is(err, context.DeadlineExceeded) {
		cores := u.cfg.Cores()
		if i := slices.Index(cores, u.core); i > 0 {
			cores = slices.Concat(cores[i:i+1], cores[:i], cores[i+1:])
		}
		l, err = u.dialFirst(ctx, cores)
	}
	if err != nil {
		return nil, err
	}
	u.switchTo(l.core)
	c := newConn(l, u.recordData, u.forget)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.conns[c] = true
	return c, nil
}

// dialChosen dials the core node in use if that node has just been chosen, and has therefore just accepted a
// connection. It releases dialMu meanwhile, so that the node's other connections follow the first one together instead
// of one after another. Their handshakes compete for the CPU, so they have the longer timeout. It returns no leg if the
// choice is not recent, or has changed during the dial. The caller must hold dialMu.
func (u *Uplink) dialChosen(ctx context.Context) (*leg, error) {
	core := u.core
	if time.Since(u.chosenAt) >= dialTimeout || !slices.Contains(u.cfg.Cores(), core) {
		return nil, nil
	}
	u.dialMu.Unlock()
	l, err := u.dialWithin(ctx, core, slowDialTimeout)
	u.dialMu.Lock()
	switch {
	case u.core != core:
		if l != nil {
			l.abort()
		}
		return nil, nil
	case err != nil:
		u.chosenAt = time.Time{}
	}
	return l, err
}

// FailOver closes all connections if another core node is available, so that they reconnect to it. It keeps
// them if the core node in use has recovered. After a failure that all core nodes share, their client nodes would
// otherwise all switch to another core node and resubscribe.
func (u *Uplink) FailOver(ctx context.Context) error { return u.leave(ctx, u.isWorking) }

// Abandon is like FailOver, but also leaves a core node that is working.
func (u *Uplink) Abandon(ctx context.Context) error {
	return u.leave(ctx, func(context.Context) bool { return false })
}

func (u *Uplink) leave(ctx context.Context, shouldStay func(context.Context) bool) error {
	u.dialMu.Lock()
	defer u.dialMu.Unlock()
	others := slices.DeleteFunc(slices.Clone(u.cfg.Cores()), func(core string) bool {
		return core == u.core
	})
	l, err := u.dialFirst(ctx, others)
	if err != nil {
		return err
	}
	l.abort()
	if shouldStay(ctx) {
		return errRecovered
	}
	u.switchTo(l.core)
	return nil
}

// isWorking reports whether the core node in use sends data and accepts connections. The caller must hold dialMu.
func (u *Uplink) isWorking(ctx context.Context) bool {
	if u.isSilent() {
		return false
	}
	l, err := u.dialWithin(ctx, u.core, slowDialTimeout)
	if err == nil {
		l.abort()
	}
	return err == nil || errors.Is(err, context.DeadlineExceeded) && u.isLate()
}

// isSilent reports whether the core node in use has sent nothing for as long as a dial may take.
func (u *Uplink) isSilent() bool { return u.Silence() >= lateness.Extend(dialTimeout, u.isLate()) }

func (u *Uplink) isLate() bool { return u.cfg.IsLate != nil && u.cfg.IsLate() }

func (u *Uplink) dialFirst(ctx context.Context, cores []string) (*leg, error) {
	if len(cores) == 0 {
		return nil, errNoCores
	}
	var failures []error
	for _, core := range cores {
		l, err := u.dial(ctx, core)
		if err == nil {
			return l, nil
		}
		failures = append(failures, err)
		if core == u.core && errors.Is(err, context.DeadlineExceeded) && !u.isSilent() {
			u.recordFailure(err)
			return nil, err // it is only slow, and a switch would make the other connections subscribe again
		}
	}
	u.recordFailure(errors.Join(failures...))
	return nil, fmt.Errorf("none of the %d core nodes is available: %w", len(cores), failures[0])
}

// recordFailure extends the timeout of the next dials if err is a timeout.
func (u *Uplink) recordFailure(err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		u.slowAt.Store(steady.Nanos(time.Now()))
	}
}

func (u *Uplink) dial(ctx context.Context, core string) (*leg, error) {
	if steady.Since(u.slowAt.Load()) < slowPeriod {
		return u.dialWithin(ctx, core, slowDialTimeout)
	}
	return u.dialWithin(ctx, core, dialTimeout)
}

func (u *Uplink) dialWithin(ctx context.Context, core string, timeout time.Duration) (*leg, error) {
	ctx, cancel := context.WithTimeout(ctx, lateness.Extend(timeout, u.isLate()))
	defer cancel()
	socket, err := u.cfg.Dial(ctx, core)
	if err != nil {
		return nil, fmt.Errorf("core node %s: %w", core, err)
	}
	l := newLeg(core, socket, u.cfg.Barrier)
	if u.cfg.FilterPrefix != nil {
		l.filtered = []byte(u.cfg.FilterPrefix(core))
	}
	return l, nil
}

// switchTo closes the connections to other core nodes if core is not in use yet. The caller must hold dialMu.
func (u *Uplink) switchTo(core string) {
	if core == u.core {
		return
	}
	if u.core != "" {
		u.Failovers.Add(1)
	}
	u.setCore(core)
	u.chosenAt = time.Now()
	for _, c := range u.elsewhere(core) {
		c.fail(errAbandoned)
	}
}

func (u *Uplink) setCore(core string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.core = core
	u.inUse.Store(core)
	u.recordData(core)
}

// recordData ignores the connections that an unfinished move has taken to another core node. They would hide the
// failure of the core node in use.
func (u *Uplink) recordData(core string) {
	if u.inUse.Load() == core {
		u.heardAt.Store(steady.Nanos(time.Now()))
	}
}

func (u *Uplink) forget(c *Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.conns, c)
}

// open returns the connections that have not ended.
func (u *Uplink) open() []*Conn {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.conns, func(c *Conn, _ bool) bool { return c.core() == "" })
	return slices.Collect(maps.Keys(u.conns))
}

// elsewhere returns the open connections that do not use the given core node.
func (u *Uplink) elsewhere(core string) []*Conn {
	return slices.DeleteFunc(u.open(), func(c *Conn) bool { return c.core() == core })
}

// IsOn reports whether the given core node is in use, and has all connections.
func (u *Uplink) IsOn(core string) bool { return u.Core() == core && len(u.elsewhere(core)) == 0 }

// Strays returns the core nodes, other than the one in use, on which an unfinished move has left connections.
func (u *Uplink) Strays() (cores []string) {
	for _, c := range u.elsewhere(u.Core()) {
		if core := c.core(); core != "" && !slices.Contains(cores, core) {
			cores = append(cores, core)
		}
	}
	return cores
}

// Recall closes the connections to a core node that Strays has returned, so that they reconnect to the one in use.
func (u *Uplink) Recall(core string) {
	for _, c := range u.open() {
		if c.core() == core {
			c.fail(errAbandoned)
		}
	}
}

// Move moves all connections to the given core node without losing a message. After an error, some of
// them may have moved, and the caller must call Move again.
func (u *Uplink) Move(ctx context.Context, core string) error {
	for {
		remaining := u.advance(core)
		if len(remaining) == 0 {
			u.Moves.Add(1)
			return nil
		}
		next, err := u.dial(ctx, core)
		if err != nil {
			u.recordFailure(err)
			return err
		}
		if err := remaining[0].move(ctx, next, func() { u.advance(core) }); err != nil {
			return err
		}
	}
}

// advance returns the connections that have yet to move to core. If there are none, it makes core the
// core node in use.
func (u *Uplink) advance(core string) (remaining []*Conn) {
	u.dialMu.Lock()
	remaining = u.elsewhere(core)
	isNew := len(remaining) == 0 && u.core != core
	if isNew {
		u.setCore(core)
	}
	u.dialMu.Unlock()
	if isNew && u.cfg.OnMove != nil {
		u.cfg.OnMove()
	}
	return remaining
}

// Silence returns the time since the core node in use last sent data.
func (u *Uplink) Silence() time.Duration { return steady.Since(u.heardAt.Load()) }
