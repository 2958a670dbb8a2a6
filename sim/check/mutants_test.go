//go:build slow

package check_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/check"
	"hawser/sim/event"
	"hawser/sim/model"
	"hawser/sim/scenario"
)

// lively is a scenario that produces a wide variety of events.
const lively = `
scenario lively
nodes 3
clients 20 channels=4 each=2 history session=1m
app rate=10/s channels=history
at 10s crash n2 for 5s
at 20s purge-stream
at 20s drop-clients 50%
length 40s
settle 45s
`

// record runs the scenario on tier S0 and returns its events.
func record(t *testing.T) (*scenario.Scenario, []event.Event) {
	t.Helper()
	s, err := scenario.Parse("lively.sim", []byte(lively))
	if err != nil {
		t.Fatal(err)
	}
	var all []event.Event
	log := event.NewLog(nil, func(e *event.Event) { all = append(all, *e) })
	if err := model.Run(t.Context(), s, 1, config.Default(), log); err != nil {
		t.Fatal(err)
	}
	return s, all
}

// broken returns the IDs of the invariants that the given events violate.
func broken(s *scenario.Scenario, log []event.Event) (ids []string) {
	set := check.All(s)
	for i := range log {
		set.Observe(&log[i])
	}
	for _, c := range set.Finish(log[len(log)-1].At) {
		if c.Count > 0 {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// TestMutants verifies that a single change anywhere in an event log violates the expected
// invariant.
func TestMutants(t *testing.T) {
	s, log := record(t)
	if ids := broken(s, log); len(ids) > 0 {
		t.Fatalf("the run as it was breaks %s", ids)
	}
	end := log[slices.IndexFunc(log, func(e event.Event) bool { return e.Kind == event.Settled })].At
	stored := func(i int) bool { return log[i].Kind == event.Delivered && log[i].Seq > 0 }
	of := func(k event.Kind) func(int) bool { return func(i int) bool { return log[i].Kind == k } }
	// next returns the index of the next delivery to the same reader.
	next := func(i int) int {
		j := slices.IndexFunc(log[i+1:], func(e event.Event) bool {
			return e.Kind == event.Delivered && e.Client == log[i].Client && e.Channel == log[i].Channel
		})
		return i + 1 + j
	}
	// stays reports whether the reader keeps receiving publications for at least ten more
	// seconds and until the end of the run.
	stays := func(i int) bool {
		return slices.ContainsFunc(log[i:], func(e event.Event) bool {
			return e.Kind == event.Delivered && e.Client == log[i].Client && e.Channel == log[i].Channel &&
				e.At > max(log[i].At+10*time.Second, end-4*time.Second)
		})
	}
	change := func(i int, do func(*event.Event)) []event.Event {
		c := slices.Clone(log)
		do(&c[i])
		return c
	}
	for _, m := range []struct {
		name, want string
		where      func(i int) bool
		mutant     func(i int) []event.Event
	}{
		{"a delivery is missing", "I2", func(i int) bool { return stored(i) && next(i) > i },
			func(i int) []event.Event { return slices.Delete(slices.Clone(log), i, i+1) }},
		{"a reader is deaf from then on", "I1", func(i int) bool { return stored(i) && log[i].At > end/2 && stays(i) },
			func(i int) []event.Event {
				return slices.DeleteFunc(slices.Clone(log), func(e event.Event) bool {
					return e.Kind == event.Delivered && e.Client == log[i].Client && e.Channel == log[i].Channel &&
						e.At >= log[i].At
				})
			}},
		{"a delivery comes twice", "I4", stored, func(i int) []event.Event {
			return slices.Insert(slices.Clone(log), i, log[i])
		}},
		{"two deliveries change places", "I3", func(i int) bool { return stored(i) && next(i) > i },
			func(i int) []event.Event {
				c, j := slices.Clone(log), next(i)
				c[i].ID, c[i].Seq, c[j].ID, c[j].Seq = c[j].ID, c[j].Seq, c[i].ID, c[i].Seq
				return c
			}},
		{"another publication comes", "I3", stored, func(i int) []event.Event {
			return change(i, func(e *event.Event) { e.ID = "forged" })
		}},
		{"it comes to another tenant", "I10", stored, func(i int) []event.Event {
			return change(i, func(e *event.Event) { e.Channel = "evil" + e.Channel[strings.Index(e.Channel, "/"):] })
		}},
		{"an account is closed twice", "I7", of(event.JournalClosed), func(i int) []event.Event {
			return slices.Insert(slices.Clone(log), i, log[i])
		}},
		{"a close has no cause", "I7", of(event.JournalClosed), func(i int) []event.Event {
			return change(i, func(e *event.Event) { e.Cause = "" })
		}},
		{"a disconnect has no code of ours", "I8", of(event.Disconnected), func(i int) []event.Event {
			return change(i, func(e *event.Event) { e.Code = 4999 })
		}},
		{"a ring is another one", "I6", func(i int) bool { return log[i].Kind == event.RingSeen && log[i].At > end/8 },
			func(i int) []event.Event {
				return change(i, func(e *event.Event) { e.ID = "forged" })
			}},
	} {
		var places []int
		for i := range log {
			if m.where(i) {
				places = append(places, i)
			}
		}
		random := rand.New(rand.NewPCG(1, uint64(len(places))))
		const tries = 5
		for range tries {
			if len(places) == 0 {
				t.Fatalf("%s: the log has no place for it", m.name)
			}
			i := places[random.IntN(len(places))]
			if ids := broken(s, m.mutant(i)); !slices.Contains(ids, m.want) {
				t.Errorf("%s at %v, step %d: got %s broken, want %s",
					m.name, log[i].At.Round(time.Millisecond), log[i].Step, ids, m.want)
			}
		}
	}
}
