package client

import (
	"fmt"
	"math"
	"net/http"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/proto/tags"
)

// These constants limit the number of internal commands in flight. Internal commands are
// those that the client sends automatically, such as resubscribing after a reconnect.
const (
	// maxOwnRequests is the number of commands that fit in one frame.
	maxOwnRequests = codec.MaxMessagesPerFrame
	// maxLookups is the maximum number of internal history requests in flight. The same
	// limit applies separately to presence requests, member data and token fetches. It is half of the default
	// edge.max_rpc_in_flight, which leaves the other half for the application.
	maxLookups = 8
)

// limits holds the server's limits for one connection.
type limits struct {
	messageBytes int  // maximum message size; 0 if unknown
	perSecond    int  // commands per second; 0 means unlimited
	burst        int  // maximum burst of commands
	numbered     bool // the server detects repeated updates
}

// usualLimits holds the limits that the client assumes if the server does not report any.
var usualLimits = limits{perSecond: 100, burst: 200}

// tooLong returns the error for an oversized command. The parameter "most" is the server's
// size limit, or 0 if the limit is unknown.
func tooLong(size, most int) *Error {
	limit := "which exceeds the server's limit"
	if most > 0 {
		limit = fmt.Sprintf("which exceeds the server's limit of %d bytes", most)
	}
	return &Error{Code: http.StatusRequestEntityTooLarge,
		Message: fmt.Sprintf("the message is %d bytes long, %s (edge.max_message_bytes); send less data or raise the limit", size, limit)}
}

// checkData rejects JSON that is nested too deeply. Without this check, the server would
// reject such data under the binary subprotocol, whereas the JSON subprotocol would
// silently send it as a string.
func checkData(data []byte) error {
	if codec.IsTooDeep(data) {
		return badRequest(fmt.Errorf("data is nested more than %d levels deep", codec.MaxDataDepth))
	}
	return nil
}

// checkTags rejects invalid tags. Without this check, the codec would silently replace
// invalid UTF-8.
func checkTags(all map[string]string) error {
	if err := tags.Check(all); err != nil {
		return badRequest(err)
	}
	return nil
}

// limitsOf returns the server's limits for a connection, and remembers them for the next
// connection's pipelined commands. The second result is true if the server reported those limits.
func (c *Client) limitsOf(answer *clientv1.Connected) (l limits, told bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := answer.GetLimits(); m != nil {
		const most = 1_000_000 // larger limits would overflow the rate limit calculations
		c.lastLimits = &limits{messageBytes: int(min(m.MessageBytes, math.MaxInt32)), perSecond: int(min(m.CommandsPerSecond, most)),
			burst: int(min(m.CommandBurst, most)), numbered: m.NumberedUpdates}
		return *c.lastLimits, true
	}
	c.lastLimits = nil
	return c.assumed, false
}

// learnLimits updates the client after a connection has ended, and returns the error to
// report. If the server did not report its limits, they are inferred from the close code
// and applied to later connections.
//
// If a login expires and the client has no Token callback, the client reconnects. Such a
// client authenticates by other means, such as a cookie, which the backend checks again on
// the next connection.
func (c *Client) learnLimits(s *socket, err *DisconnectError) *DisconnectError {
	s.mu.Lock()
	told, refused := s.limitsReported, s.refusedBytes
	s.mu.Unlock()
	oversized := err.Cause.Code == cause.TooBig && !s.tooLong
	if oversized {
		c.dropOversizedStates(s)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if oversized {
		c.skipOversized()
	}
	if err.Cause.Code == cause.TokenExpired && c.cfg.Token == nil {
		return err.withRetryAdvice() // return a copy, because the socket may still read the original error
	}
	if err.Cause.Code == cause.TokenExpired && time.Until(c.tokenExpires) > expiryMargin {
		c.tokenExpires = time.Now() // the backend has demanded a new token, which does not count toward Config.MaxRejections
		return err.withRetryAdvice()
	}
	if told {
		return err
	}
	switch {
	case refused > 0:
		c.assumed.messageBytes = refused - 1
	case err.Cause.Code == cause.RateLimited:
		const leastPerSecond, leastBurst = 5, 10 // low enough for any practical server configuration
		c.assumed.perSecond = max(c.assumed.perSecond/2, leastPerSecond)
		c.assumed.burst = max(c.assumed.burst/2, leastBurst)
	}
	return err
}

// skipOversized prevents an oversized publication from being replayed after every
// reconnect. If a subscription's position has not advanced since the previous oversized
// message, the subscription is marked to resume at the end of the channel's history. The
// skipped publications are reported as a gap. The caller must hold c.mu.
func (c *Client) skipOversized() {
	for _, sub := range c.subs {
		if sub.read == nil {
			continue
		}
		sub.skip = sub.stuck != nil && *sub.stuck == *sub.read
		sub.stuck = sub.read.clone()
	}
}

// setLimits applies the server's reported or assumed limits to the socket.
func (s *socket) setLimits(l limits, told bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.messageBytes, s.pace, s.limitsReported = l.messageBytes, newPace(l), told
	s.numbered.Store(l.numbered)
	now := time.Now()
	for range s.lastID.Load() { // account for the connect command and the pipelined commands
		s.pace.takeToken(now)
	}
	s.pace.own = now
}

// commandBudget returns the number of automatic commands, such as resubscribes, that the
// client may send now. The caller must hold Client.mu.
func (s *socket) commandBudget(now time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	onTheirWay := 0
	for _, n := range s.own {
		onTheirWay += n
	}
	return max(min(s.pace.commandBudget(now), s.pace.maxInFlight()-onTheirWay), 0)
}

// recordSent records that the client sent n automatic commands, such as resubscribes. It
// returns the delay until the rate limit allows more.
func (s *socket) recordSent(n int, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n > 0 {
		s.pace.own = now
	}
	return s.pace.nextBatchDelay(now)
}

// recordRateLimit records that the server rejected a command because of its rate limit.
func (s *socket) recordRateLimit(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pace.emptyBucket(now)
}
