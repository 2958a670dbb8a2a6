package fabric

import (
	"context"
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
)

// Fetch reads a channel's publications after the position "since", in order. The result
// extends at least to the last publication that this node's Receiver was given before the call.
// done is called exactly once, possibly before Fetch returns, and must not block. pubs is
// shared and must not be modified.
//
// recovered is false if Fetch cannot prove that the result is complete, which happens in
// these cases:
//
//   - History is not enabled for the channel.
//   - The position belongs to another epoch or is past the end of the stream.
//   - The stream has removed publications after the position.
//   - The result would exceed Config.RecoveryMessages or Config.RecoveryBytes.
//
// The last two cases do not apply if this node has not reached the position yet, because
// the Receiver will still receive the later publications.
//
// Errors are of type *status.Error. The code is 503 if the stream is not responding or too
// many calls are pending. In both cases, the call can be retried.
func (f *Fabric) Fetch(
	tenant, channel string,
	since *clientv1.Position,
	done func(pubs []*clientv1.Publication, recovered bool, err error),
) {
	if _, bad := bus.ChannelSubject(f.endpoint.Subjects.Live, tenant, channel); bad != nil {
		done(nil, false, bad)
		return
	}
	s := f.findStream(tenant, channel)
	if s == nil || since == nil {
		done(nil, false, nil)
		return
	}
	f.ordered.Fetch(s, tenant, channel, since, done)
}

// History reads one page of a channel's history. The query selects one of the following:
//
//   - the publications after q.Since
//   - the newest publications before q.Before
//   - the newest publications, if q.Newest is set
//   - the oldest publications, by default
//
// A page is limited to q.Limit publications and 128 KiB. A publication larger than that is
// returned alone on a separate page.
//
// done is called exactly once, possibly before History returns, and must not block.
// Concurrent calls for the same page share one read, so h must not be modified.
//
// If publications after q.Since may be missing, h.Gap is set and the page starts with the
// oldest retained publication after that position. If the position belongs to another epoch
// or is past the end, the page starts with the oldest retained publication.
//
// Errors are of type *status.Error. The code is 404 for a channel without history, and 503
// if the stream is not responding or too many calls are pending.
func (f *Fabric) History(tenant string, q *clientv1.GetHistory, done func(h *clientv1.History, err error)) {
	channel := q.GetChannel()
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad != nil {
		done(nil, bad)
		return
	}
	s := f.findStream(tenant, channel)
	if s == nil {
		done(nil, status.ErrNoHistory)
		return
	}
	f.history.Page(s, subject, q, done)
}

// Retained returns a summary of the publications that are retained for a channel. It blocks
// until it has a result or ctx is done. The call counts toward Config.PendingFetches.
// Errors are of type *status.Error, with code 404 for a channel without history and code
// 503 if the stream is not responding.
func (f *Fabric) Retained(ctx context.Context, tenant, channel string) (history.Retained, error) {
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad != nil {
		return history.Retained{}, bad
	}
	s := f.findStream(tenant, channel)
	if s == nil {
		return history.Retained{}, status.ErrNoHistory
	}
	return f.history.Retained(ctx, s, subject)
}

// FindPublication finds one retained publication of a channel by its sequence number. If
// seq is 0, it scans the channel's history for a publication whose Nats-Msg-Id or
// idempotency key equals id. It returns the zero value if there is no match. Like Retained,
// it blocks, and it returns the same errors.
func (f *Fabric) FindPublication(
	ctx context.Context,
	tenant, channel string,
	seq uint64,
	id string,
) (history.StoredPublication, error) {
	subject, bad := bus.ChannelSubject(f.endpoint.Subjects.Pub, tenant, channel)
	if bad != nil {
		return history.StoredPublication{}, bad
	}
	s := f.findStream(tenant, channel)
	if s == nil {
		return history.StoredPublication{}, status.ErrNoHistory
	}
	if seq > 0 {
		return f.history.FindStored(ctx, s, subject, seq)
	}
	return f.history.FindStored(ctx, s, subject, 0,
		id, writes.KeyID(tenant, channel, id), writes.DottedKeyID(tenant, channel, id))
}

// Streams returns the last known state of each shared stream in class order, followed by the
// streams of registered tenants. Only the leader node knows all of those. Streams does not
// contact NATS.
func (f *Fabric) Streams() []history.StreamState { return f.history.States(f.role.IsUp) }

// HistoryIndex is like Streams, but for the stream that stores the history index. The result has no
// stream name unless this node is the leader and the stream exists.
func (f *Fabric) HistoryIndex() history.StreamState { return f.history.IndexState(f.role.IsUp) }

// findStream returns the stream that stores a tenant's channel, or nil if history is disabled
// for the channel.
func (f *Fabric) findStream(tenant, channel string) *history.Stream {
	return f.history.Of(f.history.Find(channel), tenant)
}

// MayStore implements history.History.MayStore.
func (f *Fabric) MayStore(ctx context.Context, c history.Class, pattern string) bool {
	return f.history.MayStore(ctx, c, pattern)
}

// RefreshStreams schedules an immediate check of all history streams. It does not block.
func (f *Fabric) RefreshStreams() { f.history.Wake() }

// HistoryFaults returns the history streams that this node cannot use. It does not block.
// Poll it to detect faults in streams that no client is using. The stream of a rule that has
// not reached the leader node yet is not a fault, because nobody can have subscribed to it.
func (f *Fabric) HistoryFaults() []history.Fault {
	return slices.DeleteFunc(f.history.Faults(f.role.IsUp), func(fault history.Fault) bool {
		if fault.IsNew && f.rules.MayDiffer() {
			return true
		}
		return fault.IsAdded && f.rules.IsChanging()
	})
}

// ServesHistory reports whether a stream passed a recent check by this node. The key
// parameter identifies the stream, as in history.Fault.Key. ServesHistory does not block.
func (f *Fabric) ServesHistory(key string) bool {
	// If all disks stall, the leader of a quiet stream still passes its own check, and must not attract all clients.
	return f.history.Serves(key, f.role.IsUp) && !f.cfg.Embedded.Disk.State().IsLate
}
