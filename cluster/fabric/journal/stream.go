package journal

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/wakeup"
)

// checkLoop checks the stream periodically and whenever it is woken.
func (j *Journal) checkLoop() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	retry := streams.Backoff.First
	for {
		select {
		case <-j.ctx.Done():
			return
		case <-j.checkKick:
		case <-timer.C:
		}
		copies, err := j.checkStream(j.ctx)
		wait := copies.NextCheck()
		if err != nil {
			j.setProblem(err)
			wait, retry = retry, streams.Backoff.Next(retry)
		} else {
			j.setReplicas(copies)
			j.setProblem(nil)
			retry = streams.Backoff.First
			wakeup.Send(j.retryKick)
		}
		timer.Reset(wait)
	}
}

// setProblem records why the stream is unusable. A nil err indicates that the stream is
// usable.
func (j *Journal) setProblem(err error) {
	j.mu.Lock()
	j.problem = err
	j.leaderless.Observe(err, len(j.replicas.Replicas) > 0, time.Now())
	j.mu.Unlock()
	if j.ctx.Err() == nil && !errors.Is(err, streams.ErrNotConnected) {
		j.unusable.Report(err)
	}
}

// setReplicas records the state of the stream's replicas.
func (j *Journal) setReplicas(c streams.ReplicaSet) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.replicas, j.checkedAt = c, time.Now()
}

// Ready returns an error if Config.Require is set and the journal stream has been without a
// leader for 30s. In that state, the node rejects all connections.
func (j *Journal) Ready() error {
	if !j.cfg.Require {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.leaderless.TooLong(j.stream, time.Now())
}

// checkStream reads the stream's state and returns its replicas. On the leader node, it
// also creates or updates the stream.
func (j *Journal) checkStream(ctx context.Context) (streams.ReplicaSet, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	info, err := j.keeper.Reconcile(ctx, time.Now())
	if err != nil {
		return streams.ReplicaSet{}, err
	}
	j.refreshHolds(info.State.FirstSeq, info.State.LastSeq)
	j.refreshMembers(info.State.FirstSeq, info.State.LastSeq)
	return j.keeper.ReplicaSetAt(info, time.Now()), nil
}

// desiredConfig returns the given configuration, updated with the journal's settings.
func (j *Journal) desiredConfig(have jetstream.StreamConfig) jetstream.StreamConfig {
	want := have
	want.Subjects = []string{j.subject + "*.*"}
	want.Retention, want.Discard = jetstream.LimitsPolicy, jetstream.DiscardOld
	want.MaxMsgs, want.MaxMsgsPerSubject = -1, -1
	want.MaxAge, want.MaxBytes = j.cfg.MaxAge, j.cfg.MaxBytes
	want.Duplicates = min(streams.DuplicateWindow, j.cfg.MaxAge)
	want.AllowDirect = true
	want.DenyDelete, want.AllowRollup = true, false // records are immutable
	return want
}
