package catchup

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/memlimit"
)

const news, chat, otherTenant = "hw.fire.a.news", "hw.fire.a.chat", "hw.fire.b.news"

func TestHealthyLaneAsksNothing(t *testing.T) {
	w := newWorld(t)
	w.send(news, chat)
	w.subscribe(news)
	before := w.requests
	for range 200 {
		w.send(news, chat)
		w.wait(1)
	}
	if got := w.delivered[news]; len(got) != 200 || got[0] != 2 || w.requests != before {
		t.Errorf("got %v after %d requests, want the messages from 2 and no request", got, w.requests-before)
	}
}

func TestNextMessageRevealsAGap(t *testing.T) {
	w := newWorld(t)
	w.send(news)
	w.subscribe(news)
	w.drop(news, news)
	w.send(news)
	w.flush()
	w.expect(news, 2, 3, 4)
}

func TestLastMessageIsFetched(t *testing.T) {
	for name, leaveSign := range map[string]func(*world){
		"the sender has reconnected": func(w *world) { w.dials++ },
		"the lane has reconnected":   func(w *world) { w.breaks++ },
		"a route was replaced":       func(w *world) { w.resets++ },
		"a mark is missing":          func(w *world) { w.sender.mark(w.now); w.drop() },
		"the witness reports late": func(w *world) {
			w.witness.mark(w.now)
			for range 5 {
				w.sender.mark(w.now)
			}
			w.resets++
		},
		"the sender reports late": func(w *world) {
			w.sender.mark(w.now) // written on the new connection
			w.isMuted = true
			w.wait(5)
			w.isMuted = false
			w.dials++
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.subscribe(news)
			w.drop(news, chat)
			leaveSign(w)
			w.wait(1)
			w.expect(news, 1)
			w.expect(chat)
			w.expectLost()
		})
	}
}

func TestFetchedMessageHasItsAge(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	w.drop(news)
	w.now = w.now.Add(3 * time.Second)
	w.send(news)
	w.receive()
	w.serve()
	if deliver, age := w.tracker.Receive(w.inFlight[0], w.now); !deliver || age.Round(time.Second) != 3*time.Second {
		t.Errorf("got %v and the age %v, want a delivery after 3s", deliver, age)
	}
}

func TestLossNamesItsChannel(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news, chat, otherTenant)
	w.drop(otherTenant, news)
	for range 40 {
		w.sendPadded("hw.fire.a.flood", 1<<20)
	}
	w.drop(chat)
	w.breaks++
	w.wait(1)
	w.expectLost(news)
	w.send(news)
	w.flush()
	w.expect(news, 2)
	w.expect(chat, 1)
	w.expect(otherTenant, 1)
	if got, limit := w.sender.Retained(), int64(memlimit.RetainedMessages.Bytes()); got > limit || got < limit/2 {
		t.Errorf("the log holds %d bytes", got)
	}
}

func TestForgottenKeysAffectOnlyTheirTenant(t *testing.T) {
	w := newWorld(t)
	w.sender.log = newLog(memlimit.RetainedMessages.Bytes(), 64)
	w.subscribe(news, otherTenant)
	w.drop(otherTenant, news)
	for i := range 1000 {
		w.send("hw.fire.a.c" + strconv.Itoa(i))
	}
	w.breaks++
	w.wait(1)
	w.expectLost("tenant a")
	w.expect(otherTenant, 1)
	if keys := w.sender.log.keys; keys > 64 {
		t.Errorf("the log has %d keys", keys)
	}
}

func TestLongAbsenceOfTheLaneIsALoss(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	w.isDown = true
	w.send(news)
	w.wait(300)
	w.isDown = false
	w.wait(1)
	w.expectLost("tenant ")
	if l := w.sender.log; l.bytes != 0 || l.keys != 0 || len(l.tenants) != 0 {
		t.Errorf("the log is not empty: %+v", l)
	}
}

// Otherwise, one node's return from a partition would be a gap for every subscriber in the cluster.
func TestLongAbsenceOfTheSenderAffectsOnlyItsChannels(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news, chat)
	w.send(chat)
	w.flush()
	w.accepts, w.isDown = false, true
	w.send(news)
	w.wait(1000)
	w.accepts, w.isDown = true, false
	w.wait(1)
	w.expectLost(news)
}

