package embedded

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// Each replica loses a different number of messages with its power, and the longest log does not always win the
// election. nats-server never takes back a committed message, so such a follower would keep its old messages under
// the sequence numbers that the leader reuses, and would serve them to readers.

// discardIfDiverged makes the server copy a stream from its leader again if the local replica has a
// message that the leader lacked when it was elected.
func (r *reviewer) discardIfDiverged(ctx context.Context, info *jetstream.StreamInfo, elected time.Time) error {
	name := info.Config.Name
	stream, group := findStream(r.server.GlobalAccount(), name), raftGroups(r.server)[info.Cluster.RaftGroup]
	if stream == nil || stream.Store() == nil || group == nil {
		return errCatchingUp
	}
	_, committed, _ := group.Progress()
	err := r.awaitReplica(ctx, func() bool { // the Raft log may have messages that the stream's files lack
		_, _, applied := group.Progress()
		return applied >= committed
	})
	if err != nil {
		return err
	}
	if hasDiverged, err := r.hasDiverged(ctx, info, stream.Store(), elected); err != nil || !hasDiverged {
		return err
	}
	r.log.Warn("this server's replica has messages that the stream lost in a power loss; copying the stream again",
		"stream", name)
	if !discardReplica(stream, group) {
		return errors.New("NATS refuses to reset this server's replica; see the preceding log messages")
	}
	return errCatchingUp
}

// hasDiverged compares the replica's last message from before the election with the leader's.
func (r *reviewer) hasDiverged(
	ctx context.Context,
	info *jetstream.StreamInfo,
	store server.StreamStore,
	elected time.Time,
) (bool, error) {
	seq, storedAt, err := lastMessageBefore(store, elected)
	if err != nil || seq == 0 || seq < info.State.FirstSeq {
		return false, err
	}
	var response server.JSApiMsgGetResponse // unlike a direct get, this request is served only by the leader
	subject := fmt.Sprintf(server.JSApiMsgGetT, info.Config.Name)
	err = callJetStream(ctx, r.witness.connection, subject, server.JSApiMsgGetRequest{Seq: seq}, &response)
	if !server.IsNatsErr(err, server.JSNoMessageFoundErr) {
		return err == nil && response.Message.Time.UnixNano() != storedAt, err
	}
	if seq > info.State.LastSeq {
		return true, nil
	}
	// If a limit has removed the leader's message, an intact replica removes its own when it has caught up.
	if r.lastSeq(info.Config.Name) < info.State.LastSeq {
		return false, errCatchingUp
	}
	isRemoved := func() bool { _, err := store.LoadMsg(seq, nil); return err != nil }
	if r.awaitReplica(ctx, isRemoved) == nil || ctx.Err() != nil {
		return false, errCatchingUp
	}
	return true, nil
}

// lastMessageBefore returns the sequence number and the time of a message, or zeros if there is none.
func lastMessageBefore(store server.StreamStore, t time.Time) (seq uint64, storedAt int64, err error) {
	next := store.GetSeqFromTime(t)
	if next <= 1 {
		return 0, 0, nil
	}
	m, _, err := store.LoadPrevMsg(">", true, next-1, nil)
	if errors.Is(err, server.ErrStoreEOF) {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, err
	}
	seq, storedAt = positionOf(m)
	return seq, storedAt, nil
}
