package embedded

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
)

// Damage can keep a replica out of its Raft group's elections, where it would wait forever for a leader to help it.

// strandedTime is how long a replica may make no progress before it counts as stranded. It covers two elections.
const strandedTime = 20 * time.Second

var (
	errNoGroup = errors.New("NATS cannot start the replica's Raft group")
	errCutOff  = errors.New("the replica has lost its newest messages")
)

// isStranded reports whether the replica has made no progress for strandedTime although most servers are running.
func (r *review) isStranded() bool {
	now, last := time.Now(), r.verdict.replica.state().LastSeq
	if r.progressAt.IsZero() || last != r.progressSeq || r.servers.checkMajority(now) != nil {
		r.progressAt, r.progressSeq = now, last
	}
	return now.Sub(r.progressAt) >= strandedTime
}

// reopenStopped restarts JetStream if damage has made a write fail. NATS then stops the replica's Raft group, and this
// server responds that the stream has no leader. The result is nil if the review can continue.
func (r *review) reopenStopped(ctx context.Context) error {
	replica := r.verdict.replica
	if group := replica.group(); group == nil || group.State() != server.Closed || r.verdict.current() != streams.Damaged {
		return nil
	}
	if r.disk.suspect.Load() || !replica.isOpen() || !r.canSpareMemory(ctx) {
		return errRepairing
	}
	r.log.Warn("restarting JetStream, because NATS has stopped a damaged replica", "stream", replica.name)
	return r.restartWithout(ctx, filepath.Join(r.store.streamBlocksDir(replica.name), indexName))
}

// releaseStranded is called while the replica is behind its Raft snapshot. NATS does not let it lead until it has copied
// the missing messages, which is impossible if every replica that could be elected has lost them. A replica in memory
// then starts again without its log. One whose files have been cut off passes over those messages, and counts as damaged
// unless the epoch has already ended. The result is nil if the replica must keep waiting.
func (r *review) releaseStranded(ctx context.Context) error {
	replica, counts := r.verdict.replica, r.verdict.counts
	group := replica.group()
	if group == nil || !replica.isOpen() {
		return nil
	}
	if replica.store.Type() == server.MemoryStorage {
		if !r.isStranded() || !group.Leaderless() {
			return nil
		}
		r.log.Warn("restarting JetStream, because a stream in memory lost its leader while it was copied", "stream", replica.name)
		return r.restartWithout(ctx, r.store.groupDir(group.Group()))
	}
	saved, _ := counts.get(replica.name)
	last, isRebuilt := replica.state().LastSeq, saved.Epoch == ""
	if last >= saved.Last || !isRebuilt && !r.isStranded() {
		return nil
	}
	_, encoded, err := group.LoadLastSnapshot()
	if err != nil {
		return err
	}
	snapshot, err := server.DecodeStreamState(encoded)
	if err != nil || snapshot.LastSeq <= last {
		return err
	}
	counts.set(replica.name, count{IsDamaged: !isRebuilt})
	if err := r.durability.sync(func(*syncer) error { return nil }, false); err != nil { // the mark must precede the hole
		counts.set(replica.name, saved)
		return err
	}
	if err := replica.store.SkipMsgs(last+1, snapshot.LastSeq-last); err != nil {
		return err
	}
	r.log.Warn("restarting JetStream, because a replica has lost its newest messages and no leader can supply them",
		"stream", replica.name)
	return r.restartWithout(ctx, filepath.Join(r.store.streamBlocksDir(replica.name), indexName))
}
