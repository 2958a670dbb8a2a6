package client

import "time"

// pace mirrors the token bucket that the server uses to rate-limit a connection's commands.
//
// Internal commands, such as resubscribing, may use only the upper half of the bucket. The
// lower half is reserved for the application's commands, which are counted but never
// delayed. Restoring many subscriptions therefore does not cause publications to be
// rate-limited. Even if the application's commands use up the whole rate limit, internal
// commands may still be sent at one tenth of that rate.
type pace struct {
	perSecond int       // commands per second; 0 means unlimited
	burst     int       // capacity of the bucket
	full      time.Time // when the bucket will be full again
	own       time.Time // when the client last sent an automatic command, such as a resubscribe
}

func newPace(l limits) pace { return pace{perSecond: l.perSecond, burst: max(l.burst, 1)} }

// tokenInterval returns the time that the bucket takes to regain one token.
func (p *pace) tokenInterval() time.Duration { return time.Second / time.Duration(p.perSecond) }

// takeToken consumes a token for one command. If the bucket is empty, the server rejects the
// command without consuming a token.
func (p *pace) takeToken(now time.Time) {
	if p.perSecond == 0 {
		return
	}
	next := laterOf(p.full, now).Add(p.tokenInterval())
	if next.Sub(now) <= time.Duration(p.burst)*p.tokenInterval() {
		p.full = next
	}
}

// emptyBucket empties the bucket after the server has rate-limited a command.
func (p *pace) emptyBucket(now time.Time) {
	if p.perSecond > 0 {
		p.full = now.Add(time.Duration(p.burst) * p.tokenInterval())
	}
}

// maxInFlight returns the maximum number of internal commands in flight. The bucket has enough
// tokens for that many commands, even if a network delay causes them to arrive together.
func (p *pace) maxInFlight() int {
	if p.perSecond == 0 {
		return maxOwnRequests
	}
	return min(p.burst-p.burst/2, maxOwnRequests)
}

// commandBudget returns the number of automatic commands, such as resubscribes, that the
// client may send now.
func (p *pace) commandBudget(now time.Time) int {
	if p.perSecond == 0 {
		return maxOwnRequests
	}
	spent := int((p.full.Sub(now) + p.tokenInterval() - 1) / p.tokenInterval()) // rounded up
	if room := p.burst - p.burst/2 - max(spent, 0); room > 0 {
		return room
	}
	if p.leastAfter(now) <= 0 {
		return 1
	}
	return 0
}

// hasSpareToken reports whether at least three quarters of the bucket are full. Ephemeral keys use
// only the last quarter, so they delay neither internal commands nor the application's other commands.
func (p *pace) hasSpareToken(now time.Time) bool {
	return p.perSecond == 0 || p.full.Sub(now) <= time.Duration(p.burst/4)*p.tokenInterval()
}

// hasReserve reports whether at least a quarter of the bucket is full.
func (p *pace) hasReserve(now time.Time) bool {
	return p.perSecond == 0 || p.full.Sub(now) <= time.Duration(p.burst*3/4)*p.tokenInterval()
}

// leastAfter returns the delay until the client may send its next automatic command, even
// if the application's commands use up the whole rate limit.
func (p *pace) leastAfter(now time.Time) time.Duration {
	const tenth = 10
	return p.own.Add(tenth * p.tokenInterval()).Sub(now)
}

// nextBatchDelay returns the delay until a batch of internal commands may be sent. A batch
// is the number of commands that the rate limit allows in 100 ms.
func (p *pace) nextBatchDelay(now time.Time) time.Duration {
	if p.perSecond == 0 {
		return 0
	}
	batch := min(max(p.perSecond/10, 1), p.maxInFlight())
	free := time.Duration(p.burst-p.burst/2-batch) * p.tokenInterval() // if the bucket will be full again within this time, a batch can be sent now
	return max(min(p.full.Sub(now)-free, p.leastAfter(now)), 0)
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
