// Package conditions logs faults that last. The log of a healthy node stays quiet, a
// lasting fault does not repeat its line each second, and each fault has a line when
// it is over.
//
// # Vocabulary
//
//   - Condition: something that is wrong and can last, such as a stream without a
//     leader. The code that checks it reports the error as often as is convenient, and
//     nil when all is well.
//   - Grace: how long a condition may last before it is worth a warning. Faults that
//     end sooner belong to a start, or to the restart of another node.
//   - Cause: the reported text without the parts that always change, such as times and
//     counts. A condition has one line for each cause, and again each hour.
//   - Permanent: an error that waiting does not mend. It has no grace.
//   - Hold: the time after a start in which every grace is at least as long.
//   - Event: a line that is complete by itself, from Log.Warn and Log.Error. When the
//     same event repeats it becomes a condition, which is over when it stops.
//
// # What the log gets
//
//	WARN stream is not usable err=… lasted=12s
//	INFO over: stream is not usable lasted=2m10s
//
// A condition that comes and goes stays one warning until it has been well for a
// while: see calmAfterFlaps.
//
// # Goroutines
//
// None. A condition that is not well, or not yet over, has a timer, which runs for a
// moment on a goroutine of its own. After Log.Close none logs anything.
package conditions