// newWorldWithGap returns a world whose sender has fallen silent before it could repeat a message.
func newWorldWithGap(t *testing.T) *world {
	w := newWorld(t)
	w.subscribe(news, chat)
	w.drop(news)
	w.send(news, chat)
	w.isMuted = true
	w.breaks++
	return w
}

var retentionMarks = marksIn(retention)

// waitInOverload is like wait while a node is late.
func (w *world) waitInOverload(seconds int) {
	for range seconds {
		w.lateAt = w.now
		w.wait(1)
	}
}

func TestOverloadExtendsTheRetention(t *testing.T) {
	cutOff := func(overload, afterward int) *world {
		w := newWorld(t)
		w.subscribe(news)
		w.isDown = true
		w.send(news)
		w.waitInOverload(overload)
		w.wait(afterward)
		w.isDown = false
		w.wait(1)
		return w
	}
	w := cutOff(5*retentionMarks, retentionMarks-5)
	w.expect(news, 1)
	w.expectLost()
	cutOff(5*retentionMarks, retentionMarks+5).expectLost(news)
	cutOff(marksIn(maxRetention)+5, 0).expectLost(news)
}

func TestSilentSenderIsAwaitedInAnOverload(t *testing.T) {
	w := newWorldWithGap(t)
	w.waitInOverload(5 * retentionMarks)
	w.isMuted = false
	w.wait(1)
	w.expect(news, 1, 2)
	w.expectLost()
}

func TestSilentSenderIsGivenUp(t *testing.T) {
	w := newWorldWithGap(t)
	w.wait(retentionMarks - 1)
	w.expectLost()
	w.wait(1)
	w.expectLost(news)
}

func TestSilentSenderIsAwaited(t *testing.T) {
	for _, seconds := range []int{delayMarks - 1, retentionMarks - 5} {
		w := newWorldWithGap(t)
		w.wait(seconds)
		w.isMuted = false
		w.wait(1)
		w.expect(news, 1, 2)
		w.expectLost()
		if got, want := w.late > 0, seconds > delayMarks; got != want {
			t.Errorf("after %d s, the lane has reported a delay %d times", seconds, w.late)
		}
	}
}

func TestRestartedSenderIsNotAwaited(t *testing.T) {
	w := newWorldWithGap(t)
	w.wait(1)
	cfg := w.sender.cfg
	cfg.Process, cfg.Start = "sender-2", w.now
	w.sender, w.isMuted = NewSender(cfg, w.sender.link), false
	w.sender.conn = w
	w.wait(patience)
	w.expectLost(news)
}

// A new sender's first message can precede its first mark.
func TestSenderWithoutMarkIsRemembered(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	cfg := w.sender.cfg
	cfg.Process, cfg.Start = "sender-2", w.now
	w.sender, w.isMuted = NewSender(cfg, w.sender.link), true
	w.sender.conn = w
	w.send(news)
	w.wait(retentionMarks - 5)
	w.isMuted = false
	w.wait(2)
	w.expect(news, 1)
	w.expectLost()
}

// TestBrokenLink covers a sender whose messages reach only other nodes.
func TestBrokenLink(t *testing.T) {
	cutOff := func(seconds int) *world {
		w := newWorld(t)
		w.subscribe(news, chat)
		w.drop(news)
		w.isMuted, w.unheard = true, w.now.Add(time.Second).Sub(w.sender.cfg.Start)
		w.wait(seconds)
		return w
	}
	heal := func(w *world) {
		w.isMuted, w.unheard = false, 0
		w.dials++
		w.wait(3)
	}

	w := cutOff(retentionMarks - 5)
	heal(w)
	w.expect(news, 1)
	w.expectLost()
	if w.late == 0 {
		t.Error("the lane has not reported the delay")
	}

	w = cutOff(3 * retentionMarks)
	heal(w)
	w.send(news)
	w.flush()
	w.expect(news, 2)
	if len(w.lost) != 1 {
		t.Errorf("got the losses %q, want exactly one", w.lost)
	}
	w.expectLost("tenant ")
}

