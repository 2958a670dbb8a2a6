package report_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"hawser/sim/check"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// run returns a synthetic ten-minute run with three nodes, 40 clients, a restart, a NATS
// partition and a crash. If loss is true, one client misses a publication without being
// notified.
func run(t *testing.T, seed uint64, loss bool) *report.Result {
	t.Helper()
	s := &scenario.Scenario{Name: "made-up", File: "scenarios/made-up.sim", Tiers: []scenario.Tier{scenario.S1}, Settle: time.Minute,
		Clients: []scenario.ClientGroup{{Count: 40, Kind: "sdk"}},
		Budgets: []scenario.Budget{{Figure: "reconnect.p99", Limit: 2, Text: "reconnect.p99 <= 2s"}, {Figure: "gaps", Limit: 0, Text: "gaps <= 0"}}}
	set, collector := check.All(s), report.NewCollector(s, scenario.S1, seed)
	collector.Around(set.Broken)
	log := event.NewLog(nil, set.Observe, collector.Observe)
	rng := rand.New(rand.NewPCG(seed, 0))
	now := time.Duration(0)
	add := func(e event.Event) { e.At = now; log.Add(e) }
	until := func(at time.Duration) {
		for ; now < at; now += 2 * time.Second {
			n := int(now / (2 * time.Second))
			id := fmt.Sprintf("a0-%d", n)
			add(event.Event{Kind: event.Published, Client: "a0", Channel: "acme/news", ID: id})
			for c := range 40 {
				if !loss || n != 152 || c != 17 {
					add(event.Event{Kind: event.Delivered, Client: fmt.Sprintf("c%d", c), Channel: "acme/news", ID: id, Epoch: "x", Seq: uint64(2*n + 1)})
				}
			}
			add(event.Event{Kind: event.Acked, Client: "a0", Channel: "acme/news", ID: id, Epoch: "x", Seq: uint64(2*n + 1)})
		}
	}
	now = time.Second
	for _, n := range []string{"n1", "n2", "n3"} {
		add(event.Event{Kind: event.NodeStarted, Node: n, N: 1})
		add(event.Event{Kind: event.RingSeen, Node: n, Seq: 3, ID: "aa"})
		add(event.Event{Kind: event.Ready, Node: n, OK: true})
	}
	add(event.Event{Kind: event.LeaderSeen, Node: "n1", Seq: 2})
	for c := range 40 {
		now += 50 * time.Millisecond
		name := fmt.Sprintf("c%d", c)
		add(event.Event{Kind: event.Connected, Client: name, Node: fmt.Sprintf("n%d", c%3+1), Session: "s" + name})
		add(event.Event{Kind: event.Subscribed, Client: name, Channel: "acme/news", OK: true, Epoch: "x", Seq: 1})
	}
	now = 4 * time.Second
	until(2 * time.Minute)
	add(event.Event{Kind: event.FaultBegan, ID: "f1", Fault: "F80", Node: "n2", Text: "restart n2"})
	for c := 1; c < 40; c += 3 {
		add(event.Event{Kind: event.Moved, Client: fmt.Sprintf("c%d", c), Node: "n3"})
	}
	until(130 * time.Second)
	add(event.Event{Kind: event.NodeStopped, Node: "n2", OK: true})
	until(140 * time.Second)
	add(event.Event{Kind: event.NodeStarted, Node: "n2", N: 2})
	add(event.Event{Kind: event.RingSeen, Node: "n2", Seq: 3, ID: "aa"})
	add(event.Event{Kind: event.Ready, Node: "n2"})
	add(event.Event{Kind: event.FaultEnded, ID: "f1"})
	until(150 * time.Second)
	add(event.Event{Kind: event.Ready, Node: "n2", OK: true})
	until(4 * time.Minute)
	add(event.Event{Kind: event.FaultBegan, ID: "f2", Fault: "F51", Node: "n3", Text: "nats-cut n3 for 20s"})
	until(245 * time.Second)
	add(event.Event{Kind: event.Ready, Node: "n3", Text: "no canary from NATS for 5s"})
	degraded := func(on bool) {
		for c := range 40 {
			if c%3 != 0 { // the other clients are on n1
				add(event.Event{Kind: event.DegradedNotified, Client: fmt.Sprintf("c%d", c), Node: "n3", OK: on})
			}
		}
	}
	degraded(true)
	until(260 * time.Second)
	degraded(false)
	add(event.Event{Kind: event.FaultEnded, ID: "f2"})
	add(event.Event{Kind: event.Ready, Node: "n3", OK: true})
	until(5 * time.Minute)
	add(event.Event{Kind: event.FaultBegan, ID: "f3", Fault: "F20", Node: "n1", Text: "crash n1 for 20s"})
	add(event.Event{Kind: event.NodeCrashed, Node: "n1"})
	for c := 0; c < 40; c += 3 {
		add(event.Event{Kind: event.SocketClosed, Client: fmt.Sprintf("c%d", c), Node: "n1"})
		add(event.Event{Kind: event.Disconnected, Client: fmt.Sprintf("c%d", c), Node: "n1", Code: 1006, Cause: "peer_lost"})
	}
	for c := 0; c < 40; c += 3 {
		now += time.Duration(rng.IntN(30)) * time.Millisecond
		name := fmt.Sprintf("c%d", c)
		add(event.Event{Kind: event.Connected, Client: name, Node: "n3", Session: "s" + name, OK: true})
		add(event.Event{Kind: event.Subscribed, Client: name, Channel: "acme/news", OK: true, Epoch: "x", Seq: 1})
	}
	add(event.Event{Kind: event.LeaderSeen, Node: "n3", Seq: 3})
	now = 301 * time.Second
	until(320 * time.Second)
	add(event.Event{Kind: event.FaultEnded, ID: "f3"})
	add(event.Event{Kind: event.NodeStarted, Node: "n1", N: 2})
	add(event.Event{Kind: event.Ready, Node: "n1", OK: true})
	until(8 * time.Minute)
	add(event.Event{Kind: event.HealedAll})
	until(10 * time.Minute)
	add(event.Event{Kind: event.Settled})
	r := collector.Result(set.Finish(now), now, 700*time.Millisecond)
	r.Version = "v1.2.3"
	return r
}
