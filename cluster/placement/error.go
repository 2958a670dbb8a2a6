package placement

import (
	"errors"
	"fmt"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrNoLeader is returned if there is no known leader or a leadership transfer is in
	// progress. Nothing was changed, and the caller can retry shortly.
	ErrNoLeader = errors.New("placement: no leader; nothing was changed. Retry in a second, and if the problem persists, check that a majority of the voters is running")
	// ErrUnknownOutcome indicates that a command may or may not have been applied. Either
	// leadership was lost or the deadline passed while the command was in progress. Propose
	// returns this error as an *UnknownOutcomeError, which contains the idempotency key for
	// a retry.
	ErrUnknownOutcome = errors.New("placement: outcome unknown")
	// ErrBusy is returned if the command queue stayed full until the deadline. Nothing was
	// changed.
	ErrBusy = errors.New("placement: too many pending commands; nothing was changed, so you can retry later")
	// ErrConflict is returned if a membership change was based on an outdated Raft
	// configuration. Nothing was changed. The caller should call Servers again before
	// retrying.
	ErrConflict = errors.New("placement: the Raft membership has changed; read the current members and retry")
	// ErrClosed is returned if the Group is closed or closing. Nothing was changed.
	ErrClosed = errors.New("placement: closed")
	// ErrHasState is returned by Bootstrap if the node already has a Raft log. Nothing was
	// changed.
	ErrHasState = errors.New("placement: this node already has a Raft log; to start over, stop the node and move its raft directory elsewhere")
	// ErrNoState is returned by Recover and Inspect if the directory does not contain a
	// Raft log.
	ErrNoState = errors.New("placement: no Raft log found")
	// ErrLocked is returned if another process has the Raft log open.
	ErrLocked = errors.New("placement: the Raft log is in use; stop the node first")
	// ErrOtherCluster is returned for a log, snapshot, ring or connection that belongs to a
	// different cluster.
	ErrOtherCluster = errors.New("placement: cluster ID mismatch")
)

// NotLeaderError is returned if a node that is not the leader receives a request that only
// the leader can handle. Nothing was changed. The caller should send the request to the
// node identified by the Leader field.
type NotLeaderError struct {
	Leader string // node ID of the leader
}

// Error returns a message that identifies the leader.
func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("placement: this node is not the leader, so nothing was changed; send the request to %s", e.Leader)
}

// UnknownOutcomeError is an ErrUnknownOutcome that carries the command's idempotency key.
// It is safe to propose the same command again with that key, on this node or on the next
// leader. If the first attempt was applied, the retry returns the original result.
type UnknownOutcomeError struct {
	IdempotencyKey []byte
	Cause          error
}

// Error returns a message with the cause and the idempotency key.
func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("%v: retry with idempotency key %x: %v", ErrUnknownOutcome, e.IdempotencyKey, e.Cause)
}

// Is reports whether target is ErrUnknownOutcome.
func (e *UnknownOutcomeError) Is(target error) bool { return target == ErrUnknownOutcome }

// Unwrap returns the cause.
func (e *UnknownOutcomeError) Unwrap() error { return e.Cause }

// CorruptError reports a damaged file in the Raft directory.
type CorruptError struct {
	Path   string
	Reason string
}

// Error returns a message that includes the file's path, the kind of damage and the remedy.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("placement: %s is damaged: %s; move it elsewhere and let the voter join the cluster again", e.Path, e.Reason)
}
