package placement

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// fsm is the Raft state machine for the ring. The raft library never calls its methods
// concurrently. The "view" and "applied" fields may be read from any goroutine.
type fsm struct {
	// Immutable.
	expectedCluster string                       // the value of Config.ClusterID
	onView          func(*ring.View)             // called with each new view, in order; may be nil
	onClusterID     func(clusterID string) error // called when the cluster ID changes; may be nil

	view    atomic.Pointer[ring.View] // never nil
	applied atomic.Uint64             // log index of the last applied command or configuration change

	mu      sync.Mutex
	changed chan struct{} // guarded by mu; closed and replaced whenever the applied index advances
}

var _ raft.BatchingFSM = (*fsm)(nil)

func newFSM() *fsm {
	f := &fsm{changed: make(chan struct{})}
	f.view.Store(ring.NewView(nil))
	return f
}

// Apply applies a single log entry.
func (f *fsm) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies committed entries and returns a *clusterv1.Result for each command.
//
// It panics if a command cannot be decoded or is not supported by this version. A voter
// that skipped the command would silently diverge from the other voters.
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	answers := make([]any, len(entries))
	before := f.view.Load().State
	state := before
	for i, entry := range entries {
		if entry.Type != raft.LogCommand {
			continue
		}
		command := decodeCommand(entry)
		after, result := ring.Apply(state, entry.Index, entry.Term, command)
		state, answers[i] = after, result
	}
	if state != before {
		f.publish(state)
	}
	f.advance(entries[len(entries)-1].Index)
	return answers
}

// decodeCommand decodes the command in a log entry. It panics if the entry is malformed.
func decodeCommand(entry *raft.Log) *clusterv1.Command {
	command := &clusterv1.Command{}
	if err := proto.Unmarshal(entry.Data, command); err != nil {
		panic(fmt.Sprintf("placement: cannot decode the command at index %d, term %d: %v; this node's Raft log differs from the other voters' logs; "+
			"move its raft directory elsewhere and let the node join again", entry.Index, entry.Term, err))
	}
	return command
}

// publish makes the given state the current view and calls the callbacks.
func (f *fsm) publish(state *clusterv1.State) {
	before := f.view.Load()
	after := before.Next(state)
	if id := state.GetClusterId(); id != before.State.GetClusterId() && f.onClusterID != nil {
		if err := f.onClusterID(id); err != nil {
			panic(fmt.Sprintf("placement: cannot save cluster ID %s: %v", id, err))
		}
	}
	f.view.Store(after)
	if f.onView != nil {
		f.onView(after)
	}
}

// advance records that all entries up to the given index have been applied. It wakes any
// waiting goroutines.
func (f *fsm) advance(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied.Store(max(index, f.applied.Load()))
	close(f.changed)
	f.changed = make(chan struct{})
}

// waitUntil blocks until the given predicate returns true for the current view, or until
// ctx is done. The predicate is evaluated again after each batch of entries.
func (f *fsm) waitUntil(ctx context.Context, holds func(*ring.View) bool) error {
	for {
		f.mu.Lock()
		changed := f.changed
		f.mu.Unlock()
		if holds(f.view.Load()) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Snapshot returns the current state. No copy is needed because states are immutable.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return fsmSnapshot{f.view.Load().State}, nil }

// Restore replaces the state with a snapshot. The state is left unchanged if the snapshot
// is damaged or belongs to another cluster.
func (f *fsm) Restore(from io.ReadCloser) error {
	state, err := ring.ReadSnapshot(from)
	if err != nil {
		return fmt.Errorf("placement: read snapshot: %w", err)
	}
	if id := state.GetClusterId(); f.expectedCluster != "" && id != "" && id != f.expectedCluster {
		return fmt.Errorf("%w: the snapshot belongs to cluster %q, but this node belongs to cluster %q", ErrOtherCluster, id, f.expectedCluster)
	}
	f.publish(state)
	f.advance(state.GetModifyIndex())
	return nil
}

// fsmSnapshot implements raft.FSMSnapshot for a state.
type fsmSnapshot struct{ state *clusterv1.State }

// Persist writes the state to sink with ring.WriteSnapshot.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := ring.WriteSnapshot(sink, s.state); err != nil {
		return errors.Join(fmt.Errorf("placement: write snapshot: %w", err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("placement: finish snapshot: %w", err)
	}
	return nil
}

// Release implements raft.FSMSnapshot and does nothing.
func (fsmSnapshot) Release() {}

// snapshotBytes encodes a state with ring.WriteSnapshot.
func snapshotBytes(state *clusterv1.State) ([]byte, error) {
	var b bytes.Buffer
	if err := ring.WriteSnapshot(&b, state); err != nil {
		return nil, fmt.Errorf("placement: write snapshot: %w", err)
	}
	return b.Bytes(), nil
}
