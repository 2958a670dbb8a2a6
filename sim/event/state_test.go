package event

import (
	"testing"
	"time"

	"hawser/sim/scenario"
)

// TestFelt verifies that the affected nodes and clients are derived from the text of a
// fault's step.
func TestFelt(t *testing.T) {
	for _, c := range []struct {
		code, text   string
		node, client string
		want         Class
	}{
		{"F20", "crash n1 for 20s", "n1", "", ByNode},
		{"F20", "crash n1 for 20s", "n2", "", 0},
		{"F20", "crash n1 for 20s", "", "", ByNode},
		{"F3", "cut n1 <-> n2 n3 for 4s", "n3", "c5", ByNetwork},
		{"F7", "drop-clients c5 c7-c9", "n1", "c8", ByNetwork},
		{"F7", "drop-clients c5 c7-c9", "n1", "c6", 0},
		{"F3", "cut n1 <-> clients", "n2", "c6", ByNetwork},
		{"F50", "nats-stop for 20s", "n2", "", ByNATS},
		{"F80", "restart n2", "n2", "", Planned},
	} {
		s := NewState()
		s.Observe(&Event{At: 1, Kind: FaultBegan, ID: "f1", Fault: c.code, Text: c.text})
		if got := s.Faults.Affecting(c.node, c.client, time.Minute); got != c.want {
			t.Errorf("%s: at %q by %q: got classes %b, want %b", c.text, c.node, c.client, got, c.want)
		}
		s.Observe(&Event{At: time.Second, Kind: FaultEnded, ID: "f1"})
		s.Observe(&Event{At: 2 * time.Minute, Kind: Note})
		if got := s.Faults.Affecting(c.node, c.client, time.Minute); got != 0 {
			t.Errorf("%s: got classes %b two minutes later, want none", c.text, got)
		}
	}
}

// TestClasses verifies that ClassOf and scenario.Verbs agree on which verbs are planned
// work.
func TestClasses(t *testing.T) {
	for _, v := range scenario.Verbs {
		if got := ClassOf(v.Code) == Planned; got != v.Planned {
			t.Errorf("%s, %s: planned is %v, and %v in scenario.Verbs", v.Code, v.Name, got, v.Planned)
		}
	}
}

// TestClient verifies that neither a move nor the closing of the old socket counts as a
// disconnect.
func TestClient(t *testing.T) {
	s := NewState()
	for i, e := range []Event{
		{Kind: Connected, Client: "c1", Node: "n1", Session: "s"},
		{Kind: SocketClosed, Client: "c1", Node: "n1"},
		{Kind: Moved, Client: "c1", Node: "n2"},
		{Kind: SocketClosed, Client: "c1", Node: "n1"},
	} {
		e.At = time.Duration(i + 1)
		s.Observe(&e)
	}
	if c := s.Client("c1"); !c.Online || c.Cut.Happened || c.Node != "n2" || s.Online != 1 {
		t.Errorf("after a move: got %+v and %d online, want it online at n2, uncut", c, s.Online)
	}
	s.Observe(&Event{At: 8, Kind: SocketClosed, Client: "c1", Node: "n2"})
	s.Observe(&Event{At: 9, Kind: Disconnected, Client: "c1", Node: "n2"})
	if c := s.Client("c1"); c.Online || c.Cut.At != 8 || c.Changed != 9 || s.Online != 0 {
		t.Errorf("after a loss: got %+v and %d online, want it cut at 8 and told at 9", c, s.Online)
	}
}
