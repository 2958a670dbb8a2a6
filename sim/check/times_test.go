package check

import (
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// TestTimes verifies that longer timeouts extend the checkers' deadlines. The timeouts may
// come from the node configuration or from the scenario.
func TestTimes(t *testing.T) {
	cutOff := at(3, event.Event{Kind: event.FaultBegan, ID: "f1", Fault: "F7", Text: "drop-clients c0"})
	mended := at(3, event.Event{Kind: event.FaultEnded, ID: "f1", Fault: "F7", Text: "drop-clients c0"})
	for _, c := range []struct {
		id, key, value string
		set            func(*Times)
		story          story
	}{
		{"L4", "edge.ping_interval", "1m", func(t *Times) { t.Ping = time.Minute },
			story{healed(2), at(3, event.Event{Kind: event.ClientEnded, Client: "c0"}), closed(60, "n1", "sc0", 1, "pong_timeout")}},
		{"L4", "edge.close_timeout", "30s", func(t *Times) { t.Close = 30 * time.Second },
			story{healed(2), at(3, event.Event{Kind: event.ClientEnded, Client: "c0"}), closed(60, "n1", "sc0", 1, "pong_timeout")}},
		{"L6", "node.drain_timeout", "1m", func(t *Times) { t.Drain = time.Minute },
			story{fault(3, "F80", "n1", "restart n1"), node(60, event.NodeStopped, "n1"), note(80)}},
		{"I5", "cluster.move_within", "1m", func(t *Times) { t.MoveWithin = time.Minute },
			story{opened(20, "n2", "sc0", 2), closed(50, "n1", "sc0", 1, "replaced")}},
		{"L1", "cluster.leader_timeout", "2s", func(t *Times) { t.Leader = 2 * time.Second },
			story{healed(3), follows(4, "n1", 3, "bb"), follows(12, "n2", 3, "bb"), settled(70)}},
		{"I14", "edge.ping_interval", "10m", func(t *Times) { t.Ping = 10 * time.Minute },
			story{cutOff, mended, at(500, event.Event{Kind: event.FaultBegan, ID: "f2", Fault: "F80", Text: "restart n2"}), lose(600, "c0", "n1", 1006, "peer_lost")}},
	} {
		breaches := func(s *scenario.Scenario, times Times) uint64 {
			set := Of(s, times)
			log := event.NewLog(nil, set.Observe)
			end := time.Duration(0)
			for _, e := range append(calm(), c.story...) {
				log.Add(e)
				end = e.At
			}
			for _, v := range set.Finish(end) {
				if v.ID == c.id {
					return v.Count
				}
			}
			t.Fatalf("no invariant %s", c.id)
			return 0
		}
		plain := &scenario.Scenario{Name: "story", Settle: time.Minute}
		if breaches(plain, DefaultTimes()) == 0 {
			t.Errorf("%s holds with the default %s: want a story that breaks it", c.id, c.key)
		}
		longer := DefaultTimes()
		c.set(&longer)
		if n := breaches(plain, longer); n > 0 {
			t.Errorf("%s has %d breaches with nodes that have %s: %s", c.id, n, c.key, c.value)
		}
		if n := breaches(&scenario.Scenario{Name: "story", Settle: time.Minute, Set: map[string]string{c.key: c.value}}, DefaultTimes()); n > 0 {
			t.Errorf("%s has %d breaches in a scenario with set %s %s", c.id, n, c.key, c.value)
		}
	}
}

// TestEarlyDrain verifies that a drain that ends before its deadline counts as an
// evaluation of L6 only if all clients have moved.
func TestEarlyDrain(t *testing.T) {
	drain := fault(3, "F82", "n1", "drain n1")
	over := at(20, event.Event{Kind: event.FaultEnded, ID: drain.ID, Fault: drain.Fault, Node: "n1"})
	moved := at(10, event.Event{Kind: event.Moved, Client: "c0", Node: "n2"})
	for want, told := range []story{{drain, over, note(80)}, {drain, moved, over, note(80)}} {
		for _, v := range judge(&scenario.Scenario{Name: "story", Settle: time.Minute}, calm(), told) {
			if v.ID == "L6" && (v.Judged != uint64(want) || v.Count > 0) {
				t.Errorf("drain %d: judged %d times with %d breaches: want %d and none", want, v.Judged, v.Count, want)
			}
		}
	}
}
