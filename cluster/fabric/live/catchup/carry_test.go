package catchup

import (
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/proto/support/memlimit"
	pausev1 "hawser/proto/support/pause/v1"
)

func TestUpgradedSenderKeepsItsOrder(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news, chat)
	w.upgrade(func() {
		w.send(news, chat)
		w.upgradeSender(3 * time.Second)
	}, func() { w.subscribe(news, chat) })
	w.send(news) // arrives before the lane has asked for anything
	w.flush()
	w.expect(news, 1, 2)
	w.expect(chat, 1)
	w.expectLost()
	if !w.tracker.HasCaughtUp() {
		t.Error("the lane has not caught up")
	}
}

func TestLaneAwaitsPausedSender(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	var exported *pausev1.Sender
	w.upgrade(func() {
		w.send(news)
		exported, w.isMuted = w.sender.Export(w.now), true
	}, func() { w.subscribe(news) })
	w.wait(2 * patience)
	if w.tracker.HasCaughtUp() {
		t.Error("the lane has caught up without the sender")
	}
	w.isMuted = false
	w.importSender(exported, 0)
	w.wait(1)
	w.expect(news, 1)
	w.expectLost()
}

// A rollback imports the same state twice.
func TestMarksCountAfterRollback(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	exported := w.sender.Export(w.now)
	w.importSender(exported, time.Second)
	w.wait(20)
	w.importSender(exported, time.Second)
	w.drop(news)
	w.wait(1)
	w.expect(news, 1)
}

func TestLongPauseOfSenderIsALoss(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news, chat)
	w.drop(news)
	w.upgradeSender(retention)
	w.wait(1)
	w.expect(news)
	w.expectLost(news)
}

func TestCarriedMessageIsUnchanged(t *testing.T) {
	w := newWorld(t)
	header := nats.Header{"Name": {"one", "\xff"}}
	for _, m := range []*nats.Msg{
		{Subject: "hw.user.a.\xff", Reply: "_INBOX.x", Header: header, Data: []byte{0}},
		{Subject: news, Data: []byte("x")},
	} {
		if err := w.sender.send(m, w.now); err != nil {
			t.Fatal(err)
		}
	}
	want := w.sender.log
	w.importSender(reencode(t, w.sender.Export(w.now)), time.Second)
	if got := w.sender.log; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got.tenants["a"], want.tenants["a"])
	}
}

func reencode(t testing.TB, exported *pausev1.Sender) *pausev1.Sender {
	data, err := proto.Marshal(exported)
	decoded := new(pausev1.Sender)
	if err != nil || proto.Unmarshal(data, decoded) != nil {
		t.Fatalf("cannot encode the sender: %v", err)
	}
	return decoded
}

// BenchmarkCarry measures what a full log adds to the pause of an upgrade.
func BenchmarkCarry(b *testing.B) {
	cfg := Config{Subjects: NewSubjects("hw"), Process: "sender", Start: time.Now()}
	s := NewSender(cfg, nil)
	for n := range uint64(memlimit.RetainedMessages.Bytes() / 256) {
		subject := "hw.fire.a.room." + strconv.FormatUint(n%10_000, 10)
		s.log.add("a", message{number: n + 1, key: subject, subject: subject, data: make([]byte, 100)})
	}
	for b.Loop() {
		NewSender(cfg, nil).Import(reencode(b, s.Export(time.Now())), time.Now())
	}
}
