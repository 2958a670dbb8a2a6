package actors

import (
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

const largeDataBytes = 100 << 10

// newCrowdedWorld returns a world whose reply budget is filled by two stalled clients. They recover the
// channel "news", which has three large publications. The channel "few" has one small publication.
func newCrowdedWorld(t *testing.T) (w *world, stalled []*client) {
	w = newWorld(t, func(c *Config) { c.OutboxTotalBytes, c.HotMessages = 7*largeDataBytes, 0 })
	news := w.stream("news")
	for range 3 {
		news.publish("news", 0).Data = []byte(`"` + strings.Repeat("x", largeDataBytes) + `"`)
	}
	w.stream("few").publish("few", 0)
	for range 2 {
		c := w.stall()
		c.say(subscribeSince(2, "news", at(0)))
		w.settle()
		stalled = append(stalled, c)
	}
	w.wantReplyBytes(6*largeDataBytes, 7*largeDataBytes)
	return w, stalled
}

func (w *world) wantReplyBytes(least, most int) {
	w.t.Helper()
	if got := w.system.Stats().ReplyBytes; got < least || got > most {
		w.t.Errorf("replies hold %d bytes, want %d to %d", got, least, most)
	}
}

// request sends a command from a new client.
func (w *world) request(m *clientv1.ClientMessage) *client {
	c := w.dial("late")
	c.take()
	c.say(m)
	w.settle()
	return c
}

func TestLargeRepliesAreRefusedUntilThereIsRoom(t *testing.T) {
	w, stalled := newCrowdedWorld(t)
	late := w.request(subscribeSince(2, "news", at(0)))
	if got := strings.Join(late.take(), ""); !strings.Contains(got, `"code":503`) || !strings.Contains(got, `"temporary":true`) {
		t.Errorf("got %.200s, want a temporary error 503", got)
	}
	w.request(historyMessage(2, &clientv1.GetHistory{Channel: "news"})).hears("e2(503)")
	w.request(subscribeSince(2, "few", at(0))).hears("s2(a1/0 true) 1")

	if got, want := heard(t, stalled[0].wake()), "s2(a1/0 true) 1 2 3"; got != want {
		t.Errorf("a slow client got %q, want %q", got, want)
	}
	late.say(subscribeSince(3, "news", at(0)))
	w.settle()
	late.hears("s3(a1/0 true) 1 2 3")
	stalled[1].conn.SocketClosed(cause.ClientGone)
	w.settle()
	w.wantReplyBytes(0, 0)
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	if got := w.recorder.recovered[ports.RecoveryRefused]; got != 1 {
		t.Errorf("counted %d refused recoveries, want 1", got)
	}
}

func TestHistoryPageIsChargedUntilWritten(t *testing.T) {
	w, stalled := newCrowdedWorld(t)
	for _, c := range stalled {
		c.wake()
	}
	c := w.stall()
	c.say(historyMessage(2, &clientv1.GetHistory{Channel: "news", Limit: 1}))
	w.settle()
	w.wantReplyBytes(largeDataBytes, 2*largeDataBytes)
	c.wake()
	w.wantReplyBytes(0, 0)
}

func TestStalledRecoveryIsClosedOnlyIfOthersAreRefused(t *testing.T) {
	w, stalled := newCrowdedWorld(t)
	w.tick(overdueMillis*time.Millisecond + time.Second)
	if got := w.recorder.closedAll(); got != 0 {
		t.Fatalf("closed %d clients although nobody was refused", got)
	}
	w.request(subscribeSince(2, "news", at(0))).hears("e2(503)")
	w.tick(time.Second)
	if first, second := stalled[0].conn.out.Sealed(), stalled[1].conn.out.Sealed(); !first || second {
		t.Errorf("closed the first client: %v, and the second: %v; want only the first", first, second)
	}
	w.request(subscribeSince(2, "news", at(0))).hears("s2(a1/0 true) 1 2 3")
}

func TestTenantLeavesRoomForOtherReplies(t *testing.T) {
	b := newReplyBudget(64 << 20)
	for greedy, hasRoom := (&Conn{tenant: "greedy"}), true; hasRoom; {
		_, hasRoom = b.reserve(greedy, nil, 1<<20)
	}
	if _, hasRoom := b.reserve(&Conn{tenant: "other"}, nil, 1<<20); !hasRoom {
		t.Errorf("another tenant was refused while %d bytes were in use", b.used())
	}
}

func TestFetchedPublicationsAreChargedOnce(t *testing.T) {
	b := newReplyBudget(3 * largeDataBytes / 2)
	fetch := func() fetchResult {
		return fetchResult{pubs: []*clientv1.Publication{{Data: make([]byte, largeDataBytes)}}, recovered: true}
	}
	shared := fetch()
	for _, m := range []fetchResult{b.admitFetched("acme", shared), b.admitFetched("acme", shared)} {
		if m.err != nil {
			t.Errorf("a shared result got %v", m.err)
		}
		if other := b.admitFetched("acme", fetch()); other.err != errNoReplyMemory || other.pubs != nil {
			t.Errorf("another result got %v and kept %d publications, want a refusal", other.err, len(other.pubs))
		}
		b.releaseFetched(m.charge)
	}
	if got := b.used(); got != 0 {
		t.Errorf("%d bytes are still charged", got)
	}
}
