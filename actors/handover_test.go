package actors

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

func newPlainLineage(t testing.TB, change func(*Config)) *lineage {
	l := newLineage(t, func() *world { return newWorld(t, change) })
	l.w.broker.streams = map[string]*fakeStream{"kept": {epoch: "e"}}
	return l
}

// publish stores and delivers a publication on the channel "kept".
func (l *lineage) publish() {
	l.w.system.DeliverPublication("acme", l.w.broker.streams["kept"].publish("kept", 0))
}

func keptFrame(seq int) string {
	return fmt.Sprintf(`{"publication":{"channel":"kept","seq":%d,"data":%d}}`, seq, seq)
}

func TestHandoverIsInvisible(t *testing.T) {
	var journal *fakeJournal
	l := newLineage(t, func() (w *world) {
		w, journal = journaled(t)
		return w
	})
	l.w.broker.streams = map[string]*fakeStream{"kept": {epoch: "e"}}
	fast, slow := l.dial("ann", "kept", "live"), l.dial("bob", "kept")
	slow.allow(10)
	l.publish()
	l.handOver(l.publish)
	l.publish()
	l.w.system.Deliver("acme", "live", 0, []byte("0"))
	l.w.settle()
	slow.allow(math.MaxInt)
	fast.wants(keptFrame(1), keptFrame(2), keptFrame(3), `{"publication":{"channel":"live","data":0}}`)
	slow.wants(keptFrame(1), keptFrame(2), keptFrame(3))
	if got := l.w.system.DeliverUser("acme", "ann", []byte("1")); got != 1 || l.w.recorder.closedAll()+len(l.w.recorder.recovered) != 0 {
		t.Errorf("reached %d of ann's sessions, and recorded %v and %v", got, l.w.recorder.closed, l.w.recorder.recovered)
	}
	fast.conn.SocketClosed(cause.ClientClosed)
	journal.wants(t, "closed ann g1 client_closed")
}

// A process that gets no CPU time for a while must not give up its connections.
func TestExportOutlastsStall(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		l := newPlainLineage(t, nil)
		p := l.dial("ann", "kept")
		h := l.freeze()
		go p.conn.mailbox.Post(visit{run: func() { <-time.After(4 * visitTimeout) }}, (*connActor)(p.conn)) // virtual time
		synctest.Wait()
		state := l.export(h)
		l.replace(h)
		l.load(state)
		l.publish()
		l.w.settle()
		p.wants(keptFrame(1))
	})
}

func TestHandoverReportsGap(t *testing.T) {
	l := newPlainLineage(t, nil)
	l.publish()
	p := l.dial("ann", "kept")
	l.handOver(func() {
		l.publish()
		l.publish()
		l.w.broker.streams["kept"].trimmed = 2
	})
	l.publish()
	l.w.settle()
	p.wants(`{"subscribed":{"channel":"kept","recoverable":true,"position":{"incarnation":"e","seq":3}}}`, keptFrame(4))
}

// The publications during the pause cannot be recovered if the new rules remove the history.
func TestHandoverReportsRemovedHistory(t *testing.T) {
	l := newPlainLineage(t, nil)
	l.publish()
	p := l.dial("ann", "kept")
	l.handOver(func() { delete(l.w.broker.streams, "kept") })
	p.wants(`{"unsubscribed":{"channel":"kept","error":{"code":409,"message":"the channel's class has changed; subscribe again","temporary":true}}}`)
}

// If the new rules add history, the subscribers have no position from which to recover the
// publications during the pause.
func TestHandoverReportsAddedHistory(t *testing.T) {
	l := newLineage(t, func() *world {
		w, _ := newRelabeledWorld(t)
		if err := w.system.SetRules([]Rule{{Pattern: "kept", Subscribe: Allow}}); err != nil {
			t.Fatal(err)
		}
		return w
	})
	native, pusher := l.dial("ann", "kept"), l.attach(codec.Pusher)
	pusher.say(connectMessage(1, "", ""))
	pusher.exchange(subscribeMessage(2, "kept"))
	l.handOver(func() {
		l.w.broker.streams = map[string]*fakeStream{"kept": {epoch: "e"}}
		l.publish()
	})
	if !l.w.system.TakeGaps() {
		t.Error("no gap was recorded for the Pusher client")
	}
	l.publish()
	l.w.settle()
	const gap = `{"subscribed":{"channel":"kept","recoverable":true,"position":{"incarnation":"e","seq":1}}}`
	native.wants(gap, keptFrame(2))
}

