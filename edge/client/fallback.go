package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
)

// This file judges whether a WebSocket works, which its handshake does not prove: a proxy can pass
// the handshake and then drop or cut the frames. The JavaScript and Python SDKs have the same rules.

// A socket has proved its transport if the node was still heard after proofAge.
const proofAge = 20 * time.Second

// errMute ends a socket that has carried no message since the node accepted the client.
var errMute = fmt.Errorf("no response to a ping command: %w", os.ErrDeadlineExceeded)

// isUnheard reports whether the node has closed the connection because it did not hear the client.
func (e *DisconnectError) isUnheard() bool {
	return e.Code == cause.ConnectTimeout || e.Code == cause.PongTimeout
}

// mayBeCut reports whether the close code can come from a proxy or the network.
func (e *DisconnectError) mayBeCut() bool { return e.Code < cause.Shutdown && e.Code != cause.TooBig }

// recordAnswer records the outcome of the connect command on a WebSocket. HTTP streaming begins
// only with the next attempt, because the state machine must first learn of the unanswered command.
func (c *Client) recordAnswer(r *round, err *DisconnectError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.way.Answered()
		c.way.Stream(false)
	case r.upgrade || r.failback || errors.Is(err, errSlowAnswer): // says too little about the transport
	case err.isUnheard(), err.unanswered && err.mayBeCut():
		c.way.Stream(c.way.Blocked(false))
	default:
		c.way.Answered()
	}
}

// recordAttempt records the outcome of a connection attempt. Pass true if it used HTTP streaming.
func (c *Client) recordAttempt(r *round, streams bool, err *DisconnectError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		if streams {
			c.way.Streamed()
		}
	case r.upgrade || r.failback: // the current connection stays in use
	case streams && err.Advice == cause.Stop:
		c.way.Rejected()
	default:
		c.way.Missed(streams)
	}
}

// recordEnd records the end of a socket that the node had accepted. Its goroutines must have exited.
func (c *Client) recordEnd(s *socket) {
	if s.streams {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if doubt := s.measureDoubt(); doubt == 0 || s == c.socket || s == c.joining {
		c.way.Ended(doubt)
	}
}

// measureDoubt returns how much the end of s suggests that a proxy spoils frames: 1 for silence,
// less for a cut, which has many other causes, and otherwise 0.
func (s *socket) measureDoubt() float64 {
	heard := s.wire.heardFor()
	switch {
	case s.err.isUnheard() && heard < 3*proofAge: // by default, the node notices it after 35 seconds
		return 1
	case s.disconnect != nil || s.hungUp.Load() || !s.err.mayBeCut() || heard >= proofAge:
		return 0
	case isTimeout(s.err.Err):
		return 1
	case s.lastID.Load() > 1: // a command has followed connect
		return 0.5
	}
	return 0.25
}

// startProof watches a WebSocket that the node has just accepted, until its next message arrives.
// The heartbeat is not enough, because a proxy can pass control frames and drop data frames.
func (c *Client) startProof(s *socket) {
	if s.streams || s.ping.Load() == 0 {
		return
	}
	c.mu.Lock()
	atOnce := c.way.Doubts()
	c.mu.Unlock()
	frames, lastID := s.frames.Load(), s.lastID.Load()
	s.loops.Go(func() {
		if atOnce || s.awaitOverdue(frames, lastID) {
			s.probe(c.kill, frames)
		}
	})
}

// awaitOverdue returns true once a ping interval has ended with a command after lastID. It
// returns false if the socket has ended or has received more than the given number of frames.
func (s *socket) awaitOverdue(frames int64, lastID uint32) bool {
	for {
		select {
		case <-s.ended:
			return false
		case <-time.After(time.Duration(s.ping.Load())):
		}
		if s.frames.Load() != frames {
			return false
		}
		if s.lastID.Load() != lastID {
			return true
		}
	}
}

// probe sends a ping command, and closes the socket if it still has only the given number of frames
// after the pong timeout.
func (s *socket) probe(ctx context.Context, frames int64) {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Duration(s.pong.Load()), errMute)
	defer cancel()
	_, err := s.call(ctx, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}})
	if errors.Is(err, errMute) && s.frames.Load() == frames {
		s.mute.Store(true)
		s.closeNow()
	}
}

// nextLook returns how long to use HTTP streaming before the next check of WebSockets.
func (c *Client) nextLook() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.way.PlanLook(time.Now())
}

func (c *Client) recordLook(passed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.way.Looked(passed)
}
