package ledger

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// maxViolations is the number of violations that a Ledger keeps. It counts the others.
const maxViolations = 20

const timeFormat = time.TimeOnly + ".000"

// Violation describes how the cluster broke a guarantee.
type Violation struct {
	Guarantee string    `json:"guarantee"` // such as "P1"
	Text      string    `json:"text"`
	Time      time.Time `json:"time"`
}

func (v Violation) String() string {
	return fmt.Sprintf("%s violation of %s: %s", v.Time.Format(timeFormat), v.Guarantee, v.Text)
}

// Guarantees that have no number in the manual.
const (
	Authorization = "authorization"
	Revocation    = "revocation"
	Recovery      = "recovery"
	Origin        = "origin"
	Integrity     = "integrity"
	Availability  = "availability"
	Diagnosis     = "diagnosis"
)

// Ledger holds the feeds and accounts of one run. The zero value is ready for use.
type Ledger struct {
	mu         sync.Mutex // guards the Ledger and all its feeds and accounts
	accounts   []*Account
	exceptions []*exception
	violations []Violation
	total      int
}

// Report records a violation that the caller has found.
func (l *Ledger) Report(guarantee, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.report(guarantee, fmt.Sprintf(format, args...))
}

func (l *Ledger) report(guarantee, text string) {
	l.total++
	if l.total <= maxViolations {
		l.violations = append(l.violations, Violation{guarantee, text, time.Now()})
	}
}

// Violations returns the first violations and the number of all violations.
func (l *Ledger) Violations() (first []Violation, total int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.violations), l.total
}

// Deliveries returns the sum of the counters of all accounts.
func (l *Ledger) Deliveries() (sum Deliveries) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.accounts {
		sum.Add(a.counts)
	}
	return sum
}

// Exception describes a case that a guarantee does not cover. Its functions must not call the ledger.
type Exception struct {
	// Loss, if set, reports whether a client may silently miss a publication without history that the
	// given node has confirmed. The node is empty if it is unknown.
	Loss func(c Client, f *Feed, node string) bool
	// Delivery, if set, reports whether a client must receive a publication without history that the given node has
	// confirmed. It makes P15 stricter, because neither a notice nor Loss then excuses the loss.
	Delivery func(c Client, f *Feed, node string) bool
	// Repeat, if set, reports whether a client may receive a publication without history twice.
	Repeat func(f *Feed) bool
	// Rewind allows a new connection of a client without positions to start with publications that the
	// previous one has received.
	Rewind bool
	// Gap, if set, reports whether a feed's history may become impossible to recover.
	Gap func(f *Feed) bool
	// Lead is how long before the fault a publication may have been confirmed.
	Lead time.Duration
}

type exception struct {
	Exception
	period
}

// Except applies an exception until the returned function is called.
func (l *Ledger) Except(e Exception) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	added := &exception{e, period{from: time.Now().Add(-e.Lead)}}
	l.exceptions = append(l.exceptions, added)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		added.to = time.Now()
	}
}

// period is an interval of time. It is open at an end whose time is zero.
type period struct{ from, to time.Time }

func (p period) overlaps(q period) bool { return !p.endsBefore(q) && !q.endsBefore(p) }

func (p period) endsBefore(q period) bool { return !p.to.IsZero() && p.to.Before(q.from) }
