package rules

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/routing"
	"hawser/proto/support/wakeup"
)

// Rules is one version of the channel classes.
type Rules struct {
	Version uint64
	Classes history.Classes
	// Activate, if set, is called when this node switches to the classes. At that time, the writes and the
	// subscriptions of the channels whose route changes are suspended. It must not block.
	Activate func()

	table        routing.Table
	isCatchingUp bool // the node was catching up when it received the rules
}

// Subscribers moves a node's subscriptions when the rules change. One goroutine calls its methods, and
// repeats each call until it returns true.
type Subscribers interface {
	// Suspend stops subscribing to the selected channels, and reports whether all of their calls to Subscribe
	// and Watch have completed. The fabric then ends their subscriptions, except for the watches.
	Suspend(selects func(channel string) bool) bool
	// Resume subscribes to the suspended channels again, and reports whether that has succeeded.
	Resume() bool
}

// Parts are the other parts of the fabric that a change affects.
type Parts interface {
	// Announce sends a peer heartbeat with the new result of Book.Announcement.
	Announce()
	// Reroute makes the backends' messages follow the current classes and streams. It must not block.
	Reroute()
	// AwaitRoutes waits until the subscriptions made by Reroute have propagated to all NATS servers.
	AwaitRoutes(context.Context)
	// AwaitWrites waits until the writes that are in flight have a result.
	AwaitWrites(context.Context) error
	// MoveStates makes the state channels follow the current classes.
	MoveStates()
}

// Config configures a Book.
type Config struct {
	Endpoint *bus.Endpoint
	Parts    Parts
	Logger   *slog.Logger
	// Initial holds the rules that the node starts with.
	Initial Rules
	// Subscribers must be set if Set may be called.
	Subscribers Subscribers
	// IsCatchingUp, if set, reports whether the cluster may have newer rules than this node. It must not block.
	IsCatchingUp func() bool
	// MayHavePeers makes the Book refuse all writes until the first call of HandleAnnouncements.
	MayHavePeers bool
	// Interval is the time between two peer heartbeats.
	Interval time.Duration
	// MaxBytes limits the held writes, each of which counts as at least MinCost bytes.
	MaxBytes, MinCost int
}

// A Book holds the versions of the rules. It is safe for concurrent use.
type Book struct {
	// Immutable after Open.
	ctx      context.Context
	cfg      Config
	history  *history.History // nil if no channel can have a stream
	kick     chan struct{}    // wakes ChangeLoop; capacity 1, never closed
	wakeHold chan struct{}    // wakes HoldLoop; capacity 1, never closed

	// Each version passes through these fields in order. They are equal unless a change is running.
	target  atomic.Pointer[Rules] // the argument of Set; written while mu is held
	active  atomic.Pointer[Rules] // routes the channels
	settled atomic.Pointer[Rules] // the change has ended; written while mu is held

	obstacle atomic.Pointer[error] // what the change last waited for
	mu       sync.Mutex

	hasObsolete bool // a stream has yet to be retired; owned by ChangeLoop

	conflicts conflicts
	held      heldWrites
}

// New returns a Book whose loops end with ctx.
func New(ctx context.Context, cfg Config) *Book {
	b := &Book{ctx: ctx, cfg: cfg, kick: make(chan struct{}, 1), wakeHold: make(chan struct{}, 1)}
	initial := cfg.Initial
	initial.table = routing.NewTable(initial.Classes, cfg.Endpoint.Prefix)
	for _, stage := range []*atomic.Pointer[Rules]{&b.target, &b.active, &b.settled} {
		stage.Store(&initial)
	}
	b.held.bytes.Capacity, b.held.minCost = cfg.MaxBytes, cfg.MinCost
	b.conflicts.warning.Interval = time.Second
	return b
}

// Open gives the Book the streams, which consult it in turn, and prepares the first announcement.
func (b *Book) Open(h *history.History) {
	b.history = h
	b.announce(routing.Progress{Version: b.cfg.Initial.Version, IsCatchingUp: b.IsCatchingUp()})
	b.updateConflicts(func(d *disagreement) { d.isUnknown = b.cfg.MayHavePeers })
}

var errChangeRunning = errors.New("the channel rules are still changing")

// Set starts to change the classes, together with the other nodes that receive the same version.
// It does not block. The classes must have passed storage.CheckClasses.
func (b *Book) Set(next Rules) {
	next.table, next.isCatchingUp = routing.NewTable(next.Classes, b.cfg.Endpoint.Prefix), b.IsCatchingUp()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.obstacle.Store(&errChangeRunning)
	b.held.begin(b.target.Load().table, next.table)
	b.target.Store(&next)
	wakeup.Send(b.kick)
	wakeup.Send(b.wakeHold)
}

// Await waits until the rules of the last call to Set are in effect: their streams exist, and
// all running nodes use them. If ctx ends first, the error states what is missing.
func (b *Book) Await(ctx context.Context) error {
	return poll(ctx, nil, func() error {
		switch {
		case b.IsChanging():
			return *b.obstacle.Load()
		case b.held.tables.Load() != nil:
			return errChangeRunning
		}
		return cmp.Or(b.history.CheckApplied(), b.checkProgress(routing.Progress{Version: b.settled.Load().Version}, 0))
	})
}

// IsChanging reports whether the node has yet to finish the steps of a change.
func (b *Book) IsChanging() bool { return b.settled.Load() != b.target.Load() }

// Target returns the newest rules, which must not be modified.
func (b *Book) Target() *Rules { return b.target.Load() }

// Classes returns the classes that this node routes by.
func (b *Book) Classes() history.Classes { return b.active.Load().Classes }

// noClass is the class of the channels that no class matches.
var noClass history.Class

// ClassOf returns the class of a channel, which must not be modified.
func (b *Book) ClassOf(channel string) *history.Class {
	classes := b.Classes()
	if i := classes.Index(channel); i >= 0 {
		return &classes[i]
	}
	return &noClass
}

// IsCatchingUp reports whether the cluster may have newer rules than those that this node has received.
func (b *Book) IsCatchingUp() bool { return b.cfg.IsCatchingUp != nil && b.cfg.IsCatchingUp() }

// IsOutdated reports whether the cluster may have newer rules than those that this node routes by.
func (b *Book) IsOutdated() bool {
	isCatchingUp := b.IsCatchingUp() // read first, because it ends after Set
	active := b.active.Load()
	return isCatchingUp || active != b.target.Load() || active.Version < b.conflicts.newest.Load()
}
