package conditions

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hawser/tests/testkit"
)

var errLeader = errors.New("no leader")

// story runs a test in virtual time and returns the log messages at info level and above.
// Each line starts with the elapsed time as minutes:seconds.
func story(t *testing.T, tell func(l *Log)) string {
	t.Helper()
	var out bytes.Buffer
	testkit.Bubble(t, func(t *testing.T) {
		begin := time.Now()
		log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key != slog.TimeKey {
				return a
			}
			at := a.Value.Time().Sub(begin).Round(time.Second)
			return slog.String("at", fmt.Sprintf("%02d:%02d", at/time.Minute, at%time.Minute/time.Second))
		}}))
		l := NewLog(log)
		tell(l)
		l.mu.Lock() // keep leftover timers from affecting the next test
		defer l.mu.Unlock()
		l.closed = true
	})
	return strings.TrimSpace(out.String())
}

// pass advances the time by d and calls the given function once per second, if it is not
// nil.
func pass(d time.Duration, what func()) {
	for range d / time.Second {
		if what != nil {
			what()
		}
		<-time.After(time.Second)
		synctest.Wait()
	}
}

func TestStories(t *testing.T) {
	stream := Kind{Began: "stream is not usable", Grace: DefaultGrace}
	link := Kind{Began: "nats is away", Over: "nats is back", Brief: "nats was away for a moment", Grace: DefaultGrace}
	for name, test := range map[string]struct {
		tell func(l *Log)
		want string
	}{
		"heals in time": {func(l *Log) {
			c := l.New(stream)
			pass(9*time.Second, func() { c.Report(errLeader) })
			c.Report(nil)
			pass(time.Minute, nil)
		}, ``},
		"lasts": {func(l *Log) {
			c := l.New(stream, "stream", "a")
			pass(2*time.Minute, func() { c.Report(errLeader) })
			c.Report(nil)
			c.Report(nil)
		}, `
at=00:10 level=WARN msg="stream is not usable" stream=a err="no leader" lasted=10s
at=02:00 level=INFO msg="resolved: stream is not usable" stream=a lasted=2m0s`},
		"is reported once": {func(l *Log) {
			l.New(stream).Report(errLeader)
			pass(3*time.Hour, nil)
		}, `
at=00:10 level=WARN msg="stream is not usable" err="no leader" lasted=10s`},
		"another cause, and time and count are none": {func(l *Log) {
			c, n := l.New(stream), 0
			pass(time.Minute, func() {
				n++
				c.Report(fmt.Errorf("certificate has expired: current time %s, try %d in %v", time.Now().Format(time.RFC3339), n, time.Duration(n)*time.Millisecond))
			})
			c.Report(errors.New("node-2 is away"))
			c.Report(errors.New("node-3 is away"))
			c.Report(errors.New("node-2 is away"))
		}, `
at=00:10 level=WARN msg="stream is not usable" err="certificate has expired: current time 2000-01-01T00:00:09Z, try 10 in 10ms" lasted=10s
at=01:00 level=WARN msg="stream is not usable" err="node-2 is away" lasted=1m0s
at=01:00 level=WARN msg="stream is not usable" err="node-3 is away" lasted=1m0s`},
		"a permanent error": {func(l *Log) {
			l.Hold(time.Minute)
			l.New(stream).Report(fmt.Errorf("join: %w", Permanent(errors.New("bad token"))))
		}, `
at=00:00 level=WARN msg="stream is not usable" err="join: bad token"`},
		"a start": {func(l *Log) {
			l.Hold(time.Minute)
			l.Hold(time.Second)
			short, long := l.New(stream, "stream", "short"), l.New(stream, "stream", "long")
			pass(58*time.Second, func() { short.Report(errLeader); long.Report(errLeader) })
			short.Report(nil)
			pass(time.Minute, func() { long.Report(errLeader) })
		}, `
at=01:00 level=WARN msg="stream is not usable" stream=long err="no leader" lasted=1m0s`},
		"a stop": {func(l *Log) {
			c := l.New(stream)
			pass(time.Minute, func() { c.Report(errLeader) })
			l.Close()
			c.Report(nil)
			l.Error("connection refused")
			l.Info("no leader")
		}, `
at=00:10 level=WARN msg="stream is not usable" err="no leader" lasted=10s`},
		"brief": {func(l *Log) {
			c := l.New(link)
			c.Report(errLeader)
			pass(2*time.Second, nil)
			c.Report(nil)
		}, `
at=00:02 level=INFO msg="nats was away for a moment" lasted=2s err="no leader"`},
		"comes and goes": {func(l *Log) {
			c := l.New(link)
			for range 60 {
				c.Report(errLeader)
				pass(2*time.Second, nil)
				c.Report(nil)
				pass(28*time.Second, nil)
			}
			pass(time.Hour, nil)
		}, `
at=00:02 level=INFO msg="nats was away for a moment" lasted=2s err="no leader"
at=00:32 level=INFO msg="nats was away for a moment" lasted=2s err="no leader"
at=01:02 level=INFO msg="nats was away for a moment" lasted=2s err="no leader"
at=01:30 level=WARN msg="nats is away" err="no leader"
at=49:32 level=INFO msg="nats is back" lasted=28m2s`},
		"nobody says that it is over": {func(l *Log) {
			c := l.New(Kind{Began: "no route", Grace: 30 * time.Second, Quiet: 15 * time.Second})
			pass(25*time.Second, func() { c.Report(errLeader) })
			pass(time.Minute, nil)
			pass(45*time.Second, func() { c.Report(errLeader) })
			pass(time.Minute, nil)
		}, `
at=01:55 level=WARN msg="no route" err="no leader" lasted=30s
at=02:24 level=INFO msg="resolved: no route" lasted=44s`},
		"an event": {func(l *Log) {
			l.Warn("disk is slow", "took", "3s")
			pass(time.Hour, nil)
			l.Warn("disk is slow", "took", "4s")
		}, `
at=00:00 level=WARN msg="disk is slow" took=3s
at=60:00 level=WARN msg="disk is slow" took=4s`},
		"a part that knows only slog": {func(l *Log) {
			log := l.Slog().With("part", "auth")
			pass(2*time.Minute, func() { log.Warn("key set not fetched", "err", errLeader) })
			log.Info("one line")
			log.Info("one line")
			pass(2*time.Minute, nil)
			l.Close()
			log.Warn("neighbour is away")
			log.Error("actor failed")
		}, `
at=00:00 level=WARN msg="key set not fetched" part=auth err="no leader"
at=02:00 level=INFO msg="one line" part=auth
at=02:00 level=INFO msg="one line" part=auth
at=02:59 level=INFO msg="resolved: key set not fetched" part=auth lasted=1m59s times=120
at=04:00 level=ERROR msg="actor failed" part=auth`},
		"details are no causes": {func(l *Log) {
			pass(30*time.Second, func() { l.Warn("refused", Detail("request", time.Now().String()), "remote", "10.0.0.9:4711") })
		}, `
at=00:00 level=WARN msg=refused request="2000-01-01 00:00:00 +0000 UTC" remote=10.0.0.9:4711`},
		"an event without end": {func(l *Log) {
			pass(70*time.Minute, func() { l.Error("no route", "to", "10.0.0.2:6222") })
			l.Error("no route", "to", "10.0.0.3:6222")
			pass(2*time.Minute, nil)
		}, `
at=00:00 level=ERROR msg="no route" to=10.0.0.2:6222
at=60:00 level=ERROR msg="no route" to=10.0.0.2:6222 lasted=1h0m0s times=3601
at=70:00 level=ERROR msg="no route" to=10.0.0.3:6222 lasted=1h10m0s times=4201
at=71:00 level=INFO msg="resolved: no route" lasted=1h10m0s times=4201`},
	} {
		t.Run(name, func(t *testing.T) {
			if got, want := story(t, test.tell), strings.TrimSpace(test.want); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// TestFewLines verifies that the number of log lines is limited even if every report has a
// different cause. The last line must mention the limit.
func TestFewLines(t *testing.T) {
	got := story(t, func(l *Log) {
		c, n := l.New(Kind{Began: "odd"}), 0
		pass(30*time.Minute, func() { n++; c.Report(fmt.Errorf("id x%d", n)) })
	})
	if lines := strings.Split(got, "\n"); len(lines) != maxCauses || !strings.Contains(lines[maxCauses-1], "note=") {
		t.Errorf("got %d lines, want %d, the last with a note:\n%s", len(lines), maxCauses, got)
	}
}

func TestCauseOf(t *testing.T) {
	for text, want := range map[string]string{
		"node-2 at 10.0.0.2:8070: 17 tries in 2m3.5s":                      "node-2 at 10.0.0.2: # tries in #",
		"read tcp 127.0.0.1:41234->127.0.0.1:8070: connection reset":       "read tcp 127.0.0.1->127.0.0.1: connection reset",
		"x509: current time 2026-12-20T04:22:19Z is after 2026-12-19":      "x509: current time # is after #",
		"localhost:4222 - cid:17 - authentication error":                   "localhost - cid - authentication error",
		"stream HW_hw_all does not answer":                                 "stream HW_hw_all does not answer",
		"Error trying to connect to route (attempt 17): dial 10.0.0.2:622": "Error trying to connect to route (attempt #): dial 10.0.0.2",
	} {
		if got := causeOf(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// TestBound verifies that the number of tracked events is limited.
func TestBound(t *testing.T) {
	l := NewLog(slog.New(slog.DiscardHandler))
	for i := range 3 * maxEvents {
		l.Warn(strings.Repeat("x", i))
	}
	if len(l.events) > maxEvents {
		t.Errorf("%d messages remembered, want at most %d", len(l.events), maxEvents)
	}
}
