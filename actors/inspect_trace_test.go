package actors

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"hawser/actors/ports"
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
// These lines are not logged at info level.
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

// shown collects trace events.
type shown struct {
	mu  sync.Mutex
	all []string
}

func (s *shown) take(h ports.TraceEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	line := h.Kind
	if h.Channel != "" {
		line += " " + h.Channel
	}
	if h.User != "" {
		line += " by " + h.User
	}
	s.all = append(s.all, line)
}

func (s *shown) lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(slices.Values(s.all)) // events from a shard and an actor may arrive in any order
}

// TestFollow verifies that the live trace of a user or a channel contains only the events
// of that user or channel.
func TestFollow(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards = 1 })
	ann, room := new(shown), new(shown)
	w.system.SetLiveTraces([]ports.LiveTrace{{TraceTarget: ports.TraceTarget{Tenant: "acme", User: "ann"}, Emit: ann.take}, {TraceTarget: ports.TraceTarget{Tenant: "acme", Channel: "room"}, Emit: room.take},
		{TraceTarget: ports.TraceTarget{Tenant: "rival", User: "ann"}, Emit: func(h ports.TraceEvent) { t.Errorf("another tenant sees %+v", h) }}})
	c := w.dial("ann").subscribe("room")
	other := w.dial("bob").subscribe("room").subscribe("side")
	w.deliver("room", 1, 1)
	w.deliver("side", 1, 1)
	c.conn.Kick(cause.Kicked, 0)
	w.settle()
	if got, want := strings.Join(ann.lines(), ", "), "client accepted by ann, connection closed by ann, delivered room by ann, left room by ann, subscribed room by ann"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := strings.Join(room.lines(), ", "), "delivered room, left room by ann, subscribed room by ann, subscribed room by bob"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	w.system.SetLiveTraces(nil)
	w.attach(codec.JSON)
	other.conn.Kick(cause.Kicked, 0)
	w.settle()
	if got := len(ann.lines()) + len(room.lines()); got != 9 {
		t.Errorf("got %d happenings, want none after the end", got)
	}
}

// TestFollowShowsRefusals verifies that a channel's live trace reports a publication as
// published only if it was accepted. Rejections by the broker and by the backend appear in
// the trace too.
func TestFollowShowsRefusals(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Rules = []Rule{{Pattern: "room", Subscribe: ByApp, Publish: ByApp, PublishTo: ToChannel}}
	})
	w.system.decider = fakeApp{}
	room := new(shown)
	w.system.SetLiveTraces([]ports.LiveTrace{{TraceTarget: ports.TraceTarget{Tenant: "acme", Channel: "room"}, Emit: room.take}})
	w.dial("ann").say(publishMessage(2, "room", "1"))
	w.settle()
	w.broker.publishErr = errFake503
	w.dial("bob").say(publishMessage(2, "room", "2"))
	w.settle()
	w.system.decider = noDecider{}
	w.dial("eve").say(publishMessage(2, "room", "3"))
	w.settle()
	if got, want := strings.Join(room.lines(), ", "), "command refused room by bob, command refused room by eve, published room by ann"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestFate verifies that a node reports how many clients received a publication for as long
// as the publication is in memory.
func TestFate(t *testing.T) {
	w := newWorld(t, nil)
	stream := w.stream("room")
	w.dial("ann").subscribe("room")
	w.dial("bob").subscribe("room")
	w.publish("room", 1)
	w.settle()
	last := stream.position().Seq
	if f := w.system.DeliveryStatsOf("acme", "room", last); !f.Known || f.Reached != 2 || f.Missed != 0 {
		t.Errorf("got %+v, want that both got it", f)
	}
	if f := w.system.DeliveryStatsOf("acme", "room", last+1); f.Known {
		t.Errorf("got %+v of a publication that never was", f)
	}
	if f := w.system.DeliveryStatsOf("acme", "other", last); f.Known {
		t.Errorf("got %+v of a channel without subscribers", f)
	}
}
