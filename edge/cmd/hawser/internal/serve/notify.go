package serve

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
)

// supervisor sends notifications to systemd for a service with Type=notify. As described in
// sd_notify(3), each notification is one datagram to the socket in NOTIFY_SOCKET. A nil
// *supervisor does not send anything.
//
// A supervisor does not start any goroutines and is used only by service.run.
type supervisor struct {
	// Immutable after findSupervisor.
	conn     *net.UnixConn
	log      *slog.Logger
	watchdog *time.Ticker // nil unless the unit sets WatchdogSec

	// Owned by service.run.
	starting  *time.Ticker // nil once READY has been sent
	bytesRead uint64       // at the last call of notifyProgress
	stopped   bool         // whether the STOPPING notification has been sent to systemd
	failed    bool         // whether a failure to send a notification has been logged
}

// livenessReporter is a server that can detect that it is stuck.
type livenessReporter interface {
	// Alive returns an error if the process is stuck and should be restarted.
	Alive() error
}

// findSupervisor connects to NOTIFY_SOCKET. It returns nil if the variable is not set. An
// unreachable socket is logged but is not fatal, because the node can serve without it and
// systemd reports the missing notification.
func findSupervisor(environ []string, log *slog.Logger) *supervisor {
	path := command.Getenv(environ, "NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"}) // a leading @ denotes an abstract socket
	if err != nil {
		log.Error("cannot connect to the systemd notification socket", "err", err)
		return nil
	}
	s := &supervisor{conn: conn, log: log, starting: time.NewTicker(progressInterval)}
	if every := watchdogEvery(environ, os.Getpid()); every > 0 {
		s.watchdog = time.NewTicker(every)
	}
	return s
}

// watchdogEvery returns half of the systemd watchdog timeout, as sd_watchdog_enabled(3)
// recommends. It returns 0 if the watchdog is disabled or applies to another process.
func watchdogEvery(environ []string, pid int) time.Duration {
	if owner := command.Getenv(environ, "WATCHDOG_PID"); owner != "" && owner != strconv.Itoa(pid) {
		return 0
	}
	micros, err := strconv.ParseInt(command.Getenv(environ, "WATCHDOG_USEC"), 10, 64)
	if err != nil || micros <= 0 {
		return 0
	}
	return max(time.Duration(micros)*time.Microsecond/2, time.Millisecond)
}

// underSystemd reports whether this process is the main process of a systemd service. It
// checks SYSTEMD_EXEC_PID (see systemd.exec(5)), because child processes inherit the other
// systemd variables. Versions of systemd before 248 do not set SYSTEMD_EXEC_PID, so the
// function falls back to NOTIFY_SOCKET.
func underSystemd(environ []string, pid int) bool {
	if main := command.Getenv(environ, "SYSTEMD_EXEC_PID"); main != "" {
		return main == strconv.Itoa(pid)
	}
	return command.Getenv(environ, "INVOCATION_ID") != "" && command.Getenv(environ, "NOTIFY_SOCKET") != ""
}

// watchdogTicks returns a channel that fires when a watchdog notification is due. It
// returns nil if there is no watchdog.
func (s *supervisor) watchdogTicks() <-chan time.Time {
	if s == nil || s.watchdog == nil {
		return nil
	}
	return s.watchdog.C
}

// notifyWatchdog sends a watchdog notification unless the server is stuck. Without the
// notification, systemd sends SIGABRT, records the stack traces in its journal, and
// restarts the process.
func (s *supervisor) notifyWatchdog(n server) {
	if a, ok := n.(livenessReporter); ok {
		if err := a.Alive(); err != nil {
			s.send("STATUS=Unresponsive: " + err.Error())
			return
		}
	}
	s.send("WATCHDOG=1")
}

// A start makes progress if the process reads minProgressBytes within progressInterval. Opening
// the streams takes most of a slow start, and a node that only waits or retries reads far less.
const (
	progressInterval = 2 * time.Second
	minProgressBytes = 128 << 10
	startExtension   = 90 * time.Second // TimeoutStartSec in hawser.service
)

// startTicks returns a channel that fires when notifyProgress is due, or nil after the start.
func (s *supervisor) startTicks() <-chan time.Time {
	if s == nil || s.starting == nil {
		return nil
	}
	return s.starting.C
}

// notifyProgress extends the start timeout if the start makes progress. Otherwise, systemd would
// kill a node with a large store during every start. The argument is the total that the process has read.
func (s *supervisor) notifyProgress(bytesRead uint64) {
	if bytesRead >= s.bytesRead+minProgressBytes {
		s.send(fmt.Sprint("EXTEND_TIMEOUT_USEC=", startExtension.Microseconds()), fmt.Sprintf("STATUS=Starting: read %d MiB", bytesRead>>20))
	}
	s.bytesRead = bytesRead
}

func (s *supervisor) endStart() {
	if s.starting != nil {
		s.starting.Stop()
		s.starting = nil
	}
}

// notifyReady notifies systemd that the node is listening, unless the node is already stopping.
// Full readiness is reported on /readyz.
func (s *supervisor) notifyReady(n server) {
	if s != nil && !s.stopped {
		s.endStart()
		a := n.Addrs()
		s.send("READY=1", fmt.Sprintf("STATUS=Serving clients on %s, admin on %s", a.Edge, a.Admin))
	}
}

func (s *supervisor) notifyReloading() {
	if s != nil && !s.stopped {
		s.send("RELOADING=1", "STATUS=Reloading the configuration")
	}
}

// notifyPause reports that the node pauses for an upgrade, or that the same binary resumes. After
// an upgrade, the new binary sends READY.
func (s *supervisor) notifyPause(n server, paused bool) {
	switch {
	case !paused:
		s.notifyReady(n)
	case s != nil && !s.stopped:
		s.send("RELOADING=1", "STATUS=Upgrading in place")
	}
}

func (s *supervisor) notifyStopping() {
	if s != nil {
		s.stopped = true
		s.endStart()
		s.send("STOPPING=1", "STATUS=Draining: moving clients to other nodes")
	}
}

// send sends one datagram. It gives up if the socket's buffer stays full, so that an
// unresponsive systemd cannot block a drain.
func (s *supervisor) send(lines ...string) {
	_ = s.conn.SetWriteDeadline(time.Now().Add(sendTimeout)) // any error is reported by the write that follows
	if _, err := s.conn.Write([]byte(strings.Join(lines, "\n"))); err != nil && !s.failed {
		s.failed = true
		s.log.Error("cannot send notification to systemd", "message", lines[0], "err", err)
	}
}

// sendTimeout is the write timeout for one notification.
const sendTimeout = 100 * time.Millisecond

func (s *supervisor) close() {
	if s == nil {
		return
	}
	s.endStart()
	if s.watchdog != nil {
		s.watchdog.Stop()
	}
	_ = s.conn.Close() // there is no buffered data to lose
}
