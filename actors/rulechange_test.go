package actors

import (
	"errors"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

func TestSubscribersFollowTheStorage(t *testing.T) {
	l := newPlainLineage(t, nil)
	s, p := l.w.system, l.dial("ann", "kept", "live")
	move := func(to *clientv1.Position, seq uint64) {
		t.Helper()
		if !s.SuspendChannels(func(channel string) bool { return channel == "kept" }) {
			t.Fatal("a subscription is pending")
		}
		err := errors.New("the first attempt fails")
		s.ResumeChannels(func(_, _ string, ready func(*clientv1.Position, error)) { ready(to, err) })
		s.Deliver("acme", "kept", 99, []byte("99")) // from the discarded subscription
		err = nil
		s.Tick()
		s.Deliver("acme", "kept", seq, []byte("1"))
		l.w.settle()
	}
	move(nil, 0)
	p.wants(`{"subscribed":{"channel":"kept"}}`, `{"publication":{"channel":"kept","data":1}}`)
	move(&clientv1.Position{Incarnation: "f", Seq: 4}, 5)
	p.wants(`{"subscribed":{"channel":"kept","recoverable":true,"position":{"incarnation":"f","seq":4}}}`, `{"publication":{"channel":"kept","seq":5,"data":1}}`)

	rules := []Rule{{Pattern: "kept", Subscribe: channelrule.Allow, Class: channelrule.State}, {Pattern: ">", Subscribe: channelrule.Allow}}
	if err := s.SetRules(rules); err != nil {
		t.Fatal(err)
	}
	s.SuspendChannels(func(string) bool { return false })
	l.w.settle()
	p.wants(`{"unsubscribed":{"channel":"kept","error":{"code":409,"message":"the channel's class has changed; subscribe again","temporary":true}}}`)
}
