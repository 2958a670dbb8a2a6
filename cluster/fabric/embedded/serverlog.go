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
	"hawser/proto/support/wakeup"
)

// serverLog forwards the nats-server log to the node's log. Notices are logged at debug
// level, because they do not require any action.
type serverLog struct {
	log *conditions.Log
	// needsNoRoute reports whether an unreachable route is of no interest. It may be nil.
	needsNoRoute        func(address string) bool
	hasConfiguredRoutes bool
	closedRoutes        chan struct{} // see Server.closedRoutes; may be nil

	mu     sync.Mutex
	fatal  string                           // first fatal message, reported by Start
	routes map[string]*conditions.Condition // keyed by unreachable address; at most maxRoutes entries
	lagged time.Time                        // when the server last reported a lagging replica
}

var _ server.Logger = (*serverLog)(nil)

// Noticef logs at debug level, and reports a closed route.
func (l *serverLog) Noticef(format string, v ...any) {
	if isClosedRoute(format, v) {
		wakeup.Send(l.closedRoutes)
	}
	l.log.Debug("nats server", lazyLineAttr(format, v))
}

// harmless matches the warnings and errors of nats-server 2.15.2 that do not require any
// action. These messages occur whenever a clustered server starts or stops, and more often
// on a busy machine. If they are caused by a real fault, Ready and the stream checks report
// that fault.
var harmless = regexp.MustCompile(strings.Join([]string{
	`^Waiting for routing to be established`,
	`^JetStream (has not established contact|is not current) with (a|the) meta leader`,
	`^JetStream (is still recovering meta layer|meta layer is not running)`,
	// The passwords exist only in this process's memory.
	`^Plaintext passwords detected`,
	// TLS.Routes verifies them.
	`^TLS certificate chain and hostname of solicited routes will not be verified`,
	// A port check, or a server is stopping.
	`TLS route handshake error: .*(EOF|connection reset by peer|use of closed network connection)$`,
	`^Metalayer blocking snapshot`,
	// The server retries the snapshot, and forces it after five failures.
	`snapshot can not be installed while catchups running`,
	`^JetStream (initiating|timeout waiting for) meta leader transfer`,
	`^Did not receive signal for successful shutdown`,
	`has NO quorum, stalled`,
	`^Catchup for stream .* (stalled|will retry|was aborted|skipped|completed|resetting first)`,
	`^Retrying cluster placement`,
	`^JetStream cluster (detected stream remapping|could not replace peer)`, // the number of nodes has changed
	`has not been assigned, retrying`,
	`took too long: `,
	`(Readloop processing time|Producer was stalled for a total of)`,
	`fetch took `,
	` (read error|Error flushing): `, // a connection was closed
}, "|"))

// raftTrouble matches Raft log lines that indicate something more serious than an election
// or a lagging member.
var raftTrouble = regexp.MustCompile(`(?i)error|corrupt|invalid|could not (load|persist|parse)|misaligned`)

// lagging matches the result of the server's own health check if a replica is behind. The server runs
// that check while its replicas are still starting, and then once per hour.
var lagging = regexp.MustCompile(`^JetStream (stream|consumer) '.*' is not current: (group node unhealthy|stream catching up)$`)

// isFirstLag records that the health check has found a lagging replica, and reports whether the
// previous check found none.
func (l *serverLog) isFirstLag() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.lagged
	l.lagged = time.Now()
	return l.lagged.Sub(previous) > 90*time.Minute
}

// Warnf logs at warning level, or at debug level if the message is harmless.
func (l *serverLog) Warnf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	isRaftRoutine := strings.HasPrefix(text, "RAFT [") && !raftTrouble.MatchString(text)
	if harmless.MatchString(text) || isRaftRoutine || lagging.MatchString(text) && l.isFirstLag() {
		l.log.Debug("nats server", "line", text)
		return
	}
	l.logEvent(slog.LevelWarn, text)
}

