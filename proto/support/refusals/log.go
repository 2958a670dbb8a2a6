// Package refusals tells the operator why clients are refused, without letting clients flood the log.
//
// One rule applies to handshakes, logins and commands: the first refusal with a given cause is
// logged, and then at most one per hour. The level is info, because a public port always has
// visitors that must be refused. [NewLogFor] applies the rule to other senders. The package starts no
// goroutines and does not read the clock.
package refusals

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
)

const (
	// Message is the message of every logged refusal of a client.
	Message = "client refused"
	// Interval is how long further refusals with the same cause are omitted.
	Interval = time.Hour
	// MaxCauses limits the lines for one kind per Interval, because clients can influence the cause.
	MaxCauses = 20

	maxKinds     = 1024 // more than the callers have
	maxTextBytes = 400  // of each attribute
)

// Refusal describes why a client was refused.
type Refusal struct {
	// Reason and Scope form the kind of the refusal. Both must come from a small, fixed set. Reason is
	// logged. Scope, such as a protocol and a command, is optional and is not logged.
	Reason, Scope string
	// Problem says what was wrong, and Advice what to do about it. Advice is empty if Problem includes
	// the remedy. The two texts form the cause, without the numbers and the quoted parts of Problem.
	Problem, Advice string
	// Subject distinguishes causes that have the same texts, such as two origins. It is not logged.
	Subject string
}

// Log applies the package's rule. It is safe for concurrent use.
type Log struct {
	// Immutable.
	write             func(message string, attrs ...any)
	message, overflow string

	mu    sync.Mutex
	kinds map[kind]*recent // guarded by mu; at most maxKinds entries
}

type kind struct{ reason, scope string }

// recent holds what has been logged about one kind within the last Interval.
type recent struct {
	lines      []line    // oldest first; at most MaxCauses
	overflowed time.Time // when the log last said that it omits causes
}

type line struct {
	cause uint64
	at    time.Time
}

// NewLog returns a Log that writes to out.
func NewLog(out *slog.Logger) *Log { return NewLogFor(Message, "clients are refused", out.Info) }

// NewLogFor returns a Log that passes each refusal to write with the given message. The plural says the same of many
// refusals, and begins the line about omitted causes.
func NewLogFor(message, plural string, write func(message string, attrs ...any)) *Log {
	return &Log{
		write:    write,
		message:  message,
		overflow: plural + " with too many different causes; omitting further causes for up to an hour",
		kinds:    make(map[kind]*recent),
	}
}

// Record logs r unless its cause has been logged recently. Only then does it call details, which
// returns further attributes as pairs of a name and a value. Empty values are omitted. Callers must
// not pass credentials, query strings or text that an application has written.
func (l *Log) Record(now time.Time, r Refusal, details func() []string) {
	switch isDue, overflows := l.admit(now, kind{r.Reason, r.Scope}, causeOf(r)); {
	case overflows:
		l.write(l.overflow, "reason", r.Reason, "logged", MaxCauses)
	case isDue:
		pairs := append([]string{"reason", r.Reason, "err", r.Problem, "advice", r.Advice}, details()...)
		l.write(l.message, attrsOf(pairs)...)
	}
}

// admit reports whether a cause must be logged, or whether the log must say that it omits causes.
func (l *Log) admit(now time.Time, k kind, cause uint64) (isDue, overflows bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.kinds[k]
	if r == nil {
		if len(l.kinds) == maxKinds {
			return false, false
		}
		r = new(recent)
		l.kinds[k] = r
	}
	r.lines = slices.DeleteFunc(r.lines, func(old line) bool { return now.Sub(old.at) >= Interval })
	switch {
	case slices.ContainsFunc(r.lines, func(old line) bool { return old.cause == cause }):
	case len(r.lines) < MaxCauses:
		r.lines, isDue = append(r.lines, line{cause, now}), true
	case now.Sub(r.overflowed) >= Interval:
		r.overflowed, overflows = now, true
	}
	return isDue, overflows
}

// causeOf returns a hash (FNV-1a) of the cause. It skips the parts of the problem that vary from client
// to client, which are quoted text, and numbers with their units.
func causeOf(r Refusal) uint64 {
	hash := uint64(14695981039346656037)
	add := func(b byte) { hash = (hash ^ uint64(b)) * 1099511628211 }
	inQuotes, inNumber := false, false
	for i := 0; i < len(r.Problem); i++ {
		b := r.Problem[i]
		inNumber = b >= '0' && b <= '9' || inNumber && b >= 'a' && b <= 'z'
		switch {
		case b == '"':
			inQuotes = !inQuotes
		case inQuotes && b == '\\':
			i++
		case !inQuotes && !inNumber:
			add(b)
		}
	}
	for _, text := range [...]string{r.Advice, r.Subject} {
		add(0)
		for i := range len(text) {
			add(text[i])
		}
	}
	return hash
}

func attrsOf(pairs []string) (attrs []any) {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			attrs = append(attrs, slog.String(pair[0], clean(pair[1])))
		}
	}
	return attrs
}

// credentials matches JWTs, API keys and long random strings. A client can send them in the wrong
// place, such as a path or the name of a channel.
var credentials = regexp.MustCompile(`eyJ[\w.=-]{8,}|hwk_[\w-]+|[A-Za-z0-9]{32,}`)

// clean returns a short form of text that has no credentials and cannot control a terminal.
func clean(text string) string {
	text = credentials.ReplaceAllLiteralString(text, "[redacted]")
	if len(text) > maxTextBytes {
		text = text[:maxTextBytes] + "…"
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
