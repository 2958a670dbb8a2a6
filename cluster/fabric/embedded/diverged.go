package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

// Replicas that have lost writes can elect a leader that lacks confirmed messages. nats-server never takes back a
// committed message, so a follower that has them would keep them under the sequence numbers that the leader reuses.

var (
	errDiverged    = errors.New("the replica has messages that its stream has lost")
	errLogDiverged = errors.New("the replica does not accept its leader's Raft log")
)

// A divergence is the result of looking for one of the replica's messages on the leader.
type divergence int

const (
	notDiverged divergence = iota
	// The leader has another message with the same number, or has not reached the number.
	diverged
	// The leader has removed its message with that number, and the replica has not. Either may have lost messages.
	unexplained
)

// compareNewest returns nil if the leader has the replica's newest messages from before its election. Otherwise, it
// condemns the replica, and ends the epoch unless that has happened for this loss. lastBefore is the replica's last
// sequence number before info was requested.
func (r *review) compareNewest(ctx context.Context, info *jetstream.StreamInfo, lastBefore uint64) error {
	v, record := r.verdict, streams.LossRecordOf(info.Config)
	term := streams.LeadershipOf(info).ElectedAt()
	v.mu.Lock()
	isDone, wantedAt := v.isCompared && v.comparedAt >= term || v.damage == errDiverged, v.wantedAt
	v.mu.Unlock()
	if isDone {
		return nil
	}
	for _, electedAt := range slices.Compact([]int64{record.ElectedAt, term}) {
		if electedAt == 0 || r.isLeader(info) {
			continue
		}
		found, err := r.findDivergence(ctx, info, time.Unix(0, electedAt), lastBefore)
		if err != nil {
			return v.noteError(err)
		}
		if found == notDiverged {
			continue
		}
		isLeaderTrusted := func(w streams.Witness) bool { return w.IsLeader && w.IsTrusted() }
		if !slices.ContainsFunc(r.askPeers(ctx, info, nil), isLeaderTrusted) {
			return errNoEvidence
		}
		if found == diverged && electedAt != record.ElectedAt {
			ending, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
			_, err := streams.EndEpoch(ending, r.witness.api, r.cfg.Prefix, info.Config, &streams.LossRecord{ElectedAt: term, IDs: record.IDs})
			if cancel(); err != nil {
				return err
			}
			r.log.Warn("a stream has elected a leader that lacks confirmed messages; clients are told of a gap", "stream", info.Config.Name)
		}
		v.condemn(errDiverged)
		return errDiverged
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.isCompared, v.comparedAt = v.wantedAt == wantedAt, max(term, record.ElectedAt, wantedAt)
	return nil
}

// findDivergence waits until the replica has applied or erased the entries in its Raft log, and then compares it with
// the leader. Uncommitted entries matter too. If a voter has forgotten a term, that term can be used twice, and the
// replica then applies its own entry in place of the leader's.
func (r *review) findDivergence(ctx context.Context, info *jetstream.StreamInfo, elected time.Time, lastBefore uint64) (divergence, error) {
	group := r.verdict.replica.group()
	if group == nil {
		return notDiverged, errNoGroup
	}
	end, _, _ := group.Progress()
	unsettled := awaitReplica(ctx, streams.CheckTimeout, func() bool {
		index, _, applied := group.Progress()
		return applied >= min(end, index)
	})
	found, err := r.compareLastMessage(ctx, info, elected, lastBefore)
	if unsettled != nil && found != diverged {
		return notDiverged, cmp.Or(r.awaitAcknowledgment(info), unsettled) // the replica may be ignoring its leader
	}
	return found, err
}

// compareLastMessage compares the replica's last message from before an election with the leader's.
func (r *review) compareLastMessage(ctx context.Context, info *jetstream.StreamInfo, elected time.Time, lastBefore uint64) (divergence, error) {
	replica := r.verdict.replica
	seq, storedAt, err := lastMessageBefore(replica.store, elected)
	if err != nil {
		return notDiverged, replica.explain(err)
	}
	if seq == 0 || seq < info.State.FirstSeq {
		return notDiverged, nil
	}
	asking, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
	defer cancel()
	var response server.JSApiMsgGetResponse // unlike a direct get, this request is served only by the leader
	subject := fmt.Sprintf(server.JSApiMsgGetT, info.Config.Name)
	err = callJetStream(asking, r.witness.connection, subject, server.JSApiMsgGetRequest{Seq: seq}, &response)
	switch {
	case err == nil && response.Message.Time.UnixNano() == storedAt:
		return notDiverged, nil
	case err == nil:
		return diverged, nil
	case !server.IsNatsErr(err, server.JSNoMessageFoundErr):
		return notDiverged, err
	case seq > lastBefore: // info is older than the message
		return notDiverged, errCatchingUp
	case seq > info.State.LastSeq:
		return diverged, nil
	}
	// If a limit has removed the leader's message, an intact replica removes its own when it has caught up.
	if awaitReplica(ctx, reviewRequestTimeout, func() bool { return !replica.has(seq) }) == nil {
		return r.compareLastMessage(ctx, info, elected, lastBefore)
	}
	if ctx.Err() != nil || !replica.IsServing() || replica.state().LastSeq < info.State.LastSeq {
		return notDiverged, errCatchingUp
	}
	return unexplained, nil
}

// A logEnd is the end of a lagging replica's Raft log, and the time at which it was first seen there.
type logEnd struct {
	term, index uint64
	applied     uint64    // a replica that is still applying its entries is only slow
	seenAt      time.Time // zero if the replica was not lagging
}

// update records the present end of the log. It reports whether the log has grown within one term, and for how long
// it has been unchanged.
func (e *logEnd) update(term, index, applied uint64, now time.Time) (hasGrown bool, unchangedFor time.Duration) {
	before := *e
	if before.seenAt.IsZero() || term != before.term || index != before.index || applied != before.applied {
		*e = logEnd{term, index, applied, now}
	}
	return !before.seenAt.IsZero() && term == before.term && index > before.index, now.Sub(e.seenAt)
}

// awaitAcknowledgment returns nil if the replica accepts its leader's Raft entries. A follower that has committed
// entries that the leader has lost ignores the leader, even if none of those entries is a message. A follower can also
// have all entries and still lack messages, if the leader's log skips them (see skipped.go).
func (r *review) awaitAcknowledgment(info *jetstream.StreamInfo) error {
	group := r.verdict.replica.group()
	lacksMessages := r.verdict.replica.state().LastSeq < info.State.LastSeq
	isLagging := func(p *jetstream.PeerInfo) bool { return p.Name == r.server.Name() && (p.Lag > 0 || lacksMessages) }
	if group == nil || r.isLeader(info) || !slices.ContainsFunc(info.Cluster.Replicas, isLagging) {
		r.logEnd = logEnd{}
		return nil
	}
	index, _, applied := group.Progress()
	hasGrown, unchangedFor := r.logEnd.update(group.Term(), index, applied, time.Now())
	if hasGrown {
		r.logEnd = logEnd{}
		return nil
	}
	if unchangedFor >= strandedTime {
		r.verdict.condemn(errLogDiverged)
	}
	return errCatchingUp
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
