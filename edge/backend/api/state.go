package api

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/statemap"
)

// maxReadKeys limits the number of keys that a State call may name.
const maxReadKeys = 10_000

// States reads and changes state channels. Each error carries the status to return to the API
// client.
type States interface {
	// Update validates and stores an update, and then calls done exactly once, on any goroutine.
	// Updates for one channel are applied in the order of the calls. The API leaves the session
	// and the user empty, and cancelOnly false.
	Update(tenant string, u *clientv1.Update, session, user string, cancelOnly bool, done func(p *clientv1.Position, err error))
	// Read returns a "set" operation for each of the given keys that exists, sorted by key. If
	// the list is empty, it returns all keys. The result includes every update that was
	// confirmed before the call. The caller must not modify it.
	Read(ctx context.Context, tenant, channel string, keys []string) ([]*clientv1.Operation, *clientv1.Position, error)
	// WaitEnded blocks until the key is no longer streaming, and then returns error 410. It
	// returns another error if ctx is done or the channel is unavailable.
	WaitEnded(ctx context.Context, tenant, channel, key string) error
}

var (
	errNotState = newError(400, `the channel is not a state channel; set "class: state" in its rule`)
	errIsState  = newError(400, `the channel is a state channel, which has keys instead of publications; use "update" and "state"`)
)

// stateRule returns the rule of a state channel. It returns an error for any other channel.
func (s *Server) stateRule(tenant, channel string) (*channelrule.Rule, error) {
	rule, err := s.access.Load().rule(tenant, channel)
	if err == nil && !rule.IsState() {
		return rule, errNotState
	}
	return rule, err
}

func (s *Server) update(ctx context.Context, tenant string, q *appv1.UpdateRequest) future {
	if _, err := s.stateRule(tenant, q.GetChannel()); err != nil {
		return failedFuture(s.observeWrite("update", tenant, q.GetChannel(), nil, err))
	}
	u := &clientv1.Update{Channel: q.GetChannel(), Ops: q.GetOps(), IfPosition: q.GetIfPosition()}
	if err := statemap.Validate(u); err != nil {
		return failedFuture(s.observeWrite("update", tenant, q.GetChannel(), nil, err))
	}
	release, err := s.pending.reservePublication(ctx, tenant, proto.Size(u))
	if err != nil {
		return failedFuture(s.observeWrite("update", tenant, q.GetChannel(), nil, err))
	}
	done := make(chan result[*appv1.UpdateResponse], 1)
	s.updaterOf(ctx).Update(tenant, u, "", "", false, func(p *clientv1.Position, err error) {
		release()
		done <- result[*appv1.UpdateResponse]{&appv1.UpdateResponse{Position: p}, s.observeWrite("update", tenant, u.Channel, p, err)}
	})
	return func(ctx context.Context) (proto.Message, error) { return await(ctx, done) }
}

func (s *Server) readState(tenant string, q *appv1.StateRequest) future {
	if _, err := s.stateRule(tenant, q.GetChannel()); err != nil {
		return failedFuture(err)
	}
	if n := len(q.GetKeys()); n > maxReadKeys {
		return failedFuture(newError(400, fmt.Sprintf(`"keys" contains %d items; it must contain at most %d`, n, maxReadKeys)))
	}
	return func(ctx context.Context) (proto.Message, error) {
		ops, position, err := s.states.Read(ctx, tenant, q.GetChannel(), q.GetKeys())
		if err != nil {
			return nil, err
		}
		all := &appv1.StateResponse{Position: position}
		for _, op := range ops {
			all.Entries = append(all.Entries, &appv1.StateResponse_Entry{Key: op.Key, Data: op.Data, Status: op.Status, Session: op.Session, User: op.User,
				Version: cmp.Or(op.Version, position.GetSeq()), Failed: op.Failed})
		}
		return all, nil
	}
}
