package component

import (
	"context"
	"sync"
	"sync/atomic"
)

// Lifetime tracks one run of a node, from its startup to its shutdown. It is safe for concurrent use.
type Lifetime struct {
	started    chan struct{} // closed by MarkStarted
	failed     chan error    // holds the first fatal error; never closed
	killed     context.Context
	kill       context.CancelCauseFunc
	draining   atomic.Bool
	goroutines sync.WaitGroup
}

// NewLifetime returns the lifetime of a node that has not started yet.
func NewLifetime() *Lifetime {
	l := &Lifetime{started: make(chan struct{}), failed: make(chan error, 1)}
	l.killed, l.kill = context.WithCancelCause(context.Background())
	return l
}

// MarkStarted records that the node has started serving. It must be called at most once.
func (l *Lifetime) MarkStarted() { close(l.started) }

// Started returns a channel that is closed when the node starts serving.
func (l *Lifetime) Started() <-chan struct{} { return l.started }

// HasStarted reports whether the node has started serving. All components are open by then.
func (l *Lifetime) HasStarted() bool {
	select {
	case <-l.started:
		return true
	default:
		return false
	}
}

// MarkDraining records that the shutdown has begun.
func (l *Lifetime) MarkDraining() { l.draining.Store(true) }

// IsDraining reports whether the shutdown has begun.
func (l *Lifetime) IsDraining() bool { return l.draining.Load() }

// Fail stops the node without a drain. Only the first error is reported.
func (l *Lifetime) Fail(err error) {
	select {
	case l.failed <- err:
	default:
	}
}

// Failed returns the channel that receives the first error that is passed to Fail.
func (l *Lifetime) Failed() <-chan error { return l.failed }

// Kill cancels the context that Killed returns.
func (l *Lifetime) Kill(cause error) { l.kill(cause) }

// Killed returns a context that is done when the node has stopped or must stop immediately.
func (l *Lifetime) Killed() context.Context { return l.killed }

// Go runs f in a goroutine that the node waits for before it closes its components.
func (l *Lifetime) Go(f func()) { l.goroutines.Go(f) }

// Goroutines returns the group that Go adds to.
func (l *Lifetime) Goroutines() *sync.WaitGroup { return &l.goroutines }

// Wait waits for the goroutines that Go has started.
func (l *Lifetime) Wait() { l.goroutines.Wait() }
