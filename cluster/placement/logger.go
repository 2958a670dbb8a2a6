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

// ordinary are lines of raft 1.8.0 at level warn or error that need no action. Some
// come with every start and every connection that ends. The others mean that another
// voter is away, or leads: the Group and the failure detector log that once, where raft
// logs it several times a second.
var ordinary = map[string]bool{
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

// isOrdinary also knows the refusals to vote, of which each election has some.
func isOrdinary(msg string, args []any) bool {
	return ordinary[msg] || strings.HasPrefix(msg, "rejecting vote request since") || strings.HasPrefix(msg, "rejecting pre-vote request since") ||
		msg == "failed to get log" && missing(args)
}

// raftLog writes raft's lines to the node's log. Raft's Info lines are Debug here: the
// changes of leader and of members that date an incident are written by the Group
// itself. Warnings and errors that are not ordinary keep their level, and are events,
// so that repeated ones are logged once.
type raftLog struct {
	// Immutable.
	out     *conditions.Log
	name    string
	implied []any
}

var _ hclog.Logger = (*raftLog)(nil)

func newRaftLog(out *conditions.Log) *raftLog { return &raftLog{out: out, name: "raft"} }

// Log writes one line.
func (l *raftLog) Log(level hclog.Level, msg string, args ...any) {
	at := slogLevel(level)
	if isOrdinary(msg, args) {
		at = slog.LevelDebug
	}
	if !l.out.Enabled(at) {
		return
	}
	attrs := append(attributes(l.implied), attributes(args)...)
	if text := l.name + ": " + msg; at >= slog.LevelWarn {
		l.out.Event(at, text, text, attrs...)
	} else {
		l.out.Log(at, text, attrs...)
	}
}

// missing reports whether an entry was not in the log. That is how raft finds
// out that it has to send a follower a snapshot, or that it leads no more and
// the new leader replaced what it was sending. Where an entry has to be there,
// raft ends by itself.
func missing(args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		err, ok := arg.(error)
		return ok && errors.Is(err, raft.ErrLogNotFound)
	})
}

// slogLevel lowers raft's Info, see raftLog.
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

// attributes turns hclog's alternating keys and values into slog's.
func attributes(args []any) (attrs []any) {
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

// Trace and the next four write a line at their level.
func (l *raftLog) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

// Debug is for what helps to find a fault of ours.
func (l *raftLog) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

// Info is lowered to slog's Debug.
func (l *raftLog) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Warn is an event.
func (l *raftLog) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Error is an event.
func (l *raftLog) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

// IsTrace and the next four report whether a line would be written.
func (l *raftLog) IsTrace() bool { return l.enabled(hclog.Trace) }

// IsDebug is about Debug.
func (l *raftLog) IsDebug() bool { return l.enabled(hclog.Debug) }

// IsInfo is about Info.
func (l *raftLog) IsInfo() bool { return l.enabled(hclog.Info) }

// IsWarn is about Warn.
func (l *raftLog) IsWarn() bool { return l.enabled(hclog.Warn) }

// IsError is about Error.
func (l *raftLog) IsError() bool { return l.enabled(hclog.Error) }

func (l *raftLog) enabled(level hclog.Level) bool {
	return l.out.Enabled(slogLevel(level))
}

// ImpliedArgs are those of With.
func (l *raftLog) ImpliedArgs() []any { return l.implied }

// With adds arguments to each line.
func (l *raftLog) With(args ...any) hclog.Logger {
	with := *l
	with.implied = append(append([]any{}, l.implied...), args...)
	return &with
}

// Name is in front of each line.
func (l *raftLog) Name() string { return l.name }

// Named adds to the name.
func (l *raftLog) Named(name string) hclog.Logger { return l.ResetNamed(l.name + "." + name) }

// ResetNamed replaces the name.
func (l *raftLog) ResetNamed(name string) hclog.Logger {
	named := *l
	named.name = name
	return &named
}

// SetLevel does nothing: slog's handler decides.
func (l *raftLog) SetLevel(hclog.Level) {}

// GetLevel is unknown here: slog's handler decides.
func (l *raftLog) GetLevel() hclog.Level { return hclog.NoLevel }

// StandardLogger writes lines at Debug.
func (l *raftLog) StandardLogger(options *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(options), "", 0)
}

// StandardWriter takes each write for a line.
func (l *raftLog) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return lineWriter{l} }

type lineWriter struct{ log *raftLog }

func (w lineWriter) Write(p []byte) (int, error) {
	w.log.Debug(string(p))
	return len(p), nil
}