func TestHandoverWithLatest(t *testing.T) {
	l := newPlainLineage(t, nil)
	l.publish()
	p, latest := l.dial("ann"), subscribeMessage(2, "kept")
	latest.GetSubscribe().Recover = "latest"
	p.exchange(latest)
	l.handOver(nil)
	p.wants()
	l.handOver(func() { l.publish(); l.publish() })
	p.wants(keptFrame(3))
}

func TestHandoverSharesFrames(t *testing.T) {
	l := newPlainLineage(t, nil)
	for range 50 {
		l.dial("", "kept", "live").allow(0)
	}
	l.w.system.Deliver("acme", "live", 0, []byte(`"`+strings.Repeat("x", 50_000)+`"`))
	h := l.freeze()
	state := l.export(h)
	l.replace(h)
	for range 10 {
		l.publish()
	}
	l.load(state)
	l.w.settle()
	if shards := len(l.w.system.shards); len(state) > 70_000 || l.w.broker.fetched > shards || int(l.w.encoded.Load()) > 10*shards {
		t.Errorf("the state has %d bytes, and recovery took %d fetches and %d encodings", len(state), l.w.broker.fetched, l.w.encoded.Load())
	}
	for _, p := range l.peers {
		if p.allow(math.MaxInt); len(p.take()) != 11 {
			t.Fatal("a client lacks publications")
		}
	}
}

func TestQuiesceWaitsForCommands(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann")
	p.say(rpcMessage(2, "shop.order", "1"))
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := l.w.system.Quiesce(canceled); err == nil || l.w.system.handover.Load() != nil {
		t.Fatalf("got %v, want an error and normal service", err)
	}
	result := make(chan *Handover)
	go func() {
		h, _ := l.w.system.quiesce(t.Context(), time.Hour, time.Hour) // an error shows as a nil result
		result <- h
	}()
	testkit.Eventually(t, "Quiesce begins", func() bool { return l.w.system.handover.Load() != nil })
	if _, err := l.w.system.Quiesce(t.Context()); err == nil {
		t.Error("two handovers run at once")
	}
	l.w.broker.requests[0].done([]byte("2"), nil)
	(<-result).Resume()
	p.wants(`{"id":2,"rpc":{"data":2}}`)
}

func TestQuiesceWaitsLongerForWrites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		l := newPlainLineage(t, nil)
		p := l.dial("ann")
		wantWait := func(want time.Duration) {
			t.Helper()
			began := time.Now()
			h, err := l.w.system.Quiesce(t.Context())
			if got := time.Since(began); err != nil || got != want {
				t.Fatalf("Quiesce returned %v after %v, want %v", err, got, want)
			}
			h.Resume()
		}
		p.say(rpcMessage(2, "shop.order", "1"))
		wantWait(settleTime)
		p.say(publishMessage(3, "kept", "1"))
		wantWait(WriteSettleTime)
		time.AfterFunc(time.Second, func() { l.w.broker.slowAcks[0](nil, nil) })
		wantWait(time.Second)
	})
}

func TestCommitUnblocksDeliveries(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann", "kept")
	h, delivered := l.freeze(), make(chan struct{})
	go func() {
		l.publish()
		close(delivered)
	}()
	h.Commit()
	<-delivered
	l.w.system.DeliverUser("acme", "ann", []byte("7"))
	state := l.export(h)
	l.replace(h)
	l.load(state)
	l.w.settle()
	p.wants(`{"direct":{"data":7}}`, keptFrame(1))
}

func TestHandoverWithCommandsInFlight(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann")
	p.say(rpcMessage(2, "shop.order", "1"), rpcMessage(3, "shop.order", "1"), publishMessage(4, "kept", "1"), publishMessage(0, "kept", "1"), refreshMessage(5, "later"))
	h := l.freeze()
	l.w.broker.requests[1].done([]byte("3"), nil)
	state := l.export(h)
	l.replace(h)
	l.load(state)
	l.w.auth.answer(ports.Identity{User: "ann"}, nil)
	got := p.take()
	for i, want := range []string{`{"id":3,"rpc"`, `{"id":2,"error":{"code":503`, `{"id":4,"error":{"code":503`, `{"id":5,"refreshed"`} {
		if len(got) != 4 || !strings.HasPrefix(got[i], want) {
			t.Fatalf("got %q, want %s at index %d of 4", got, want, i)
		}
	}
	if b := l.w.broker; len(b.requests)+len(b.published) > 0 {
		t.Errorf("commands were run twice: %v %v", b.requests, b.published)
	}
}

