package check

import (
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// TestShortSettle covers runs that end before a deadline. A condition that is not yet met
// is not a violation, but a condition that is already met counts as evaluated.
func TestShortSettle(t *testing.T) {
	for _, c := range []struct {
		settle float64
		breaks bool
	}{{10, false}, {20, false}, {60, true}} {
		cutOff := fault(3, "F6", "", "drop-clients c1 how=silent")
		told := story{cutOff, at(3, event.Event{Kind: event.FaultEnded, ID: cutOff.ID, Fault: cutOff.Fault}),
			lose(3, "c0", "n1", 1006, "peer_lost"), at(3, event.Event{Kind: event.Ready, Node: "n2"}),
			send(3.1, "p1"), ack(3.1, "p1", 11), got(3.2, "c2", "p1", 11), healed(4), settled(4 + c.settle)}
		s := &scenario.Scenario{Name: "story", Settle: time.Duration(c.settle) * time.Second}
		for _, v := range judge(s, calm(), told) {
			switch v.ID {
			case "I1", "L2", "L5":
				if (v.Count > 0) != c.breaks {
					t.Errorf("settle %vs: %s has %d breaches %v: want some: %v", c.settle, v.ID, v.Count, v.Broken, c.breaks)
				}
				if v.ID == "L5" && v.Judged == 0 {
					t.Errorf("settle %vs: n1 is ready, and %s was not judged", c.settle, v.ID)
				}
			default:
				if v.Count > 0 && !c.breaks {
					t.Errorf("settle %vs: %s is broken: %v", c.settle, v.ID, v.Broken)
				}
			}
		}
	}
}
