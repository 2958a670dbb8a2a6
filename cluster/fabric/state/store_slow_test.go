//go:build slow

package state_test

import (
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric"
)

func TestDeadlines(t *testing.T) {
	const lease = 3 * time.Second
	a, b := openPair(t, func(c *fabric.Config) { c.Classes[0].StateLease = lease })
	a.watch()
	b.watch()
	for _, session := range []string{"stays", "moves", "leaves", "vanishes"} {
		a.Enter(tenant, board, session)
		_, err := a.try(session, updateOf(&op{Op: "set", Key: session, Data: []byte("1"), Ephemeral: true}))
		if err != nil {
			t.Fatal(err)
		}
	}
	a.Leave(tenant, board, "leaves", true)
	a.Leave(tenant, board, "moves", false)
	b.Enter(tenant, board, "moves")
	a.Leave(tenant, board, "vanishes", false)
	a.write(add("t", "x"), &op{Op: "set", Key: "ttl", Data: []byte("1"), TtlMs: 50})
	if keys, _ := b.read(board); keys["leaves"] != "" {
		t.Errorf("the key of a session that has left still exists: %v", keys)
	}
	err := b.WaitEnded(t.Context(), tenant, board, "t")
	if codeOf(err) != 410 || !strings.Contains(err.Error(), "cancelled") {
		t.Errorf("got %v, want a cancellation", err)
	}
	b.expect("moves=1 stays=1 t=x/cancelled")
	a.close()
	b.expect("moves=1 t=x/cancelled")
}
