package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// toy is a stub World that implements only the clock. A restart takes 10 s.
type toy struct {
	began    time.Time
	overlaps bool
	said     []string
	fail     string // verb that returns an error

	mu   sync.Mutex // needed because restarts can overlap
	ids  []string
	down map[string]bool
}

func (w *toy) Overlaps() bool     { return w.overlaps }
func (w *toy) Now() time.Duration { return time.Since(w.began) }
func (w *toy) Leader() string     { return "n1" }
func (w *toy) Clients() int       { return 20 }

func (w *toy) SleepUntil(ctx context.Context, at time.Duration) {
	timer := time.NewTimer(at - w.Now())
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

func (w *toy) Nodes() (ids []string, up []bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range w.ids {
		up = append(up, !w.down[id])
	}
	return slices.Clone(w.ids), up
}

func (w *toy) Begin(ctx context.Context, f *Fault) error {
	if f.Verb == w.fail {
		return fmt.Errorf("no")
	}
	if scenario.VerbNamed(f.Verb).Slow {
		w.SleepUntil(ctx, w.Now()+10*time.Second)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if f.Verb == "crash" {
		for _, id := range f.Nodes {
			w.down[id] = true
		}
	}
	if f.Verb == "join" {
		w.ids = append(w.ids, f.Nodes...)
	}
	return nil
}

func (w *toy) End(_ context.Context, f *Fault) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range f.Nodes {
		delete(w.down, id)
	}
	return nil
}

// Add implements event.Sink. It records one line for each event.
func (w *toy) Add(e event.Event) {
	names := map[event.Kind]string{event.FaultBegan: "+", event.FaultEnded: "-", event.HealedAll: "healed", event.Settled: "settled", event.Note: "#"}
	w.said = append(w.said, strings.TrimSpace(fmt.Sprintf("%v %s %s %s %s", w.Now()-time.Minute, names[e.Kind], e.ID, e.Fault, e.Text)))
}

// drive runs a scenario with five nodes. The schedule starts one minute into the run.
func drive(t *testing.T, w *toy, seed uint64, lines ...string) (events []event.Event, err error) {
	t.Helper()
	s := parse(t, lines...)
	testkit.Bubble(t, func(t *testing.T) {
		w.began, w.down = time.Now(), map[string]bool{}
		for i := range s.Nodes {
			w.ids = append(w.ids, fmt.Sprint("n", i+1))
		}
		w.SleepUntil(t.Context(), time.Minute)
		log := event.NewLog(w.Now, func(e *event.Event) { w.Add(*e); events = append(events, *e) })
		err = Drive(t.Context(), NewSchedule(s, seed), w, log)
	})
	return events, err
}

func parse(t *testing.T, lines ...string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse("test.sim", []byte("scenario test\nnodes 5 voters=5\n"+strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDrive(t *testing.T) {
	for _, test := range []struct {
		name     string
		overlaps bool
		lines    []string
		want     string
	}{
		{"ends after its time or when healed", false, []string{
			"at 10s pause n2 for 5s", "at 20s crash leader disk=empty", "at 30s cut n3 -> nats", "heal 1m", "length 2m", "settle 10s"}, `
10s + f1 F22 pause n2 for 5s
15s - f1 F22 pause n2 for 5s
20s + f2 F28 crash n1 disk=empty
30s + f3 F4 cut n3 -> nats
1m0s - f3 F4 cut n3 -> nats
1m0s - f2 F28 crash n1 disk=empty
1m0s healed
2m0s settled`},
		{"what has one target is done to it once at a time", false, []string{
			"at 10s nats-stop for 10s", "at 15s nats-stop for 30s", "length 1m", "settle 0s"}, `
10s + f1 F50 nats-stop for 10s
15s #   skipped nats-stop for 30s: the fault is already active
20s - f1 F50 nats-stop for 10s
1m0s healed
1m0s settled`},
		{"operations delay what comes after them", false, []string{"at 10s restart n2", "at 12s pause n3 for 1s", "length 1m", "settle 10s"}, `
10s + f1 F80 restart n2
20s - f1 F80 restart n2
20s + f2 F22 pause n3 for 1s
21s - f2 F22 pause n3 for 1s
1m0s healed
1m10s settled`},
		{"unless the world overlaps", true, []string{"at 10s restart n2", "at 12s pause n3 for 1s", "at 55s rebalance", "length 1m", "settle 10s"}, `
10s + f1 F80 restart n2
12s + f2 F22 pause n3 for 1s
13s - f2 F22 pause n3 for 1s
20s - f1 F80 restart n2
55s + f3 F83 rebalance
1m5s - f3 F83 rebalance
1m5s healed
1m15s settled`},
		{"a deploy goes in batches", true, []string{"at 10s deploy batch=2", "length 2m", "settle 0s"}, `
10s + f1 F80 deploy n1 n2 n3 n4 n5 batch=2
10s + f1.1 F80 restart n1 n2
20s - f1.1 F80 restart n1 n2
25s + f1.2 F80 restart n3 n4
35s - f1.2 F80 restart n3 n4
40s + f1.3 F80 restart n5
50s - f1.3 F80 restart n5
50s - f1 F80 deploy n1 n2 n3 n4 n5 batch=2
2m0s healed
2m0s settled`},
		{"a new node can be hit", false, []string{"at 10s join", "at 30s ragged n6 for 10s", "length 1m", "settle 0s"}, `
10s + f1 F42 join
20s - f1 F42 join
30s + f2 F87 ragged n6 for 10s
30s + f2.1 F87 slow-link n6 -> nats latency=0s jitter=2s
40s - f2.1 F87 slow-link n6 -> nats latency=0s jitter=2s
40s - f2 F87 ragged n6 for 10s
1m0s healed
1m0s settled`},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := &toy{overlaps: test.overlaps}
			if _, err := drive(t, w, 1, test.lines...); err != nil {
				t.Fatal(err)
			}
			if got := "\n" + strings.Join(w.said, "\n"); got != test.want {
				t.Errorf("got %s\nwant %s", got, test.want)
			}
		})
	}
}

// TestDriveVoid verifies that the run ends if a fault cannot be injected, and that the
// error names the fault.
func TestDriveVoid(t *testing.T) {
	for _, overlaps := range []bool{false, true} {
		for _, verb := range []string{"pause", "restart"} {
			_, err := drive(t, &toy{fail: verb, overlaps: overlaps}, 1, "at 10s "+verb+" n2", "length 1m")
			if err == nil || err.Error() != "fault: "+verb+" n2: no" {
				t.Errorf("%s, overlapping %v: got %v", verb, overlaps, err)
			}
		}
	}
}

// TestDriveUnknownClients verifies that a run does not pass without the fault of a mistyped step.
func TestDriveUnknownClients(t *testing.T) {
	_, err := drive(t, &toy{}, 1, "at 10s drop-clients c5000-c6000", "length 1m")
	if err == nil || !strings.Contains(err.Error(), "c5000-c6000 matches none of the") {
		t.Errorf("got %v, want an error that names the clients", err)
	}
}
