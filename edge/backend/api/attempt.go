package api

import (
	"context"
	"time"
)

// Attempt describes one run of a purge, or of a Command for a user or a session. It makes a repeat
// harmless. An API call has the zero value.
type Attempt struct {
	// Cutoff is the end of the second in which the command was first tried. A token demand revokes the
	// tokens from before it.
	Cutoff time.Time
	// IsRepeat is true for every later run. Durations then count from Cutoff, and disconnect and
	// refresh leave out the sessions that began after it.
	IsRepeat bool
	// Region is the only region in which the command runs. If it is empty, the command runs everywhere.
	Region string
	// Postponed lists the regions that wait for an earlier command. They are reported as unreached.
	Postponed []string
	// CopiesOnly makes a purge leave the channel's own stream unchanged. See Broker.PurgeCopies.
	CopiesOnly bool

	hasPublicClaims bool // see Call.RefreshPublicly
}

type attemptKey struct{}

// WithAttempt returns a context that passes an Attempt to the Cluster.
func WithAttempt(ctx context.Context, a Attempt) context.Context {
	return context.WithValue(ctx, attemptKey{}, a)
}

// AttemptOf returns the value that was passed to WithAttempt, or the zero value.
func AttemptOf(ctx context.Context) Attempt {
	a, _ := ctx.Value(attemptKey{}).(Attempt)
	return a
}

// start returns the time from which the durations in a request count.
func (a Attempt) start() time.Time {
	now := time.Now()
	if a.IsRepeat && a.Cutoff.Before(now) {
		return a.Cutoff
	}
	return now
}
