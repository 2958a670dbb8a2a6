package fabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	clusterv1 "hawser/proto/cluster/v1"
)

// purgeSyncWait limits how long a node's disk can delay the purge of a replicated stream.
const purgeSyncWait = time.Second

// Purge deletes the history of a channel, or the keys of a state channel, and the copies that earlier
// rules have left in other streams. It blocks until no stream contains a publication that was stored
// before the call and every node has applied the purge, or until ctx is done. Subscribed nodes learn of
// the purge through Receiver.Purged.
// The copies are purged first, so the failure of another stream leaves the channel unchanged. A purge
// that has failed can be repeated.
//
// Errors are of type *status.Error. The code is 404 for a channel without history and without copies,
// 400 if the channel's retention limits make a purge too expensive, 409 if a retired stream keeps
// publications, and 503 if a stream is not responding or ctx is done.
func (f *Fabric) Purge(ctx context.Context, tenant, channel string) error {
	return f.purge(ctx, tenant, channel, false)
}

// PurgeCopies is like Purge, but leaves the stream that serves the channel unchanged.
func (f *Fabric) PurgeCopies(ctx context.Context, tenant, channel string) error {
	return f.purge(ctx, tenant, channel, true)
}

func (f *Fabric) purge(ctx context.Context, tenant, channel string, copiesOnly bool) error {
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad == nil {
		bad = f.rules.Check(channel)
	}
	if bad != nil {
		return bad
	}
	if !f.IsExternal() {
		f.disks.ReclaimForPurge()
	}
	current := f.findAnyStream(tenant, channel)
	// The copies come first. Otherwise, each retry during their outage would delete the latest writes.
	found, err := f.history.PurgeCopies(ctx, tenant, channel, current)
	if err := f.finishCopies(ctx, subject, found, err); err != nil {
		return err
	}
	switch {
	case current == nil && found.IsEmpty():
		return status.ErrNoHistory
	case current == nil || copiesOnly:
	default:
		err = f.purgeCurrent(ctx, current, subject, &clusterv1.StoredPurge{Tenant: tenant, Channel: channel})
	}
	if err != nil || len(found.Retired) == 0 {
		return err
	}
	return &status.Error{Code: status.CodeConflict, Message: fmt.Sprintf(
		"earlier publications of the channel remain in the retired stream %s, and everything else was purged; "+
			"an operator can delete that stream with hawser channel retired delete",
		strings.Join(found.Retired, ", "))}
}

// findAnyStream returns the stream of a channel's history or state, or nil.
func (f *Fabric) findAnyStream(tenant, channel string) *history.Stream {
	if s := f.findStream(tenant, channel); s != nil || !f.states.Has(channel) {
		return s
	}
	return f.history.Of(f.history.FindState(channel), tenant)
}

// purgeCurrent purges the stream that serves a channel, and then the memory of all nodes.
func (f *Fabric) purgeCurrent(ctx context.Context, s *history.Stream, subject string, p *clusterv1.StoredPurge) error {
	if s.Class().IsState() {
		if err := awaitState(ctx, f.states.Purge, p); err != nil {
			return err
		}
	} else {
		last, err := f.writer.Purge(ctx, s, subject)
		if err != nil {
			return err
		}
		p.Epoch, p.Marker = history.StreamEpoch(last.GetIncarnation()), last.GetSeq()
	}
	if f.history.SyncSoleReplica(ctx, s) != nil {
		return writes.ErrPurgeIncomplete
	}
	if confirm := f.confirmPurge.Load(); confirm != nil {
		return (*confirm)(ctx, p)
	}
	return f.ApplyPurge(ctx, p)
}

func awaitState(ctx context.Context, call func(tenant, channel string, done func(error)), p *clusterv1.StoredPurge) error {
	result := make(chan error, 1)
	call(p.GetTenant(), p.GetChannel(), func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return writes.ErrPurgeIncomplete
	}
}

// SetPurgeConfirmation sets the function with which Purge makes every node call ApplyPurge. Without one, Purge
// waits only for this node.
func (f *Fabric) SetPurgeConfirmation(confirm func(context.Context, *clusterv1.StoredPurge) error) {
	f.confirmPurge.Store(&confirm)
}

// ApplyPurge blocks until this node can no longer return the data that a purge has deleted, or until ctx is done.
// Errors are of type *status.Error.
func (f *Fabric) ApplyPurge(ctx context.Context, p *clusterv1.StoredPurge) error {
	tenant, channel := p.GetTenant(), p.GetChannel()
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad != nil {
		return bad
	}
	s := f.findAnyStream(tenant, channel)
	if s == nil {
		return nil
	}
	if !f.IsExternal() && s.IsReplicated() {
		// The purge then survives a power loss of all nodes. A slow or failed disk must not prevent it.
		syncing, cancel := context.WithTimeout(ctx, purgeSyncWait)
		_ = f.history.SyncReplica(syncing, s, cmp.Or(f.cfg.Embedded.ServerName, f.cfg.NodeID))
		cancel()
	}
	if s.Class().IsState() {
		return awaitState(ctx, f.states.CatchUp, p)
	}
	s.RecordPurge(subject, p.GetEpoch(), p.GetMarker())
	if f.ordered.AwaitMarker(ctx, s, tenant, channel, p.GetEpoch(), p.GetMarker()) != nil {
		return writes.ErrPurgeIncomplete
	}
	return nil
}

// AssumeMissedPurges makes the node's next reads include every purge that has succeeded so far. Call it after an absence.
func (f *Fabric) AssumeMissedPurges() {
	f.history.Invalidate()
	f.states.Recheck()
}

// finishCopies purges the history streams that history.PurgeCopies has found, and reports an incomplete search.
func (f *Fabric) finishCopies(ctx context.Context, subject string, found history.Copies, searchErr error) error {
	for _, s := range found.InUse {
		if err := f.writer.PurgeCopy(ctx, s, subject); err != nil {
			failure := *writes.ErrPurgeIncomplete
			if known, ok := errors.AsType[*status.Error](err); ok {
				failure = *known
			}
			failure.Message = fmt.Sprintf("stream %s still has earlier publications of the channel: %s",
				s.Name, failure.Message)
			return &failure
		}
	}
	if searchErr != nil {
		why := strings.ReplaceAll(searchErr.Error(), "\n", "; ")
		return status.Unavailable("the streams of earlier channel rules may still have data of the channel, " +
			"so repeat the call: " + why)
	}
	return nil
}

// RetiredStreams returns the streams that no channel rule uses any more.
func (f *Fabric) RetiredStreams(ctx context.Context) ([]history.RetiredStream, error) {
	return f.history.RetiredStreams(ctx)
}

// DeleteRetiredStream deletes a stream that RetiredStreams lists. It works only on the leader node.
func (f *Fabric) DeleteRetiredStream(ctx context.Context, name string) error {
	if f.rules.IsChanging() {
		return status.ErrRuleChanging
	}
	return f.history.DeleteRetired(ctx, name)
}
