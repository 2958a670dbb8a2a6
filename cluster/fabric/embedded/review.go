package embedded

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

const (
	// reviewRequestTimeout is short because NATS ignores the requests that arrive during an election.
	reviewRequestTimeout = time.Second
	// reviewPoll is how often a review checks the progress of the local replica.
	reviewPoll = 20 * time.Millisecond
	// comparisonPatience is how long a comparison waits for the other replicas to start, to catch up and to apply removals.
	comparisonPatience = 2 * time.Second
)

var reviewBackoff = backoff.Policy{First: 5 * time.Millisecond, Max: time.Second}

// The reasons for which a review must be repeated.
var (
	errCatchingUp = errors.New("the replica is catching up with its leader")
	errNoEvidence = errors.New("no other replica can confirm that this one is complete")
	errNoSource   = errors.New("the replica can be replaced only while the other replicas are running and trusted")
	errRepairing  = errors.New("the replica is being repaired")
)

var errLacking = errors.New("the replica lacks messages that a trusted replica has")

// A review gathers the evidence for one verdict. It is owned by the verdict's replicaLoop.
type review struct {
	*Server
	verdict *verdict
	inquiry streams.Inquiry
	// beforeTrust is called before the replica is trusted, which an error prevents.
	beforeTrust func() error

	wasTrusted     bool      // the saved count comes from this replica
	isRepairing    bool      // a restart of JetStream has been requested
	unrelievedFrom time.Time // since when the replica has been a damaged leader without a successor
	progressAt     time.Time // when isStranded first saw progressSeq as the last sequence number
	progressSeq    uint64
	logEnd         logEnd // at the last call of awaitAcknowledgment
}

// run returns nil if it has made the replica trusted.
func (r *review) run(ctx context.Context) error {
	v := r.verdict
	if r.isRepairing {
		return errRepairing
	}
	if err := r.reopenStopped(ctx); err != nil {
		return err
	}
	isCopying := !v.replica.IsServing() && v.current() != streams.Damaged
	if isCopying {
		v.withdraw(false)
		if err := r.releaseStranded(ctx); err != nil {
			return err
		}
	}
	generation := v.generation()
	_, lastBefore, _ := v.replica.Bounds()
	info, err := r.witness.fetchInfo(ctx, v.replica.name)
	if err != nil {
		return err
	}
	if !r.isMember(info) {
		return errCatchingUp
	}
	r.recordStart(info)
	if r.witness.takeSkip(v.replica.name) {
		r.requestSnapshot(ctx, info)
	}
	if isCopying { // the epoch must not wait for the copy
		_, err := r.accountForLoss(ctx, info)
		return cmp.Or(err, errCatchingUp)
	}
	if !r.isLeader(info) && v.replica.group() == nil && r.isStranded() {
		v.condemn(errNoGroup)
	}
	err = r.compareNewest(ctx, info, lastBefore)
	if v.current() == streams.Damaged {
		return r.repair(ctx, info)
	}
	if err == nil {
		info, err = r.accountForLoss(ctx, info)
	}
	if err != nil {
		return err
	}
	// A copy omits the messages that later ones have displaced, so it is complete only when it has those too.
	hasCaughtUp := func() bool { return v.replica.state().LastSeq >= info.State.LastSeq }
	if err := awaitReplica(ctx, streams.CheckTimeout, hasCaughtUp); err != nil {
		return cmp.Or(r.awaitAcknowledgment(info), err) // it may be ignoring its leader
	}
	own, err := r.examineOwn()
	if err != nil || !v.advance(generation, own) {
		return errors.Join(err, errCatchingUp)
	}
	return r.compareWithPeers(ctx, info, generation, own)
}

func (r *review) isLeader(info *jetstream.StreamInfo) bool {
	return info.Cluster == nil || info.Cluster.Leader == r.server.Name()
}

func (e *Server) isMember(info *jetstream.StreamInfo) bool {
	isLocal := func(p *jetstream.PeerInfo) bool { return p.Name == e.server.Name() }
	return info.Cluster == nil || info.Cluster.Leader == e.server.Name() || slices.ContainsFunc(info.Cluster.Replicas, isLocal)
}

// recordStart makes a replica report a loss if it has started without the messages that it once acknowledged.
func (r *review) recordStart(info *jetstream.StreamInfo) {
	v := r.verdict
	if v.hasStarted.Load() {
		return
	}
	defer v.hasStarted.Store(true)
	v.examining.Lock()
	v.created = info.Created
	v.examining.Unlock()
	saved, isListed := v.counts.get(info.Config.Name)
	if saved.IsDamaged {
		v.condemn(errCutOff)
	}
	isAlone := info.Cluster == nil || len(info.Cluster.Replicas) == 0
	// The saved count lacks the last second. A power loss ends the epoch in any case, and other replicas have those messages.
	if isAlone && v.cut.isDamage && !r.witness.marker.isNew && !r.disk.hasRestarted.Load() {
		v.condemn(errUnreadable)
	}
	isOld := info.Created.UnixNano() < r.disk.startedAt.Load()
	wasHere := isOld && (isListed || isAlone || !v.counts.isKnown)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.isCopy = v.isCopy || isOld && !wasHere
	if saved.IsDiscarded || wasHere && info.Config.Storage == jetstream.MemoryStorage {
		v.loss = rand.Text()
	}
}

