package check

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// A Checker verifies one invariant.
type Checker interface {
	// Observe checks an event that has already been applied to the shared run state. It
	// must not retain e.
	Observe(e *event.Event)
	// Finish is called when the run ends. It checks the conditions whose deadlines expired
	// by the given time.
	Finish(at time.Duration)
}

// clocked is implemented by checkers that enforce deadlines.
type clocked interface {
	// Advance checks the deadlines that have expired by the given time. When an event moves
	// the clock forward, Set.Observe calls Advance before applying that event to the run
	// state.
	Advance(at time.Duration)
}

// Invariant describes a property that the simulator checks.
type Invariant struct {
	ID      string // for example "I2"
	Title   string // short description for tables
	Promise string // ID of the related guarantee, such as "P1"; may be empty
	Explain string // precise statement of the check

	newChecker func(*runState, *verdict) Checker
}

// runState is the state shared by all checkers: the cluster, the publications, the
// subscribers and the scenario.
type runState struct {
	*event.State
	scenario *scenario.Scenario
	step     uint64 // position of the current event in the event log
	ledger   *ledger
	journal  *journal
	copies   *copies
	hostile  map[string]bool // names of the hostile clients
	times    Times

	journalFault      bool          // an active fault may drop journal events
	hadJournalFault   bool          // a fault that can drop journal events has occurred during the run
	journalFaultUntil time.Duration // when journalFault was last true

	suspicions []suspicion // oldest first
	audited    bool        // the final audit of the journal did not find any discrepancies
}

// suspicion is a possible invariant violation that could also be explained by a lost
// journal event, because journal events are delivered at most once. A suspicion is
// discarded if the final audit of the session journal does not find any discrepancies.
type suspicion struct {
	verdict *verdict
	broken  report.Broken
}

// Set holds the checkers of one simulator run and receives the run's events from an
// [event.Log].
type Set struct {
	runState *runState
	checkers []Checker
	clocked  []clocked // the checkers that enforce deadlines
	verdicts []*verdict
}

// All returns the checkers for all invariants in a run of s. It uses the default timeouts
// unless s overrides them.
func All(s *scenario.Scenario) *Set { return Of(s, DefaultTimes()) }

// Of is like [All], but uses t instead of the default timeouts.
func Of(s *scenario.Scenario, t Times) *Set {
	set := &Set{runState: newRunState(s, t.withSettings(s))}
	for _, row := range Invariants {
		v := &verdict{runState: set.runState, Check: report.Check{ID: row.ID, Title: row.Title}}
		set.verdicts = append(set.verdicts, v)
		c := row.newChecker(set.runState, v)
		set.checkers = append(set.checkers, c)
		if c, ok := c.(clocked); ok {
			set.clocked = append(set.clocked, c)
		}
	}
	return set
}

// newRunState returns the initial state for a run of s. It identifies hostile clients by
// client number. Clients are numbered in the order in which the scenario lists its client
// groups.
func newRunState(s *scenario.Scenario, t Times) *runState {
	st := &runState{State: event.NewState(), scenario: s, hostile: make(map[string]bool), times: t}
	st.ledger, st.journal, st.copies = newLedger(st), newJournal(st), newCopies()
	n := 0
	for _, crowd := range s.Clients {
		kind := scenario.KindNamed(crowd.Kind)
		for range crowd.Count {
			if kind != nil && kind.Hostile {
				st.hostile[fmt.Sprintf("c%d", n)] = true
			}
			n++
		}
	}
	return st
}

// Observe passes an event to every checker.
func (s *Set) Observe(e *event.Event) {
	if e.At > s.runState.Now {
		for _, c := range s.clocked {
			c.Advance(e.At)
		}
	}
	s.runState.step = e.Step
	s.runState.State.Observe(e)
	s.runState.trackJournalFaults(e)
	s.runState.audited = s.runState.audited || e.Kind == event.Accounts && e.Node == "journal" && e.Size == 0
	s.runState.ledger.observe(e)
	s.runState.journal.observe(e)
	s.runState.copies.observe(e)
	for _, c := range s.checkers {
		c.Observe(e)
	}
}

