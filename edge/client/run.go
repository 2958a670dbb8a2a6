package client

import (
	"cmp"
	"context"
	"time"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

// posted is an event sent to the run goroutine, together with the data required to apply
// the event's effects.
type posted struct {
	event machine.Event
	err   *DisconnectError // set for machine.Lost
	take  func()           // set for machine.MoveReady; switches to the new socket
	from  *socket          // set for machine.UserChanged
	done  chan struct{}    // closed by the run goroutine after it has applied the effects
}

// post sends an event to the run goroutine and waits until the event's effects have been
// applied, which never involves a blocking operation. It returns false if the goroutine no
// longer accepts events.
func (c *Client) post(ev machine.Event) bool { return c.postEvent(posted{event: ev}) }

// postEvent is like post, but takes an event with additional data.
func (c *Client) postEvent(p posted) bool {
	p.done = make(chan struct{})
	select {
	case c.events <- p:
		<-p.done
		return true
	case <-c.closing:
		return false
	}
}

// run is the event loop that owns the state machine. It starts on the first call to Connect
// and exits after Close.
func (c *Client) run() {
	defer close(c.runDone)
	m := machine.Machine{CanRenew: c.cfg.Token != nil, MaxRejections: c.cfg.MaxRejections}
	var connectedAt time.Time
	for m.State() != machine.Closed {
		var p posted
		select {
		case p = <-c.events:
		case <-c.retry.C:
			p.event = machine.RetryDue{}
		case <-c.stable.C:
			p.event = machine.StableDue{}
		}
		worked := time.Since(connectedAt) >= c.cfg.StableAfter/10
		switch ev := p.event.(type) {
		case machine.Lost:
			ev.End.Worked = worked
			p.event = ev
		case machine.UserChanged:
			if c.isOutdated(p.from) {
				close(p.done)
				continue
			}
		case machine.Stalled:
			ev.Worked = worked
			p.event = ev
		case machine.Established:
			if m.State() != machine.Connected || c.stalled.attempt != nil { // not a move
				connectedAt = time.Now()
			}
		}
		var effects []machine.Effect
		m, effects = m.Step(p.event)
		c.mu.Lock()
		c.forgiving = m.ForgivesReplaced()
		c.mu.Unlock()
		for _, e := range effects {
			c.applyEffect(e, &p)
		}
		if p.done != nil {
			close(p.done)
		}
	}
	c.sessions.Wait()
	c.endAll(ErrClosed)
}

// applyEffect performs one effect of the event p. It must be called on the run goroutine.
func (c *Client) applyEffect(e machine.Effect, p *posted) {
	switch e := e.(type) {
	case machine.Enter:
		if e.State == machine.Suspended && p.err.Advice == cause.Stop { // the client reconnects despite cause.Replaced
			p.err = p.err.withRetryAdvice()
		}
		c.reportState(State(e.State), p.err)
		p.err = nil // a further state change of the same event has no reason of its own
	case machine.Dial:
		c.first = c.startAttempt(e.Attempt, func(ctx context.Context, retired <-chan time.Duration) *DisconnectError {
			return c.runAttempt(ctx, e, retired)
		})
	case machine.StartMove:
		if !e.To.Continued {
			c.moveRound = c.planMove(e.To)
		}
		r := c.moveRound
		c.second = c.startAttempt(e.Attempt, func(ctx context.Context, retired <-chan time.Duration) *DisconnectError {
			return c.runMove(ctx, e, r, retired)
		})
	case machine.CancelMove:
		c.second.end()
	case machine.ReleaseCommands:
		c.releaseCommands()
	case machine.FinishMove:
		p.take()
		c.first.retired <- e.Within // never blocks, because a connection is replaced only once
		c.first = c.second
	case machine.KeepStalled:
		c.keepStalled()
	case machine.ResumeStalled:
		c.resumeStalled()
	case machine.DropStalled:
		c.dropStalled(e.Replaced)
		p.err = cmp.Or(p.err, lostPeer(errStalled))
	case machine.StartRetryTimer:
		c.retry.Reset(c.retryDelay(e))
	case machine.StartStableTimer:
		c.stable.Reset(c.cfg.StableAfter)
	case machine.StopStableTimer:
		c.stable.Stop()
	case machine.EndSession:
		c.endSession()
	case machine.Disconnect:
		c.retry.Stop()
		if c.first != nil {
			c.first.end()
			c.detach(c.inUse()) // detach now, because the next attempt may start before this socket closes
		}
	}
}

// running holds the handles that the run goroutine uses to end an attempt.
type running struct {
	end     context.CancelFunc // closes the connection immediately, with a close frame
	retired chan time.Duration // capacity 1; sending a duration closes the connection once its pending calls finish or that duration elapses
}

// startAttempt starts the session goroutine for a connection attempt. The run goroutine
// does not exit until the session goroutine has finished.
func (c *Client) startAttempt(attempt int, session func(context.Context, <-chan time.Duration) *DisconnectError) *running {
	ctx, cancel := context.WithCancel(c.kill)
	t := &running{cancel, make(chan time.Duration, 1)}
	c.sessions.Go(func() {
		defer cancel()
		err := session(ctx, t.retired)
		c.postEvent(posted{event: machine.Lost{Attempt: attempt, End: err.toMachineEnd()}, err: err})
	})
	return t
}

// reportState reports a new state to waiting callers, OnState and the log. The err parameter is
// the reason for the change and may be nil.
func (c *Client) reportState(state State, err *DisconnectError) {
	unreported := false
	c.queue.pushChange(func() func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		change := StateChange{To: state, Err: err}
		c.state, c.held = state, false
		if state == Failed {
			c.groups.reset(0)
		}
		if state == Failed && err != nil && err.Cause.Code == cause.Kicked {
			c.resumeToken = "" // a node may answer it with the same cause again
		}
		if err != nil {
			c.err = err
		}
		if state == Failed {
			c.commands.failWaiting(c.err, nil)
		}
		lately := c.err
		unreported = c.needsWarning(state)
		health := c.health()
		c.wakeWaiters()
		if c.closeCalled.Load() && state != Closed {
			return nil // the client is only finishing its commands
		}
		return c.addNotice(&c.stateNotices, func() {
			c.notifyHealth(c.life, health)
			change.From, c.reportedState = c.reportedState, change.To // intermediate states may have been merged
			if change.From == Connected && change.To != Closed {
				change.Err = cmp.Or(change.Err, lately)
			}
			c.cfg.OnState(c.life, change)
		})
	})
	if state == Closed {
		close(c.closing)
	}
	c.logState(state, err, unreported)
}

// dispatch runs the queued callbacks in order. After Close, it runs only the remaining
// state change callbacks.
func (c *Client) dispatch() {
	defer close(c.dispatchDone)
	for {
		it, ok := c.queue.pop()
		if ok {
			if it.change || !c.closeCalled.Load() {
				it.run()
			}
			continue
		}
		select {
		case <-c.queue.work:
		case <-c.runDone:
			if c.queue.isEmpty() {
				return
			}
		}
	}
}

// jitter returns a random duration less than the given maximum.
func (c *Client) jitter(ceiling time.Duration) time.Duration {
	if ceiling <= 0 {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.rand.Int64N(int64(ceiling)))
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

// sleep waits for d, or returns an error when ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
