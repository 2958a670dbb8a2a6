package placement

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// keyBytes is the length of a generated idempotency key.
const keyBytes = 16

// proposals counts submitted Raft commands by outcome.
type proposals struct {
	decided atomic.Uint64 // commands that returned a result
	refused atomic.Uint64 // commands that failed without changing anything
	unknown atomic.Uint64 // commands that failed with ErrUnknownOutcome
}

// Propose commits a command through Raft and returns the state machine's result, which may
// be a rejection (see Result.Code). Propose must be called on the leader.
//
// Propose works on a copy of the command and sets the time in that copy. If the command
// does not specify an actor, this node becomes the actor. If the command does not include
// an idempotency key, Propose generates one.
//
// If the error is a *NotLeaderError, ErrNoLeader, ErrBusy or ErrClosed, nothing was
// changed. After an *UnknownOutcomeError, the caller can retry the command on this node or
// on the next leader, using the key in the error.
//
// Propose blocks until the command is committed or ctx is done. If ctx has no deadline,
// RequestTimeout applies.
func (g *Group) Propose(ctx context.Context, command *clusterv1.Command) (*clusterv1.Result, error) {
	result, err := g.propose(ctx, command)
	switch {
	case err == nil:
		g.proposals.decided.Add(1)
		if g.IsLeader() {
			_ = g.raiseCommandSet(ctx) // the next command or the next leader tries again
		}
	case errors.Is(err, ErrUnknownOutcome):
		g.proposals.unknown.Add(1)
	default:
		g.proposals.refused.Add(1)
	}
	return result, err
}

func (g *Group) propose(ctx context.Context, command *clusterv1.Command) (*clusterv1.Result, error) {
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	stamped, err := g.prepareCommand(command)
	if err != nil {
		return nil, err
	}
	if refusal := g.precheck(stamped); refusal != nil {
		return refusal, nil
	}
	data, err := proto.Marshal(stamped)
	if err != nil {
		return nil, fmt.Errorf("placement: encode command: %w", err)
	}
	if len(data) > maxCommandBytes {
		return g.newRejection(clusterv1.Code_CODE_INVALID, fmt.Sprintf("the command is too large: %d bytes (maximum %d)", len(data), maxCommandBytes)), nil
	}
	return g.commit(ctx, data, stamped.GetIdempotencyKey())
}

// commit submits an encoded command to raft and waits for its result.
func (g *Group) commit(ctx context.Context, data, key []byte) (*clusterv1.Result, error) {
	answer := make(chan *clusterv1.Result, 1)
	err := g.translateError(g.awaitFuture(ctx, func(enqueue time.Duration) raft.Future {
		future := g.raft.Apply(data, enqueue)
		if future.Error() == nil {
			answer <- future.Response().(*clusterv1.Result)
		}
		return future
	}))
	if errors.Is(err, ErrUnknownOutcome) {
		return nil, &UnknownOutcomeError{IdempotencyKey: key, Cause: err}
	}
	if err != nil {
		return nil, err
	}
	return <-answer, nil
}

// prepareCommand copies a command and fills in its time, command set, actor and idempotency
// key.
func (g *Group) prepareCommand(command *clusterv1.Command) (*clusterv1.Command, error) {
	stamped := proto.Clone(command).(*clusterv1.Command)
	stamped.TimeMs = g.deps.Now().UnixMilli()
	stamped.CommandSet = max(stamped.GetCommandSet(), 1)
	if stamped.GetActor() == "" {
		stamped.Actor = "node:" + g.cfg.NodeID
	}
	if len(stamped.GetIdempotencyKey()) == 0 {
		stamped.IdempotencyKey = make([]byte, keyBytes)
		if _, err := io.ReadFull(g.deps.Rand, stamped.IdempotencyKey); err != nil {
			return nil, fmt.Errorf("placement: generate idempotency key: %w", err)
		}
	}
	return stamped, nil
}

// precheck rejects unsupported commands before they enter the log, because a voter halts on
// a command that it does not support.
func (g *Group) precheck(command *clusterv1.Command) *clusterv1.Result {
	agreed := max(g.View().State.GetCommandSet(), 1)
	if wants := command.GetCommandSet(); wants > agreed {
		return g.newRejection(clusterv1.Code_CODE_UNSUPPORTED, fmt.Sprintf("the command requires command set %d, but the cluster uses %d; "+
			"upgrade or remove the nodes that last ran an older release", wants, agreed))
	}
	if !ring.Known(command) {
		return g.newRejection(clusterv1.Code_CODE_INVALID, "the command is empty or is not supported by the leader's version")
	}
	return nil
}

func (g *Group) newRejection(code clusterv1.Code, message string) *clusterv1.Result {
	state := g.View().State
	return &clusterv1.Result{Code: code, Message: message, ModifyIndex: state.GetModifyIndex(), Version: state.GetVersion()}
}
