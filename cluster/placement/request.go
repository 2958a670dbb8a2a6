package placement

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// beginRequest registers a request so that Close waits for it. If ctx has no deadline, the
// returned context expires after RequestTimeout. The caller must call the returned function
// when the request is finished.
func (g *Group) beginRequest(ctx context.Context) (bounded context.Context, end func(), err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return nil, nil, ErrClosed
	}
	g.calls.Add(1)
	bounded, cancel := ctx, context.CancelFunc(func() {})
	if _, has := ctx.Deadline(); !has {
		bounded, cancel = context.WithTimeout(ctx, g.cfg.RequestTimeout)
	}
	return bounded, func() { cancel(); g.calls.Done() }, nil
}

// awaitFuture calls submit and waits until the returned future completes or ctx is done. It
// uses a separate goroutine because a raft.Future cannot be canceled. The caller must have
// registered its request with beginRequest.
func (g *Group) awaitFuture(ctx context.Context, submit func(enqueue time.Duration) raft.Future) error {
	deadline, _ := ctx.Deadline()
	enqueue := max(time.Until(deadline), time.Millisecond)
	done := make(chan error, 1)
	g.calls.Add(1) // safe during Close, because the calling request keeps the counter above zero
	go func() {
		defer g.calls.Done()
		done <- submit(enqueue).Error()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("placement: stopped waiting for Raft: %w", context.Cause(ctx))
	}
}

// translateError converts an error from raft to an error of this package. If raft
// guarantees that nothing was changed, the result is ErrNoLeader, *NotLeaderError, ErrBusy
// or ErrConflict. Any other error becomes ErrUnknownOutcome.
func (g *Group) translateError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return g.notLeader()
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrBusy
	case strings.HasPrefix(err.Error(), "configuration changed since"): // raft 1.8.0 does not export a sentinel value for this error (see its configuration.go)
		return fmt.Errorf("%w: %v", ErrConflict, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
}

// notLeader returns the error for a request that requires the leader.
func (g *Group) notLeader() error {
	if leader, ok := g.Leader(); ok && leader != g.cfg.NodeID {
		return &NotLeaderError{Leader: leader}
	}
	return ErrNoLeader
}
