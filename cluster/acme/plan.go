package acme

import (
	"crypto/x509"
	"slices"
	"time"

	"hawser/proto/support/backoff"
)

const (
	// orderTimeout limits the duration of one attempt at an order. If a node fails during an
	// attempt, the next attempt starts after this time.
	orderTimeout = 3 * time.Minute
	// slowOrderAge is the age at which an unfinished order is reported as a problem, and
	// maxOrderAge is the age at which a new order replaces it.
	slowOrderAge = 15 * time.Minute
	maxOrderAge  = 6 * time.Hour
	// maxLimits is the number of rate limits that the state remembers.
	maxLimits = 8
	// After persistentFailures attempts, which take about a day, persistentBackoff replaces
	// orderBackoff, because a CA may suspend an account after many consecutive failures.
	persistentFailures = 30
	persistentBackoff  = 6 * time.Hour
	// changedBackoff limits the backoff after the names or the settings have changed.
	changedBackoff = 15 * time.Minute
	// expeditedBackoff replaces the backoff after a reload, and before an order that omits a
	// name that was just rejected. It lets one order cover the reloads of several nodes.
	expeditedBackoff = 10 * time.Second
	// maxExpedited is the number of consecutive failures after which only a reload expedites an
	// order. The rest of failureBurst is left for the operator.
	maxExpedited = 3
	// Let's Encrypt limits failed validations with a token bucket that holds failureBurst tokens
	// and gains one token per failureInterval. No order starts while the bucket is empty.
	failureBurst    = 5
	failureInterval = time.Hour / failureBurst
)

// orderBackoff is the usual minimum time between two orders. It doubles with each failure.
var orderBackoff = backoff.Policy{First: time.Minute, Max: time.Hour}

// nextOrderAt returns the earliest time for an order with the given directory and digest.
func (o orders) nextOrderAt(directory, request string) time.Time {
	wait := orderBackoff.Delay(o.Attempts - 1)
	switch {
	case o.Expedited:
		wait = expeditedBackoff
	case directory != o.Directory:
		wait = orderBackoff.First
	case request != o.Request:
		wait = min(wait, changedBackoff)
	case o.Attempts >= persistentFailures:
		wait = persistentBackoff
	}
	if o.Pending {
		wait = max(wait, orderTimeout)
	}
	at := o.StartedAt.Add(wait)
	if directory != o.Directory {
		return at
	}
	return latest(at, o.RetryAfter, o.RefilledAt.Add(-(failureBurst-1)*failureInterval))
}

// limitedUntil returns the time before which the CA refuses an order for exactly the given names.
// Let's Encrypt limits each set of names separately. If the CA's limit is wider, each new set costs
// one refused request, which the backoff spaces out.
func (o orders) limitedUntil(directory string, names []string) (until time.Time) {
	for _, l := range o.Limits {
		if l.Directory == directory && slices.Equal(l.Names, names) {
			until = latest(until, l.Until)
		}
	}
	return until
}

// withLimit returns the limits that still apply, followed by one for the names of the last order.
func (o orders) withLimit(until, now time.Time) []rateLimit {
	limits := append(slices.Clone(o.Limits), rateLimit{o.Directory, o.Names, until})
	limits = slices.DeleteFunc(limits, func(l rateLimit) bool { return !l.Until.After(now) })
	return limits[max(len(limits)-maxLimits, 0):]
}

// retryAt returns the earliest time at which the last order is tried again.
func (o orders) retryAt() time.Time {
	return latest(o.nextOrderAt(o.Directory, o.Request), o.limitedUntil(o.Directory, o.Names))
}

// isOpen reports whether the last order is unfinished and still worth waiting for.
func (o orders) isOpen(now time.Time) bool {
	return o.Open != nil && now.Sub(o.Open.CreatedAt) < maxOrderAge
}

// canResume reports whether an attempt with the given digest continues the last order.
func (o orders) canResume(request string, now time.Time) bool {
	return o.isOpen(now) && o.Request == request
}

// takeToken returns the value of RefilledAt after an order has started at the given time.
func (o orders) takeToken(directory string, now time.Time) time.Time {
	if directory == o.Directory {
		now = latest(now, o.RefilledAt)
	}
	return now.Add(failureInterval)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// isRunning reports whether a node may still be working on the last order.
func (o orders) isRunning(now time.Time) bool {
	return o.Pending && now.Before(o.StartedAt.Add(orderTimeout))
}

// isDue reports whether the certificate must be renewed. A new certificate is never due in the
// first tenth of its lifetime or its first day, whichever is shorter. Otherwise, a wrong clock
// or wrong renewal information would cause an order every minute.
func (c certificate) isDue(now time.Time) bool {
	return c.pair != nil && !now.Before(c.RenewAt) && now.Sub(c.ObtainedAt) >= min(c.lifetime()/10, 24*time.Hour)
}

// needsOrder reports whether a new certificate is required. A name that is no longer needed
// does not cause an order; the next order omits it.
func (s state) needsOrder(directory string, names []string, now time.Time) bool {
	_, missing := s.Certificate.splitNames(names)
	return len(missing) > 0 || s.Certificate.Directory != directory || s.Certificate.isDue(now)
}

// planOrder returns the names for the next attempt, or nil if the CA would refuse the attempt
// because of a rate limit. A limit on the set with a new name does not delay the renewal of the
// current names.
func (s state) planOrder(c Config, names []string, served *x509.Certificate, now time.Time) []string {
	sets := [][]string{s.namesToOrder(c.Directory, names, served, now), names}
	if s.Orders.canResume(c.digest(names), now) {
		sets = [][]string{s.Orders.Names}
	}
	if covered, _ := s.Certificate.splitNames(names); len(covered) > 0 && s.Certificate.isDue(now) {
		sets = append(sets, covered)
	}
	for _, set := range sets {
		if !now.Before(s.Orders.limitedUntil(c.Directory, set)) {
			return set
		}
	}
	return nil
}

// namesToOrder returns the preferred names for a new order. It omits the names that the CA has
// rejected if the other names need a certificate, so that one name cannot block the others.
// It keeps the names that are in use in the served certificate, which may be nil.
//
// An error does not always identify a name. While a renewal is due and orders are failing,
// every second order therefore omits the names that the current certificate lacks.
func (s state) namesToOrder(directory string, names []string, served *x509.Certificate, now time.Time) []string {
	rest := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.Contains(s.Orders.Rejected, name) && !isInUse(name, served, now)
	})
	if len(rest) > 0 && len(rest) < len(names) && s.needsOrder(directory, rest, now) {
		return rest
	}
	covered, _ := s.Certificate.splitNames(names)
	if len(covered) > 0 && s.Certificate.isDue(now) && s.Orders.Attempts%2 == 1 {
		return covered
	}
	return names
}

// isInUse reports whether a certificate without the name would lock out clients that the served
// certificate still serves. Shortly before the expiry, it is more important to renew the other
// names. That period is long enough for two attempts.
func isInUse(name string, served *x509.Certificate, now time.Time) bool {
	return served != nil && served.VerifyHostname(name) == nil &&
		served.NotAfter.Sub(now) > min(2*persistentBackoff, served.NotAfter.Sub(served.NotBefore)/10)
}
