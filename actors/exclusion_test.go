package actors

import (
	"strings"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// publishExcluding stores and delivers a publication that excludes c's session.
func (w *world) publishExcluding(channel string, c *client) {
	p := w.broker.streams[channel].publish(channel, 0)
	p.ExcludeSession, p.Event, p.TimeMs = c.conn.sessionID, "typed", 1766000000000
	w.system.DeliverPublication("acme", p)
	w.settle()
}

func unsubscribeFrom(channel string) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: channel}}}
}

// TestExclusion verifies that an excluded session receives the position instead of the
// publication, both live and in a recovery, and that no client sees the session's ID.
func TestExclusion(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("news")
	ann := w.dial("ann").asks(subscribeSince(2, "news", nil), "s2(a1/0 false)")
	bob := w.dial("bob").asks(subscribeSince(2, "news", nil), "s2(a1/0 false)")
	w.publish("news", 1)
	w.publishExcluding("news", ann)
	ann.hears("1 s0(a1/2 true)")
	const second = `{"channel":"news","seq":2,"event":"typed","data":2,"time_ms":1766000000000}`
	bob.wants(`{"publication":{"channel":"news","seq":1,"data":1}}`, `{"publication":`+second+`}`)

	for _, source := range []string{"hot buffer", "broker"} {
		for subscribe, want := range map[*clientv1.ClientMessage]string{
			subscribeSince(2, "news", at(0)):  "s2(a1/0 true) 1 s0(a1/2 true)",
			subscribeLatest(2, "news", at(0)): "s2(a1/2 true)",
		} {
			if source == "broker" {
				w.forget()
			}
			ann.say(unsubscribeFrom("news"))
			w.settle()
			ann.asks(subscribe, want)
		}
		ann.say(&clientv1.ClientMessage{Id: 3, Body: &clientv1.ClientMessage_History{History: &clientv1.GetHistory{Channel: "news", Since: at(1)}}})
		w.settle()
		if page := strings.Join(ann.take(), ""); !strings.Contains(page, "["+second+"]") {
			t.Errorf("history from the %s: got %s, want %s", source, page, second)
		}
	}
}

func TestExclusionWithoutHistory(t *testing.T) {
	w := newWorld(t, nil)
	ann, bob := w.dial("ann").subscribe("fire"), w.dial("bob").subscribe("fire")
	ann.take()
	bob.take()
	w.system.DeliverPublication("acme", &clientv1.Publication{Channel: "fire", ExcludeSession: ann.conn.sessionID, Data: []byte("1")})
	w.settle()
	ann.hears("")
	bob.wants(`{"publication":{"channel":"fire","data":1}}`)
}

// TestLatePublication verifies that a delayed publication reaches only the connections that were open when it was sent.
func TestLatePublication(t *testing.T) {
	w := newWorld(t, nil)
	stayed, sender := w.dial("ann").subscribe("news"), w.dial("bob").subscribe("news")
	w.tick(2 * time.Second)
	arrived := w.dial("cat").subscribe("news")
	w.tick(time.Second)
	for _, c := range []*client{stayed, sender, arrived} {
		c.take()
	}
	w.system.DeliverLate("acme", &clientv1.Publication{Channel: "news", Data: []byte("1"), ExcludeSession: sender.conn.sessionID}, 2*time.Second)
	w.system.DeliverLate("acme", &clientv1.Publication{Channel: "news", Data: []byte("2")}, time.Second)
	w.settle()
	const first, second = `{"publication":{"channel":"news","data":1}}`, `{"publication":{"channel":"news","data":2}}`
	stayed.wants(first, second)
	sender.wants(second)
	arrived.wants(second)
}
