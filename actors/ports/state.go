package ports

import clientv1 "hawser/proto/client/v1"

// States stores the keys of state channels and keeps a copy of each watched channel in memory.
// Every method returns immediately and must not block on the network. Each callback is called
// exactly once, on any goroutine, possibly before the method returns, and must not block. Errors
// implement StatusError. Messages that States returns are shared and must not be modified.
type States interface {
	// Watch loads a channel and starts to report its changes through System.StateChanged. The
	// changes are reported one at a time, in order and without gaps, and each has its incarnation
	// set. A snapshot replaces the whole state. Each Watch that succeeds must be
	// matched by an Unwatch.
	Watch(tenant, channel string, ready func(err error))
	Unwatch(tenant, channel string)
	// ChangesSince returns one message that brings a client from the given position to the node's
	// position, which is not behind any change that has been reported. The message is a snapshot if
	// since is nil, belongs to another epoch, is too old or is ahead of the node. Otherwise it
	// contains only "set" and "delete" operations. Concurrent callers receive the same snapshot
	// message until the state changes. The channel must be watched.
	ChangesSince(tenant, channel string, since *clientv1.Position) *clientv1.State
	// Sync calls done when the node's copy of a watched channel includes every update that was
	// confirmed before the call.
	Sync(tenant, channel string, done func(err error))
	// Update validates and stores an update. The channel does not have to be watched. Updates for
	// one channel are applied in the order of the calls. The session is empty for a backend, which
	// may change every key. If cancelOnly is true, the client has no permission to publish, so it
	// may only cancel keys that were created as cancellable.
	Update(tenant string, u *clientv1.Update, session, user string, cancelOnly bool, done func(p *clientv1.Position, err error))
	// Enter reports that a session has subscribed to a watched channel on this node. The session's
	// ephemeral keys are kept until the matching Leave.
	Enter(tenant, channel, session string)
	// Leave undoes Enter. If forGood is true, the session's ephemeral keys are deleted immediately.
	// Otherwise they expire, unless the session enters the channel again on any node.
	Leave(tenant, channel, session string, forGood bool)
}