// Errorf logs at error level, or at debug level if the message is harmless. Repeated
// failures to reach a peer are logged as one ongoing problem per route.
func (l *serverLog) Errorf(format string, v ...any) {
	if isClosedListener(v) { // expected after RefuseConnections
		time.Sleep(closedPortPause)
		return
	}
	text := fmt.Sprintf(format, v...)
	switch unreachable := unreachableRoute.FindStringSubmatch(text); {
	case unreachable != nil:
		l.reportUnreachable(unreachable[1])
	case routeRejected.MatchString(text):
		l.log.Event(slog.LevelError, routeRejectedMessage, routeRejectedMessage, "line", text)
	case routeWithoutTLS.MatchString(text):
		l.log.Event(slog.LevelWarn, routeWithoutTLSMessage, routeWithoutTLSMessage, "line", text)
	case strings.Contains(text, "TLS route handshake error") && !harmless.MatchString(text):
		l.log.Event(slog.LevelWarn, routeTLSFailedMessage, routeTLSFailedMessage, "line", text)
	case harmless.MatchString(text):
		l.log.Debug("nats server", "line", text)
	default:
		l.logEvent(slog.LevelError, text)
	}
}

// routeRejected matches the log lines for a route that fails to authenticate. It covers
// both the accepting server and the connecting server. In these lines, "rid" identifies a
// route, whereas "cid" identifies a client.
var routeRejected = regexp.MustCompile(`\brid:\d+ - (authentication error|Route Error 'Authorization Violation')`)

const routeRejectedMessage = "authentication between NATS cluster peers failed; " +
	"nats.user and nats.password (or nats.token) must match on all nodes"

// routeWithoutTLS matches the log line of a server that requires TLS when the other end of a
// route sends clear text.
var routeWithoutTLS = regexp.MustCompile(`TLS route handshake error: .*first record does not look like a TLS handshake`)

const (
	routeWithoutTLSMessage = "rejected a NATS route without TLS; " +
		"this is expected while other nodes still run with nats.tls set to accept, " +
		"but a node with nats.tls set to off cannot exchange messages with this node"
	routeTLSFailedMessage = "the TLS handshake of a NATS route failed"
)

// The digits pattern matches numbers in a log line. The numbers are removed so that lines
// about different connections or attempts are treated as the same event.
var digits = regexp.MustCompile(`[0-9]+`)

func (l *serverLog) logEvent(level slog.Level, text string) {
	l.log.Event(level, digits.ReplaceAllString(text, ""), "nats server", "line", text)
}

var (
	unreachableRoute = regexp.MustCompile(`^Error trying to connect to route \(attempt \d+\): (.*)`)
	dialAddress      = regexp.MustCompile(`^dial tcp (\S+):`)
)

const (
	// maxRoutes is the maximum number of unreachable routes that are tracked separately.
	maxRoutes = 64
	// routeGrace must exceed the time that a node takes to restart. routeQuiet must exceed
	// the pause between connection attempts.
	routeGrace = 30 * time.Second
	routeQuiet = 15 * time.Second
)

// reportUnreachable records a failed attempt to connect to a peer. Several attempts fail
// every second for as long as a configured peer is down.
func (l *serverLog) reportUnreachable(why string) {
	route := ""
	if m := dialAddress.FindStringSubmatch(why); m != nil {
		route = m[1]
	}
	if l.needsNoRoute != nil && l.needsNoRoute(route) {
		return
	}
	l.mu.Lock()
	c := l.routes[route]
	if c == nil {
		if l.routes == nil || len(l.routes) >= maxRoutes {
			l.routes = make(map[string]*conditions.Condition)
		}
		began := "NATS cluster peer unreachable"
		if l.hasConfiguredRoutes {
			began += "; if the peer is permanently gone, remove it from nats.routes"
		}
		c = l.log.New(conditions.Kind{Began: began,
			Over: "NATS cluster peer reachable again", Grace: routeGrace, Quiet: routeQuiet}, "route", route)
		l.routes[route] = c
	}
	l.mu.Unlock()
	c.Report(errors.New(why))
}

// Debugf logs at debug level. The server calls it only if debugging is enabled.
func (l *serverLog) Debugf(format string, v ...any) {
	l.log.Debug("nats server", lazyLineAttr(format, v))
}

// Tracef logs at debug level. The server calls it only if tracing is enabled.
func (l *serverLog) Tracef(format string, v ...any) {
	l.log.Debug("nats server", lazyLineAttr(format, v))
}

// lazyLineAttr returns an attribute that is formatted only if the record is actually logged.
func lazyLineAttr(format string, v []any) slog.Attr { return slog.Any("line", lazyLine{format, v}) }

type lazyLine struct {
	format string
	values []any
}

// LogValue implements slog.LogValuer.
func (l lazyLine) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf(l.format, l.values...)) }

// Fatalf records the first fatal message. It does not exit the process. Fatal errors occur
// only during startup, and Start returns them.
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
