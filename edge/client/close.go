package client

import (
	"context"
	"time"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

// finishTimeout is how long Close waits for unfinished commands. See "Closing with unfinished commands"
// in PROTOCOL.md.
const finishTimeout = 5 * time.Second

// Close closes the connection with code 1000 and waits for the client's goroutines to exit. New
// calls fail with ErrClosed, and handlers receive no further messages. It is safe to call Close more
// than once.
//
// Close first finishes the calls that have begun, for at most 5 seconds, and reconnects if necessary.
// It does not wait for streaming RPCs or ephemeral keys. The remaining calls fail with an error that
// matches ErrClosed, and also ErrNotSent if the command was not sent. Close then cancels the context
// of the handlers.
//
// If ctx ends first, Close drops the connection and returns the context's error. An
// application callback that ignores its context may then still be running.
func (c *Client) Close(ctx context.Context) error {
	c.finishCommands(ctx, c.beginClose())
	c.post(machine.CloseCalled{}) // post this event first; otherwise the cancellation would be treated as a lost connection
	c.end(closingError{})
	defer c.cancelSockets()
	stop := context.AfterFunc(ctx, c.cancelSockets)
	defer stop()
	for _, done := range []chan struct{}{c.runDone, c.dispatchDone} {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// beginClose refuses new calls. The returned channel is closed when the earlier ones have finished.
func (c *Client) beginClose() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &c.commands
	if c.closeCalled.Swap(true) {
		return q.finished
	}
	if q.finished = make(chan struct{}); q.awaited == 0 {
		close(q.finished)
	}
	if !c.started {
		c.started = true
		close(c.runDone)
		close(c.dispatchDone)
		close(c.closing)
		c.state = Closed
	}
	return q.finished
}

// finishCommands waits for the unfinished commands for a limited time, and fails the rest.
func (c *Client) finishCommands(ctx context.Context, finished <-chan struct{}) {
	select {
	case <-finished:
	case <-time.After(finishTimeout):
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.commands.failAll(ErrClosed, newDisconnectError(cause.ClientClosed, "", closingError{}))
	if c.commands.timer != nil {
		c.commands.timer.Stop()
	}
}

// closingError ends work that Close has interrupted. It matches ErrClosed, but not ErrNotSent.
type closingError struct{}

// Error returns the text of ErrClosed.
func (closingError) Error() string { return ErrClosed.Error() }

// Is reports whether target is ErrClosed.
func (closingError) Is(target error) bool { return target == ErrClosed }