// Finish checks the deadlines that have expired by the given time and returns the results
// in the order of [Invariants]. Events must not be added after Finish is called.
func (s *Set) Finish(at time.Duration) []report.Check {
	s.runState.Now = at
	for _, d := range s.runState.suspicions {
		if !s.runState.audited {
			d.verdict.record(d.broken)
		}
	}
	checks := make([]report.Check, len(s.verdicts))
	for i, c := range s.checkers {
		c.Finish(at)
		checks[i] = s.verdicts[i].Check
	}
	return checks
}

// Broken reports whether any invariant has been violated. A violation is final, so the
// caller may stop the run early.
func (s *Set) Broken() bool {
	for _, v := range s.verdicts {
		if v.Count > 0 {
			return true
		}
	}
	return false
}

// wasDisturbed reports whether the node recently started, stopped, paused or resumed, or
// was recently affected by an unplanned fault. The "since" parameter specifies how far back
// to look.
func (s *runState) wasDisturbed(node string, since time.Duration) bool {
	return s.Faults.Affecting(node, "", since)&event.Unplanned != 0 || s.Now-s.Node(node).Changed <= since
}

// natsHangs is how long a NATS connection may continue to deliver old messages after
// surviving a network partition.
const natsHangs = 30 * time.Second

// mayReceiveStale reports whether the client's node may still receive delayed messages from
// NATS. A client that was previously connected to another node may already have received
// those messages. On a channel without history, the client cannot filter out the
// duplicates.
func (s *runState) mayReceiveStale(client string) bool {
	return s.Faults.Affecting(s.Client(client).Node, "", natsHangs)&event.Unplanned != 0
}

// journalEventsLost reports whether journal events may have been lost recently. The "since"
// parameter specifies how far back to look. NATS delivers journal events at most once.
// Faults that affect only clients are ignored.
func (s *runState) journalEventsLost(since time.Duration) bool {
	return s.journalFault || s.hadJournalFault && s.journalFaultUntil+natsBack >= s.Now-since
}

// natsBack is the time allowed for nodes and applications to reconnect to NATS after a
// fault. Journal events can be lost until they have reconnected.
const natsBack = 10 * time.Second

// trackJournalFaults records whether an active fault can drop journal events.
func (s *runState) trackJournalFaults(e *event.Event) {
	if e.Kind != event.FaultBegan && e.Kind != event.FaultEnded && e.Kind != event.HealedAll {
		return
	}
	if s.journalFault {
		s.journalFaultUntil = s.Now
	}
	s.journalFault = slices.ContainsFunc(s.Faults.Spans(), func(f *event.Span) bool {
		return f.On && event.ClassOf(f.Code)&(event.ByNATS|event.ByNetwork) != 0 &&
			slices.ContainsFunc(s.Nodes, func(n *event.Node) bool { return f.Affects(n.ID, "") })
	})
	s.hadJournalFault = s.hadJournalFault || s.journalFault
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// maxBroken is the number of violations per invariant that are reported in detail. All
// violations are counted.
const maxBroken = 5

// verdict accumulates the result of one checker.
type verdict struct {
	report.Check
	runState *runState
	early    bool // the deadline has not expired, so failed checks are ignored
}

// countChecks adds n to the number of times that the invariant has been evaluated. Both
// passed and failed evaluations are counted.
func (v *verdict) countChecks(n int) { v.Judged += uint64(n) }

// recordViolation records a violation at the current event. The message should be one
// sentence that identifies the client or node and states the expected and observed
// behavior.
func (v *verdict) recordViolation(format string, args ...any) {
	if v.early {
		v.Judged--
		return
	}
	v.record(v.newViolation(format, args...))
}

// recordSuspicion records a possible violation that could also be explained by a missing
// journal event. See the suspicion type.
func (v *verdict) recordSuspicion(format string, args ...any) {
	v.runState.suspicions = append(v.runState.suspicions, suspicion{v, v.newViolation(format, args...)})
}

func (v *verdict) newViolation(format string, args ...any) report.Broken {
	return report.Broken{At: v.runState.Now, Step: v.runState.step, Text: fmt.Sprintf(format, args...)}
}

func (v *verdict) record(b report.Broken) {
	v.Count++
	if len(v.Check.Broken) < maxBroken {
		v.Check.Broken = append(v.Check.Broken, b)
	}
}
