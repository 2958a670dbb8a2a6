package webhook

import (
	"math/rand/v2"
	"time"
)

const (
	// openAfter is the number of consecutive new failures that open a breaker.
	openAfter = 3
	// An open breaker allows one probe after each pause. The pause doubles from
	// probeFirst to probeMost.
	probeFirst, probeMost = time.Second, time.Minute
	// The pause is shorter for an event that has no connection to earlier failures,
	// because it will probably succeed: probeNew if it arrived after the last probe, and
	// probeUntried otherwise.
	probeNew, probeUntried = 2 * time.Second, 10 * time.Second
)

// breaker limits the requests for a user, a tenant or a whole receiver while they all
// fail. Any success resets it to the zero value.
type breaker struct {
	// failures counts the sessions, users or tenants that have begun to fail since the
	// last success. A repeated failure is not counted, because it is no evidence about
	// the others.
	failures int
	since    time.Time // of the first of these failures
	probes   int       // since the breaker opened
	probed   time.Time // when the last probe started, or the breaker opened
	retryAt  time.Time // end of the current pause
}

func (b *breaker) isOpen() bool { return b.failures >= openAfter }

// addFailures counts new failures.
func (b *breaker) addFailures(n int, now time.Time) {
	if b.isOpen() {
		return
	}
	if b.failures == 0 {
		b.since = now
	}
	if b.failures += n; b.isOpen() {
		b.startProbe(now)
	}
}

// startProbe begins the next pause if the breaker is open.
func (b *breaker) startProbe(now time.Time) {
	if b.isOpen() {
		b.probes++
		b.probed, b.retryAt = now, now.Add(backOff(probeFirst, probeMost, b.probes))
	}
}

// probeAt returns when the breaker allows a probe, given the longest pause for it. The
// result is zero if the breaker is closed.
func (b *breaker) probeAt(longest time.Duration) time.Time {
	if !b.isOpen() {
		return time.Time{}
	}
	return earlier(b.retryAt, b.probed.Add(longest))
}

// pauseFor returns the longest pause for a probe with an event that arrived at a given
// time. suspect means that the event belongs to a session or a user that fails.
func (b *breaker) pauseFor(arrived time.Time, suspect bool) time.Duration {
	switch {
	case suspect:
		return probeMost
	case arrived.Before(b.probed):
		return probeUntried
	}
	return probeNew
}

// backOff doubles first with each try, up to most, and subtracts a random part of up to half.
func backOff(first, most time.Duration, tries int) time.Duration {
	d := most
	if tries < 20 {
		d = min(first<<max(tries-1, 0), most)
	}
	return d - rand.N(d/2)
}

// earlier returns the earlier time. The zero time means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
