package placement

import (
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"hawser/proto/support/conditions"
)

// routineMessages lists the warnings and errors of raft 1.8.0 that do not require any
// action. Some occur at every start or whenever a connection closes. The rest indicate that
// another voter is unreachable or has become the leader. The raft library logs such events
// several times per second, whereas the Group and the failure detector log each event once.
var routineMessages = map[string]bool{
	"Election timeout reached, restarting election":    true,
	"appendEntries rejected, sending older logs":       true,
	"clearing log suffix":                              true,
	"could not get configuration for stats":            true,
	"duplicate requestVote from":                       true,
	"failed to accept connection":                      true,
	"failed to appendEntries to":                       true,
	"failed to contact":                                true,
	"failed to contact quorum of nodes, stepping down": true,
	"failed to decode incoming command":                true,
	"failed to flush response":                         true,
	"failed to get previous log":                       true,
	"failed to heartbeat to":                           true,
	"failed to install snapshot":                       true,
	"failed to make requestVote RPC":                   true,
	"failed to pipeline appendEntries":                 true,
	"failed to receive whole snapshot":                 true,
	"failed to send snapshot to":                       true,
	"failed to start pipeline replication to":          true,
	"heartbeat timeout reached, not part of a stable configuration or a non-voter, not triggering a leader election": true,
	"heartbeat timeout reached, starting election":                                                                   true,
	"installSnapshot rejected to":                                                                                    true,
	"new leader elected, stepping down":                                                                              true,
	"no known peers, aborting election":                                                                              true,
	"not part of stable configuration, aborting election":                                                            true,
	"peer has newer term, stopping replication":                                                                      true,
	"previous log term mis-match":                                                                                    true,
	"skipping application of old log":                                                                                true,
	"target does not support pre-vote RPC, treating as granted":                                                      true,
	"unable to get address for server, using fallback address":                                                       true,
}

// isRoutine reports whether a raft log message is routine and does not require any action.
// Routine messages include rejected votes, which occur in most elections.
func isRoutine(msg string, args []any) bool {
	return routineMessages[msg] || strings.HasPrefix(msg, "rejecting vote request since") || strings.HasPrefix(msg, "rejecting pre-vote request since") ||
		msg == "failed to get log" && isLogNotFound(args)
}

// raftLog adapts the node's log to the hclog.Logger interface that raft uses. It lowers
// raft's Info messages to Debug, because the Group already logs leader and membership
// changes. Warnings and errors keep their level unless they are routine. Repeated messages
// are logged only once.
type raftLog struct {
	// Immutable.
	out     *conditions.Log
	name    string
	implied []any
}

var _ hclog.Logger = (*raftLog)(nil)

func newRaftLog(out *conditions.Log) *raftLog { return &raftLog{out: out, name: "raft"} }

// Log writes a message at the given level.
func (l *raftLog) Log(level hclog.Level, msg string, args ...any) {
	at := slogLevel(level)
	if isRoutine(msg, args) {
		at = slog.LevelDebug
	}
	if !l.out.Enabled(at) {
		return
	}
	attrs := append(toSlogAttrs(l.implied), toSlogAttrs(args)...)
	if text := l.name + ": " + msg; at >= slog.LevelWarn {
		l.out.Event(at, text, text, attrs...)
	} else {
		l.out.Log(at, text, attrs...)
	}
}

// isLogNotFound reports whether args contains raft.ErrLogNotFound. That error is normal
// when a follower needs a snapshot. It also occurs if a new leader has overwritten the
// entries being sent. It is safe to treat the error as routine, because raft panics if a
// required entry is missing.
func isLogNotFound(args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		err, ok := arg.(error)
		return ok && errors.Is(err, raft.ErrLogNotFound)
	})
}

// slogLevel converts an hclog level to a slog level, mapping Info to Debug.
func slogLevel(level hclog.Level) slog.Level {
	switch level {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Trace:
		return slog.LevelDebug - 4
	default:
		return slog.LevelDebug
	}
}

// toSlogAttrs converts hclog's alternating keys and values to slog attributes.
func toSlogAttrs(args []any) (attrs []any) {
	for i := 0; i+1 < len(args); i += 2 {
		key, value := fmt.Sprint(args[i]), args[i+1]
		if key == "error" {
			key = "err"
		}
		if format, ok := value.(hclog.Format); ok && len(format) > 0 {
			value = fmt.Sprintf(fmt.Sprint(format[0]), format[1:]...)
		}
		if err, ok := value.(error); ok && err != nil {
			value = err.Error()
		}
		attrs = append(attrs, slog.Any(key, value))
	}
	return attrs
}

// Trace logs a message below slog's Debug level.
func (l *raftLog) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

// Debug logs a message at the Debug level.
func (l *raftLog) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

// Info logs a message at the Debug level (see raftLog).
func (l *raftLog) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Warn logs a warning, suppressing repeats.
func (l *raftLog) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Error logs an error, suppressing repeats.
func (l *raftLog) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

// IsTrace reports whether Trace messages are logged.
func (l *raftLog) IsTrace() bool { return l.isEnabled(hclog.Trace) }

// IsDebug reports whether Debug messages are logged.
func (l *raftLog) IsDebug() bool { return l.isEnabled(hclog.Debug) }

// IsInfo reports whether Info messages are logged.
func (l *raftLog) IsInfo() bool { return l.isEnabled(hclog.Info) }

// IsWarn reports whether Warn messages are logged.
func (l *raftLog) IsWarn() bool { return l.isEnabled(hclog.Warn) }

// IsError reports whether Error messages are logged.
func (l *raftLog) IsError() bool { return l.isEnabled(hclog.Error) }

func (l *raftLog) isEnabled(level hclog.Level) bool {
	return l.out.Enabled(slogLevel(level))
}

// ImpliedArgs returns the arguments that were added by With.
func (l *raftLog) ImpliedArgs() []any { return l.implied }

// With returns a logger that adds args to every message.
func (l *raftLog) With(args ...any) hclog.Logger {
	with := *l
	with.implied = append(append([]any{}, l.implied...), args...)
	return &with
}

// Name returns the logger's name, which prefixes every message.
func (l *raftLog) Name() string { return l.name }

// Named returns a logger whose name is the current name followed by the given name.
func (l *raftLog) Named(name string) hclog.Logger { return l.ResetNamed(l.name + "." + name) }

// ResetNamed returns a logger with the given name.
func (l *raftLog) ResetNamed(name string) hclog.Logger {
	named := *l
	named.name = name
	return &named
}

// SetLevel does nothing, because the slog handler controls the level.
func (l *raftLog) SetLevel(hclog.Level) {}

// GetLevel returns hclog.NoLevel, because the slog handler controls the level.
func (l *raftLog) GetLevel() hclog.Level { return hclog.NoLevel }

// StandardLogger returns a standard logger that logs at the Debug level.
func (l *raftLog) StandardLogger(options *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(options), "", 0)
}

// StandardWriter returns a writer that logs each write as a Debug message.
func (l *raftLog) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return lineWriter{l} }

type lineWriter struct{ log *raftLog }

func (w lineWriter) Write(p []byte) (int, error) {
	w.log.Debug(string(p))
	return len(p), nil
}
