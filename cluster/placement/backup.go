package placement

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxRestoreBytes limits the size of a backup. A cluster state with 10,000 nodes and 65,536
// pinned sessions takes about 30 MiB.
const maxRestoreBytes = 256 << 20

// Snapshot writes the state to disk and truncates the log. The Group also takes snapshots
// automatically (see Config.SnapshotThreshold).
func (g *Group) Snapshot(ctx context.Context) error {
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = g.awaitFuture(ctx, func(time.Duration) raft.Future { return g.raft.Snapshot() })
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("placement: snapshot: %w", err)
	}
	return nil
}

// StateForBackup returns the current state without the stored settings, because their versions contain
// node-wide secrets. The caller must not modify it.
func (g *Group) StateForBackup() *clusterv1.State {
	now := g.View().State
	s := ring.Public(now)
	s.JoinTokens, s.Answered, s.Tenants, s.SettingsHash = now.GetJoinTokens(), now.GetAnswered(), now.GetTenants(), 0
	s.Revoked = now.GetRevoked()
	return s
}

// OpenSnapshot returns the result of StateForBackup, in the format of ring.WriteSnapshot.
// The backup contains the hashes of join tokens and must be treated as a secret. The caller
// must close the reader.
func (g *Group) OpenSnapshot(context.Context) (io.ReadCloser, error) {
	b, err := snapshotBytes(g.StateForBackup())
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

// Restore replaces the state of the whole cluster with a backup. It must be called on the
// leader. The cluster retains its ID and its Raft members, and versions and indexes
// continue to increase. Commands in progress fail with ErrUnknownOutcome. If the backup is
// damaged, the state is left unchanged.
func (g *Group) Restore(ctx context.Context, from io.Reader) error {
	state, err := ring.ReadSnapshot(io.LimitReader(from, maxRestoreBytes))
	if err != nil {
		return fmt.Errorf("placement: read backup: %w", err)
	}
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return err
	}
	defer end()
	if !g.IsLeader() {
		return g.notLeader()
	}
	now := g.View().State
	restored := proto.CloneOf(state)
	restored.ClusterId = now.GetClusterId()
	restored.Term = g.raft.CurrentTerm()
	// The raft library reserves this log index for the restore.
	restored.ModifyIndex = max(state.GetModifyIndex(), g.raft.LastIndex()) + 1
	restored.Version = max(state.GetVersion(), now.GetVersion()) + 1
	b, err := snapshotBytes(restored)
	if err != nil {
		return err
	}
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: state.GetModifyIndex(), Size: int64(len(b))}
	err = g.awaitFuture(ctx, func(enqueue time.Duration) raft.Future {
		return completedFuture{g.raft.Restore(meta, bytes.NewReader(b), enqueue)}
	})
	if err != nil {
		return fmt.Errorf("placement: restore: %w", g.translateError(err))
	}
	g.log.Info("ring restored from a backup", "ring_version", restored.GetVersion(), "nodes", len(restored.GetNodes()))
	return nil
}

// completedFuture is a raft.Future that has already completed.
type completedFuture struct{ err error }

// Error returns the result of the operation.
func (d completedFuture) Error() error { return d.err }
