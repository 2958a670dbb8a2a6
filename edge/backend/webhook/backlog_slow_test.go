//go:build slow

package webhook

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// TestFullQueue verifies that a session, user or tenant does not block other events when it
// has more failing events than the queue can hold. A second node then takes over without
// repeating the delivered events. It delivers the failing events in order once the receiver
// accepts them.
func TestFullQueue(t *testing.T) {
	const connections = 300
	for name, c := range map[string]struct {
		bad      func(i uint64) (tenant, user, session string)
		goodUser string
	}{
		"session": {func(uint64) (string, string, string) { return "demo", "ann", "bad" }, "bob"},
		"user": {func(i uint64) (string, string, string) { return "demo", "deleted", fmt.Sprint("bad", i%150) },
			"bob"},
		"anonymous": {func(i uint64) (string, string, string) { return "demo", "", fmt.Sprint("bad", i) }, "bob"},
		"tenant": {func(i uint64) (string, string, string) { return "acme", fmt.Sprint(i), fmt.Sprint("bad", i) },
			""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, x := newWorld(), newTarget(t)
			w.capacity, x.Batch = 200, 10
			repaired := rejectBad(x)
			n := w.begin(t, x.Receiver)
			for i := range uint64(connections) {
				tenant, user, session := c.bad(i)
				w.write("node-1", as(tenant, user, opened(session, i+1, i+1, "")),
					as(tenant, user, closed(session, i+1, i+1, 1000)))
			}
			w.write("node-1", as("demo", c.goodUser, opened("good", 1000, 1, "")))
			x.await(t, 1)
			await(t, "the status names the failure and the backlog", func() bool {
				all, err := n.Statuses(t.Context())
				return err == nil && all[0].Down == "" &&
					strings.Contains(all[0].Failing, "status 500") && all[0].Backlogs > 0
			})
			if waiting := n.Stats().Waiting; waiting > w.capacity {
				t.Errorf("%d events are in memory", waiting)
			}
			n.end()

			// An earlier release reads only these fields and must not skip an undelivered
			// event.
			var released struct{ Next storedPosition }
			text, _, _ := w.Load(t.Context(), "crm")
			if err := json.Unmarshal(text, &released); err != nil || released.Next != (storedPosition{1, 0}) {
				t.Errorf("an earlier release would continue at %v (%v), want the first event", released.Next, err)
			}

			repaired.Store(true)
			n = w.start(t, x.Receiver)
			w.write("node-1", as("demo", c.goodUser, closed("good", 1000, 1, 1000)))
			x.await(t, 2*connections+2)
			await(t, "no backlog remains", func() bool { m := w.mark(t); return m.Exact == nil && m.Waiting == 0 })
			checkOrder(t, x)
			x.mu.Lock()
			defer x.mu.Unlock()
			if len(x.got) != 2*connections+2 {
				t.Errorf("%d events were delivered twice", len(x.got)-2*connections-2)
			}
		})
	}
}

func checkOrder(t *testing.T, x *target) {
	t.Helper()
	last := make(map[string]uint64)
	for _, m := range x.events() {
		step := 2 * m.Data.Generation
		if m.Type == SessionClosed {
			step++
		}
		if step <= last[m.Data.Session] {
			t.Fatalf("session %s: %s of connection %d is out of order", m.Data.Session, m.Type, m.Data.Generation)
		}
		last[m.Data.Session] = step
	}
}

// TestBacklogCatchesUp verifies that a node delivers its backlog in order while new events
// for the same user keep arriving.
func TestBacklogCatchesUp(t *testing.T) {
	t.Parallel()
	w, x := newWorld(), newTarget(t)
	w.capacity, x.Batch = 200, 10
	repaired := rejectBad(x)
	n := w.begin(t, x.Receiver)
	connections := uint64(0)
	connect := func() {
		connections++
		session := fmt.Sprint("bad", connections%40)
		w.write("node-1", opened(session, connections, connections, ""),
			closed(session, connections, connections, 1000))
	}
	for range 200 {
		connect()
	}
	await(t, "a backlog starts", func() bool { return n.Stats().Backlogs > 0 })
	repaired.Store(true)
	await(t, "the backlogs end", func() bool { connect(); return n.Stats().Backlogs == 0 })
	x.await(t, 2*int(connections))
	checkOrder(t, x)
}
