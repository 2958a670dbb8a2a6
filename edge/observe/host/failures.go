package host

import (
	"strings"
	"sync"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Failures are considered sustained once there are at least sustainedCount of them over a
// period of at least sustainedFor. The count is reset when no failure has occurred for the
// duration failuresQuiet.
const (
	sustainedCount = 3
	sustainedFor   = 5 * time.Second
	failuresQuiet  = 30 * time.Second

	// failureLogInterval limits how often each kind of failure is passed to the shared log,
	// which reduces contention for the log's lock.
	failureLogInterval = time.Second
	// maxCauseBytes limits the length of the error text in a problem report, because the
	// report is included in every heartbeat.
	maxCauseBytes = 300
)

// FailureKind describes one kind of failure to the operator.
type FailureKind struct {
	// Message is the log message. The problem description in "hawser doctor" also starts with
	// this text.
	Message string
	// Runbook is the anchor of the section in RUNBOOK.md.
	Runbook string
	// Transient is true for failures that can also occur while another node restarts.
	// Transient failures are logged only if they are sustained. Other failures are logged
	// immediately.
	Transient bool
}

// Failures tracks one kind of failed request. It writes a rate-limited log message and
// reports a problem while the failures are sustained. Successful requests do not clear the
// problem, because one caller can keep failing while others succeed. Failures is safe for
// concurrent use and does not start any goroutines.
type Failures struct {
	// Immutable after NewFailures.
	kind      FailureKind
	condition *conditions.Condition

	mu                  sync.Mutex
	first, last, logged time.Time
	count               int   // number of failures since f.first
	cause               error // cause of the latest failure
}

// NewFailures returns a tracker with no recorded failures. The given attributes are added
// to each log message.
func NewFailures(kind FailureKind, log *conditions.Log, attrs ...any) *Failures {
	return &Failures{kind: kind, condition: log.New(conditions.Kind{Began: kind.Message, Quiet: failuresQuiet}, attrs...)}
}

// Record records a failure. The cause is shown to operators, so it must not contain
// secrets.
func (f *Failures) Record(now time.Time, cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.last) >= failuresQuiet {
		f.first, f.count = now, 0
	}
	f.last, f.cause = now, cause
	f.count++
	if now.Sub(f.logged) >= failureLogInterval && (!f.kind.Transient || f.isSustained(now)) {
		f.logged = now
		f.condition.Report(cause)
	}
}

// isSustained reports whether the failures are currently sustained. The caller must hold
// f.mu.
func (f *Failures) isSustained(now time.Time) bool {
	return f.count >= sustainedCount && f.last.Sub(f.first) >= sustainedFor && now.Sub(f.last) < failuresQuiet
}

// Troubles returns a single problem report while the failures are sustained, and nil
// otherwise.
func (f *Failures) Troubles(now time.Time) []*clusterv1.Trouble {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.isSustained(now) {
		return nil
	}
	cause := f.cause.Error()
	if len(cause) > maxCauseBytes {
		cause = cause[:maxCauseBytes] + "…"
	}
	return []*clusterv1.Trouble{{What: f.kind.Message + ": " + strings.ToValidUTF8(cause, ""), Runbook: f.kind.Runbook}}
}
