package model

import (
	"slices"
	"testing"
	"time"

	"hawser/edge/client/machine"
	"hawser/edge/node/config"
	clientv1 "hawser/proto/client/v1"
	"hawser/sim/event"
)

// TestStrayMove covers a node that was cut off and later reads the connect command of a
// move that the client has abandoned. The client must still reconnect. The journal is
// disabled because the node would otherwise detect the closed socket while writing the
// journal record.
func TestStrayMove(t *testing.T) {
	for seed := range seeds(t, 6) {
		var ends []string
		log := event.NewLog(func() time.Duration { return 0 }, func(e *event.Event) {
			if e.Kind == event.Disconnected {
				ends = append(ends, e.Cause)
			}
		})
		cfg := config.Default()
		cfg.Journal.Mode = config.JournalOff
		w, err := newWorld(parse(t, "nodes 3\nclients 1\n"), seed, cfg, log)
		if err != nil {
			t.Fatal(err)
		}
		var last machine.State
		err = w.run(t.Context(), func() error {
			pass := func(d time.Duration) { w.runUntil(t.Context(), w.now+d) }
			c := w.clients[0]
			move := func(to *member) {
				c.current.conn.Move(&clientv1.Move{Url: "ws://" + to.id, WithinMs: 5000})
				pass(3 * time.Second)
			}
			home := c.current.home // any other node would relay the connect command and drop it when the socket closes
			others := slices.DeleteFunc(slices.Clone(w.nodes), func(n *member) bool { return n == home })
			way := w.network.path(c.host, home.host)
			move(others[0])
			pass(stableAfter - 10*time.Second) // the connection must become stable before the node reads the connect command
			way.cuts++
			move(home)
			move(others[1])
			pass(5 * time.Second)
			way.cuts--
			w.network.releaseStalledPipes()
			pass(time.Minute)
			last = c.state
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(ends, []string{"replaced"}) || last != connected {
			t.Errorf("seed %d: got the ends %v and then state %v, want to be replaced once and to come back", seed, ends, last)
		}
	}
}
