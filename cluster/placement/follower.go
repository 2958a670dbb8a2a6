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
)

// FollowerConfig tunes a Follower.
type FollowerConfig struct {
	// Path is the file with the last ring; its directory is made when missing.
	// Empty keeps it in memory only.
	Path string
	// NodeID is the sender that Update names.
	NodeID string
	// ClusterID is the only cluster that is followed. Empty: that of the file,
	// or else of the first update.
	ClusterID string
	// Logger gets its lines. Default: discards them.
	Logger *slog.Logger
	// Conditions gets them instead, where several parts share one.
	Conditions *conditions.Log
}

// Follower has the last ring that this node has heard of, which all code on the node
// uses. It only ever moves on, is on disk for a start without any other node, and never
// waits for one.
//
// Its methods may be called from any goroutine. After Close they answer from memory.
type Follower struct {
	// Immutable after OpenFollower.
	cfg  FollowerConfig
	log  *conditions.Log
	loop sync.WaitGroup
	dirt chan struct{} // capacity 1: the file is behind; closed by Close

	view     atomic.Pointer[ring.View] // never nil; written with mu held
	rejected atomic.Uint64
	saveErrs atomic.Uint64

	mu      sync.Mutex
	cluster string        // guarded by mu; "" until one is followed
	changed chan struct{} // guarded by mu; closed, and replaced, by a change
	closed  bool          // guarded by mu
}

// OpenFollower reads the last ring from disk and starts saveLoop. A damaged
// file is set aside, with an error line. A file of another cluster than
// ClusterID is ErrOtherCluster.
func OpenFollower(cfg FollowerConfig) (*Follower, error) {
	log, _ := conditions.Of(cfg.Conditions, cfg.Logger) // its events need no end
	f := &Follower{cfg: cfg, log: log, dirt: make(chan struct{}, 1), cluster: cfg.ClusterID, changed: make(chan struct{})}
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

// Offer takes an update if it is of our cluster, newer than what we have and
// not damaged: its ring_hash is that of the ring that we make of it. It reports whether the ring's state changed, at once: the file
// follows. What is not taken is counted; what should not happen is a line.
func (f *Follower) Offer(u *clusterv1.RingUpdate) (changed bool) {
	state := u.GetState()
	if state == nil {
		return false // we were up to date
	}
	next, err := f.judge(u)
	if err != nil {
		f.rejected.Add(1)
		f.log.Error("the ring of another node was refused", "peer", u.GetFrom(), "cluster", u.GetClusterId(), "ring_version", state.GetVersion(), "err", err)
		return false
	}
	return next != nil && f.take(next)
}

// judge builds the view of an update that may be followed; nil if it is not
// newer. It holds no lock: building the ring takes milliseconds.
func (f *Follower) judge(u *clusterv1.RingUpdate) (*ring.View, error) {
	state := u.GetState()
	if id := state.GetClusterId(); id == "" || id != u.GetClusterId() {
		return nil, fmt.Errorf("%w: the update says %q, its state %q: want one name", ErrOtherCluster, u.GetClusterId(), id)
	}
	if ours := f.ClusterID(); ours != "" && ours != state.GetClusterId() {
		return nil, fmt.Errorf("%w: we follow %q", ErrOtherCluster, ours)
	}
	if !newer(state, f.View().State) {
		return nil, nil
	}
	if err := ring.Check(state); err != nil {
		return nil, err
	}
	return f.View().Next(state), nil
}

// newer orders states: by term and index in which they changed, and by ring
// version for one that was restored from a backup.
func newer(a, b *clusterv1.State) bool {
	return cmp.Or(cmp.Compare(a.GetTerm(), b.GetTerm()), cmp.Compare(a.GetModifyIndex(), b.GetModifyIndex()),
		cmp.Compare(a.GetVersion(), b.GetVersion())) > 0
}

// take makes next the view, unless another update was faster.
func (f *Follower) take(next *ring.View) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	id := next.State.GetClusterId()
	if f.closed || !newer(next.State, f.view.Load().State) || f.cluster != "" && f.cluster != id {
		return false
	}
	f.cluster = id
	f.view.Store(next)
	close(f.changed)
	f.changed = make(chan struct{})
	select {
	case f.dirt <- struct{}{}:
	default: // the loop has not saved the one before either: it will save this
	}
	return true
}

// View is the last ring. It never blocks and is never nil; before the first
// ring it is empty.
func (f *Follower) View() *ring.View { return f.view.Load() }

// ClusterID is the cluster that is followed, or "" before the first ring.
func (f *Follower) ClusterID() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cluster
}

// Changed is closed by the next change. Take it before View, or a change
// between the two is missed.
func (f *Follower) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

// Wait blocks until the state is newer than modifyIndex, and returns it.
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

// Update is what we have for a node that has the state of index from; without
// a state if that is not older. from 0 always gets it.
func (f *Follower) Update(from uint64) *clusterv1.RingUpdate {
	u := UpdateOf(f.View(), f.cfg.NodeID)
	if from != 0 && u.GetModifyIndex() <= from {
		u.State = nil
	}
	return u
}

// UpdateOf returns the update that brings v to other nodes, without what only
// voters need. from is the node that sends it.
func UpdateOf(v *ring.View, from string) *clusterv1.RingUpdate {
	u := &clusterv1.RingUpdate{ClusterId: v.State.GetClusterId(), Term: v.State.GetTerm(), ModifyIndex: v.State.GetModifyIndex(), From: from}
	if u.ClusterId != "" {
		u.State = ring.Public(v.State)
	}
	return u
}

// Rejected counts updates that should not have come: of another cluster,
// damaged, or with another hash than ours.
func (f *Follower) Rejected() uint64 { return f.rejected.Load() }

// SaveErrors counts how often the file could not be written.
func (f *Follower) SaveErrors() uint64 { return f.saveErrs.Load() }

// Close writes the last ring to disk and ends saveLoop. No update is taken
// any more.
func (f *Follower) Close() {
	f.mu.Lock()
	if !f.closed {
		f.closed = true
		close(f.dirt)
	}
	f.mu.Unlock()
	f.loop.Wait()
}
