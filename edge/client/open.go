package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/httpstream"
	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

// longest is the upper limit for durations received from the server, which prevents them
// from overflowing time.Duration. At worst, the limit causes an unnecessary token refresh
// every 41 days.
const longest = 1000 * time.Hour

// refusalGrace is how long the client waits for the server's disconnect message after the
// connect command has failed with a temporary error.
const refusalGrace = time.Second

// errSlowAnswer ends an attempt if the server does not respond to the connect command in
// time and there are other URLs to try.
var errSlowAnswer = errors.New("no response to the connect command; trying the next URL")

// open makes one connection attempt using the URLs in r. If the attempt fails, it records
// the failure in the route. The callback "before", if not nil, is called just before the
// connect command is sent.
func (c *Client) open(ctx context.Context, r *round, attempt int, before func(*socket)) (*socket, *clientv1.Connected, *DisconnectError) {
	begun := time.Now()
	s, answer, err := c.openEitherWay(ctx, r, attempt, before)
	if err == nil {
		return s, answer, nil
	}
	return nil, nil, c.endAttempt(ctx, r, err, time.Since(begun))
}

// endAttempt records a failed attempt. It returns a copy of err that indicates to the state
// machine whether there are more URLs to try.
func (c *Client) endAttempt(ctx context.Context, r *round, err *DisconnectError, spent time.Duration) *DisconnectError {
	if ctx.Err() != nil {
		return err // a canceled attempt does not indicate a problem with the URL
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	failure := *err
	if r.failback && err.URL != "" {
		c.groups.followRedirect(r, err.URL)
		failure.URL = "" // a reconnect must stay in the current group, so it must not use this URL
	}
	rt := c.groups.routeOf(r)
	failure.moreURLs = rt.endAttempt(r, err)
	if !r.move {
		c.groups.recordFailure(r, err)
	}
	if len(rt.order) > 1 {
		failure.spent = spent
	}
	return &failure
}

// openEitherWay connects over WebSocket, and falls back to HTTP streaming if a proxy blocks
// WebSockets.
func (c *Client) openEitherWay(ctx context.Context, r *round, attempt int, before func(*socket)) (*socket, *clientv1.Connected, *DisconnectError) {
	c.mu.Lock()
	streams, isSwitch := c.way.Streams() && !r.upgrade, !c.way.HasStreamed()
	c.mu.Unlock()
	if streams && isSwitch {
		streams = c.ruleOutOverload(ctx, r)
	}
	o, answer := c.openBy(ctx, r, attempt, before, streams)
	if streams && o.err != nil && o.err.Advice == cause.Stop && errors.As(o.err, new(*HandshakeError)) {
		o.err = o.err.withRetryAdvice() // the rejection may concern only streams, and the next attempt uses a WebSocket
	}
	if streams || r.upgrade || o.err == nil || !o.err.blocked || ctx.Err() != nil {
		return o.socket, answer, o.err
	}
	c.mu.Lock()
	streams = c.way.Blocked(o.err.blockedPermanently)
	fallback := c.groups.routeOf(r).fallbackRound(r, o.target)
	c.mu.Unlock()
	if streams && (o.err.blockedPermanently || !isSwitch || c.ruleOutOverload(ctx, fallback)) {
		stream, answer := c.openBy(ctx, fallback, attempt, before, true)
		if stream.err == nil {
			c.cfg.Logger.Info("client fell back to HTTP streaming because WebSockets are blocked", "err", o.err)
			return stream.socket, answer, nil
		}
		// A proxy that always blocks WebSockets may allow HTTP streaming later, so a
		// temporary error from the fallback takes precedence. If both errors are permanent,
		// report the WebSocket error, because the node may simply not support HTTP
		// streaming.
		if stream.err.Advice != cause.Stop {
			return nil, nil, stream.err
		}
	}
	return nil, nil, o.err
}

// openBy starts overlapping handshakes with the URLs in r, and sends the connect command on
// the first socket that opens.
func (c *Client) openBy(ctx context.Context, r *round, attempt int, before func(*socket), streams bool) (o opening, answer *clientv1.Connected) {
	if o = c.raceDials(ctx, r, attempt, streams); o.err == nil {
		answer, o.err = c.sendConnect(ctx, r, o, before)
		if !streams && ctx.Err() == nil {
			c.recordAnswer(r, o.err)
		}
		if o.err != nil {
			o.socket = nil
			if ctx.Err() == nil && !errors.Is(o.err, errSlowAnswer) { // a URL that is merely slow is not marked as failed
				c.recordFailure(r, o.target, o.err)
			}
		}
	}
	if ctx.Err() == nil {
		c.recordAttempt(r, streams, o.err)
	}
	return o, answer
}

// sendConnect starts the socket in o, sends the connect command and waits for the response.
func (c *Client) sendConnect(ctx context.Context, r *round, o opening, before func(*socket)) (*clientv1.Connected, *DisconnectError) {
	ctx, cancel := c.limitAttempt(ctx, o)
	defer cancel()
	c.mu.Lock()
	others, patience := len(r.queue) > 0, answerTimeout<<c.groups.routeOf(r).doublings
	c.mu.Unlock()
	if others {
		ctx, cancel = context.WithTimeoutCause(ctx, patience, fmt.Errorf("%s after %v: %w", o.target.addr(), patience, errSlowAnswer))
		defer cancel()
	}
	s := o.socket
	keep := context.AfterFunc(ctx, s.closeNow)
	defer keep()
	if before != nil {
		before(s)
	}
	if ctx.Err() != nil { // a connect command would take the session from the connection that stays in use
		s.closeNow()
		return nil, lostPeer(context.Cause(ctx))
	}
	pipelines := c.beginPipeline(r, s)
	s.start()
	c.setStep("while waiting for %s to respond to the connect command", o.target.addr())
	command := c.connectCommand(r, s)
	s.token = command.GetConnect().GetToken()
	m, err := s.callThen(ctx, command, func() {
		if pipelines {
			c.pipelineSubscriptions(ctx, s)
		}
	})
	answer := m.GetConnected()
	if err == nil && answer == nil {
		err = errors.New("unexpected response type for the connect command")
	}
	if err == nil && ctx.Err() == nil && keep() { // from here on, the timeout cannot close an accepted socket
		s.setLimits(c.limitsOf(answer))
		if failure := c.logIn(ctx, s, answer); failure != nil {
			return nil, failure
		}
		s.startHeartbeat(durationFromMillis(uint64(answer.PingMs)), durationFromMillis(uint64(answer.PongMs)))
		c.startProof(s)
		return answer, nil
	}
	refused, isRefusal := errors.AsType[*Error](err)
	if isRefusal && refused.Temporary {
		select {
		case <-s.ended: // canceling ctx also closes the socket
		case <-time.After(refusalGrace):
		}
	}
	s.closeNow()
	s.wait()
	if pipelines {
		c.detach(s)
	}
	d := c.connectFailure(ctx, s, err)
	d.unanswered = answer == nil && s.disconnect == nil && !isRefusal
	return nil, d
}

// dialBy opens the underlying connection for a WebSocket. If "streams" is true, it opens an
// HTTP streaming connection instead.
func (c *Client) dialBy(ctx context.Context, t target, streams bool) (net.Conn, error) {
	if !streams {
		return c.dial(ctx, t)
	}
	transport := &http.Transport{DialContext: c.dialTCP, TLSClientConfig: c.tlsConfig(), DisableCompression: true}
	return httpstream.Dial(httpstream.Config{Transport: transport, TLS: t.url.Scheme == "wss", MaxMessageBytes: c.cfg.MaxMessageBytes}), nil
}

// checkHealth reports whether the health endpoint of t sends a message on a WebSocket. If "plain"
// is true, it sends a plain HTTP request instead.
func (c *Client) checkHealth(ctx context.Context, t target, plain bool) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ConnectTimeout)
	defer cancel()
	conn, err := c.dial(ctx, t)
	if err != nil {
		return false
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if plain {
		return httpstream.Healthy(conn, t.url, c.cfg.Header, c.cfg.ConnectTimeout)
	}
	return httpstream.Passes(conn, t.url, c.cfg.Header, c.cfg.ConnectTimeout)
}

