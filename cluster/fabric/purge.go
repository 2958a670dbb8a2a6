package fabric

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
)

// Purge deletes the history of a channel, or the keys of a state channel, and the copies that earlier
// rules have left in other streams. It blocks until no stream contains a publication that was stored
// before the call, or until ctx is done. Subscribed nodes learn of the purge through Receiver.Purged.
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
	if !f.isExternal() {
		f.disks.ReclaimForPurge()
	}
	current := f.findStream(tenant, channel)
	isState := current == nil && f.states.Has(channel)
	if isState {
		current = f.history.Of(f.history.FindState(channel), tenant)
	}
	found, err := f.history.PurgeCopies(ctx, tenant, channel, current)
	if err := f.finishCopies(ctx, subject, found, err); err != nil {
		return err
	}
	switch {
	case current == nil && found.IsEmpty():
		return status.ErrNoHistory
	case current == nil || copiesOnly:
	case isState:
		err = f.purgeState(ctx, tenant, channel)
	default:
		err = f.writer.Purge(ctx, current, subject)
	}
	if err != nil || len(found.Retired) == 0 {
		return err
	}
	return &status.Error{Code: status.CodeConflict, Message: fmt.Sprintf(
		"earlier publications of the channel remain in the retired stream %s, and everything else was purged; "+
			"an operator can delete that stream with hawser channel retired delete",
		strings.Join(found.Retired, ", "))}
}

func (f *Fabric) purgeState(ctx context.Context, tenant, channel string) error {
	result := make(chan error, 1)
	f.states.Purge(tenant, channel, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return writes.ErrPurgeIncomplete
	}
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
