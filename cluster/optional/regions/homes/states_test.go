package homes_test

import (
	"fmt"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

type op = clientv1.Operation

func set(key, data string) *op { return &op{Op: "set", Key: key, Data: []byte(data)} }

func (n *node) watching(channel string) func(positionFunc) {
	return func(done positionFunc) { n.Watch(tenant, channel, func(err error) { done(nil, err) }) }
}

func (n *node) update(session string, ops ...*op) *clientv1.Position {
	n.t.Helper()
	return must(n.t, func(done positionFunc) {
		n.Update(tenant, &clientv1.Update{Channel: board, Ops: ops}, session, "", false, done)
	})
}

// awaitKeys waits until the node's copy of the board has the given keys.
func (n *node) awaitKeys(want string) {
	n.t.Helper()
	keys := func() string { return formatKeys(n.ChangesSince(tenant, board, nil).Ops) }
	if !testkit.Poll(func() bool { return keys() == want }) {
		n.t.Fatalf("got the keys %s, want %s", keys(), want)
	}
}

func TestStateAwayFromHome(t *testing.T) {
	w := newWorld(t)
	east, west := w.startPair()
	first := east.update("", set("a", `{"x":1}`))
	must(t, west.watching(board))
	west.awaitKeys(`a={"x":1}`)
	west.update("", &op{Op: "patch", Key: "a", Data: []byte(`{"y":2}`)}, &op{Op: "append", Key: "t", Text: "he"})
	last := east.update("", &op{Op: "append", Key: "t", Text: "llo"})
	must(t, func(done positionFunc) { west.Sync(tenant, board, func(err error) { done(nil, err) }) })
	if got := west.ChangesSince(tenant, board, first); got.Snapshot || got.Seq != last.Seq || formatKeys(got.Ops) != `a={"x":1,"y":2} t="hello"` {
		t.Errorf("changes after a sync: got %v", got)
	}
	west.refuses(func(done positionFunc) {
		west.Update(tenant, &clientv1.Update{Channel: board, IfPosition: first, Ops: []*op{set("a", "0")}}, "", "", false, done)
	}, 409, "")
	west.refuses(west.publishing(board, "refused"), 503, "state channel")

	ended := make(chan error, 1)
	go func() { ended <- west.WaitEnded(t.Context(), tenant, board, "t") }()
	east.update("", &op{Op: "end", Key: "t", Status: "done"})
	if err := <-ended; codeOf(err) != 410 {
		t.Errorf("waiting for the end of a key: got %v, want error 410", err)
	}

	w.Cut("east", "west")
	west.awaitCutOff(board, true)
	if _, _, err := west.Read(t.Context(), tenant, board, nil); codeOf(err) != 503 {
		t.Errorf("read in a partition: got %v, want error 503", err)
	}
	east.update("", &op{Op: "delete", Key: "a"}, set("b", "2"))
	w.Heal("east", "west")
	west.awaitKeys(`b=2 t="hello"`)
	west.awaitCutOff(board, false)
	if ops, _, err := west.Read(t.Context(), tenant, board, []string{"b"}); err != nil || formatKeys(ops) != "b=2" {
		t.Errorf("read: got %v, %v", ops, err)
	}
	if err := west.Purge(t.Context(), tenant, board); err != nil {
		t.Fatal(err)
	}
	west.awaitKeys("")
	if got := west.ChangesSince(tenant, board, last); !got.Purged || got.StartSeq != got.Seq {
		t.Errorf("got %v, want a snapshot that names the purge", got)
	}
}

func TestEphemeralKeysAwayFromHome(t *testing.T) {
	w := newWorld(t)
	_, west := w.startPair()
	must(t, west.watching(board))
	for _, session := range []string{"leaves", "stays"} {
		west.Enter(tenant, board, session)
		west.update(session, &op{Op: "set", Key: session, Data: []byte("1"), Ephemeral: true})
	}
	w.Cut("east", "west")
	west.awaitCutOff(board, true)
	w.Heal("east", "west")
	west.awaitHome().Leave(tenant, board, "leaves", true)
	west.awaitKeys("stays=1")
}

func TestRepeatInAnotherRegion(t *testing.T) {
	east, west := newWorld(t).startPair()
	first := east.update("", set("a", "1"))
	must(t, west.watching(board))
	increment := func(retrySince *clientv1.Position) *clientv1.Update {
		return &clientv1.Update{Channel: board, Writer: "0123456789abcdef", Number: 1, RetrySince: retrySince, Ops: []*op{{Op: "increment", Key: "n", Data: []byte("1")}}}
	}
	must(t, func(done positionFunc) { east.Update(tenant, increment(nil), "s1", "ann", false, done) })
	must(t, func(done positionFunc) { west.Update(tenant, increment(first), "s2", "ann", false, done) })
	must(t, func(done positionFunc) { west.Sync(tenant, board, func(err error) { done(nil, err) }) })
	got := west.ChangesSince(tenant, board, nil)
	if formatKeys(got.Ops) != "a=1 n=1" || got.Ops[0].Version != first.Seq || len(got.Applied) != 1 || len(west.ChangesSince(tenant, board, first).Applied) != 1 {
		t.Errorf("got %v", got)
	}
}

func TestStateMemoryLimit(t *testing.T) {
	east, west := newWorld(t).startPair()
	east.update("", set("a", `"`+strings.Repeat("x", 30<<10)+`"`))
	must(t, west.watching(board))
	var err error
	for i := 0; err == nil; i++ {
		if _, err = await(t, west.watching(fmt.Sprint("board.", i))); i > 100 {
			t.Fatal("the node has no limit on state channels")
		}
	}
	if codeOf(err) != 503 {
		t.Errorf("got %v, want error 503", err)
	}
}
