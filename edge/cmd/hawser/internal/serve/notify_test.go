package serve

import (
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
)

// systemd is a fake systemd notification socket.
type systemd struct{ conn *net.UnixConn }

func listenNotify(t *testing.T) (s systemd, environ string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil { // keeps a failing test from hanging
		t.Fatal(err)
	}
	return systemd{conn}, "NOTIFY_SOCKET=" + path
}

// want reads datagrams until one starts with the given message. It returns the earlier
// messages.
func (s systemd) want(t *testing.T, message string) (before []string) {
	t.Helper()
	for {
		b := make([]byte, 4096)
		n, err := s.conn.Read(b)
		if err != nil {
			t.Fatalf("%s did not come, only %q: %v", message, before, err)
		}
		text := string(b[:n])
		if strings.HasPrefix(text, message) {
			return before
		}
		before = append(before, text)
	}
}

func TestSupervisorIsTold(t *testing.T) {
	s, environ := listenNotify(t)
	r := start(t, []string{environ}, "serve", anonymous)
	close(r.node.started)
	s.want(t, "READY=1\nSTATUS=Serving clients on 127.0.0.1:1")
	r.Signals <- syscall.SIGHUP
	<-r.node.reloads
	if before := s.want(t, "RELOADING=1"); len(before) > 0 {
		t.Errorf("before the reload: %q", before)
	}
	s.want(t, "READY=1")
	r.Signals <- syscall.SIGTERM
	s.want(t, "STOPPING=1")
	<-r.node.draining
	r.Signals <- syscall.SIGHUP
	<-r.node.reloads
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
	after := findSupervisor([]string{environ}, slog.New(slog.DiscardHandler))
	defer after.close()
	after.send("END")
	if before := s.want(t, "END"); len(before) > 0 {
		t.Errorf("a reload while draining said %q: READY=1 would take STOPPING=1 back", before)
	}
}

func TestWatchdogIsFed(t *testing.T) {
	s, environ := listenNotify(t)
	r := start(t, []string{environ, "WATCHDOG_USEC=4000"}, "serve", anonymous)
	for range 3 {
		s.want(t, "WATCHDOG=1")
	}
	close(r.node.started)
	s.want(t, "READY=1")
	s.want(t, "WATCHDOG=1")
	r.Signals <- syscall.SIGTERM
	s.want(t, "STOPPING=1")
	s.want(t, "WATCHDOG=1") // watchdog notifications continue during a drain
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}

// hung is a server that reports that it is stuck.
type hung struct{ *fakeNode }

func (hung) Alive() error { return errors.New("stuck") }

func TestWatchdogOfHungNode(t *testing.T) {
	s, environ := listenNotify(t)
	boss := findSupervisor([]string{environ}, slog.New(slog.DiscardHandler))
	defer boss.close()
	boss.notifyWatchdog(hung{newFakeNode()})
	if before := s.want(t, "STATUS=Unresponsive: stuck"); len(before) > 0 {
		t.Errorf("got %q, want no sign of life", before)
	}
	boss.notifyWatchdog(newFakeNode())
	s.want(t, "WATCHDOG=1")
}

func TestWatchdogEvery(t *testing.T) {
	for environ, want := range map[string]time.Duration{
		"":                                      0,
		"WATCHDOG_USEC=30000000":                15 * time.Second,
		"WATCHDOG_USEC=30000000 WATCHDOG_PID=7": 15 * time.Second,
		"WATCHDOG_USEC=30000000 WATCHDOG_PID=8": 0, // the watchdog belongs to the parent process
		"WATCHDOG_USEC=-1":                      0,
		"WATCHDOG_USEC=x":                       0,
		"WATCHDOG_USEC=1":                       time.Millisecond,
	} {
		if got := watchdogEvery(strings.Fields(environ), 7); got != want {
			t.Errorf("%s: got %v, want %v", environ, got, want)
		}
	}
}

// TestSupervisorIsGone verifies that an unreachable notification socket is logged once and
// does not stop the node from serving.
func TestSupervisorIsGone(t *testing.T) {
	r := start(t, []string{"NOTIFY_SOCKET=" + filepath.Join(t.TempDir(), "nobody")}, "serve", anonymous)
	r.LogLine(t, "cannot connect to the systemd notification socket")
	close(r.node.started)
	r.Signals <- syscall.SIGTERM
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}

	var logged strings.Builder
	s, environ := listenNotify(t)
	boss := findSupervisor([]string{environ}, slog.New(slog.NewTextHandler(&logged, nil)))
	defer boss.close()
	s.conn.Close()
	boss.notifyStopping()
	boss.notifyWatchdog(newFakeNode())
	if n := strings.Count(logged.String(), "cannot send notification to systemd"); n != 1 {
		t.Errorf("said %d times, want once: %s", n, logged.String())
	}
}

// TestUnderSystemd verifies that the main process of a service is distinguished from a
// process that only inherited systemd's variables, for example through a shell.
func TestUnderSystemd(t *testing.T) {
	for _, test := range []struct {
		environ string
		want    bool
	}{
		{"", false},
		{"INVOCATION_ID=1 SYSTEMD_EXEC_PID=7", true},
		{"INVOCATION_ID=1 SYSTEMD_EXEC_PID=8 NOTIFY_SOCKET=/run/x", false},
		{"INVOCATION_ID=1 NOTIFY_SOCKET=/run/x", true}, // systemd before version 248
		{"INVOCATION_ID=1", false},
	} {
		if got := underSystemd(strings.Fields(test.environ), 7); got != test.want {
			t.Errorf("%q: got %v, want %v", test.environ, got, test.want)
		}
	}
}

func TestOnlyProgressExtendsStart(t *testing.T) {
	s, environ := listenNotify(t)
	boss := findSupervisor([]string{environ}, slog.New(slog.DiscardHandler))
	defer boss.close()
	for _, total := range []uint64{5 << 20, 5 << 20, 5<<20 + minProgressBytes/2, 5<<20 + minProgressBytes} {
		boss.notifyProgress(total)
	}
	boss.notifyReady(newFakeNode())
	if before := s.want(t, "READY=1"); len(before) != 1 || !strings.HasSuffix(before[0], "read 5 MiB") || boss.startTicks() != nil {
		t.Errorf("got %q, want one extension, and none after the start", before)
	}
}
