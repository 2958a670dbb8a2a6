package embedded

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/conditions"
)

// serverLog sends nats-server's lines to the node's log. Its notices are debug
// lines here: they need no action.
type serverLog struct {
	log *conditions.Log

	mu     sync.Mutex
	fatal  string                           // the first, for Start
	routes map[string]*conditions.Condition // by the address that does not answer; at most maxRoutes
}

var _ server.Logger = (*serverLog)(nil)

// Noticef logs at level debug.
func (l *serverLog) Noticef(format string, v ...any) { l.log.Debug("nats server", line(format, v)) }

// ordinary are lines at level warn or error of nats-server 2.15.2 that need no
// action: each start and stop in a cluster has some, and a busy machine more.
// Where they are signs of a fault, Ready and the streams' conditions say so.
var ordinary = regexp.MustCompile(strings.Join([]string{
	`^Waiting for routing to be established`,
	`^JetStream (has not established contact|is not current) with (a|the) meta leader`,
	`^JetStream (is still recovering meta layer|meta layer is not running)`,
	`^Plaintext passwords detected`, // they are in this process only
	`^Metalayer blocking snapshot`,
	`^JetStream (initiating|timeout waiting for) meta leader transfer`,
	`^Did not receive signal for successful shutdown`,
	`has NO quorum, stalled`,
	`^Catchup for stream .* (stalled|will retry|was aborted|skipped|completed|resetting first)`,
	`^Retrying cluster placement`,
	`has not been assigned, retrying`,
	`took too long: `,
	`(Readloop processing time|Producer was stalled for a total of)`,
	`fetch took `,
	` (read error|Error flushing): `, // a connection that ends
}, "|"))

// raftTrouble is what a line of a Raft group has that is about more than an
// election or a member that lags.
var raftTrouble = regexp.MustCompile(`(?i)error|corrupt|invalid|could not (load|persist|parse)|misaligned`)

// Warnf logs at level warn what is not ordinary.
func (l *serverLog) Warnf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	if ordinary.MatchString(text) || strings.HasPrefix(text, "RAFT [") && !raftTrouble.MatchString(text) {
		l.log.Debug("nats server", "line", text)
		return
	}
	l.event(slog.LevelWarn, text)
}

// Errorf logs at level error what is not ordinary. A server of the cluster that
// cannot be reached is a condition.
func (l *serverLog) Errorf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	switch unreachable := unreachableRoute.FindStringSubmatch(text); {
	case unreachable != nil:
		l.unreachable(unreachable[1])
	case ordinary.MatchString(text):
		l.log.Debug("nats server", "line", text)
	default:
		l.event(slog.LevelError, text)
	}
}

// digits are all that differs in lines about different connections and tries.
var digits = regexp.MustCompile(`[0-9]+`)

func (l *serverLog) event(level slog.Level, text string) {
	l.log.Event(level, digits.ReplaceAllString(text, ""), "nats server", "line", text)
}

var (
	unreachableRoute = regexp.MustCompile(`^Error trying to connect to route \(attempt \d+\): (.*)`)
	dialed           = regexp.MustCompile(`^dial tcp (\S+):`)
)

const (
	// maxRoutes bounds the servers that have a condition of their own.
	maxRoutes = 64
	// routeGrace is more than a restart of a node takes, and routeQuiet than the
	// pause between two tries.
	routeGrace = 30 * time.Second
	routeQuiet = 15 * time.Second
)

// unreachable takes a try to connect to another server that failed: there are
// some each second, for as long as it is away and its route configured.
func (l *serverLog) unreachable(why string) {
	route := ""
	if m := dialed.FindStringSubmatch(why); m != nil {
		route = m[1]
	}
	l.mu.Lock()
	c := l.routes[route]
	if c == nil {
		if l.routes == nil || len(l.routes) >= maxRoutes {
			l.routes = make(map[string]*conditions.Condition)
		}
		c = l.log.New(conditions.Kind{Began: "a NATS server of the cluster is away; if it is gone for good, take it out of nats.routes",
			Over: "the NATS server is back", Grace: routeGrace, Quiet: routeQuiet}, "route", route)
		l.routes[route] = c
	}
	l.mu.Unlock()
	c.Report(errors.New(why))
}

// Debugf logs at level debug; the server calls it only where debugging is on.
func (l *serverLog) Debugf(format string, v ...any) { l.log.Debug("nats server", line(format, v)) }

// Tracef logs at level debug; the server calls it only where debugging is on.
func (l *serverLog) Tracef(format string, v ...any) { l.log.Debug("nats server", line(format, v)) }

// line is an attribute that is formatted only when the line is written.
func line(format string, v []any) slog.Attr { return slog.Any("line", lazyLine{format, v}) }

type lazyLine struct {
	format string
	values []any
}

// LogValue implements slog.LogValuer.
func (l lazyLine) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf(l.format, l.values...)) }

// Fatalf remembers the first line. It does not end the process: only a start
// is fatal, and Start returns it.
func (l *serverLog) Fatalf(format string, v ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fatal == "" {
		l.fatal = fmt.Sprintf(format, v...)
	}
}

func (l *serverLog) firstFatal() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fatal
}