func TestQuietSenderCausesNoLoss(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	w.isMuted = true
	w.breaks++
	w.wait(2 * retentionMarks)
	w.expectLost()
	if w.late > 0 {
		t.Error("the lane has reported a delay")
	}
}

func TestLargeBacklogArrivesInPages(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	for range 8 {
		w.sendPadded(news, maxKeyBytes)
	}
	w.drop()
	w.send(news)
	w.receive()
	w.serve()
	if len(w.inFlight) != 2 {
		t.Errorf("the first page has %d messages, want one publication and the response", len(w.inFlight))
	}
	w.flush()
	w.expect(news, 1, 2, 3, 4, 5, 6, 7, 8, 9)
}

func TestIncompleteListIsRequestedAgain(t *testing.T) {
	w := newWorld(t)
	var all []string
	for i := range 2000 {
		all = append(all, "hw.fire.a.c"+strconv.Itoa(i))
	}
	w.subscribe(all...)
	w.drop(all...)
	w.breaks++
	w.tracker.CheckPath(w.now)
	w.serve()
	for i, m := range w.inFlight {
		if len(m.Data) > maxPartBytes {
			t.Errorf("a part has %d bytes", len(m.Data))
		}
		if len(m.Data) > maxPartBytes/4 {
			w.inFlight = append(w.inFlight[:i], w.inFlight[i+1:]...)
			break
		}
	}
	w.flush()
	if len(w.delivered) != len(all) {
		t.Errorf("got messages on %d of %d channels", len(w.delivered), len(all))
	}
}

func TestForgedStampsAreContained(t *testing.T) {
	w := newWorld(t)
	w.subscribe("hw.user.b.ann")
	forge := func(process string) {
		reply := w.subjects.format(stamp{process: process, number: 1 << 60})
		w.tracker.Receive(&nats.Msg{Subject: "hw.user.a.bob", Reply: reply}, w.now)
	}
	forge(w.sender.cfg.Process)
	for i := range 2 * maxSources {
		forge("forged-" + strconv.Itoa(i))
	}
	if got := len(w.tracker.sources); got != maxUnmarked+2 {
		t.Errorf("the lane tracks %d senders", got)
	}
	w.send("hw.user.b.ann")
	w.wait(patience)
	w.expect("hw.user.b.ann", 1)
	w.wait(marksIn(maxRetention) - patience)
	if got := len(w.tracker.sources); got != 2 {
		t.Errorf("the lane still tracks %d senders", got)
	}
}

func TestStamps(t *testing.T) {
	s := NewSubjects("hw")
	for _, want := range []stamp{{"p", 7, 0, ""}, {"p", 7, 6, "_INBOX.x.1"}} {
		reply := s.format(want)
		if got, ok := s.parse(reply); !ok || got != want || s.ReplyOf(reply) != want.inbox {
			t.Errorf("%s: got %+v, want %+v", reply, got, want)
		}
		sealed := s.formatSealed(want, "hw.user.demo.ann")
		if got, ok := s.parse(sealed); !ok || got != want || !strings.HasPrefix(sealed, reply) {
			t.Errorf("%s: got %+v, want %+v and the plain stamp before the seal", sealed, got, want)
		}
		for subject, isOther := range map[string]bool{
			"hw.user.demo.ann":           false,
			"hw.user.demo.bob":           true,
			"hw.pub.demo.ann":            true,
			s.laneInbox("p", 0) + "1.hw": false,
		} {
			if s.IsForOtherSubject(sealed, subject) != isOther || s.IsForOtherSubject(reply, subject) {
				t.Errorf("%s on %s: want %v, and false without the seal", sealed, subject, isOther)
			}
		}
	}
	for _, reply := range []string{"", "_hw.sent.p.7", "_INBOX.x.1.0", "_hw.sent.p.7.7", "_hw.sent.p.x.1"} {
		if s.IsNumbered(reply) {
			t.Errorf("%q counts as numbered", reply)
		}
	}
}

func TestSkippedMessagesAreNotFetched(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	w.send(news, news, news)
	recorded := w.inFlight[1]
	w.drop()
	w.tracker.Skip(recorded.Subject, recorded.Reply, w.now)
	w.breaks++
	w.wait(1)
	w.expect(news, 3)
}
