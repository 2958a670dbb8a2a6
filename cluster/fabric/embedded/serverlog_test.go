package embedded

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// TestServerLog verifies that routine cluster startup messages are not logged as warnings,
// but messages that need an operator's attention are.
func TestServerLog(t *testing.T) {
	var text bytes.Buffer
	l := &serverLog{log: conditions.NewLog(slog.New(slog.NewTextHandler(&text, nil)))}
	for _, line := range []string{
		"Waiting for routing to be established...",
		"JetStream has not established contact with a meta leader",
		"JetStream is not current with the meta leader",
		"JetStream stream '$G > HW_hw_all' is not current: group node unhealthy",
		"JetStream is still recovering meta layer",
		"JetStream meta layer is not running",
		"Plaintext passwords detected, use nkeys or bcrypt",
		"Metalayer blocking snapshot took 0.018s (streams: 2, consumers: 0, compacted: 2.37 KB)",
		"Error snapshotting JetStream cluster state: raft: snapshot can not be installed while catchups running",
		"RAFT [yrzKKRBu - _meta_] Falling behind in health check, commit 9 != applied 2",
		`Internal subscription on "$JS.API.STREAM.INFO.*" took too long: 2.3s`,
		"JetStream cluster stream '$G > HW_hw_all' has NO quorum, stalled",
	} {
		l.Warnf("%s", line)
	}
	l.Errorf("%s",
		"127.0.0.1:6222 - rid:8 - Error flushing: writev tcp 127.0.0.1:50166->127.0.0.1:6222: writev: broken pipe")
	l.Noticef("Server is ready")
	if text.Len() > 0 {
		t.Errorf("got %s, want nothing at info", &text)
	}
	for _, want := range []string{
		"RAFT [yrzKKRBu - _meta_] Error storing entry to WAL: no space left on device",
		"JetStream stream '$G > HW_hw_all' is not current: group node unhealthy", // the second check in a row
		"JetStream resource limits exceeded for server",
	} {
		l.Warnf("%s", want)
		if !strings.Contains(text.String(), `level=WARN msg="nats server" line="`+want) {
			t.Errorf("got %s, want a warning of %s", &text, want)
		}
	}
	before := text.Len()
	for id := range 100 {
		l.Errorf("127.0.0.1:%d - cid:%d - authentication error", 40000+id, id)
	}
	if lines := strings.Count(text.String()[before:], "\n"); lines != 1 {
		t.Errorf("got %d lines of 100 errors alike, want 1", lines)
	}
}

// TestRouteAuthenticationAdvice verifies that a route with the wrong password is logged once
// with advice, and that a client with the wrong password does not trigger that advice.
func TestRouteAuthenticationAdvice(t *testing.T) {
	for line, want := range map[string]int{
		`127.0.0.1:4%03d - rid:29 - authentication error - User "hawser"`:  1,
		`127.0.0.1:4%03d - rid:29 - Route Error 'Authorization Violation'`: 1,
		`127.0.0.1:4%03d - cid:29 - authentication error - User "hawser"`:  0,
	} {
		var text bytes.Buffer
		l := &serverLog{log: conditions.NewLog(slog.New(slog.NewTextHandler(&text, nil)))}
		for port := range 100 {
			l.Errorf(line, port)
		}
		if got := strings.Count(text.String(), "nats.password (or nats.token) must match on all nodes"); got != want {
			t.Errorf("%s: got the advice %d times, want %d:\n%s", line, got, want, &text)
		}
	}
}

// TestRouteToNobody verifies that an unreachable peer does not flood the log. NATS dials
// the peer four times per second for as long as its route is configured.
func TestRouteToNobody(t *testing.T) {
	var text bytes.Buffer
	testkit.Bubble(t, func(t *testing.T) {
		l := &serverLog{log: conditions.NewLog(slog.New(slog.NewTextHandler(&text, nil)))}
		away := func(route string, d time.Duration) {
			for attempt := range int(4 * d / time.Second) {
				l.Errorf("Error trying to connect to route (attempt %v): %v",
					attempt, "dial tcp "+route+": connect: connection refused")
				<-time.After(time.Second / 4)
			}
		}
		away("10.0.0.2:6222", 20*time.Second) // simulates a restart
		away("10.0.0.3:6222", 59*time.Minute)
		away("10.0.0.2:6222", time.Minute)
		<-time.After(time.Minute)
	})
	var got []string
	for line := range strings.Lines(text.String()) {
		_, rest, _ := strings.Cut(line, "level=")
		level, _, _ := strings.Cut(rest, " ")
		_, route, _ := strings.Cut(rest, "route=")
		route, _, _ = strings.Cut(route, " ")
		got = append(got, level+" "+route)
	}
	want := "WARN 10.0.0.3:6222, INFO 10.0.0.3:6222, WARN 10.0.0.2:6222, INFO 10.0.0.2:6222"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %s\nwant lines %s", &text, want)
	}
}

func TestUnreachableRouteAdvice(t *testing.T) {
	for _, isConfigured := range []bool{false, true} {
		var text bytes.Buffer
		testkit.Bubble(t, func(*testing.T) {
			l := &serverLog{
				log:                 conditions.NewLog(slog.New(slog.NewTextHandler(&text, nil))),
				needsNoRoute:        func(address string) bool { return address == "10.0.0.4:6222" },
				hasConfiguredRoutes: isConfigured,
			}
			for range 60 {
				for _, host := range []string{"10.0.0.2", "10.0.0.4"} {
					l.Errorf(
						"Error trying to connect to route (attempt 1): dial tcp %s:6222: connect: connection refused",
						host)
				}
				<-time.After(time.Second)
			}
			<-time.After(time.Minute)
		})
		got := text.String()
		if !strings.Contains(got, "10.0.0.2") || strings.Contains(got, "10.0.0.4") ||
			strings.Contains(got, "nats.routes") != isConfigured {
			t.Errorf("with configured routes %v: got %s", isConfigured, got)
		}
	}
}
