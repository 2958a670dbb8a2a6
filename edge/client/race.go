package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// errNoURL ends an attempt to move to another node when no URLs are left to try.
var errNoURL = errors.New("no more URLs to try")

// opening is the outcome of the handshake with one URL.
type opening struct {
	target   target
	timeout  time.Duration    // ConnectTimeout, or a shorter limit during a failover
	deadline time.Time        // when the timeout expires for this URL
	socket   *socket          // the socket, not yet started; nil if the handshake failed
	err      *DisconnectError // nil if the handshake succeeded
}

// raceDials dials the next URL in r. While handshakes are pending, it dials an additional URL
// whenever a handshake fails or the stagger interval elapses. It returns the first
// successful handshake, the first rejection with Retry-After, or the last failure. The
// connect command is sent only on the winning socket, so the sockets cannot take the
// session over from each other.
func (c *Client) raceDials(ctx context.Context, r *round, attempt int, streams bool) opening {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes, over := make(chan opening), make(chan struct{})
	defer close(over)
	running := 0
	launch := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		t, ok := r.nextURL()
		if !ok {
			return
		}
		running++
		c.stats.Attempts++
		c.sessions.Go(func() { // the run goroutine waits for this goroutine to exit
			o := c.shakeHands(ctx, t, attempt, streams)
			select {
			case outcomes <- o:
			case <-over:
				if o.socket != nil {
					o.socket.closeNow()
				}
			}
		})
	}
	c.mu.Lock()
	next := time.NewTimer(stagger << c.groups.routeOf(r).doublings)
	c.mu.Unlock()
	defer next.Stop()
	for launch(); running > 0; next.Reset(stagger) {
		select {
		case <-next.C:
		case o := <-outcomes:
			if o.err == nil || ctx.Err() != nil {
				return o
			}
			c.recordFailure(r, o.target, o.err)
			if running--; running == 0 || o.err.RetryAfter > 0 {
				return o
			}
			c.cfg.Logger.Info("client handshake failed; other URLs are still being tried", "err", o.err)
			if !c.hasUntriedURL(r) {
				continue // a spare handshake repeats a URL, so it waits for the timer
			}
		}
		if ctx.Err() == nil {
			launch()
		}
	}
	return opening{err: lostPeer(errNoURL)}
}

// shakeHands dials t and performs the WebSocket handshake.
func (c *Client) shakeHands(ctx context.Context, t target, attempt int, streams bool) opening {
	c.mu.Lock()
	timeout := c.groups.connectTimeout(c.cfg.ConnectTimeout)
	c.mu.Unlock()
	o := opening{target: t, timeout: timeout, deadline: time.Now().Add(timeout)}
	ctx, cancel := c.limitAttempt(ctx, o)
	defer cancel()
	conn, err := c.dialBy(ctx, t, streams)
	if err != nil {
		o.err = lostPeer(c.addHint(t, err))
		return o
	}
	s := c.newSocket(conn, attempt)
	s.place, s.streams = t, streams
	defer context.AfterFunc(ctx, s.closeNow)()
	c.setStep("during the WebSocket handshake with %s", t.addr())
	if o.err = c.upgrade(ctx, s, t); o.err == nil {
		o.socket = s
	}
	return o
}

// limitAttempt returns a context that expires at the deadline of o, with an error that names
// the timeout.
func (c *Client) limitAttempt(ctx context.Context, o opening) (context.Context, context.CancelFunc) {
	name := "ConnectTimeout"
	if o.timeout != c.cfg.ConnectTimeout {
		name = "the failover timeout"
	}
	return context.WithDeadlineCause(ctx, o.deadline, fmt.Errorf("connection not established within %s (%v)", name, o.timeout))
}

func (c *Client) hasUntriedURL(r *round) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(r.queue) > 0
}

func (c *Client) recordFailure(r *round, t target, err *DisconnectError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups.routeOf(r).recordFailure(r, t, err)
}