// unreachableError marks the failure to open a TCP connection, which even an overloaded node accepts.
type unreachableError struct{ error }

// Unwrap returns the original error.
func (e unreachableError) Unwrap() error { return e.error }

// dialTCP calls Config.Dial, and marks its error.
func (c *Client) dialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.cfg.Dial(ctx, network, address)
	if err != nil {
		return nil, unreachableError{err}
	}
	return conn, nil
}

// dial opens a TCP connection to t, with TLS if the scheme is wss.
func (c *Client) dial(ctx context.Context, t target) (net.Conn, error) {
	c.setStep("while dialing %s", t.addr())
	conn, err := c.dialTCP(ctx, "tcp", t.addr())
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", t.addr(), err)
	}
	if t.url.Scheme != "wss" {
		return conn, nil
	}
	config := c.tlsConfig()
	if config.ServerName == "" {
		config.ServerName = t.url.Hostname()
	}
	c.setStep("during the TLS handshake with %s", t.addr())
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", t.addr(), err)
	}
	return secure, nil
}

// tlsConfig returns a copy of Config.TLS that does not offer HTTP/2, which the client does not speak.
// An http.Transport adds that offer to a configuration that the application shares with it.
func (c *Client) tlsConfig() *tls.Config {
	if c.cfg.TLS == nil {
		return new(tls.Config)
	}
	config := c.cfg.TLS.Clone()
	config.NextProtos = slices.DeleteFunc(slices.Clone(config.NextProtos), func(name string) bool { return name == "h2" })
	return config
}

