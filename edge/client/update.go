package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/replica"
	"hawser/proto/names"
	"hawser/proto/support/mergepatch"
)

// Operation changes one key of a state channel. Create it with [Set], [Patch], [Increment], [Append],
// [End], [Cancel], [Fail], [Delete] or [Check]. Its methods return modified copies. A key has 1 to 255 bytes of UTF-8.
//
//	client.Set("cursor:"+c.Session().ID, []byte(`[3,4]`)).Ephemeral()
type Operation struct {
	op, key, text                  string
	data                           []byte
	status                         Status
	offset                         *int
	fence, version                 uint64
	ttl                            time.Duration
	ephemeral, cancellable, failed bool
}

// Set replaces the value of a key with data, which must be JSON.
func Set(key string, data []byte) Operation { return Operation{op: "set", key: key, data: data} }

// Patch applies a JSON merge patch (RFC 7396) to a key whose value is an object. A member that
// is null in the patch is removed.
func Patch(key string, patch []byte) Operation { return Operation{op: "patch", key: key, data: patch} }

// Increment adds to a key whose value is a number. A key that does not exist counts as 0. The sum of
// two integers is exact.
func Increment[N int | int64 | float64](key string, by N) Operation {
	data, _ := json.Marshal(by) // an update with NaN or an infinity fails because it has no data
	return Operation{op: "increment", key: key, data: data}
}

// Check makes its update fail with code 409 if the key has changed since the given Entry.Version. The
// version 0 requires that the key does not exist. Put it before the operations that change the key.
func Check(key string, version uint64) Operation {
	return Operation{op: "check", key: key, version: version}
}

// Append adds text to a streamed key. The first append creates the key with StatusStreaming. The
// server cancels the key if no append arrives within the channel's lease, 20 seconds by default.
// An empty append renews the lease.
func Append(key, text string) Operation { return Operation{op: "append", key: key, text: text} }

// End ends a streamed key with StatusDone.
func End(key string) Operation { return Operation{op: "end", key: key, status: StatusDone} }

// Cancel ends a streamed key with StatusCancelled. It has no effect on a key that has ended.
func Cancel(key string) Operation { return Operation{op: "end", key: key, status: StatusCancelled} }

// Fail is like Cancel, but also sets Entry.Failed.
func Fail(key string) Operation {
	return Operation{op: "end", key: key, status: StatusCancelled, failed: true}
}

// Delete removes a key. It succeeds even if the key does not exist.
func Delete(key string) Operation { return Operation{op: "delete", key: key} }

// TTL makes the server delete the key after d. It applies to Set, Patch, Increment and Append. A Set without
// a TTL removes an earlier expiry, and the other operations keep it. For Append, the time starts
// when the key ends.
func (o Operation) TTL(d time.Duration) Operation {
	o.ttl = d
	return o
}

// Ephemeral makes the key of a Set belong to the client's session, which must be watching the
// channel. Other clients cannot change the key, and it is deleted when the session leaves.
// The key must not exist as a shared key.
func (o Operation) Ephemeral() Operation {
	o.ephemeral = true
	return o
}

// At states the offset in bytes at which the text of an Append belongs. The server skips text
// that it has already stored, so the update is safe to repeat. For End, it states the length
// that the text must have.
func (o Operation) At(offset int) Operation {
	o.offset = &offset
	return o
}

// Fence makes an Append, an End or a Cancel fail with code 410 if the key has been deleted or
// replaced. The argument is the position that the writer's first Append returned.
func (o Operation) Fence(first Position) Operation {
	o.fence = first.Seq
	return o
}

// Cancellable allows every subscriber to cancel the key that an Append creates.
func (o Operation) Cancellable() Operation {
	o.cancellable = true
	return o
}

// check rejects the values that a codec would alter. The server checks everything else.
func (o Operation) check() error {
	switch {
	case !utf8.ValidString(o.key) || !utf8.ValidString(o.text):
		return errors.New("the key and the text must be valid UTF-8")
	case o.ttl < 0 || o.offset != nil && *o.offset < 0:
		return errors.New("the TTL and the offset must not be negative")
	case o.op != "set" && o.op != "patch" && o.op != "increment":
		return nil
	}
	if err := mergepatch.Check(o.data); err != nil {
		return fmt.Errorf("data is %w", err)
	}
	return nil
}

