package placement

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

// FollowerConfig configures a Follower.
type FollowerConfig struct {
	// Path is the file that stores the latest ring. Its directory is created if necessary.
	// If Path is empty, the ring is kept only in memory.
	Path string
	// NodeID identifies this node as the sender of the updates that Update returns.
	NodeID string
	// ClusterID restricts the Follower to one cluster. If ClusterID is empty, the Follower
	// takes the cluster ID from the saved ring file. If that file does not exist, the
	// Follower takes the ID from the first update.
	ClusterID string
	// Logger receives log messages. By default, they are discarded.
	Logger *slog.Logger
	// Conditions, if set, is a shared log that is used instead of Logger.
	Conditions *conditions.Log
}

// Follower stores the newest ring that this node has received. All code on the node reads
// the ring from the Follower. A Follower never reverts to an older ring and never waits for
// another node. It saves the ring to disk so that the node can start even if all other
// nodes are unreachable.
//
// A Follower is safe for concurrent use. After Close, it continues to return the last ring.
type Follower struct {
	// Immutable after OpenFollower.
	cfg   FollowerConfig
	log   *conditions.Log
	loop  sync.WaitGroup
	dirty chan struct{} // capacity 1; signals that the ring file on disk is outdated; closed by Close

	view     atomic.Pointer[ring.View] // never nil; written with mu held
	rejected atomic.Uint64
	saveErrs atomic.Uint64

	mu      sync.Mutex
	cluster string        // guarded by mu; "" until the cluster ID is known
	changed chan struct{} // guarded by mu; closed and replaced whenever the ring changes
	closed  bool          // guarded by mu
}

// OpenFollower loads the last ring from disk and starts saveLoop. If the file is damaged,
// OpenFollower renames it, logs an error and starts without a ring. OpenFollower returns
// ErrOtherCluster if the saved ring does not match cfg.ClusterID.
func OpenFollower(cfg FollowerConfig) (*Follower, error) {
	// The Follower only logs individual events, so the log does not need to be closed.
	log, _ := conditions.Of(cfg.Conditions, cfg.Logger)
	f := &Follower{
		cfg:     cfg,
		log:     log,
		dirty:   make(chan struct{}, 1),
		cluster: cfg.ClusterID,
		changed: make(chan struct{}),
	}
	state, err := f.load()
	if err != nil {
		return nil, err
	}
	f.view.Store(ring.NewView(state))
	if cfg.Path != "" {
		f.loop.Go(f.saveLoop)
	}
	return f, nil
}

// Offer installs the update u if it belongs to this cluster, is newer than the current ring
// and passes ring.Check. Offer reports whether the state changed. The new ring takes effect
// immediately and is saved to disk in the background. Invalid updates are counted and
// logged.
func (f *Follower) Offer(u *clusterv1.RingUpdate) (changed bool) {
	state := u.GetState()
	if state == nil {
		return false // the sender did not have a newer ring
	}
	next, err := f.validateUpdate(u)
	if err != nil {
		f.rejected.Add(1)
		f.log.Error("rejected a ring update from another node",
			"peer", u.GetFrom(), "cluster", u.GetClusterId(), "ring_version", state.GetVersion(), "err", err)
		return false
	}
	return next != nil && f.install(next)
}

// validateUpdate validates an update and builds its view. It returns nil if the update is
// not newer than the current view. It runs without holding a lock, because building the
// ring can take milliseconds.
func (f *Follower) validateUpdate(u *clusterv1.RingUpdate) (*ring.View, error) {
	state := u.GetState()
	if id := state.GetClusterId(); id == "" || id != u.GetClusterId() {
		return nil, fmt.Errorf("%w: the update is for cluster %q, but its state is for cluster %q",
			ErrOtherCluster, u.GetClusterId(), id)
	}
	if ours := f.ClusterID(); ours != "" && ours != state.GetClusterId() {
		return nil, fmt.Errorf("%w: this node belongs to cluster %q", ErrOtherCluster, ours)
	}
	if !isNewer(state, f.View().State) {
		return nil, nil
	}
	if err := ring.Check(state); err != nil {
		return nil, err
	}
	return f.View().Next(state), nil
}

// isNewer reports whether state a is newer than state b. It compares the term, then the
// modify index, and then the ring version. The version comparison is needed for states that
// were restored from a backup.
func isNewer(a, b *clusterv1.State) bool {
	return cmp.Or(cmp.Compare(a.GetTerm(), b.GetTerm()), cmp.Compare(a.GetModifyIndex(), b.GetModifyIndex()),
		cmp.Compare(a.GetVersion(), b.GetVersion())) > 0
}

// install makes the given view the current view, unless a newer update was installed
// concurrently.
func (f *Follower) install(next *ring.View) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	id := next.State.GetClusterId()
	isOtherCluster := f.cluster != "" && f.cluster != id
	if f.closed || !isNewer(next.State, f.view.Load().State) || isOtherCluster {
		return false
	}
	f.cluster = id
	f.view.Store(next)
	close(f.changed)
	f.changed = make(chan struct{})
	wakeup.Send(f.dirty) // a save that is already pending will write the newest view
	return true
}

// View returns the newest ring. It never blocks and never returns nil. The view is empty
// until the first ring arrives.
func (f *Follower) View() *ring.View { return f.view.Load() }

// ClusterID returns the ID of the cluster, or "" if it is not known yet.
func (f *Follower) ClusterID() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cluster
}

// Changed returns a channel that is closed the next time the ring changes. Call Changed
// before View, so that a change between the two calls is not missed.
func (f *Follower) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

// Wait blocks until the state's modify index is greater than modifyIndex. It returns the
// view of that state.
func (f *Follower) Wait(ctx context.Context, modifyIndex uint64) (*ring.View, error) {
	for {
		changed := f.Changed()
		if v := f.View(); v.State.GetModifyIndex() > modifyIndex {
			return v, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Update returns a ring update for another node. The "from" parameter is the modify index
// of that node's state. The update omits the state if the node is up to date. If the given
// index is 0, the state is always included.
func (f *Follower) Update(from uint64) *clusterv1.RingUpdate {
	u := UpdateOf(f.View(), f.cfg.NodeID)
	if from != 0 && u.GetModifyIndex() <= from {
		u.State = nil
	}
	return u
}

// UpdateOf returns a ring update that carries v to other nodes. The update omits the data
// that only voters need. The "from" parameter is the ID of the sending node.
func UpdateOf(v *ring.View, from string) *clusterv1.RingUpdate {
	u := &clusterv1.RingUpdate{
		ClusterId:   v.State.GetClusterId(),
		Term:        v.State.GetTerm(),
		ModifyIndex: v.State.GetModifyIndex(),
		From:        from,
	}
	if u.ClusterId != "" {
		u.State = ring.Public(v.State)
	}
	return u
}

// Rejected returns the number of updates that were rejected because they were damaged, had
// a mismatched ring hash, or belonged to another cluster.
func (f *Follower) Rejected() uint64 { return f.rejected.Load() }

// SaveErrors returns the number of failed attempts to save the ring.
func (f *Follower) SaveErrors() uint64 { return f.saveErrs.Load() }

// Close saves the latest ring and stops saveLoop. Ring updates that arrive afterward are
// ignored.
func (f *Follower) Close() {
	f.mu.Lock()
	if !f.closed {
		f.closed = true
		close(f.dirty)
	}
	f.mu.Unlock()
	f.loop.Wait()
}
