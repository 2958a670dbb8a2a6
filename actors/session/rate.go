package session

import (
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/steady"
)

// byteBurst is the burst size of the byte rate limit, as a multiple of RateBytes.
const byteBurst = 2

func (s *Session) spendBytes(now time.Time, bytes int) bool {
	return s.bytes.takeTokens(now, bytes, s.config.RateBytes, byteBurst*s.config.RateBytes)
}

// setupCommands is the number of commands per channel that are exempt from the message rate
// limit. A reconnecting client immediately sends three commands for each of its channels:
// subscribe, presence and history. The fourth command allows the client to unsubscribe
// later.
const setupCommands = 4

// spendSetup charges a subscription-related command to the separate rate limit allowance
// for such commands. It reports whether the allowance was sufficient. The allowance is
// sized for MaxChannels and takes a minute to refill, so a client cannot use it for a
// sustained flood of commands.
func (s *Session) spendSetup(now time.Time, m *clientv1.ClientMessage) bool {
	switch m.Body.(type) {
	case *clientv1.ClientMessage_Refresh:
		return m.GetRefresh().GetChannel() != "" && s.setup.takeToken(now, setupCommands*s.config.MaxChannels)
	case *clientv1.ClientMessage_Subscribe, *clientv1.ClientMessage_Unsubscribe, *clientv1.ClientMessage_Presence, *clientv1.ClientMessage_History:
		return s.setup.takeToken(now, setupCommands*s.config.MaxChannels)
	}
	return false
}

// spendMessage counts one message against the rate limit and reports whether the message is
// allowed. It also reduces the client's strikes, which are penalty points for rejected
// messages. If the client has paused long enough to refill its token bucket, all strikes
// are cleared. Otherwise, each allowed message cancels the strikes of one rejected message.
func (s *Session) spendMessage(now time.Time) bool {
	paused := s.messages.isFull(now)
	ok := s.messages.takeTokens(now, 1, s.config.RateMessages, s.config.RateBurst)
	switch {
	case ok && paused:
		s.strikes, s.warnedAt = 0, 0
	case ok:
		s.strikes -= min(s.strikes, s.strikeWeight(now))
	}
	return ok
}

const (
	// noticeTime is the grace period during which a client can receive its first 429 (rate
	// limit) error and slow down.
	noticeTime = 2 // seconds
	// earlyWeight and fullWeight are the strikes (penalty points) added for each command
	// over the rate limit. earlyWeight applies during noticeTime, and fullWeight applies
	// afterward.
	earlyWeight, fullWeight = 1, 3
)

// strikeWeight returns the number of penalty points for a command that exceeds the rate
// limit at the given time.
func (s *Session) strikeWeight(now time.Time) uint32 {
	if s.warnedAt == 0 || steadySeconds(now)-s.warnedAt <= noticeTime {
		return earlyWeight
	}
	return fullWeight
}

// rejectOverRate rejects a command that exceeds the rate limit. It closes the connection
// once the client has exceeded the limit by RateBurst commands. During the noticeTime grace
// period, it tolerates three times as many commands, because a reconnecting client
// immediately sends everything that it queued while offline.
func (s *Session) rejectOverRate(now time.Time, id uint32, out []Effect) []Effect {
	if s.warnedAt == 0 {
		if s.warnedAt = steadySeconds(now); s.warnedAt == 0 {
			s.warnedAt-- // avoid 0, which means that the client has never received a 429 error
		}
	}
	if s.strikes += s.strikeWeight(now); int(s.strikes) > fullWeight*max(s.config.RateBurst, 1) {
		return s.close(cause.RateLimited, s.config.RetryAfter, out)
	}
	return append(out, errorReply(id, 429, "too many messages; reduce the rate at which you send them", true))
}

func steadySeconds(now time.Time) uint16 { return uint16(steady.Nanos(now) / int64(time.Second)) }

// shiftLimits moves the times in the exported rate limits by d. A handover carries wall-clock times,
// because each process has its own scale for steady.Nanos.
func shiftLimits(state *carriedv1.Session, d time.Duration) {
	if state.MessagesFullUnixNs != 0 {
		state.MessagesFullUnixNs += int64(d)
	}
	if state.BytesFullUnixNs != 0 {
		state.BytesFullUnixNs += int64(d)
	}
	if state.SetupFull != 0 {
		state.SetupFull += uint32(d.Milliseconds())
	}
	if state.WarnedAt != 0 {
		state.WarnedAt = uint32(uint16(state.WarnedAt) + uint16(d/time.Second))
	}
}

// importLimits continues the rate limits of the old process. A bucket is at most empty afterward, even if
// the clock was set back during the handover.
func (s *Session) importLimits(state *carriedv1.Session, now time.Time) {
	shiftLimits(state, -steady.Offset(now))
	t := steady.Nanos(now)
	refillTime := int64(max(s.config.RateBurst, 1)) * int64(time.Second) / int64(max(s.config.RateMessages, 1))
	s.messages.fullAt = min(state.MessagesFullUnixNs, t+refillTime)
	s.bytes.fullAt = min(state.BytesFullUnixNs, t+int64(byteBurst*time.Second))
	s.setup, s.strikes, s.warnedAt = allowance(state.SetupFull), state.Strikes, uint16(state.WarnedAt)
}

// bucket is a token bucket that uses the generic cell rate algorithm (ITU-T I.371). It
// stores only one value: when it will be full again. It therefore takes 8 bytes per
// connection, whereas a rate.Limiter takes 72.
type bucket struct{ fullAt int64 } // from steady.Nanos

// takeTokens removes n tokens and reports whether they were available. perSecond is the refill
// rate and burst is the capacity. A call that returns false removes nothing.
func (b *bucket) takeTokens(now time.Time, n, perSecond, burst int) bool {
	if perSecond <= 0 {
		return true
	}
	t := steady.Nanos(now)
	cost := int64(n) * int64(time.Second) / int64(perSecond)
	depth := int64(burst) * int64(time.Second) / int64(perSecond)
	next := max(b.fullAt, t) + cost
	// A full token bucket accepts a request for any number of tokens, even if its balance
	// becomes negative. Otherwise a message larger than the burst size could never be sent.
	if next-t > depth && b.fullAt > t {
		return false
	}
	b.fullAt = next
	return true
}

// isFull reports whether the bucket has refilled completely.
func (b *bucket) isFull(now time.Time) bool { return b.fullAt <= steady.Nanos(now) }

// allowance is a 4-byte token bucket for infrequent commands. It records when the bucket
// will be full again, in the milliseconds of steady.Nanos, truncated to 32 bits. Its capacity
// is at most 60,000 commands.
type allowance uint32

// allowanceTime is the time that an empty rate limit allowance takes to refill.
const allowanceTime = time.Minute

// takeToken removes one token from a, whose capacity is the given size. It reports whether
// a token was available.
func (a *allowance) takeToken(now time.Time, size int) bool {
	const span = uint32(allowanceTime / time.Millisecond)
	t := uint32(steady.Nanos(now) / int64(time.Millisecond))
	cost := max(span/uint32(max(size, 1)), 1)
	debt := uint32(*a) - t // milliseconds until the allowance is full
	if *a == 0 || debt > span {
		debt = 0 // the allowance has never been used or is already full
	}
	if debt+cost > span {
		return false
	}
	*a = allowance(t + debt + cost)
	return true
}
