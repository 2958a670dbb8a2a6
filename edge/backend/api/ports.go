package api

import (
	"context"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// Broker is what the fabric does for applications. Each done is called once, on any
// goroutine, and maybe before the method returns. Errors say how to answer.
type Broker interface {
	// Publish sends p to the subscribers of its channel. done comes when it was sent.
	// With history it comes when the stream has it, and a key keeps it from being
	// stored twice.
	Publish(tenant, key string, p *clientv1.Publication, done func(error))
	// SendUser sends data to every connection of a user, SendSession to one session.
	SendUser(tenant, user string, data []byte, done func(delivered bool, err error))
	SendSession(tenant, session string, data []byte, done func(delivered bool, err error))
	// History reads a page; q.Limit is 1 to 1000, and h is read only.
	History(tenant string, q *clientv1.GetHistory, done func(h *clientv1.History, err error))
}

// Cluster is what the nodes know together.
type Cluster interface {
	// Members are the sessions in a channel with presence. done is as Broker's.
	Members(tenant, channel string, done func(members []*clientv1.Member, total int, err error))
	// Sessions lists the sessions of a user by id, at most 1000, behind the id
	// after. It waits for all nodes; one that does not answer is an error.
	Sessions(ctx context.Context, tenant, user, after string) (*appv1.SessionsResponse, error)
	// Forget has hooks ask the application again about a user, or that of a session.
	Forget(ctx context.Context, tenant, user, session string)
	// Kick ends a session. had is false when no node has it.
	Kick(ctx context.Context, tenant, session string) (had bool, err error)
	// Change has the sessions of a user, or one session, change on all nodes.
	Change(ctx context.Context, request *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error)
	// Block keeps a user out until a time, and returns how many connections that ended.
	// Unblock reports whether the user was blocked.
	Block(ctx context.Context, tenant, user string, until time.Time) (sessions int, err error)
	Unblock(ctx context.Context, tenant, user string) (blocked bool, err error)
	// Blocked lists the users of a tenant that are blocked, at most 1000, behind after.
	Blocked(tenant, after string) (blocks []*clusterv1.Block, more bool)
	// Channels lists the channels that match a pattern and have subscribers, behind after.
	Channels(ctx context.Context, request *clusterv1.ChannelsAsk) (*clusterv1.ChannelsAnswer, error)
}

// Change is used only by tests of package node, which are moving to clusterv1.ChangeAsk.
type Change = clusterv1.ChangeAsk

// Recorder updates metrics. Its methods are cheap and safe for concurrent use.
type Recorder interface {
	// Called counts the answer to a call. method is one of Methods, or "unknown".
	// code is 200, or the error's of PROTOCOL.md.
	// trace is the traceparent that it came with, which may be anything.
	Called(method string, code int, took time.Duration, trace string)
	// AppPublished counts a publication that the Broker accepted.
	AppPublished()
	// AppItemFailed counts a failed item of a broadcast, batch or count.
	AppItemFailed(code int)
	// AppCallRejected counts a request that exceeded a concurrency limit.
	AppCallRejected(reason Rejection)
	// AppConnectionEvicted counts a connection that was closed to make room for a new one.
	AppConnectionEvicted(reason Eviction)
}
