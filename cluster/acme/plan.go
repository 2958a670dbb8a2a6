package acme

import "time"

const (
	// orderTimeout limits the duration of an order. If a node fails during an order, the next
	// order starts after this time.
	orderTimeout = 3 * time.Minute
	// firstBackoff is the minimum time between two orders. It doubles with each failure, which
	// keeps a cluster below the Let's Encrypt limit on failed validations (a burst of five, and
	// then five per hour).
	firstBackoff = time.Minute
	// maxBackoff limits the backoff for the first persistentFailures attempts, which take about
	// a day. Later attempts use persistentBackoff, because a CA may suspend an account after many
	// consecutive failures.
	maxBackoff         = time.Hour
	persistentFailures = 30
	persistentBackoff  = 6 * time.Hour
	// changedBackoff limits the backoff after the names or the settings have changed.
	changedBackoff = 15 * time.Minute
)

// nextOrderAt returns the earliest time for an order with the given directory and digest.
func (o orders) nextOrderAt(directory, request string) time.Time {
	wait := min(firstBackoff<<min(max(o.Attempts-1, 0), 10), maxBackoff)
	switch {
	case directory != o.Directory:
		wait = firstBackoff
	case request != o.Request:
		wait = min(wait, changedBackoff)
	case o.Attempts >= persistentFailures:
		wait = persistentBackoff
	}
	if o.Pending {
		wait = max(wait, orderTimeout)
	}
	at := o.StartedAt.Add(wait)
	if directory == o.Directory && o.RetryAfter.After(at) {
		return o.RetryAfter
	}
	return at
}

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

// namesToOrder returns the names for the next order. While a renewal is due and orders are
// failing, every second order omits the names that the current certificate lacks. A new name
// that cannot be validated therefore cannot make the certificate expire.
func (s state) namesToOrder(names []string, now time.Time) []string {
	if covered, _ := s.Certificate.splitNames(names); len(covered) > 0 && s.Certificate.isDue(now) && s.Orders.Attempts%2 == 1 {
		return covered
	}
	return names
}
