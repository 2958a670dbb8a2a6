package presence

import (
	"fmt"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// timeRequest returns the total of a request and how long it took. The network has no latency, so any
// time is that of a timer.
func (w *world) timeRequest(id, kind string, k key) (total int, waited time.Duration) {
	s, began, totals := w.nodes[id].service, time.Now(), make(chan int, 1)
	counted := func(total, _ int, err error) {
		if err != nil {
			w.t.Errorf("%s on %s: %v", kind, id, err)
		}
		totals <- total
	}
	listed := func(members []*clientv1.Member, _, users int, err error) { counted(len(members), users, err) }
	switch kind {
	case "Members":
		s.Members(k.tenant, k.channel, listed)
	case "CurrentMembers":
		s.CurrentMembers(k.tenant, k.channel, listed)
	case "Count":
		s.Count(k.tenant, k.channel, counted)
	}
	total = <-totals
	return total, time.Since(began)
}

// TestBackendSeesJoinAtOnce asks each node directly after a join on each node. The node n2 has a mirror.
func TestBackendSeesJoinAtOnce(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k, want := w.ownedBy("n1"), 0
		w.subscribe("n2", k)
		pass(time.Second)
		for _, kind := range []string{"CurrentMembers", "Count"} {
			for _, asked := range w.live() {
				for _, joined := range w.live() {
					want++
					w.enter(joined, entry{k, fmt.Sprint("s", want)})
					if got, waited := w.timeRequest(asked, kind, k); got != want || waited != 0 {
						t.Errorf("%s on %s after a join on %s: got %d after %v, want %d at once",
							kind, asked, joined, got, waited, want)
					}
				}
			}
		}
	})
}

// TestClientWaitsOnlyForOwnJoin verifies this with and without a mirror.
func TestClientWaitsOnlyForOwnJoin(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k := w.ownedBy("n1")
		w.subscribe("n2", k)
		for i, id := range w.live() {
			pass(time.Second)
			if got, waited := w.timeRequest(id, "Members", k); got != i || waited != 0 {
				t.Errorf("%s: got %d members after %v, want %d at once", id, got, waited, i)
			}
			w.enter(id, entry{k, "on-" + id})
			if got, _ := w.timeRequest(id, "Members", k); got != i+1 {
				t.Errorf("%s: got %d members after its own join, want %d", id, got, i+1)
			}
		}
	})
}

// TestPollWithOlderNode removes the listeners that a node of release 0.7.0 lacks, from the owner or another node.
func TestPollWithOlderNode(t *testing.T) {
	for _, older := range []string{"n1", "n3"} {
		bubble(t, nil, func(w *world) {
			k := w.ownedBy("n1")
			pass(time.Second)
			w.mu.Lock()
			for _, suffix := range subjects[onGetCurrent:] {
				delete(w.nodes[older].listeners, "node."+older+suffix)
			}
			w.mu.Unlock()
			for want := 1; want <= 3; want++ {
				w.enter("n3", entry{k, fmt.Sprint("s", want)})
				pass(time.Millisecond)
				if got, waited := w.timeRequest("n2", "Count", k); got != want || waited > 2*DefaultConfig().Batch {
					t.Errorf("older %s: got %d after %v, want %d within two batches", older, got, waited, want)
				}
			}
		})
	}
}

// TestPollsHaveABudget verifies that a flood of requests waits for a flush instead of polling without limit.
func TestPollsHaveABudget(t *testing.T) {
	bubble(t, nil, func(w *world) {
		k := w.ownedBy("n1")
		pass(time.Second)
		nodes := len(w.live())
		for range int(pollCredit/pollCost)/(nodes*(nodes-1)) + 2 {
			if _, waited := w.timeRequest("n1", "Count", k); waited > 0 {
				return
			}
		}
		t.Error("every request had its own poll")
	})
}
