package actors

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// addRefusal returns the value of Deps.EndsHold. Call it before any client connects.
func (w *world) addRefusal() *atomic.Bool {
	refuses := new(atomic.Bool)
	w.system.endsHold = refuses.Load
	return refuses
}

func TestLongHoldRefusesCommands(t *testing.T) {
	w := newWorld(t, nil)
	holds, refuses := w.addGate(), w.addRefusal()
	c := w.dialQuiet("ann")
	c.say(rpcMessage(2, "shop.order", "1"))
	holds.Store(true)
	w.broker.requests[0].done([]byte(`"later"`), nil)
	c.say(publishMessage(3, "news", "1"))
	refuses.Store(true)
	c.say(rpcMessage(4, "shop.order", "1"))
	w.tick(time.Second)
	c.say(historyMessage(5, &clientv1.GetHistory{Channel: "news"}), whoIs(6, "room"), subscribeSince(7, "news", nil))
	c.conn.send(session.Issued{Messages: messages(publishMessage(8, "news", "2"))})
	c.say(pingMessage(9))
	w.settle()
	got := c.got()
	if strings.Count(got, `"error":{"code":503`) != 6 || !strings.Contains(got, `{"id":9,"pong"`) || strings.Contains(got, "later") {
		t.Errorf("got %s, want six refusals and a pong", got)
	}
	if held := w.system.Stats().HeldBytes; held != 0 {
		t.Errorf("%d bytes of commands are still held", held)
	}

	refuses.Store(false)
	w.openGate(holds)
	w.wantPublished()
	if got := c.got(); len(w.broker.requests) != 1 || !strings.Contains(got, "later") {
		t.Errorf("got %d RPCs and %s, want only the earlier RPC and its response", len(w.broker.requests), got)
	}
}

func TestLongHoldRefusesLogins(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.ConnectByApp = true })
	w.system.decider = &cookieApp{clock: w.clock, identity: ports.Identity{User: "ann"}}
	holds, refuses := w.addGate(), w.addRefusal()
	holds.Store(true)
	waiting, late := w.attach(codec.JSON), w.attach(codec.JSON)
	connect := &clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{}}}
	waiting.say(connect)
	var rawErr error
	w.system.Approve("acme", ports.Handshake{}, func(_ *session.Approval, err error) { rawErr = err })
	if rawErr != errBehind {
		t.Errorf("a raw login: got %v", rawErr)
	}
	refuses.Store(true)
	late.say(connect)
	w.tick(time.Second)
	for _, c := range []*client{waiting, late} {
		if got := c.got(); !strings.Contains(got, "overload") || strings.Contains(got, `"connected"`) {
			t.Errorf("got %s, want a temporary refusal", got)
		}
	}
}

func TestHoldPostponesRenewal(t *testing.T) {
	for _, isLasting := range []bool{false, true} {
		w := newWorld(t, func(c *Config) { c.ConnectByApp = true })
		app := &cookieApp{clock: w.clock, identity: ports.Identity{User: "ann"}}
		w.system.decider = app
		holds, refuses := w.addGate(), w.addRefusal()
		w.dial("")
		holds.Store(true)
		refuses.Store(isLasting)
		w.tick(10 * time.Second)
		if hasExpired := w.recorder.closedBy(cause.TokenExpired) == 1; app.renewals != 0 || hasExpired != isLasting {
			t.Errorf("lasting: %v, got %d renewals, expired: %v", isLasting, app.renewals, hasExpired)
		}
		refuses.Store(false)
		w.openGate(holds)
		if w.tick(time.Second); (app.renewals == 0) != isLasting {
			t.Errorf("lasting: %v, got %d renewals after the hold", isLasting, app.renewals)
		}
	}
}

// countingApp is a Decider that counts its decisions.
type countingApp struct {
	cookieApp
	decisions atomic.Int32
}

func (a *countingApp) Decide(_ ports.DecisionRequest, done func([]byte, error)) {
	a.decisions.Add(1)
	done(nil, nil)
}

func TestHoldPostponesSubscribeHook(t *testing.T) {
	w := newWorld(t, nil)
	app := new(countingApp)
	w.system.decider = app
	holds := w.addGate()
	c := w.dialQuiet("ann")
	holds.Store(true)
	c.conn.send(rawTask{run: func() { c.conn.askHookAgain(session.AskHookAgain{Channel: "doc"}) }, passesGate: true})
	w.tick(time.Second)
	during := app.decisions.Load()
	if w.openGate(holds); during != 0 || app.decisions.Load() != 1 {
		t.Errorf("got %d requests during the hold and %d in all, want 0 and 1", during, app.decisions.Load())
	}
}
