package embedded

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/wakeup"
)

// limitChangeTime is how long the server may take to apply a new limit after the configuration shows it.
const limitChangeTime = 10 * time.Second

var errShrunk = errors.New("the replica has fewer messages than its limits explain")

// A verdict states whether one replica is a complete past state of its stream. It starts as "no". Only a review can
// make it "yes", whereas any reader of the replica can withdraw it. It is safe for concurrent use.
type verdict struct {
	// Immutable after newVerdict.
	replica Replica
	counts  *savedCounts
	disk    *disk
	blocks  *blockCheck
	cut     cut
	kick    chan struct{} // wakes replicaLoop; capacity 1, never closed

	hasStarted          atomic.Bool // the review has found out whether the replica started without its messages
	isSnapshotRequested atomic.Bool // see streams.ReplicaQuery.NeedsSnapshot
	// reads is the subscription to the replica's reads, or nil. replicaLoop may be waiting for the disk when it must end.
	reads  atomic.Pointer[nats.Subscription]
	locate atomic.Pointer[streams.Locator] // see JudgedReplica.UseTable

	// Guarded by examining, which is held during calls of the store.
	examining   sync.Mutex
	created     time.Time // of the stream; set before the replica is first trusted
	reported    losses    // that have been accounted for
	limitSeenAt time.Time // when a new limit per channel was first seen; zero if there is none

	// Guarded by mu, which the server's log takes. It is therefore never held during a call of the server.
	mu         sync.Mutex
	state      streams.Verdict
	since      time.Time // when the replica was opened or last trusted
	damage     error     // why state is streams.Damaged
	doubts     int       // the number of calls to withdraw; one during a review makes that review void
	isCopy     bool      // the replica has been copied or has lost writes since it was last trusted
	loss       string    // a streams.ReplicaReport.Loss that concerns only this replica
	provenTerm int64     // the election that an inquiry has found unaffected by the loss
	isCompared bool      // the leader that was elected at comparedAt has every message of the replica
	comparedAt int64
	wantedAt   int64 // the latest election for which a query has asked for that comparison
}

func newVerdict(r Replica, counts *savedCounts, d *disk, blocksDir string) *verdict {
	v := &verdict{replica: r, counts: counts, disk: d, kick: make(chan struct{}, 1), state: streams.Unproven, since: time.Now()}
	v.blocks = &blockCheck{dir: blocksDir}
	v.reported = r.reportedLosses() // a stale index also reports the files that limits have removed
	v.cut = cutOf(r)
	if earlier, found := d.cuts.LoadAndDelete(r.name); found && !v.cut.isDamage {
		v.cut = earlier.(cut)
	}
	return v
}

func (v *verdict) current() streams.Verdict {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.state
}

// IsServing reports whether the replica is trusted. A read is valid if IsServing returns true before and after it.
// It also brings the saved count up to date.
func (v *verdict) IsServing() bool {
	if v.current() != streams.Trusted {
		return false
	}
	v.examining.Lock()
	defer v.examining.Unlock()
	now, err := v.compareCount(whileRunning)
	switch {
	case !v.replica.IsServing() || v.disk.awaitsRestart(): // after the count, because a copy or a stop reduces that too
		v.withdraw(false)
	case v.current() != streams.Trusted:
	case err != nil:
		v.condemn(err)
	default:
		v.counts.set(v.replica.name, now)
		return true
	}
	return false
}

// compareCount returns the replica's count, and an error if the replica has lost messages since its saved count. The caller
// must hold examining.
func (v *verdict) compareCount(between span) (count, error) {
	state, cfg := v.replica.state(), v.replica.config()
	now := count{
		Epoch:    epochKey(v.created, cfg.Metadata),
		First:    state.FirstSeq,
		Last:     state.LastSeq,
		Messages: state.Msgs,
		Subjects: state.NumSubjects,
		Limit:    cfg.MaxMsgsPer,
	}
	reported := v.replica.reportedLosses()
	if (reported.isTruncated || v.cut.isMade) && between == acrossRestart {
		between = acrossTruncation
	}
	before, found := v.counts.get(v.replica.name)
	if reported.all > v.reported.all && reported.retained > v.reported.retained {
		return now, fmt.Errorf("NATS has found %d messages missing from its files", reported.all-v.reported.all)
	}
	v.reported = reported
	if found && now.hasLostSince(before, &cfg, between) {
		return now, fmt.Errorf("%w: it had %v, and has %v", errShrunk, before, now)
	}
	hasGrown := now.Messages+now.First > before.Messages+before.First || now.Epoch != before.Epoch
	if hasGrown && v.replica.mayBeDisplacing(&state, cfg.MaxMsgsPer) {
		now.Messages--
	}
	switch {
	case !found || now.Limit == before.Limit:
		v.limitSeenAt = time.Time{}
	case v.limitSeenAt.IsZero():
		v.limitSeenAt, now.Limit = time.Now(), before.Limit
	case time.Since(v.limitSeenAt) < limitChangeTime:
		now.Limit = before.Limit
	}
	return now, nil
}

