package embedded

import (
	"context"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

// A replica whose Raft log has lost its end can still have the messages of the lost entries. If it becomes the leader,
// its log skips those messages, and no follower that lacks them can catch up from it. Such a follower deletes its own
// log and tries again, until the leader takes its periodic Raft snapshot after about two minutes. It is not trusted
// meanwhile, so the repair of any other follower would wait for it. The follower therefore asks for that snapshot, which
// makes it copy the messages from the leader's stream.

// recordSkip is called when a replica cannot apply a Raft entry, because it lacks the preceding messages. nats-server
// then opens the replica again, so its verdict could not hold the record.
func (w *witness) recordSkip(stream string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.verdicts[stream] == nil {
		return // another program owns the stream, or the next attempt is recorded
	}
	if w.skipped == nil {
		w.skipped = map[string]bool{}
	}
	w.skipped[stream] = true
}

// takeSkip reports whether recordSkip has been called for a stream since the last call.
func (w *witness) takeSkip(stream string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer delete(w.skipped, stream)
	return w.skipped[stream]
}

// requestSnapshot asks the stream's leader for a Raft snapshot. If none follows, the replica fails again and repeats the request.
func (r *review) requestSnapshot(ctx context.Context, info *jetstream.StreamInfo) {
	if r.isLeader(info) {
		return
	}
	var followers []string
	for _, p := range info.Cluster.Replicas {
		followers = append(followers, p.Name)
	}
	query := streams.ReplicaQuery{Stream: info.Config.Name, NeedsSnapshot: true}
	_ = slices.Collect(streams.AskReplicas(ctx, r.witness.connection, r.cfg.Prefix, info, query, followers...))
}

// snapshotIfRequested must be called only for a trusted replica, because the followers copy the state in the snapshot.
func (e *Server) snapshotIfRequested(v *verdict) {
	if !v.isSnapshotRequested.Swap(false) {
		return
	}
	if err := e.server.JetStreamSnapshotStream(server.DEFAULT_GLOBAL_ACCOUNT, v.replica.name); err != nil {
		e.log.Debug("cannot take the Raft snapshot that a follower has requested", "stream", v.replica.name, "err", err)
	}
}