// accountForLoss returns when the stream's epoch is valid although the replica may have lost writes.
func (r *review) accountForLoss(ctx context.Context, info *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
	v := r.verdict
	loss := r.witness.report(&streams.ReplicaQuery{Stream: info.Config.Name}).Loss
	if loss == "" {
		return info, nil
	}
	v.mu.Lock()
	v.isCopy = true
	v.mu.Unlock()
	if streams.IsRestoring(info.Config) || slices.Contains(streams.LossRecordOf(info.Config).IDs, loss) {
		return info, nil // the stream gets a new epoch in any case, or has got one
	}
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	valid, err := r.inquiry.Run(ctx, r.witness.api, info)
	if err == nil {
		v.mu.Lock()
		v.provenTerm = streams.LeadershipOf(valid).ElectedAt()
		v.mu.Unlock()
	}
	// NATS refuses every update while the streams reserve more memory than it has. A new stream has a new epoch too.
	if streams.HasCode(err, streams.CodeOutOfMemory) && info.Config.Storage == jetstream.MemoryStorage && r.isLeader(info) {
		err = errors.Join(errRepairing, r.recreate(ctx, info.Config))
	}
	return valid, err
}

// examineOwn returns what the replica can show without the others.
func (r *review) examineOwn() (streams.Verdict, error) {
	v := r.verdict
	// The first read of a state channel can load any block, whereas history is scanned from its start.
	if v.replica.config().Discard == server.DiscardNew {
		if err := v.noteError(v.blocks.reach(v.replica, math.MaxUint64)); err != nil {
			return "", err
		}
	}
	between := acrossRestart
	if r.wasTrusted {
		between = whileRunning
	}
	v.examining.Lock()
	defer v.examining.Unlock()
	v.mu.Lock()
	isCopy := v.isCopy
	v.mu.Unlock()
	if isCopy {
		v.counts.forgetMessages(v.replica.name)
	}
	_, err := v.compareCount(between)
	switch {
	case !v.replica.IsServing():
		return "", errCatchingUp
	case err != nil:
		v.condemn(err)
		return "", err
	case isCopy:
		return streams.Copied, nil
	}
	return streams.Original, nil
}

// compareWithPeers sends the replica's inventory to the other replicas until their reports allow a ruling.
func (r *review) compareWithPeers(ctx context.Context, info *jetstream.StreamInfo, generation int, own streams.Verdict) error {
	v := r.verdict
	inventory, err := v.replica.takeInventory()
	if err != nil {
		return err
	}
	e := evidence{isLeader: r.isLeader(info), isOriginal: own == streams.Original, isPatient: true}
	ruling := rulingWait
	for round, began := 0, time.Now(); ruling == rulingWait && e.isPatient; round++ {
		if round > 0 && !ticks.Sleep(ctx, min(reviewBackoff.Delay(round), comparisonPatience/8)) {
			return ctx.Err()
		}
		e.isPatient = time.Since(began) < comparisonPatience
		e.peers = r.askPeers(ctx, info, inventory)
		ruling = e.judge()
	}
	if ctx.Err() != nil || v.generation() != generation || !v.replica.IsServing() {
		return errCatchingUp
	}
	switch ruling {
	case rulingWait:
		return errNoEvidence
	case rulingCondemn:
		v.condemn(errLacking)
		return errLacking
	case rulingEndEpoch:
		if err := r.endEpoch(ctx, info); err != nil {
			return err
		}
	}
	if err := r.awaitAcknowledgment(info); err != nil {
		return err
	}
	if err := r.beforeTrust(); err != nil {
		return err
	}
	if !v.advance(generation, streams.Trusted) {
		return errCatchingUp
	}
	r.wasTrusted, r.progressAt = true, time.Time{}
	return nil
}

// askPeers returns the reports of the other replicas. If there is an inventory, it is sent to those that can compare it.
func (r *review) askPeers(ctx context.Context, info *jetstream.StreamInfo, inventory *streams.Inventory) (peers []streams.Witness) {
	query, done := streams.ReplicaQuery{Stream: info.Config.Name}, []string{r.server.Name()}
	for w := range streams.AskReplicas(ctx, r.witness.connection, r.cfg.Prefix, info, query, done...) {
		isReference := slices.Contains([]streams.Verdict{streams.Trusted, streams.Original, streams.Copied}, w.Report.Verdict)
		if inventory == nil || !isReference {
			peers, done = append(peers, w), append(done, w.Server)
		}
	}
	query.Inventory = inventory
	return slices.AppendSeq(peers, streams.AskReplicas(ctx, r.witness.connection, r.cfg.Prefix, info, query, done...))
}

// awaitReplica waits for a condition of the local replica.
func awaitReplica(ctx context.Context, timeout time.Duration, isDone func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if ticks.Await(ctx, reviewPoll, isDone) != nil {
		return errCatchingUp
	}
	return nil
}
