package embedded

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
)

// nats-server has no call that resets a replica. diskLoop therefore stops JetStream, removes files, and starts it again.

// repairBackoff is the pause between two restarts for repairs, so that a disk that keeps damaging files does not
// keep the server's other streams down. It starts again after twice its maximum without a repair.
var repairBackoff = backoff.Policy{First: 2 * time.Second, Max: 5 * time.Minute}

// repair replaces a damaged replica from the others. If no other replica has the messages, it ends the epoch.
func (r *review) repair(ctx context.Context, info *jetstream.StreamInfo) error {
	name, group := info.Config.Name, r.verdict.replica.group()
	var peers []streams.Witness
	if r.isLeader(info) {
		peers = r.askPeers(ctx, info, nil)
	} else {
		peers = r.askWitnesses(ctx, info)
	}
	if ctx.Err() != nil || r.disk.suspect.Load() || !r.verdict.replica.isOpen() {
		return errRepairing
	}
	if !r.isLeader(info) {
		r.unrelievedFrom = time.Time{}
		if info.Cluster.RaftGroup == "" || !mayDiscard(streams.WitnessOn(info, r.server.Name()), peers) || !r.canSpareMemory(ctx) {
			return errNoSource
		}
		r.log.Warn("restarting JetStream to copy a damaged replica from the stream's leader", "stream", name)
		r.requestSnapshot(ctx, info) // an empty replica would not notice that the leader's log skips messages
		r.verdict.counts.set(name, count{IsDiscarded: true})
		return r.restartWithout(ctx, r.store.groupDir(info.Cluster.RaftGroup), filepath.Dir(r.store.streamBlocksDir(name)))
	}
	if successor := chooseSuccessor(peers); successor != "" && group != nil {
		r.unrelievedFrom = time.Time{}
		return errors.Join(errRepairing, group.StepDown(PeerID(successor)))
	}
	if r.unrelievedFrom.IsZero() {
		r.unrelievedFrom = time.Now()
	}
	isAbsent := func(w streams.Witness) bool { return w.Report.Verdict != streams.Damaged }
	if slices.ContainsFunc(peers, isAbsent) && time.Since(r.unrelievedFrom) < streams.InquiryPatience {
		return errNoSource
	}
	if err := r.endEpoch(ctx, info); err != nil {
		return err
	}
	// The server's counts per channel still include the lost messages, and a record may be unreadable.
	r.verdict.counts.set(name, count{Last: max(info.State.LastSeq, r.verdict.replica.state().LastSeq)}) // see releaseStranded
	return r.restartWithout(ctx, filepath.Join(r.store.streamBlocksDir(name), indexName))
}

// askWitnesses returns the reports that the inquiry would get after this replica had been discarded. A follower that may
// have missed the election is then no longer trusted until it has been compared with the leader.
func (r *review) askWitnesses(ctx context.Context, info *jetstream.StreamInfo) []streams.Witness {
	query := streams.ReplicaQuery{Stream: info.Config.Name, Term: streams.LeadershipOf(info).ElectedAt(), HasLoss: true}
	return slices.Collect(streams.AskReplicas(ctx, r.witness.connection, r.cfg.Prefix, info, query, r.server.Name()))
}

// canSpareMemory reports whether the replicated streams in memory survive a restart of this server's JetStream.
func (r *review) canSpareMemory(ctx context.Context) bool {
	for name, v := range r.witness.all() {
		if v == r.verdict || v.replica.store.Type() != server.MemoryStorage || v.replica.group() == nil || v.current() != streams.Trusted {
			continue
		}
		info, err := r.witness.fetchInfo(ctx, name)
		if err != nil || !hasQuorumWithout(streams.WitnessOn(info, r.server.Name()), r.askWitnesses(ctx, info)) {
			return false
		}
	}
	return true
}

func (r *review) restartWithout(ctx context.Context, paths ...string) error {
	ctx, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
	defer cancel()
	_ = r.StepDown(ctx) // otherwise, the other servers hold an election
	r.isRepairing = true
	r.disk.repairs.request(paths...)
	return errRepairing
}

// endEpoch accounts for messages that no replica has. The index has no epoch, and is built again if it is deleted.
func (r *review) endEpoch(ctx context.Context, info *jetstream.StreamInfo) (err error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	if name := info.Config.Name; strings.HasSuffix(name, streams.IndexToken) {
		r.log.Warn("deleting the history index, because no replica of it is complete", "stream", name)
		return errors.Join(errRepairing, r.witness.api.DeleteStream(ctx, name))
	}
	if _, err = streams.EndEpoch(ctx, r.witness.api, r.cfg.Prefix, info.Config, nil); err == nil {
		r.log.Error("a stream has lost messages that no replica can supply; clients are told of a gap", "stream", info.Config.Name)
	}
	return err
}

// recreate replaces a stream in memory by an empty one with as many replicas. The leader node would give a missing
// stream all its replicas at once, which can leave no memory for another stream that has existed until now.
func (r *review) recreate(ctx context.Context, config jetstream.StreamConfig) error {
	r.log.Warn("recreating a stream that has lost its messages in memory, because the streams reserve more than "+
		"nats.max_memory; clients are told of a gap", "stream", config.Name)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), streams.CheckTimeout) // the deletion cancels the review
	defer cancel()
	if err := r.witness.api.DeleteStream(ctx, config.Name); err != nil {
		return err
	}
	_, err := r.witness.api.CreateStream(ctx, config)
	return err
}

// repairs holds the files that diskLoop must remove.
type repairs struct {
	isRunning atomic.Bool // true while JetStream is stopped for a repair
	total     atomic.Uint64

	mu    sync.Mutex
	paths []string // guarded by mu; at most two per replica

	// Owned by diskLoop.
	beganAt time.Time
	pause   time.Duration
}

// request makes diskLoop remove files or directories.
func (r *repairs) request(paths ...string) {
	r.total.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paths = append(r.paths, paths...)
}

// begin reports whether JetStream must stop for a repair now.
func (r *repairs) begin(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	calm := now.Sub(r.beganAt)
	if len(r.paths) == 0 || calm < r.pause {
		return false
	}
	if calm > 2*repairBackoff.Max {
		r.pause = 0
	}
	r.beganAt, r.pause = now, repairBackoff.Next(r.pause)
	r.isRunning.Store(true)
	return true
}

// removeForRepairs removes the requested files. JetStream must not be running.
func (e *Server) removeForRepairs() {
	r := &e.disk.repairs
	r.mu.Lock()
	paths := r.paths
	r.paths = nil
	r.mu.Unlock()
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			e.log.Error("cannot remove the files of a damaged replica; check the disk", "err", err)
		}
	}
}
