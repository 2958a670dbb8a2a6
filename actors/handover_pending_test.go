package actors

import (
	"math"
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

func TestAnsweredCommandsAreNotOutstanding(t *testing.T) {
	w, _ := newStateWorld(t, nil)
	c := w.dial("ann").subscribe("state.a", "live")
	c.say(updateMessage(2, "state.a", setOp("a", "1")), publishMessage(3, "live", "1"), historyMessage(4, &clientv1.GetHistory{Channel: "live"}), refreshMessage(5, "ann"))
	c.say(rpcMessage(6, "a.b", "1"), rpcMessage(7, "a.b", "1"), rpcMessage(8, "a.b", "1"), rpcMessage(9, "a.b", "1"))
	for _, i := range []int{2, 0, 3, 1} {
		w.broker.requests[i].done(nil, nil)
	}
	if w.settle(); c.conn.shard.outstanding.list(c.conn) != nil {
		t.Errorf("still outstanding: %v", c.conn.shard.outstanding.list(c.conn))
	}
}

func TestHandoverCarriesLateEvents(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann")
	h := l.freeze()
	p.say(pingMessage(2))
	p.conn.Move(&clientv1.Move{Node: "n2", WithinMs: 1000})
	l.w.settle()
	state := l.export(h)
	l.replace(h)
	l.load(state)
	l.w.settle()
	p.wants(`{"id":2,"pong":{}}`, `{"move":{"node":"n2","within_ms":1000}}`)
}

// countingFence counts the takeover notifications for n2.
type countingFence struct {
	ports.Fence
	sent int
}

func (f *countingFence) Takeover(to string, t ports.Takeover) {
	if to == "n2" && t.Session == "s1" && t.Generation == 3 {
		f.sent++
	}
}

func TestHandoverKeepsUnconfirmedTakeovers(t *testing.T) {
	l, fence := newPlainLineage(t, nil), new(countingFence)
	l.w.system.fence = fence
	l.w.system.sendTakeover("n2", sessionKey{"acme", "s1"}, takeoverRank{Generation: 3, Node: "n1"})
	l.handOver(func() { l.w.system.fence = fence })
	if l.w.tick(takeoverRetryInterval + time.Second); fence.sent != 2 {
		t.Errorf("the notification was sent %d times, want once by each process", fence.sent)
	}
}

func TestHandoverOfClientThatIsAhead(t *testing.T) {
	l := newPlainLineage(t, nil)
	l.dial("bob", "kept")
	l.w.broker.streams["kept"].publish("kept", 0) // has not reached this node
	p := l.dial("ann")
	p.exchange(subscribeSince(2, "kept", &clientv1.Position{Incarnation: "e", Seq: 1}))
	l.handOver(l.publish)
	l.peers[0].wants(keptFrame(1), keptFrame(2))
	p.wants(keptFrame(2))
}

func TestImportedFramesCanBeDropped(t *testing.T) {
	l := newPlainLineage(t, func(c *Config) {
		c.OutboxBytes, c.Rules = 4096, []Rule{{Pattern: ">", Subscribe: Allow, Slow: channelrule.Conflate}}
	})
	p := l.dial("ann", "a", "b")
	p.allow(0)
	deliver := func(channel, letter string) {
		l.w.system.Deliver("acme", channel, 0, []byte(`"`+strings.Repeat(letter, 1200)+`"`))
	}
	deliver("b", "x")
	deliver("a", "y")
	deliver("a", "z")
	l.handOver(nil)
	deliver("a", "w")
	l.w.settle()
	p.allow(math.MaxInt)
	if got := p.got(); !strings.Contains(got, "xxx") || strings.Contains(got, "yyy") || !strings.Contains(got, "www") {
		t.Errorf("got %d frames, want the newest publication of each channel without the oldest of channel a", len(p.take()))
	}
}

func TestRejoinEndsOnPermanentError(t *testing.T) {
	l := newPlainLineage(t, nil)
	p := l.dial("ann", "live")
	l.handOver(func() { l.w.broker.fail = statusError{403, "denied", false} })
	p.wants(`{"unsubscribed":{"channel":"live","error":{"code":403,"message":"denied","temporary":false}}}`)
}

func TestRestoringEndsWhenBrokerConfirms(t *testing.T) {
	l := newPlainLineage(t, nil)
	l.dial("ann", "live")
	l.handOver(func() { l.w.broker.hold = true })
	if !l.w.system.IsRestoring() {
		t.Error("the system is not restoring, although the broker has not confirmed the subscription")
	}
	l.w.broker.answerAll(nil)
	l.w.settle()
	if l.w.system.IsRestoring() {
		t.Error("the system is still restoring")
	}
}

func TestUserListWaitsForRejoin(t *testing.T) {
	var presence *fakePresence
	l := newLineage(t, func() (w *world) {
		w, presence = newRelabeledWorld(t)
		return w
	})
	p := l.attach(codec.Pusher)
	p.say(connectMessage(1, "", ""))
	p.subscribeWith("open", `{"user":"bob"}`)
	p.exchange(whoIs(3, "open"))
	l.handOver(func() { l.w.broker.hold = true })
	l.w.broker.answerAll(nil)
	l.w.tick(time.Second)
	presence.answer(nil, 0, nil)
	l.w.settle()
	l.w.system.UsersChanged("acme", "open", []*clientv1.Member{{Session: "e1", User: "eve"}}, nil)
	l.w.settle()
	if got := p.take(); len(got) != 2 || !strings.HasPrefix(got[0], `{"id":3,"presence"`) || !strings.HasPrefix(got[1], `{"join"`) {
		t.Errorf("got %q, want the list and then the join", got)
	}
}
