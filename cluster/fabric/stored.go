package fabric

import (
	"context"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// Fetch asks for everything that was published to a channel after since, in
// order, up to a recent publication: at least the last one that Receiver got on
// this node before the call. done is called exactly once, on a goroutine that it
// must not block, and maybe before Fetch returns. pubs is shared: read only.
//
// recovered false is for a position of which that cannot be proven: it is of
// another epoch or beyond the stream's end, the stream no longer has what
// came after it, or that is more than Config.RecoveryMessages or RecoveryBytes.
// The last two do not count while this node is not yet at since: Receiver will
// get what came after it. So is a channel without history. An error, of type
// *Error, is for what may work later: 503 when the stream does not answer, or too
// many wait.
func (f *Fabric) Fetch(tenant, channel string, since *clientv1.Position, done func(pubs []*clientv1.Publication, recovered bool, err error)) {
	if _, bad := bus.JoinSubject(f.subjects.Live, tenant, channel, names.CheckChannel); bad != nil {
		done(nil, false, bad)
		return
	}
	s := f.history.Find(channel)
	if s == nil || since == nil {
		done(nil, false, nil)
		return
	}
	f.following.fetch(s, tenant, channel, since, done)
}

// History reads a page of what a channel keeps: what came after q.Since, or the
// newest with q.Newest, or the newest before q.Before, or else the oldest; at most q.Limit publications and
// 128 KiB of them, but at least one. done is called exactly once, on a
// goroutine that it must not block, and maybe before History returns; h is
// shared: read only. Calls that wait for the same page share one read.
//
// A position that cannot be proven gives h.Gap, and a page that begins with the
// oldest publication behind it; when it is of another epoch, or beyond
// the end, with the oldest that is kept. Errors are of type *Error: 404 for a
// channel without history, 503 when the stream does not answer or too many
// wait, as with Fetch.
func (f *Fabric) History(tenant string, q *clientv1.GetHistory, done func(h *clientv1.History, err error)) {
	channel := q.GetChannel()
	subject, bad := bus.JoinSubject(f.subjects.Pub, tenant, channel, names.CheckChannel)
	if bad != nil {
		done(nil, bad)
		return
	}
	s := f.history.Find(channel)
	if s == nil {
		done(nil, status.ErrNoHistory)
		return
	}
	f.history.Page(s, subject, q, done)
}

// Kept looks at what the stream of a channel keeps of it, until ctx ends. It
// counts as one of Config.PendingFetches. Errors are of type *Error: 404 for a
// channel without history, 503 when the stream does not answer.
func (f *Fabric) Kept(ctx context.Context, tenant, channel string) (history.Kept, error) {
	subject, bad := bus.JoinSubject(f.subjects.Pub, tenant, channel, names.CheckChannel)
	if bad != nil {
		return history.Kept{}, bad
	}
	s := f.history.Find(channel)
	if s == nil {
		return history.Kept{}, status.ErrNoHistory
	}
	return f.history.Kept(ctx, s, subject)
}

// Stored looks for one publication that a channel keeps, until ctx ends: by its number, or
// with seq 0 by its Nats-Msg-Id, or the key that it was published with. The zero value is
// none. The latter reads all that the channel keeps. Errors as of Kept.
func (f *Fabric) Stored(ctx context.Context, tenant, channel string, seq uint64, id string) (history.Stored, error) {
	subject, bad := bus.JoinSubject(f.subjects.Pub, tenant, channel, names.CheckChannel)
	if bad != nil {
		return history.Stored{}, bad
	}
	s := f.history.Find(channel)
	if s == nil {
		return history.Stored{}, status.ErrNoHistory
	}
	if seq > 0 {
		return f.history.FindStored(ctx, s, subject, seq)
	}
	return f.history.FindStored(ctx, s, subject, 0, id, keyID(tenant, channel, id), dottedKeyID(tenant, channel, id))
}

// Streams returns the state of each class with history, in the order of the
// classes. It asks no server.
func (f *Fabric) Streams() []history.StreamState { return f.history.States(f.server.IsUp) }
