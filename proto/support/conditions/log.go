package conditions

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// Log writes the conditions and events of one node. Its methods may be called
// from any goroutine. They write while they hold its lock, so a slog.Handler
// must not report anything.
type Log struct {
	out *slog.Logger
	*shared
}

// shared is what a Log has in common with those of With.
type shared struct {
	mu     sync.Mutex // also guards every Condition
	held   time.Time  // no grace ends before
	closed bool
	events map[string]*Condition // by key; at most maxEvents
}

// maxEvents bounds the events that are remembered. Raft and NATS have some
// hundreds.
const maxEvents = 512

// NewLog writes to out until Close. A nil out discards all lines.
func NewLog(out *slog.Logger) *Log {
	if out == nil {
		out = slog.New(slog.DiscardHandler)
	}
	return &Log{out, &shared{events: make(map[string]*Condition)}}
}

// With has attrs in each line. Hold and Close of either are of both.
func (l *Log) With(attrs ...any) *Log { return &Log{l.out.With(attrs...), l.shared} }

// Of is l, or a new Log where it is nil, as for a part that stands alone. close
// closes only the new one.
func Of(l *Log, out *slog.Logger) (log *Log, close func()) {
	if l != nil {
		return l, func() {}
	}
	l = NewLog(out)
	return l, l.Close
}

// Hold keeps back the warnings of all conditions for d, but of permanent ones:
// the node starts, and much is not there yet. It never shortens an earlier
// Hold.
func (l *Log) Hold(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if until := time.Now().Add(d); until.After(l.held) {
		l.held = until
	}
}

// Held reports whether a Hold lasts.
func (l *Log) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.held)
}

// Close logs everything from now on at level debug: the process ends, and its
// parts are expected to miss each other.
func (l *Log) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// Debug writes a line. It does not wait for others.
func (l *Log) Debug(message string, attrs ...any) { l.out.Debug(message, attrs...) }

// Info writes a line.
func (l *Log) Info(message string, attrs ...any) { l.Log(slog.LevelInfo, message, attrs...) }

// Log writes a line each time that it is called: for what dates an incident.
func (l *Log) Log(level slog.Level, message string, attrs ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.write(level, message, attrs)
}

// Handler is where the lines go.
func (l *Log) Handler() slog.Handler { return l.out.Handler() }

// Enabled reports whether lines of a level are written.
func (l *Log) Enabled(level slog.Level) bool { return l.out.Enabled(context.Background(), level) }

// Warn writes an event. message is constant, or one of few.
func (l *Log) Warn(message string, attrs ...any) { l.Event(slog.LevelWarn, message, message, attrs...) }

// Error is like Warn.
func (l *Log) Error(message string, attrs ...any) {
	l.Event(slog.LevelError, message, message, attrs...)
}

// eventQuiet is how long an event has to stay away to be over.
const eventQuiet = time.Minute

// Event is for the lines of others, where one message stands for many: events
// with one key are the same.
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

// write is called with the lock.
func (l *Log) write(level slog.Level, message string, attrs []any) {
	if l.closed {
		level = slog.LevelDebug
	}
	l.out.Log(context.Background(), level, message, attrs...)
}

// Detail is an attribute that differs each time, such as the id of a request: it
// makes no new cause.
func Detail(key, value string) slog.Attr { return slog.Any(key, detail(value)) }

type detail string

// textOf returns the text of a report, for causeOf.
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
