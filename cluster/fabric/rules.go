package fabric

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/routing"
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

// changes tracks the versions of the rules. See "Changing the rules" in DESIGN.md.
type changes struct {
	kick chan struct{} // wakes changeLoop; capacity 1, never closed

	// Each version passes through these fields in order. They are equal unless a change is running.
	target  atomic.Pointer[Rules] // the argument of SetRules; written while mu is held
	active  atomic.Pointer[Rules] // routes the channels
	mapped  atomic.Pointer[Rules] // has all of its subject mappings
	settled atomic.Pointer[Rules] // the change has ended; written while mu is held

	obstacle atomic.Pointer[error] // what the change last waited for
	mu       sync.Mutex

	hasObsolete bool // a stream has yet to be retired; owned by changeLoop
}

func (c *changes) isRunning() bool { return c.settled.Load() != c.target.Load() }

func (f *Fabric) initChanges() {
	c, r := &f.changes, &Rules{Version: f.cfg.Version, Classes: f.cfg.Classes, table: routing.NewTable(f.cfg.Classes, f.cfg.Prefix)}
	c.kick = make(chan struct{}, 1)
	for _, stage := range []*atomic.Pointer[Rules]{&c.target, &c.active, &c.mapped, &c.settled} {
		stage.Store(r)
	}
	f.held.bytes.Capacity, f.held.minCost = f.cfg.PendingPublishBytes/2, f.cfg.PendingPublishBytes/f.cfg.PendingPublishes
}

var errChangeRunning = errors.New("the channel rules are still changing")

// SetRules starts to change the classes, together with the other nodes that receive the same version.
// It does not block. The classes must have passed CheckClasses.
func (f *Fabric) SetRules(next Rules) {
	c := &f.changes
	next.table, next.isCatchingUp = routing.NewTable(next.Classes, f.cfg.Prefix), f.isCatchingUp()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.obstacle.Store(&errChangeRunning)
	f.held.begin(c.target.Load().table, next.table)
	c.target.Store(&next)
	signal(c.kick)
}

// AwaitRules waits until the rules of the last call to SetRules are in effect: their streams exist, and
// all running nodes use them. If ctx ends first, the error states what is missing.
func (f *Fabric) AwaitRules(ctx context.Context) error {
	c := &f.changes
	return poll(ctx, nil, func() error {
		switch {
		case c.isRunning():
			return *c.obstacle.Load()
		case f.held.tables.Load() != nil:
			return errChangeRunning
		}
		return cmp.Or(f.history.CheckApplied(), f.checkProgress(routing.Progress{Version: c.settled.Load().Version}, 0))
	})
}

func (f *Fabric) classes() history.Classes { return f.changes.active.Load().Classes }

// noClass is the class of the channels that no class matches.
var noClass history.Class

// classOf returns the class of a channel, which must not be modified.
func (f *Fabric) classOf(channel string) *history.Class {
	classes := f.classes()
	if i := classes.Index(channel); i >= 0 {
		return &classes[i]
	}
	return &noClass
}

func (f *Fabric) isCatchingUp() bool { return f.cfg.IsCatchingUp != nil && f.cfg.IsCatchingUp() }

// isOutdated reports whether the cluster may have newer rules than those that this node routes by.
func (f *Fabric) isOutdated() bool {
	isCatchingUp := f.isCatchingUp() // read first, because it ends after SetRules
	active := f.changes.active.Load()
	return isCatchingUp || active != f.changes.target.Load() || active.Version < f.conflicts.newest.Load()
}

// maintainsStreams reports whether this node creates, updates and deletes the streams of channels.
func (f *Fabric) maintainsStreams() bool { return f.cfg.leaderFunc()() && !f.isOutdated() }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
