package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/httpstream"
	"hawser/proto/cause"
)

// This file judges whether a WebSocket works, which its handshake does not prove: a proxy can pass
// the handshake and then drop or cut the frames. The JavaScript and Python SDKs have the same rules.

// A socket has proved its transport if the node was still heard after proofAge.
const proofAge = 20 * time.Second

// overloadTimeout limits the health check that precedes a switch to HTTP streaming. It is shorter
// than the time for which an overloaded node lets a new socket wait.
const overloadTimeout = 4 * time.Second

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
	if doubt := s.measureDoubt(); !s.isStalled && (doubt == 0 || s == c.socket || s == c.joining) {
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

// silenceDoubt is like measureDoubt for a socket that is stalled.
func (s *socket) silenceDoubt() float64 {
	if s.wire.heardFor() >= proofAge {
		return 0
	}
	return 1
}

// startProof watches a WebSocket that the node has just accepted, until its next message begins.
// The heartbeat is not enough, because a proxy can pass control frames and drop data frames.
func (c *Client) startProof(s *socket) {
	if s.streams || s.ping.Load() == 0 {
		return
	}
	c.mu.Lock()
	atOnce := c.way.Doubts()
	c.mu.Unlock()
	progress, lastID := s.progress(), s.lastID.Load()
	if s.announced != nil {
		lastID = 1 // the commands after connect were pipelined, and readLoop has not read their responses yet
	}
	s.loops.Go(func() {
		if atOnce || s.awaitOverdue(progress, lastID) {
			s.probe(c.kill, progress)
		}
	})
}

// progress returns a number that grows with each message from the server, and with each part of one.
func (s *socket) progress() int64 { return s.frames.Load() + s.wire.parts.Load() }

// awaitOverdue returns true once a ping interval has ended with a command after lastID. It
// returns false if the socket has ended or has made further progress.
func (s *socket) awaitOverdue(progress int64, lastID uint32) bool {
	for {
		select {
		case <-s.ended:
			return false
		case <-time.After(time.Duration(s.ping.Load())):
		}
		if s.progress() != progress {
			return false
		}
		if s.lastID.Load() != lastID {
			return true
		}
	}
}

// probe sends a ping command. The socket is stalled if it has made no further progress
// after the pong timeout.
func (s *socket) probe(ctx context.Context, progress int64) {
	answered := make(chan struct{})
	ping := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}}
	if _, err := s.send(ctx, ping, func(*clientv1.ServerMessage, error) { close(answered) }); err != nil {
		return
	}
	staysSilent := func(wait int64) bool {
		select {
		case <-answered: // also when the socket ends
		case <-time.After(time.Duration(wait)):
			return s.progress() == progress
		}
		return false
	}
	switch {
	case !staysSilent(s.pong.Load()):
	case !s.wire.onStall() || staysSilent(s.wire.patience.Load()):
		s.mute.Store(true)
		s.closeNow()
	case s.progress() != progress:
		s.wire.onHeard()
	}
}

// ruleOutOverload reports whether the client may switch to HTTP streaming. An overloaded node makes
// WebSockets fail in the same ways as a proxy does, so the first URL of r that responds to a plain
// health check must have capacity for new clients, both before and after a failed WebSocket.
func (c *Client) ruleOutOverload(ctx context.Context, r *round) bool {
	c.mu.Lock()
	urls := slices.Clone(r.queue)
	c.mu.Unlock()
	status := 0
	for _, t := range urls {
		if status == 0 && ctx.Err() == nil {
			status = c.requestAdmission(ctx, t)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if status == 0 || status >= http.StatusInternalServerError {
		c.way.Overloaded()
		return false
	}
	return c.way.Admitted()
}

// requestAdmission returns the status with which t responds to httpstream.Admission, or 0.
func (c *Client) requestAdmission(ctx context.Context, t target) int {
	ctx, cancel := context.WithTimeout(ctx, overloadTimeout)
	defer cancel()
	conn, err := c.dial(ctx, t)
	if err != nil {
		return 0
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return httpstream.Admission(conn, t.url, c.cfg.Header, overloadTimeout)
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
