package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

const (
	// startupWait is how long a restarted node stays unready because its saved copy is outdated.
	// Afterward, it serves clients with that copy.
	startupWait = 10 * time.Second
)

// retryBackoff is the delay after a failed attempt to catch up.
var retryBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 2 * time.Second}

// ErrLoading is returned by Ready until the node has the cluster's records.
var ErrLoading = errors.New("have not been loaded from the cluster yet")

// Deps holds the dependencies of a Feed. All fields are required.
type Deps struct {
	Self  string
	Table ring.Table
	Dir   string // the directory that stores the copy
	Log   *conditions.Log
	// OnChange is called with the old and the new records, before the copy is replaced.
	OnChange func(old, next []*clusterv1.TenantRecord)
	// Founder is true if the node creates a new cluster by itself, which has no records.
	Founder bool
	// View returns the node's ring, and Changed returns a channel that is closed when it changes.
	View    func() *ring.View
	Changed func() <-chan struct{}
	// Local returns the state of the node's Raft member, or nil.
	Local func() *clusterv1.State
	// Leader returns the node that is asked first.
	Leader func() (id string, ok bool)
	// Incarnation returns the node's incarnation. A ring that contains it is not from an earlier run.
	Incarnation func() uint64
	// Call sends a request to a route of another node.
	Call nodecall.Transport
}

// Feed maintains a node's copy of a table.
type Feed struct {
	// Immutable after Open.
	deps     Deps
	opened   time.Time
	outdated *conditions.Condition
	fetching chan struct{} // capacity 1; held while records are requested from other nodes
	dirty    chan struct{} // capacity 1; signals that the file is outdated
	stopSave context.CancelFunc
	saving   sync.WaitGroup
	writing  sync.Mutex // held while the file is written

	mu sync.Mutex // serializes install
	// Nil until the records are known; stored after OnChange has returned.
	copy     atomic.Pointer[clusterv1.TenantsCopy]
	caughtUp atomic.Bool // the copy has matched a ring that contains this run of the node
}

// Open loads the saved copy. It does not use the network.
func Open(deps Deps) *Feed {
	outdated := conditions.Kind{
		Began: "cannot fetch the current " + deps.Table.Name + " from other nodes",
		Grace: conditions.DefaultGrace,
	}
	f := &Feed{
		deps:     deps,
		opened:   time.Now(),
		fetching: make(chan struct{}, 1),
		dirty:    make(chan struct{}, 1),
		outdated: deps.Log.New(outdated, "node", deps.Self),
	}
	f.load()
	f.ReadLocal()
	if f.copy.Load() == nil && deps.Founder && deps.View().State.GetClusterId() == "" {
		f.install(new(clusterv1.TenantsCopy))
	}
	ctx, cancel := context.WithCancel(context.Background())
	f.stopSave = cancel
	f.saving.Go(func() { f.saveLoop(ctx) })
	return f
}

// Close saves the latest copy.
func (f *Feed) Close() {
	f.stopSave()
	f.saving.Wait()
}

// Records returns the node's copy of the records, sorted by name. The caller must not modify them.
func (f *Feed) Records() []*clusterv1.TenantRecord { return f.copy.Load().GetTenants() }

// Copy returns the node's copy, or nil. It waits for a change that is being applied, so OnChange
// must not call it. The caller must not modify the result.
func (f *Feed) Copy() *clusterv1.TenantsCopy {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.copy.Load()
}

// Outdated reports whether the ring shows a change that the node has not applied yet.
func (f *Feed) Outdated() bool { return !f.covers(f.HeaderOf(f.deps.View().State)) }

// Ready returns ErrLoading if the node must not receive clients yet.
func (f *Feed) Ready() error {
	if f.Outdated() && f.deps.Table.Hash(f.deps.View().State) == 0 {
		f.ReadLocal() // a cluster without records does not have to wait for Run
	}
	if f.IsLoading() {
		return f.loadingError()
	}
	return nil
}

func (f *Feed) loadingError() error {
	return fmt.Errorf("node: the %s %w", f.deps.Table.Name, ErrLoading)
}

// HasCaughtUp reports whether the copy has matched a ring that contains this run of the node.
func (f *Feed) HasCaughtUp() bool { return f.caughtUp.Load() }

// IsLoading reports whether the node has no copy, or has just started with an outdated one. It does not block.
func (f *Feed) IsLoading() bool {
	if f.copy.Load() == nil {
		return true
	}
	return !f.caughtUp.Load() && f.Outdated() && time.Since(f.opened) < startupWait
}

// Run applies each change that the ring announces, until ctx is done.
func (f *Feed) Run(ctx context.Context) {
	for delay := retryBackoff.First; ; {
		changed := f.deps.Changed()
		view := f.deps.View()
		var retry <-chan time.Time
		if view.State.GetClusterId() != "" {
			leader, _ := f.deps.Leader()
			err := f.CatchUp(ctx, f.HeaderOf(view.State), leader)
			f.outdated.Report(err)
			if err != nil {
				retry, delay = time.After(delay), retryBackoff.Next(delay)
			} else {
				delay = retryBackoff.First
				f.caughtUp.CompareAndSwap(false, view.Node(f.deps.Self).GetIncarnation() == f.deps.Incarnation())
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

// HeaderOf returns the position and the hash of a state, without records.
func (f *Feed) HeaderOf(s *clusterv1.State) *clusterv1.TenantsCopy {
	return &clusterv1.TenantsCopy{
		ClusterId:   s.GetClusterId(),
		Term:        s.GetTerm(),
		ModifyIndex: s.GetModifyIndex(),
		TenantsHash: f.deps.Table.Hash(s),
	}
}

// isNewer compares the terms first, because indexes can repeat after hawser raft recover.
func isNewer(a, b *clusterv1.TenantsCopy) bool {
	return cmp.Or(cmp.Compare(a.GetTerm(), b.GetTerm()), cmp.Compare(a.GetModifyIndex(), b.GetModifyIndex())) > 0
}

// covers reports whether the copy has the records of the target or later ones.
func (f *Feed) covers(target *clusterv1.TenantsCopy) bool {
	have := f.copy.Load()
	if have == nil {
		return false
	}
	if have.GetTenantsHash() == target.GetTenantsHash() {
		return true
	}
	return have.GetClusterId() == target.GetClusterId() && isNewer(have, target)
}

// ReadLocal updates the copy from the sources that need no network: the node's Raft member,
// and a ring whose records the node can tell from the hash.
func (f *Feed) ReadLocal() {
	if s := f.deps.Local(); s.GetClusterId() != "" {
		next := f.HeaderOf(s)
		next.Tenants = f.deps.Table.Records(s)
		f.install(next)
	}
	next, have := f.HeaderOf(f.deps.View().State), f.copy.Load()
	switch {
	case next.GetClusterId() == "":
	case next.GetTenantsHash() == 0:
		f.install(next)
	case next.GetTenantsHash() == have.GetTenantsHash():
		next.Tenants = have.GetTenants()
		f.install(next)
	}
}

// install makes a complete, valid copy current, unless the current copy is at least as new.
func (f *Feed) install(next *clusterv1.TenantsCopy) {
	f.mu.Lock()
	defer f.mu.Unlock()
	have := f.copy.Load()
	if have != nil && have.GetClusterId() == next.GetClusterId() && !isNewer(next, have) {
		return
	}
	if have == nil || have.GetTenantsHash() != next.GetTenantsHash() {
		f.deps.OnChange(have.GetTenants(), next.GetTenants())
	}
	f.copy.Store(next)
	if have.GetTenantsHash() != next.GetTenantsHash() {
		wakeup.Send(f.dirty)
	}
}