func (o Operation) proto() *clientv1.Operation {
	m := &clientv1.Operation{Op: o.op, Key: o.key, Data: bytes.TrimSpace(o.data), Text: o.text, Status: string(o.status),
		TtlMs: uint64(o.ttl.Milliseconds()), Ephemeral: o.ephemeral, Cancellable: o.cancellable, Fence: o.fence, Version: o.version, Failed: o.failed}
	if o.ttl%time.Millisecond != 0 {
		m.TtlMs++ // round up, because 0 means that the key does not expire
	}
	if o.offset != nil {
		m.Offset = new(uint64(*o.offset))
	}
	return m
}

// Update applies operations to a state channel in order, either all of them or none. It returns
// a position at which the state includes them. The client needs permission to publish, but it
// does not have to watch the channel.
//
// A rejected update returns an *Error. These codes are specific to state channels:
//
//	400  An operation is malformed, or the channel is not a state channel.
//	403  The key belongs to another session, or is not cancellable.
//	409  A Check has failed, or an operation does not fit the key's value.
//	410  The streamed key has ended, or was deleted or replaced.
//	412  The response was lost, and the server no longer knows whether it applied the update.
//	413  The state would exceed its size limit.
//
// Update waits for a connection until ctx ends, or for Config.CommandTimeout if ctx has no deadline. If
// the connection is lost before the response arrives, Update sends the update again, and the server
// applies it only once. After a *DisconnectError, a timeout or error 503, the update may have been
// stored, unless the error matches ErrNotSent.
//
// Concurrent updates of one channel are applied in the order in which their calls began. If the
// server rejects one, the client sends the later ones again, which costs a round trip.
//
// An update that only sets one ephemeral key also waits for the rate limit. While it waits, the next
// such update of the key replaces it, and both calls return the result of the later one.
func (c *Client) Update(ctx context.Context, channel string, ops ...Operation) (Position, error) {
	return c.update(ctx, channel, nil, ops)
}

// UpdateIf is like Update, but fails with code 409 if any key of the channel has changed since
// the given position. The zero Position fails with code 400.
func (c *Client) UpdateIf(ctx context.Context, channel string, at Position, ops ...Operation) (Position, error) {
	if at.Incarnation == "" {
		return Position{}, badRequest(errors.New("a conditional update requires a position, such as the one from SharedState.Snapshot"))
	}
	return c.update(ctx, channel, &at, ops)
}

func (c *Client) update(ctx context.Context, channel string, at *Position, ops []Operation) (Position, error) {
	if err := names.CheckChannel(channel); err != nil {
		return Position{}, fmt.Errorf("client: update: %w", err)
	}
	update := &clientv1.Update{Channel: channel, IfPosition: at.proto(), Ops: make([]*clientv1.Operation, len(ops))}
	for i, op := range ops {
		if err := op.check(); err != nil {
			return Position{}, badRequest(fmt.Errorf("operation %d on key %q: %w", i, names.Clip(op.key), err))
		}
		if err := checkData(op.data); err != nil {
			return Position{}, err
		}
		update.Ops[i] = op.proto()
	}
	c.completeChecks(update)
	m, err := c.call(ctx, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Update{Update: update}})
	stored := m.GetUpdated().GetPosition()
	return Position{Incarnation: stored.GetIncarnation(), Seq: stored.GetSeq()}, err
}

// completeChecks ties the checks of an update to the client's copy of the channel, if it has one. See
// "Versions" in PROTOCOL.md.
func (c *Client) completeChecks(u *clientv1.Update) {
	c.mu.Lock()
	defer c.mu.Unlock()
	copied := c.replicaOf(u.Channel)
	for _, op := range u.Ops {
		if op.Version == 0 {
			continue
		}
		op.Incarnation = copied.Position().GetIncarnation()
		if e, _ := copied.Get(op.Key); e.Version == op.Version {
			op.Version = copied.Position().GetSeq()
		}
	}
}

// replicaOf returns the copy of a channel, which is empty unless the channel is watched. The caller
// must hold c.mu.
func (c *Client) replicaOf(channel string) *replica.Replica {
	if sub := c.subs[channel]; sub != nil && sub.state != nil {
		return &sub.state.replica
	}
	return new(replica.Replica)
}
