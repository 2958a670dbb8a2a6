package check

import (
	"strings"
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// story is a sequence of events for a test case.
type story []event.Event

// at returns e with its time set to the given number of seconds.
func at(seconds float64, e event.Event) event.Event {
	e.At = time.Duration(seconds * float64(time.Second))
	return e
}

// judge passes the given events to all checkers and returns the results.
func judge(s *scenario.Scenario, all ...story) []report.Check {
	set := All(s)
	log := event.NewLog(func() time.Duration { return 1 }, set.Observe)
	end := time.Duration(0)
	for _, events := range all {
		for _, e := range events {
			log.Add(e)
			end = max(end, e.At)
		}
	}
	return set.Finish(end)
}

// calm returns the events of a fault-free cluster with two nodes and two clients.
func calm() story {
	s := story{
		at(0.1, event.Event{Kind: event.NodeStarted, Node: "n1", N: 1}),
		at(0.1, event.Event{Kind: event.NodeStarted, Node: "n2", N: 1}),
		at(0.2, event.Event{Kind: event.LeaderSeen, Node: "n1", Seq: 2}),
		at(0.3, event.Event{Kind: event.RingSeen, Node: "n1", Seq: 2, ID: "aa"}),
		at(0.3, event.Event{Kind: event.RingSeen, Node: "n2", Seq: 2, ID: "aa"}),
		at(0.4, event.Event{Kind: event.Ready, Node: "n1", OK: true}),
		at(0.4, event.Event{Kind: event.Ready, Node: "n2", OK: true}),
	}
	for i, c := range []string{"c0", "c1"} {
		s = append(s,
			at(1, event.Event{Kind: event.Connected, Client: c, Node: []string{"n1", "n2"}[i], Session: "s" + c}),
			at(1, event.Event{Kind: event.JournalOpened, Node: []string{"n1", "n2"}[i], Session: "s" + c, N: 1}),
			at(1, event.Event{Kind: event.Subscribed, Client: c, Channel: "acme/news", OK: true, Epoch: "x", Seq: 10}))
	}
	return s
}

func TestCalm(t *testing.T) {
	for _, c := range judge(&scenario.Scenario{Name: "calm", Settle: time.Minute}, calm()) {
		if c.Count > 0 {
			t.Errorf("%s: got %d breaches, the first %q; want none", c.ID, c.Count, c.Broken[0].Text)
		}
	}
}

// TestTable verifies that every invariant has a unique ID, a title and an explanation.
func TestTable(t *testing.T) {
	seen := make(map[string]bool)
	for _, row := range Invariants {
		if seen[row.ID] || row.Title == "" || !strings.HasSuffix(row.Explain, ".") {
			t.Errorf("%s: got title %q, explanation %q; want both, and the id once", row.ID, row.Title, row.Explain)
		}
		seen[row.ID] = true
	}
}