func TestHandoverWhileConnecting(t *testing.T) {
	l := newPlainLineage(t, nil)
	silent, early, verifying := l.attach(codec.JSON), l.attach(codec.JSON), l.attach(codec.JSON)
	verifying.say(connectMessage(7, "later", ""), subscribeMessage(8, "live"))
	l.w.tick(6 * time.Second)
	l.handOver(nil)
	l.w.auth.answer(ports.Identity{User: "ann"}, nil)
	wantPart(t, "connect after the handover", early.exchange(connectMessage(1, "bob", "")), `"user":"bob"`)
	if got := verifying.take(); len(got) != 2 || !strings.HasPrefix(got[0], `{"id":7,"connected"`) || !strings.HasPrefix(got[1], `{"id":8,"subscribed"`) {
		t.Errorf("got %q, want the responses to both commands", got)
	}
	l.w.tick(5 * time.Second)
	wantPart(t, "silent client", silent.got(), "close connect_timeout")
}

func TestHandoverClosesSessionThatWaitsForJournal(t *testing.T) {
	w, journal := journaled(t)
	journal.hold = true
	c := w.dial("ann")
	h, err := w.system.quiesce(t.Context(), 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Resume()
	if _, ok := h.Carry(c.conn); ok || w.recorder.closedBy(cause.Shutdown) != 1 {
		t.Errorf("carried: %v; got %s", ok, c.got())
	}
}

func TestHandoverDuringRPCLogin(t *testing.T) {
	l := newLineage(t, func() *world {
		w, _, _ := newLoginWorld(t)
		return w
	})
	p := l.dial("")
	id := p.conn.sessionID
	l.handOver(nil)
	wantPart(t, "command before the login", p.exchange(subscribeMessage(2, "live")), `"code":401`)
	wantPart(t, "login", p.exchange(rpcMessage(3, "login.ann", "1")), `{"id":3,"rpc"`)
	if got := l.w.system.UserOf("acme", id); got != "ann" {
		t.Errorf("got the user %q, want ann", got)
	}
}

func TestHandoverWhileClosing(t *testing.T) {
	l := newPlainLineage(t, nil)
	closing, late, replaced := l.dial("ann", "kept"), l.dial("bob", "kept"), l.dial("eve")
	closing.allow(3)
	closing.conn.Kick(cause.Forbidden, 0)
	h, kicked := l.freeze(), late.conn.sessionID
	l.w.system.KickSession("acme", kicked)
	l.w.system.HandleTakeover(ports.Takeover{Tenant: "acme", Session: replaced.conn.sessionID, Generation: 2, Since: math.MaxInt64, Node: "n2"})
	l.w.system.Block("acme", "joe", l.w.clock.Now().Add(time.Hour))
	state := l.export(h)
	l.replace(h)
	l.load(state)
	if got := l.w.system.NodeOf("acme", replaced.conn.sessionID); got != "n2" {
		t.Errorf("got the node %q for the session that has moved, want n2", got)
	}
	for p, code := range map[*peer]cause.Code{closing: cause.Forbidden, late: cause.Kicked, replaced: cause.Replaced} {
		p.allow(math.MaxInt)
		p.conn.SocketClosed(cause.PeerLost)
		if got := p.take(); len(got) != 2 || got[1] != "close "+code.String() || !p.socket.finished || l.w.recorder.closedBy(code) != 1 {
			t.Errorf("got %q, want one close with %v", got, code)
		}
	}
	if l.w.system.HasRecentSession("acme", kicked) {
		t.Error("the kicked session can be resumed")
	}
	wantPart(t, "blocked user", l.w.dial("joe").got(), "close forbidden")
}

func TestHandoverKeepsDeadlines(t *testing.T) {
	l := newPlainLineage(t, func(c *Config) { c.PingInterval, c.PongTimeout = 12*time.Second, 8*time.Second })
	peers := map[*peer]string{l.dial("ann expires=14s"): "14 token_expired", l.dial("bob"): "21 pong_timeout"}
	moving := l.dial("eve")
	moving.conn.Move(&clientv1.Move{WithinMs: 9000})
	l.w.settle()
	peers[moving] = "9 moved"
	for second := 1; second < 23; second++ {
		if second < 15 {
			l.handOver(nil)
		}
		l.w.tick(time.Second)
		for p, want := range peers {
			if _, code, closed := strings.Cut(p.got(), "close "); closed {
				if got := fmt.Sprint(second, " ", code); got != want || strings.Count(p.got(), "ping") > 1 {
					t.Errorf("got %q after %s, want %q", got, p.got(), want)
				}
				delete(peers, p)
			}
		}
	}
	if len(peers) > 0 {
		t.Errorf("still open: %v", peers)
	}
}

func TestHandoverKeepsRateLimits(t *testing.T) {
	l := newPlainLineage(t, func(c *Config) { c.RateMessages, c.RateBurst = 1, 3 })
	p := l.dial("ann")
	p.say(pingMessage(2), pingMessage(3))
	l.handOver(nil)
	wantPart(t, "command over the limit", p.exchange(pingMessage(4)), `{"id":4,"error":{"code":429`)
}

func TestHandoverKeepsLogin(t *testing.T) {
	var app *cookieApp
	l := newLineage(t, func() *world {
		w := newWorld(t, func(c *Config) { c.ConnectByApp, c.Rules = true, []Rule{{Pattern: ">", Subscribe: ByToken}} })
		app = &cookieApp{clock: w.clock, identity: ports.Identity{User: "ann", Subscribe: []string{"room.*"}, Private: []byte(`{"role":"chef"}`)}}
		w.system.decider = app
		return w
	})
	p := l.dial("")
	app.silent = true
	l.w.tick(7 * time.Second) // a renewal is in flight
	l.handOver(nil)
	if got := l.w.system.PrivateClaims(p.conn.sessionID); string(got) != `{"role":"chef"}` {
		t.Errorf("got the private claims %s", got)
	}
	wantPart(t, "granted channel", p.exchange(subscribeMessage(2, "room.1")), "subscribed")
	wantPart(t, "other channel", p.exchange(subscribeMessage(3, "hall")), `"code":403`)
	if l.w.tick(10 * time.Second); app.renewals != 2 || strings.Contains(p.got(), "close") {
		t.Errorf("after %d renewals: got %s", app.renewals, p.got())
	}
}

func TestHandoverAppliesNewRules(t *testing.T) {
	l := newLineage(t, func() *world {
		w, _ := newStateWorld(t, nil)
		return w
	})
	p := l.dial("ann", "live", "doc")
	l.handOver(func() {
		if err := l.w.system.SetRules([]Rule{{Pattern: "doc", Class: channelrule.State, Subscribe: Allow}}); err != nil {
			t.Fatal(err)
		}
	})
	l.w.system.Deliver("acme", "live", 0, []byte("0"))
	l.w.settle()
	p.wants(`{"unsubscribed":{"channel":"doc","error":{"code":409,"message":"the channel's class has changed; subscribe again","temporary":true}}}`,
		`{"publication":{"channel":"live","data":0}}`)
	wantPart(t, "new command", p.exchange(publishMessage(2, "live", "1")), `"code":404`)
}

func TestHandoverOfUnchangedState(t *testing.T) {
	var states *fakeStates
	l := newLineage(t, func() *world {
		w, f := newStateWorld(t, nil)
		if states != nil {
			f.channels, f.seq = states.channels, states.seq
		}
		states = f
		return w
	})
	states.write("state.a", setOp("a", "1"))
	p := l.dial("ann", "state.a")
	l.handOver(nil)
	p.wants()
	wantPart(t, "ephemeral keys", states.takeCalls(), "enter state.a")
	l.handOver(func() { states.write("state.a", setOp("b", "2")) })
	if got := p.got(); strings.Contains(got, "snapshot") || strings.Contains(got, `"key":"a"`) || !strings.Contains(got, `"key":"b"`) {
		t.Errorf("got %s, want only the change", got)
	}
}

func TestClientReplacesSubscriptionThatIsBeingRestored(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann")
	l.w.change(Change{Tenant: "acme", User: "ann", Subscribe: []string{"kept"}})
	l.w.settle()
	p.take()
	l.handOver(func() { l.w.broker.hold = true })
	p.say(subscribeSince(2, "kept", &clientv1.Position{Incarnation: "e"}))
	l.handOver(l.publish)
	p.wants(`{"id":2,"subscribed":{"channel":"kept","recoverable":true,"position":{"incarnation":"e"},"recovered":true}}`, keptFrame(1))
}

func TestHandoverDelaysPresenceEvents(t *testing.T) {
	var presence *fakePresence
	l := newLineage(t, func() (w *world) {
		w, presence = newRelabeledWorld(t)
		return w
	})
	native, pusher := l.dial("ann"), l.attach(codec.Pusher)
	native.exchange(attend(2, "open"))
	pusher.say(connectMessage(1, "", ""))
	pusher.subscribeWith("open", `{"user":"bob"}`)
	pusher.exchange(whoIs(3, "open"))
	presence.answer(nil, 0, nil)
	l.w.settle()
	pusher.take()
	l.handOver(func() { l.w.broker.hold = true })
	if got := presence.took(); got != "+ann open, +bob open" || presence.watched["open"] == 0 || len(presence.asked) != 1 {
		t.Errorf("got %q, the watches %v and %d requests for users", got, presence.watched, len(presence.asked))
	}
	l.w.system.PresenceChanged("acme", "open", []*clientv1.Member{member("e1")}, nil, nil)
	l.w.system.UsersChanged("acme", "open", []*clientv1.Member{{Session: "b2", User: "bob"}, {Session: "e1", User: "eve"}}, nil)
	l.w.broker.answerAll(nil)
	l.w.settle()
	l.w.tick(time.Second)
	native.wants(`{"join":{"channel":"open","member":{"session":"e1"}}}`)
	pusher.wants(`{"join":{"channel":"open","member":{"session":"e1","user":"eve"}}}`)
	l.w.close()
	presence.check(t)
}

func TestHandoverCountsMissedPresenceEvents(t *testing.T) {
	l := newLineage(t, func() (w *world) {
		w, _ = newRelabeledWorld(t)
		return w
	})
	l.dial("ann").exchange(attend(2, "open"))
	l.handOver(func() { l.w.broker.hold = true })
	for range maxDelayedPresence + 2 {
		l.w.system.PresenceChanged("acme", "open", []*clientv1.Member{member("e1")}, nil, nil)
	}
	l.w.settle()
	l.w.broker.answerAll(nil)
	l.w.settle()
	l.w.tick(time.Second)
	if missed, received := l.w.recorder.dropped[ports.DropRestoring], len(l.peers[0].take()); missed != maxDelayedPresence+1 || received != 1 {
		t.Errorf("%d events were counted as missed and %d were received, want %d and 1", missed, received, maxDelayedPresence+1)
	}
}

func TestHandoverEndsDegradation(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann")
	l.w.system.SetDegraded(true, "nats")
	l.w.settle()
	l.handOver(func() { l.w.system.SetDegraded(true, "nats") })
	l.handOver(nil)
	if got := p.take(); len(got) != 2 || !strings.Contains(got[0], "nats") || !slices.Equal(got[1:], []string{string(l.w.system.degradeNotices.recovered[0].Bytes())}) {
		t.Errorf("got %q, want one notice of each kind", got)
	}
}

// BenchmarkHandover measures both sides of a handover of 18,000 connections. Each has a shared
// channel with history, a channel of its own and a queued frame.
func BenchmarkHandover(b *testing.B) {
	l := newPlainLineage(b, nil)
	for i := range 18_000 {
		p := l.attach(codec.JSON)
		p.say(connectMessage(1, fmt.Sprint("user", i), ""), subscribeMessage(2, "kept"), subscribeMessage(3, fmt.Sprint("own", i)))
	}
	restored := func() bool { return l.w.system.rejoins.count.Load() == 0 }
	var exporting, importing, restoring time.Duration
	var state []byte
	for b.Loop() {
		l.w.settle()
		began := time.Now()
		h := l.freeze()
		l.w.system.Deliver("acme", "kept", 0, []byte("0"))
		state = l.export(h)
		exporting += time.Since(began)
		l.replace(h)
		l.publish()
		heap()
		began = time.Now()
		l.load(state)
		importing += time.Since(began)
		testkit.Eventually(b, "all subscriptions are restored", restored)
		restoring += time.Since(began)
	}
	for unit, total := range map[string]time.Duration{"export-ms": exporting, "import-ms": importing, "restored-ms": restoring} {
		b.ReportMetric(total.Seconds()*1000/float64(b.N), unit)
	}
	b.ReportMetric(float64(len(state))/float64(len(l.peers)), "B/conn")
	b.ReportMetric(0, "ns/op") // includes the test's own work
}
