package conditions

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// Log reports one node's persistent faults (conditions) and one-off events. Its methods are
// safe for concurrent use. They hold a lock while writing, so the slog.Handler must not
// call back into the Log.
type Log struct {
	out *slog.Logger
	*shared
}

// shared holds the state that a Log shares with all Logs derived from it by the With
// method.
type shared struct {
	mu        sync.Mutex // also guards every Condition
	heldUntil time.Time  // no grace period expires before this time; see Log.Hold
	closed    bool
	events    map[string]*Condition // log events by key; at most maxEvents entries
}

// maxEvents limits the number of distinct log events that are tracked to suppress repeats.
// The Raft and NATS libraries have a few hundred different messages.
const maxEvents = 512

// NewLog returns a Log that writes to out. If out is nil, all messages are discarded.
func NewLog(out *slog.Logger) *Log {
	if out == nil {
		out = slog.New(slog.DiscardHandler)
	}
	return &Log{out, &shared{events: make(map[string]*Condition)}}
}

// With returns a Log that adds attrs to every message. Calling Hold or Close on either l or
// the returned Log affects both.
func (l *Log) With(attrs ...any) *Log { return &Log{l.out.With(attrs...), l.shared} }

// Of returns l if it is not nil. Otherwise it returns a new Log that writes to out, which
// is useful for standalone components. The returned function closes the Log only if Of
// created it.
func Of(l *Log, out *slog.Logger) (log *Log, close func()) {
	if l != nil {
		return l, func() {}
	}
	l = NewLog(out)
	return l, l.Close
}

// Hold delays warnings for the duration d, because many dependencies are briefly
// unavailable while a node starts. It does not affect permanent errors or conditions that
// have no grace period. Hold never shortens a delay that is already in effect.
func (l *Log) Hold(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if until := time.Now().Add(d); until.After(l.heldUntil) {
		l.heldUntil = until
	}
}

// Held reports whether a call to Hold is currently delaying warnings.
func (l *Log) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.heldUntil)
}

// Close lowers all further messages to debug level. It is called at shutdown, when
// components are expected to lose their dependencies.
func (l *Log) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// Debug logs a message at debug level without taking the lock.
func (l *Log) Debug(message string, attrs ...any) { l.out.Debug(message, attrs...) }

// Info logs a message at info level.
func (l *Log) Info(message string, attrs ...any) { l.Log(slog.LevelInfo, message, attrs...) }

// Log writes a message on every call, without suppressing repeats. Use it for messages that
// establish the timeline of an incident.
func (l *Log) Log(level slog.Level, message string, attrs ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.write(level, message, attrs)
}

// Handler returns the underlying slog.Handler.
func (l *Log) Handler() slog.Handler { return l.out.Handler() }

// Enabled reports whether messages at the given level are logged.
func (l *Log) Enabled(level slog.Level) bool { return l.out.Enabled(context.Background(), level) }

// Warn logs an event at warning level and suppresses repeats. The message must be a
// constant or one of a small set of strings.
func (l *Log) Warn(message string, attrs ...any) { l.Event(slog.LevelWarn, message, message, attrs...) }

// Error is like Warn, but logs at error level.
func (l *Log) Error(message string, attrs ...any) {
	l.Event(slog.LevelError, message, message, attrs...)
}

// eventQuiet is how long a log event must go without repeating before it is treated as
// resolved.
const eventQuiet = time.Minute

// Event logs a message and treats later messages with the same key as repeats. It is
// intended for messages from third-party libraries, whose text can vary.
func (l *Log) Event(level slog.Level, key, message string, attrs ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.events[key]
	if c == nil {
		if len(l.events) >= maxEvents {
			clear(l.events)
		}
		c = l.New(Kind{Began: message, Level: level, Quiet: eventQuiet})
		c.event = true
		l.events[key] = c
	}
	c.report(time.Now(), nil, attrs)
}

// write logs a message. The caller must hold l.mu.
func (l *Log) write(level slog.Level, message string, attrs []any) {
	if l.closed {
		level = slog.LevelDebug
	}
	l.out.Log(context.Background(), level, message, attrs...)
}

// Detail returns a log attribute that is ignored when deciding whether two reports have the
// same cause. Use it for values that differ in every report, such as a request ID.
func Detail(key, value string) slog.Attr { return slog.Any(key, detail(value)) }

type detail string

// textOf combines a reported error and its log attributes into the text that is passed to
// causeOf.
func textOf(err error, attrs []any) string {
	var b strings.Builder
	for _, a := range attrs {
		if attr, ok := a.(slog.Attr); ok {
			a = attr.Value.Any()
		}
		if _, ok := a.(detail); ok {
			continue
		}
		fmt.Fprint(&b, a, " ")
	}
	if err != nil {
		b.WriteString(err.Error())
	}
	return b.String()
}
