package api

import (
	"context"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// Broker contains the messaging operations of package fabric that the API uses. Each method
// calls its done callback exactly once, on any goroutine, possibly before the method
// returns. Each error carries the status to return to the API client.
type Broker interface {
	// Publish sends p to the subscribers of its channel and then calls done. If history is
	// enabled for the channel, done is called only after JetStream has stored p. In that
	// case, the key parameter, if not empty, is an idempotency key that prevents p from
	// being stored twice. The callback receives the publication's position, which is nil for
	// a channel without history.
	Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error))
	// SendUser sends data to every connection of a user. SendSession sends data to one
	// session.
	SendUser(tenant, user string, data []byte, done func(delivered bool, err error))
	SendSession(tenant, session string, data []byte, done func(delivered bool, err error))
	// History reads one page of history. q.Limit must be between 1 and 1000. The callback
	// must not modify h.
	History(tenant string, q *clientv1.GetHistory, done func(h *clientv1.History, err error))
	// Purge deletes the history or the state of a channel. Unlike the other methods, it blocks
	// until it has finished or ctx is done.
	Purge(ctx context.Context, tenant, channel string) error
	// PurgeCopies is like Purge, but deletes only the copies that earlier channel rules have left.
	PurgeCopies(ctx context.Context, tenant, channel string) error
}

// Observer is told the result of each publication and update, so that a developer can find mistakes.
type Observer interface {
	// ObserveWrite must not block. The refusal is nil if the write has succeeded.
	ObserveWrite(method, tenant, channel string, at *clientv1.Position, refusal *clientv1.Error)
}

// Cluster queries and modifies sessions across all nodes.
type Cluster interface {
	// Members lists the sessions in a channel that has presence enabled. It calls the done
	// callback exactly once, on any goroutine, possibly before Members returns.
	Members(tenant, channel string, done func(members []*clientv1.Member, total, users int, err error))
	// Count is like Members, but omits the list.
	Count(tenant, channel string, done func(total, users int, err error))
	// Sessions returns up to 1000 sessions of a user, sorted by ID, starting after the
	// given ID. It queries all nodes and returns an error if any node does not respond.
	Sessions(ctx context.Context, tenant, user, after string) (*appv1.SessionsResponse, error)
	// InvalidateApprovals discards the cached hook approvals for the given user, or for the
	// user that the given session belongs to. The user's next request is then sent to the
	// backend for approval.
	InvalidateApprovals(ctx context.Context, tenant, user, session string)
	// Kick ends a session. It returns false if the session was not found on any node.
	Kick(ctx context.Context, tenant, session string) (had bool, err error)
	// Change subscribes, unsubscribes or refreshes either a single session or all sessions
	// of a user, on whichever nodes they are connected to.
	Change(ctx context.Context, request *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error)
	// Block prevents a user from connecting until the given time, and returns the number of
	// connections that it closed. Unblock removes a block and reports whether the user was
	// blocked.
	Block(ctx context.Context, tenant, user string, until time.Time) (sessions int, err error)
	Unblock(ctx context.Context, tenant, user string) (blocked bool, err error)
	// Blocked returns up to 1000 blocked users of a tenant, starting after the given user
	// ID.
	Blocked(tenant, after string) (blocks []*clusterv1.Block, more bool)
	// Channels returns one page of the channels that match a pattern and have subscribers.
	Channels(ctx context.Context, request *clusterv1.ChannelsAsk) (*clusterv1.ChannelsAnswer, error)
}

// Recorder updates metrics. Its methods are cheap and safe for concurrent use.
type Recorder interface {
	// AppCallCompleted records a completed call. The method parameter is a name from
	// Methods, or "unknown". The code parameter is 200 or an error code from
	// proto/PROTOCOL.md. The trace parameter is the caller's traceparent header, which has
	// not been validated.
	AppCallCompleted(method string, code int, took time.Duration, trace string)
	// AppPublished counts a publication that the Broker accepted.
	AppPublished()
	// AppItemFailed counts a failed item in a Broadcast, Batch or Count call.
	AppItemFailed(code int)
	// AppCallRejected counts a request that exceeded a concurrency limit.
	AppCallRejected(reason Rejection)
	// AppConnectionEvicted counts an API connection that was closed to make room for a new
	// one.
	AppConnectionEvicted(reason Eviction)
}
