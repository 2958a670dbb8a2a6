package streams

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// InquiryPatience is how long an epoch waits for the replicas that could save it.
const InquiryPatience = 5 * time.Second

// proofPatience replaces InquiryPatience if there is a route to such a replica, whose report may be
// waiting behind a copy. It is also how long a server waits for a proof if its own loss may have followed the election.
const proofPatience = 30 * time.Second

var inquiryBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}

// An Inquiry starts a new epoch if one stream may have lost its latest confirmed messages. A
// leader never loses its own log, so the replicas are asked only once per leader. See "Epochs" in ../history/DESIGN.md.
// Only Reset, ReadSubject and HasLeaderReads may be called concurrently with other methods.
type Inquiry struct {
	// Immutable after the first call to Run.
	Prefix string
	Log    *conditions.Log
	// IsReader makes Run also wait until the leader's replica is trusted.
	IsReader bool

	isReset, readsDirectly, hasLeaderReads atomic.Bool

	term    Leadership
	created time.Time // of the stream
	began   time.Time // of the inquiry of term
	// electedBy is the earliest local time at which the leader of term is known to have been in office.
	electedBy time.Time
	isPassed  bool
}

// Reset makes the next Run ask the replicas even if the leader is unchanged. It does nothing if q is nil.
func (q *Inquiry) Reset() {
	if q != nil {
		q.isReset.Store(true)
	}
}

// Run takes information from the stream's leader, and returns information whose epoch can be
// trusted. A nil Inquiry returns info.
func (q *Inquiry) Run(
	ctx context.Context,
	api jetstream.JetStream,
	info *jetstream.StreamInfo,
) (*jetstream.StreamInfo, error) {
	if q == nil {
		return info, nil
	}
	name := info.Config.Name
	mayBeUpgraded := q.IsReader && !q.hasLeaderReads.Load() && q.term.since == 0
	if q.readsDirectly.Load() || mayBeUpgraded { // an upgrade does not change the term of a stream with one replica
		q.isPassed = false
	}
	for round := 0; q.isDue(info); round++ {
		if round > 0 && !ticks.Sleep(ctx, inquiryBackoff.Delay(round-1)) {
			return nil, fmt.Errorf("stream %s is waiting for its replicas to show that they have lost no messages", name)
		}
		var err error
		if info, err = q.runRound(ctx, api, info); err != nil {
			return nil, fmt.Errorf("stream %s is not responding: %w", name, ExplainError(err))
		}
		if !IsFromLeader(info.Cluster) {
			return nil, fmt.Errorf("stream %s %w", name, ErrLeaderless)
		}
	}
	return info, nil
}

// isDue reports whether the leader in info has yet to pass its inquiry.
func (q *Inquiry) isDue(info *jetstream.StreamInfo) bool {
	wasReset := q.isReset.Swap(false)
	isRecreated := !info.Created.Equal(q.created) // a stream with one replica has no elections
	if term := LeadershipOf(info); wasReset || isRecreated || term != q.term || q.began.IsZero() {
		q.term, q.created, q.began, q.isPassed = term, info.Created, time.Now(), false
		q.electedBy = q.began
	}
	if latest := time.Now().Add(-info.TimeStamp.Sub(time.Unix(0, q.term.since))); latest.Before(q.electedBy) {
		q.electedBy = latest
	}
	return !q.isPassed
}

// runRound asks the replicas once, acts on the outcome, and returns new information about the stream.
func (q *Inquiry) runRound(
	ctx context.Context,
	api jetstream.JetStream,
	before *jetstream.StreamInfo,
) (*jetstream.StreamInfo, error) {
	isPatient := time.Since(q.began) < InquiryPatience
	count := q.poll(ctx, api.Conn(), before)
	// A replica stops reporting its loss once the epoch has changed, so the epoch is read after the reports.
	stream, err := api.Stream(ctx, before.Config.Name)
	if err != nil {
		return nil, err
	}
	info := stream.CachedInfo()
	hasSameRecord := info.Config.Metadata[metadataLost] == before.Config.Metadata[metadataLost]
	if !hasSameRecord || LeadershipOf(info) != q.term || !info.Created.Equal(q.created) {
		return info, nil
	}
	outcome, isOverdue := count.outcome(isPatient), count.isOverdue(time.Since(q.began))
	if outcome == renewEpoch && count.isProofLate() && !isOverdue {
		outcome = askAgain
	}
	if q.IsReader {
		mayLackRoute := count.leader.IsForeign() && time.Since(q.began) < reportTimeout
		q.isPassed = outcome == keepEpoch && count.leader.IsTrusted() && !mayLackRoute
		q.readsDirectly.Store(count.leader.IsForeign())
		if q.isPassed {
			q.hasLeaderReads.Store(count.leader.Report.HasLeaderReads)
		}
	} else { // a server forgets its loss after its inquiry, so it needs a proof
		q.isPassed = outcome == keepEpoch && count.isProven(isPatient)
		if !q.isPassed && count.harmless > 0 && isOverdue {
			outcome = renewEpoch
		}
	}
	if outcome != renewEpoch {
		return info, nil
	}
	record := LossRecord{ElectedAt: q.term.since, IDs: slices.Sorted(slices.Values(count.ids))}
	if info, err = EndEpoch(ctx, api, q.Prefix, info.Config, &record); err != nil {
		return nil, err
	}
	q.Log.Warn("a stream may have lost its latest messages through a power loss, a restored copy or a restart "+
		"with memory storage; clients are told of a gap",
		"stream", info.Config.Name, "replicas", count.replicas, "intact", count.intact)
	q.Reset()
	return info, nil
}

// poll asks all replicas at once, and returns as soon as the epoch is known to be valid.
func (q *Inquiry) poll(ctx context.Context, connection *nats.Conn, info *jetstream.StreamInfo) census {
	count := census{
		record:   LossRecordOf(info.Config),
		replicas: len(witnessesOf(info, "")),
		isMoving: info.Cluster != nil && info.Cluster.Desired != nil,
	}
	query := ReplicaQuery{Stream: info.Config.Name, ElectedAt: count.record.ElectedAt, Term: q.term.since, HasLoss: !q.IsReader}
	if query.Term != 0 {
		query.Tenure = time.Since(q.electedBy)
	}
	for w := range AskReplicas(ctx, connection, q.Prefix, info, query) {
		count.add(w)
		if count.isConclusive() {
			break
		}
	}
	return count
}

// ReadSubject returns the subject on which the named stream receives a Query. Only trusted replicas respond, unless
// q is nil or no node embeds the stream's leader. The subject of NATS's direct gets, below api, is returned then.
func (q *Inquiry) ReadSubject(api, stream string) string {
	if q == nil || q.readsDirectly.Load() {
		return api + "DIRECT.GET." + stream
	}
	return TrustedReadSubject(q.Prefix, stream)
}

// HasLeaderReads reports whether the stream's leader responds on LeaderReadSubject. It returns false if q is nil.
func (q *Inquiry) HasLeaderReads() bool { return q != nil && q.hasLeaderReads.Load() }