// withdraw makes the replica show its evidence again. isCopied states that its own count is no evidence.
func (v *verdict) withdraw(isCopied bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.doubts++
	v.isCopy = v.isCopy || isCopied
	if v.state != streams.Damaged {
		v.change(streams.Unproven)
	}
}

// stopReads makes the nodes read from other replicas.
func (v *verdict) stopReads() {
	if subscription := v.reads.Swap(nil); subscription != nil {
		_ = subscription.Unsubscribe() // fails only if the connection is closed
	}
}

// condemn makes the verdict "no" for as long as the replica is open. After a failed write, it only withdraws the
// verdict, because diskLoop then restarts JetStream, which restores the messages from the Raft log.
func (v *verdict) condemn(why error) {
	if v.disk.suspect.Load() {
		v.withdraw(false)
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.state != streams.Damaged {
		v.damage = why
		v.change(streams.Damaged)
	}
}

// noteError acts on the error of a read if it means damage or a failed write. It returns err.
func (v *verdict) noteError(err error) error {
	switch {
	case errors.Is(err, errUnreadable) && v.replica.isOpen():
		v.condemn(err)
	case errors.Is(err, errUnwritten) && v.replica.isOpen():
		v.disk.recordFailure(err)
	}
	return err
}

// change requires mu.
func (v *verdict) change(to streams.Verdict) {
	if v.state == streams.Trusted {
		v.since = time.Now()
	}
	v.state = to
	wakeup.Send(v.kick)
}

// describeDamage returns nil unless the replica is damaged.
func (v *verdict) describeDamage() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.damage
}

// generation returns a value that changes with each call to withdraw.
func (v *verdict) generation() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.doubts
}

// advance records the evidence of a review, unless the verdict has been withdrawn since the review began.
func (v *verdict) advance(generation int, to streams.Verdict) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.doubts != generation || v.state == streams.Damaged || v.disk.awaitsRestart() {
		return false
	}
	if v.state = to; to == streams.Trusted {
		v.isCopy, v.loss = false, ""
	}
	return true
}

// report omits the server's power loss. If the query names an election with which a follower has not been compared,
// report withdraws the verdict, because the follower may have missed that election.
func (v *verdict) report(q *streams.ReplicaQuery) streams.ReplicaReport {
	group := v.replica.group()
	isStarting := !v.hasStarted.Load() // before the loss is read, which is set first
	isFollower := group != nil && group.State() != server.Leader
	isCopying := isFollower && !v.replica.IsServing()
	v.mu.Lock()
	defer v.mu.Unlock()
	electedAt := q.ElectedAt
	if q.HasLoss {
		electedAt = max(electedAt, q.Term)
	}
	if isFollower && electedAt > max(v.comparedAt, v.wantedAt) {
		v.wantedAt, v.isCompared = electedAt, false
		if v.doubts++; v.state != streams.Damaged {
			v.change(streams.Unproven)
		}
	}
	if v.state != streams.Trusted {
		wakeup.Send(v.kick) // somebody is waiting, so the review need not back off
	}
	return streams.ReplicaReport{
		Loss:        v.loss,
		IsHarmless:  q.Term != 0 && q.Term == v.provenTerm,
		IsLate:      isFollower && q.Tenure > time.Since(group.Created()),
		IsCopying:   isCopying,
		IsStarting:  isStarting,
		IsComparing: !v.isCompared,
		Verdict:     v.state,
	}
}

// A JudgedReplica is a Replica whose reads are subject to its verdict. Equal values denote the same store.
type JudgedReplica struct {
	Replica
	verdict *verdict
}

// IsServing reports whether the replica is trusted.
func (r JudgedReplica) IsServing() bool { return r.verdict.IsServing() }

// Scan is like Replica.Scan, but an unreadable message also makes the replica damaged.
func (r JudgedReplica) Scan(from uint64, visit func(subject string, seq uint64, nanos int64, bytes int) bool) error {
	blocks := r.verdict.blocks
	damage := blocks.reach(r.Replica, from)
	if damage != nil {
		return r.verdict.noteError(damage)
	}
	err := r.Replica.Scan(from, func(subject string, seq uint64, nanos int64, bytes int) bool {
		damage = blocks.reach(r.Replica, seq+1)
		return damage == nil && visit(subject, seq, nanos, bytes)
	})
	return r.verdict.noteError(errors.Join(damage, err))
}
