// Package conditions logs persistent faults without flooding the log. A healthy node logs
// nothing. A persistent fault is logged when it begins and again when it is resolved.
//
// # Terms
//
//   - Condition: a fault that can persist, such as a JetStream stream without a leader. The
//     caller may report the error any number of times. It reports nil once the fault has
//     cleared.
//   - Grace period: how long a condition must last before a warning is logged. Shorter
//     faults are expected while this node or another node restarts.
//   - Cause: the reported text without its variable parts, such as times and counts. Each
//     cause of a condition is logged at most once per hour.
//   - Permanent error: an error that will not clear on its own. It is logged without a
//     grace period.
//   - Hold: a period after startup. Grace periods do not expire during the hold.
//   - Event: a standalone message from Log.Warn or Log.Error. A repeating event is treated
//     as a condition, which is resolved when the repetition stops.
//
// # Output
//
//	WARN stream is not usable err=… lasted=12s
//	INFO resolved: stream is not usable lasted=2m10s
//
// A flapping condition is treated as a single fault until it has been clear for
// flapCooldown.
//
// # Goroutines
//
// The package does not start any long-running goroutines.
// An active condition may have a timer, whose
// callback runs briefly in its own goroutine. After Log.Close, conditions are logged only
// at debug level.
package conditions
