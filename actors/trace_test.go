package actors

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// logLines is a log buffer that tests can read.
type logLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// take returns the lines written since the last call.
func (l *logLines) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

// TestDebugLines verifies that a debug line is logged for each accepted, rejected or closed
// connection and for each rejected command. The lines must not contain data or tokens.
// Nothing is logged at info level.
func TestDebugLines(t *testing.T) {
	log, level := new(logLines), new(slog.LevelVar)
	w := newWorld(t, func(c *Config) { c.Rules = []Rule{{Pattern: "open", Subscribe: Allow}} })
	w.system.log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: level}))
	publish := &clientv1.ClientMessage{Id: 7, Body: &clientv1.ClientMessage_Publish{
		Publish: &clientv1.Publish{Channel: "open", Data: []byte(`"a secret"`)}}}
	for _, on := range []bool{true, false} {
		level.Set(slog.LevelInfo)
		if on {
			level.Set(slog.LevelDebug)
		}
		c := w.dial("ann")
		wantLine(t, log, on, "client accepted", "tenant=acme", "session="+c.conn.sessionID, "user=ann", "remote=192.0.2.1")
		w.attach(codec.JSON).say(connectMessage(1, "ann", ""), subscribeMessage(2, "early"))
		if text := log.take(); on != strings.Contains(text, "command=subscribe channel=early code=404") {
			t.Errorf("debug %v: got %q for a command that came with connect", on, text)
		}
		c.say(publish)
		wantLine(t, log, on, "command refused", "command=publish", "channel=open", "code=403", `publishing to channel \"open\" is not allowed: the channel's rule`)
		c.subscribe("closed")
		wantLine(t, log, on, "command refused", "command=subscribe", "channel=closed", "code=404")
		c.subscribe("open")
		wantLine(t, log, false)
		c.conn.Kick(cause.Kicked, 0)
		wantLine(t, log, on, "connection closed", "cause=kicked", "ended_by=operator", "user=ann")
		w.attach(codec.JSON).say(connectMessage(1, "bad", ""))
		wantLine(t, log, on, "token refused", "remote=192.0.2.1", "bad token")
	}
}

// wantLine checks that the first log line contains all the given words. If want is false,
// it checks that nothing was logged.
func wantLine(t *testing.T, log *logLines, want bool, words ...string) {
	t.Helper()
	text := log.take()
	if strings.Contains(text, "secret") {
		t.Errorf("data of a client in the log: %s", text)
	}
	if !want {
		if text != "" {
			t.Errorf("got %s, want nothing", text)
		}
		return
	}
	line, _, _ := strings.Cut(text, "\n")
	for _, word := range words {
		if !strings.Contains(line, word) {
			t.Errorf("got %q, want %q in it", line, word)
		}
	}
}