func (c *Client) newSocket(conn net.Conn, attempt int) *socket {
	s := &socket{
		attempt:        attempt,
		explain:        c.explainEnd,
		phases:         make(map[*Subscription]phase),
		presencePhases: make(map[*Subscription]phase),
		wire:           newWire(conn, c.cfg.WriteTimeout, c.cfg.MaxMessageBytes),
		codec:          c.cfg.Protocol.codec(),
		out:            make(chan []byte, outLen),
		pingTimer:      time.NewTimer(never),
		ended:          make(chan struct{}),
		nudge:          make(chan struct{}, 1),
		refreshes:      make(chan time.Duration, 1),
		drained:        make(chan struct{}),
		quit:           make(chan struct{}),
		waiting:        make(map[uint32]sent),
	}
	s.wire.onStall = func() bool { return c.reportStall(s) }
	s.wire.onHeard = func() { c.post(machine.Heard{Attempt: attempt}) }
	s.onRoom = c.resumeCommands
	s.onPush = func(m *clientv1.ServerMessage) { c.handlePush(s, m) }
	return s
}

// connectCommand returns the connect command for an attempt in r. A failback omits the resume
// token, because the token would make the server close the old connection before the new one is
// ready.
func (c *Client) connectCommand(r *round, s *socket) *clientv1.ClientMessage {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.era = c.era
	resume := c.resumeToken
	if r.failback {
		resume = ""
	}
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{
		Token:         c.token,
		ResumeToken:   resume,
		ClientName:    c.cfg.Name,
		ClientVersion: c.cfg.Version,
	}}}
}

// connectFailure returns the error for an attempt that failed after the handshake. The
// socket's goroutines must have exited.
func (c *Client) connectFailure(ctx context.Context, s *socket, err error) *DisconnectError {
	var refused *Error
	if errors.As(err, &refused) {
		if refused.Temporary && s.disconnect != nil {
			d := *s.err // only the disconnect message has the close code and the retry delay
			d.Reason = refused.Message
			return &d
		}
		d := newDisconnectError(statusCause(int(refused.Code)), refused.Message, nil)
		if refused.Temporary && d.Advice == cause.Stop {
			d.Advice = cause.Retry
		}
		return d
	}
	if s.disconnect != nil {
		return s.err
	}
	if ctx.Err() != nil {
		return lostPeer(context.Cause(ctx))
	}
	var disconnect *DisconnectError
	if errors.As(err, &disconnect) {
		return disconnect
	}
	return newViolationError(cause.ProtocolError, err)
}

// durationFromMillis converts milliseconds received from the server to a duration. The
// result is capped at the constant "longest".
func durationFromMillis(ms uint64) time.Duration {
	return time.Duration(min(ms, uint64(longest/time.Millisecond))) * time.Millisecond
}
