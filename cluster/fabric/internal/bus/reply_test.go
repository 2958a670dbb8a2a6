package bus

import "testing"

func TestCanReply(t *testing.T) {
	s := NewSubjects("hw", "n1")
	for want, subjects := range map[bool][]string{
		true: {"_INBOX.a.1", "_INBOX_orders.a", "_inbox.a", "_R_.a.b", "orders.inbox.a.1", "hwx.a", "my.app.a.1"},
		false: {
			"", "orders", "orders.", "orders..a", "orders.*", "orders.>", "*.a",
			"hw.fire.b.x", "hw.app.b.purge", "hw.inbox.a", "_hw.send.pub.b.x", "_hw.sent.p.7.0",
			"staging.pub.b.x", "staging.user.b.ann", "_staging.store.s.b.x",
			"$JS.API.STREAM.PURGE.s", "$KV.a.b", "$SYS.REQ.SERVER.PING", "_GR_.a.b",
		},
	} {
		for _, subject := range subjects {
			if s.CanReply(subject) != want {
				t.Errorf("%q: got %v, want %v", subject, !want, want)
			}
		}
	}
	if s = NewSubjects("inbox", "n1"); s.CanReply("_inbox.send.pub.b.x") {
		t.Error("an internal subject that looks like an inbox is accepted")
	}
}
