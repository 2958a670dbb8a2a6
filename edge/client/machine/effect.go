package machine

import "time"

// Effect is an action that the caller of Step must perform.
type Effect interface{ isEffect() }

// The effects that Step can return.
type (
	// Enter reports a state change. The Suspended and Failed states are entered only in
	// response to a Lost event, whose End field contains the reason, or after DropStalled or EndSession.
	Enter struct{ State State }
	// Dial starts a connection attempt.
	Dial struct {
		Attempt int
		Token   TokenReason
		URL     string // redirect URL from the server; empty to use the configured URLs
	}
	// StartMove starts an attempt that will replace the current connection.
	StartMove struct {
		Attempt int
		To      Destination
		Token   TokenReason
	}
	// CancelMove ends the connection attempt that the last StartMove effect started.
	CancelMove struct{}
	// ReleaseCommands lets waiting commands use the current connection again after a move
	// to another node has failed.
	ReleaseCommands struct{}
	// FinishMove switches to the connection opened by the last StartMove. The old
	// connection must be closed once its pending commands complete. The Within field is the
	// time remaining until the server closes the old connection.
	FinishMove struct{ Within time.Duration }
	// KeepStalled keeps the current connection open beside the next attempts, and makes
	// commands wait.
	KeepStalled struct{}
	// ResumeStalled stops the retry timer, ends the attempt in progress, and makes the stalled
	// connection the current connection again.
	ResumeStalled struct{}
	// DropStalled closes the stalled connection. If Replaced is true, the new connection has
	// resumed its session, and no state change follows.
	DropStalled struct{ Replaced bool }
	// StartRetryTimer schedules a RetryDue event after Floor + rand(0, Jitter). The jitter
	// is added on top of the minimum delay, because the server may give many clients the
	// same minimum.
	StartRetryTimer struct{ Floor, Jitter time.Duration }
	// StartStableTimer schedules a StableDue event for when the connection has lasted long
	// enough to be considered stable. If the timer is already running, it is restarted.
	StartStableTimer struct{}
	// StopStableTimer cancels the pending StableDue event.
	StopStableTimer struct{}
	// EndSession fails the unfinished commands, and forgets the session and its user.
	EndSession struct{}
	// Disconnect stops the retry timer and ends the current attempt.
	Disconnect struct{}
)

// TokenReason indicates why an attempt needs a new token. It is empty if the previous token
// can be reused.
type TokenReason string

// These values match the corresponding constants in package client.
const (
	TokenExpired  TokenReason = "expired"
	TokenRejected TokenReason = "rejected"
)

func (Enter) isEffect()            {}
func (Dial) isEffect()             {}
func (StartMove) isEffect()        {}
func (CancelMove) isEffect()       {}
func (ReleaseCommands) isEffect()  {}
func (FinishMove) isEffect()       {}
func (KeepStalled) isEffect()      {}
func (ResumeStalled) isEffect()    {}
func (DropStalled) isEffect()      {}
func (StartRetryTimer) isEffect()  {}
func (StartStableTimer) isEffect() {}
func (StopStableTimer) isEffect()  {}
func (EndSession) isEffect()       {}
func (Disconnect) isEffect()       {}
