package host

import (
	"strings"
	"sync"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Failures are sustained once there were sustainedCount of them over at least sustainedFor, with no
// pause of failuresQuiet. After such a pause they are over.
const (
	sustainedCount = 3
	sustainedFor   = 5 * time.Second
	failuresQuiet  = 30 * time.Second

	// failureLogInterval limits how often the shared log is locked for one kind of failure.
	failureLogInterval = time.Second
	// maxCauseBytes limits the cause in a trouble, which is sent with every heartbeat.
	maxCauseBytes = 300
)

// FailureKind describes one kind of failure to the operator.
type FailureKind struct {
	// Message is the log message and the beginning of the trouble.
	Message string
	// Runbook is the anchor of the section in RUNBOOK.md.
	Runbook string
	// Transient failures, which also occur while another node restarts, are logged only if they
	// are sustained. Other failures are logged at once.
	Transient bool
}

// Failures turns failed requests of one kind into a rate-limited log line and, while they are
// sustained, into a trouble. Successful requests do not end the trouble, because one caller can
// fail while others succeed. It has no goroutine, and is safe for concurrent use.
type Failures struct {
	// Immutable after NewFailures.
	kind      FailureKind
	condition *conditions.Condition

	mu                  sync.Mutex
	first, last, logged time.Time
	count               int   // since first
	cause               error // of the last failure
}

// NewFailures returns a Failures that has seen none. attrs are added to each log line.
func NewFailures(kind FailureKind, log *conditions.Log, attrs ...any) *Failures {
	return &Failures{kind: kind, condition: log.New(conditions.Kind{Began: kind.Message, Quiet: failuresQuiet}, attrs...)}
}

// Record notes a failure. The cause is shown to operators, so it must not contain a secret.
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

// isSustained requires mu.
func (f *Failures) isSustained(now time.Time) bool {
	return f.count >= sustainedCount && f.last.Sub(f.first) >= sustainedFor && now.Sub(f.last) < failuresQuiet
}

// Troubles returns one trouble while the failures are sustained, and otherwise none.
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
