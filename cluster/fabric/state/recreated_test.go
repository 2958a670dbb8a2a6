package state_test

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

// recreate deletes the stream and returns a new node, which has created it again. The other
// nodes are not told, and their next periodic check is many seconds away.
func (n *node) recreate() *node {
	n.t.Helper()
	js, err := jetstream.New(natstest.Connect(n.t, n.fabric.URL()))
	if err == nil {
		err = js.DeleteStream(n.t.Context(), stream)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return openNode(n.t, "fresh", n.fabric.URL(), nil).waitReady()
}

func expectPosition(t *testing.T, got, want *clientv1.Position) {
	t.Helper()
	if got.Incarnation != want.Incarnation || got.Seq != want.Seq {
		t.Errorf("got position %v, want %v", got, want)
	}
}

func (n *node) clientPosition() *clientv1.Position {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.position
}

func TestRecreatedStreamIsLoaded(t *testing.T) {
	a, b := openPair(t, nil)
	old := a.write(set("old", "1"))
	a.close()
	fresh := b.recreate()
	fresh.write(set("x", "1"))
	at := fresh.write(set("y", "1"))
	expectPosition(t, b.watch().clientPosition(), at)
	if !b.ChangesSince(tenant, board, old).Snapshot {
		t.Error("a client that resumes keeps the keys of the deleted stream")
	}
}

func TestRecreatedStreamIsWritten(t *testing.T) {
	a, _ := openPair(t, nil)
	fresh := a.recreate()
	at := a.write(set("x", "1"))
	_, want := fresh.read(board)
	expectPosition(t, at, want)
}

func TestRecreatedStreamIsPurged(t *testing.T) {
	a, _ := openPair(t, nil)
	fresh := a.recreate()
	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	at := a.write(set("x", "1"))
	_, want := fresh.read(board)
	expectPosition(t, at, want)
}

// TestRecreatedStreamIsCaughtUp lets a copy find a base of the new stream after its own last record.
func TestRecreatedStreamIsCaughtUp(t *testing.T) {
	a, _ := openPair(t, nil)
	a.Lose(isLive)
	a.write(set("old", "1"))
	fresh := a.recreate()
	fresh.expectCode(0, &clientv1.Update{Channel: channelNumber(1), Ops: []*op{set("x", "1")}})
	want := fresh.write(set("x", "1"))
	_, at := a.read(board)
	expectPosition(t, at, want)
}

func TestRecreatedStreamIsFollowed(t *testing.T) {
	a, _ := openPair(t, nil)
	want := a.watch().recreate().write(set("x", "1"))
	a.expect("x=1")
	expectPosition(t, a.clientPosition(), want)
}

// TestRecreatedStreamAndLateMessage delivers a record of the deleted stream to a copy of the new one.
func TestRecreatedStreamAndLateMessage(t *testing.T) {
	a, b := openPair(t, nil)
	connection := natstest.Connect(t, b.fabric.URL())
	live, err := connection.SubscribeSync("_hw.changed.>")
	if err != nil || connection.Flush() != nil {
		t.Fatal("cannot subscribe:", err)
	}
	a.write(set("old", "1"))
	late, err := live.NextMsg(natstest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	a.close()
	fresh := b.recreate().watch()
	want := fresh.clientPosition()
	if err := connection.PublishMsg(late); err != nil || connection.Flush() != nil {
		t.Fatal("cannot publish:", err)
	}
	for range 20 { // the reads give the message time to arrive
		_, at := fresh.read(board)
		expectPosition(t, at, want)
	}
	if changes, _ := fresh.counts(); changes != 0 {
		t.Errorf("the client received %d changes of the deleted stream", changes)
	}
}
