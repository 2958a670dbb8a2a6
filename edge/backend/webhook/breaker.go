package webhook

import (
	"math/rand/v2"
	"time"

	"hawser/proto/support/backoff"
)

const (
	// openAfter is the number of consecutive new failures that opens a circuit breaker.
	openAfter = 3
	// An event that is unrelated to the earlier failures will probably be accepted, so the
	// circuit breaker lets it through as a probe after a shorter pause. The pause is at
	// most probeNew if the event arrived after the last probe, and at most probeUntried
	// otherwise.
	probeNew, probeUntried = 2 * time.Second, 10 * time.Second
)

// probeBackoff is the pause after which an open circuit breaker allows one probe.
var probeBackoff = backoff.Policy{First: time.Second, Max: time.Minute}

// breaker is a circuit breaker. It limits the requests of a user, a tenant or a whole
// receiver while all of those requests are failing. Any success resets the breaker to its
// zero value.
type breaker struct {
	// failures is the number of sessions, users or tenants whose deliveries have started
	// failing since the last success. Each is counted only once, because a repeated failure
	// does not suggest that other deliveries will fail.
	failures int
	since    time.Time // time of the first counted failure
	probes   int       // number of probes since the breaker opened
	probed   time.Time // when the last probe started, or when the breaker opened if no probe has started
	retryAt  time.Time // when the pause before the next probe ends
}

func (b *breaker) isOpen() bool { return b.failures >= openAfter }

// addFailures records n new failures.
func (b *breaker) addFailures(n int, now time.Time) {
	if b.isOpen() {
		return
	}
	if b.failures == 0 {
		b.since = now
	}
	b.failures += n
	if b.isOpen() {
		b.startProbe(now)
	}
}

// startProbe records a probe and starts the next pause. It does nothing if the breaker is
// closed.
func (b *breaker) startProbe(now time.Time) {
	if b.isOpen() {
		b.probes++
		b.probed, b.retryAt = now, now.Add(jitteredDelay(probeBackoff, b.probes))
	}
}

// probeAt returns the earliest time for the next probe. The "longest" parameter is an upper
// limit on the pause. If the breaker is closed, probeAt returns the zero time.
func (b *breaker) probeAt(longest time.Duration) time.Time {
	if !b.isOpen() {
		return time.Time{}
	}
	return earlierOf(b.retryAt, b.probed.Add(longest))
}

// pauseFor returns the maximum pause before an event can be sent as a probe, given the
// event's arrival time. The "suspect" parameter is true if the event belongs to a failing
// session or user.
func (b *breaker) pauseFor(arrived time.Time, suspect bool) time.Duration {
	switch {
	case suspect:
		return probeBackoff.Max
	case arrived.Before(b.probed):
		return probeUntried
	}
	return probeNew
}

// jitteredDelay returns the delay after the given number of attempts. A random jitter of up to
// half the delay is subtracted.
func jitteredDelay(p backoff.Policy, tries int) time.Duration {
	d := p.Delay(tries - 1)
	return d - rand.N(d/2)
}

// earlierOf returns the earlier of two times. The zero time is treated as later than any
// other time.
func earlierOf(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
